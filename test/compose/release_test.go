//go:build system && release

package compose

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestTheStackOfTheLastReleaseKeepsWorking starts a stack with that release's own scripts, and then updates the clone, and then
// the image. There is no base image, so a build from the source would fail, as would a pull.
func TestTheStackOfTheLastReleaseKeepsWorking(t *testing.T) {
	t.Parallel()
	c := emptyClone(t)
	c.run("bash", "-o", "pipefail", "-c", `git -C "$0" archive "$1" | tar -x`, root, harness.LastRelease(t).Commit)
	earlier := regexp.MustCompile(`const version = "(.*)"`).FindStringSubmatch(c.read("cmd/leasehold/version.go"))[1]
	c.isolate()
	c.write(".env", c.read(".env")+"GO_IMAGE="+repository+":missing\n")
	c.removeStackAtEnd()
	c.run("env", "RELEASE_GO=local", "make", "-s", "image") // other tests have compiled it with this Go
	c.compose("up", "-d")

	s := c.connect()
	s.enableJobs()
	s.issue(0)
	keys := c.keyFiles()

	upAndCheck := func(version string) {
		t.Helper()
		c.compose("up", "-d")
		s.awaitServing(0, 1, 2)
		s.issue(1)
		s.check(0, 1, 2)
		s.awaitSnapshot()
		c.wantKeyFiles(keys)

		var out string
		c.eventually("the command line finds a healthy node", func() bool { // none is during an election
			var err error
			out, err = run(c.dir, "docker-compose", "run", "--rm", "-T", "cli", "status")
			return err == nil
		})
		if !strings.Contains(out, " "+version+"\n") {
			t.Errorf("got the status\n%s\nwant the version %s", out, version)
		}
	}

	t.Log("the new compose file with the earlier image")
	c.compose("down") // keeps the volumes
	c.run("find", ".", "-mindepth", "1", "-maxdepth", "1", "!", "-name", ".compose", "!", "-name", ".env", "-exec", "rm", "-r", "{}", "+")
	c.checkOutWorkingTree()
	upAndCheck(earlier)

	t.Log("the new image")
	c.run("docker", "tag", c.image, c.image+"-earlier") // so that it is removed in the end
	c.addBinary()
	c.run("make", "-s", "image")
	upAndCheck(release.Product)
}
