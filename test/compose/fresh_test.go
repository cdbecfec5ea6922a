//go:build system && release

package compose

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestFreshClone runs the commands of the README's first screen where there is neither an image nor keys nor bin/leasehold.
func TestFreshClone(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	base := c.importBaseImage()
	c.write(".env", c.read(".env")+"GO_IMAGE="+base+"\n")
	c.removeStackAtEnd()
	blocks := regexp.MustCompile("(?s)<!-- run by TestFreshClone -->\n```text\n(.*?)```").FindAllStringSubmatch(c.read("README.md"), -1)
	if len(blocks) != 2 {
		t.Fatalf("the README has %d blocks for this test, want one for each of two terminals", len(blocks))
	}

	t.Log("the first terminal builds, starts, and prints how to connect")
	stop := c.startTerminal(blocks[0][1], append(c.exports(), "msg=leading"))
	s := c.connect()
	c.wantSecretsOnlyForOwner()
	keys := c.keyFiles()

	t.Log("the second terminal kills the leader, and then freezes it")
	freeze := strings.NewReplacer("compose kill", "compose pause", "compose start", "compose unpause",
		"leasehold secrets enable", "# the engine is enabled already:")
	for _, script := range []string{blocks[1][1], freeze.Replace(blocks[1][1])} {
		out := c.run("bash", "-euo", "pipefail", "-c", script)
		if !regexp.MustCompile(`(?s)lease_id +cron/nightly-report/.*lease_duration +10m.* no answer `).MatchString(out) {
			t.Errorf("got no renewed lease, followed by a member that does not answer:\n%s", out)
		}
		s.awaitServing(0, 1, 2)
	}
	if out := stop(); regexp.MustCompile(`(?i)pulling|other than its owner|read by others`).MatchString(out) {
		t.Errorf("compose has pulled, or a node warns about its keys:\n%s", out)
	}
	c.wantNoSecretsInBuildContext(base)

	t.Log("the owner can run \"make image\", which keeps the keys, and can delete them")
	c.addBinary()
	c.asOwner(imageScript)
	c.wantKeyFiles(keys)
	c.down()
	c.asOwner("rm -rf .compose")

	t.Log("the key service replaces the directories that Docker creates if it creates the nodes' containers first")
	c.run("bash", "-c", "mkdir -p .compose/{seal.key,gossip.key,root-token,n1,n2,n3}")
	c.compose("up", "-d")
	c.connect()
	c.wantSecretsOnlyForOwner()

	t.Log("\"make image\" gives an image with the same settings and files")
	fromSource := c.describeImage()
	c.run("docker", "tag", c.image, c.image+"-from-source") // so that it is removed in the end
	c.run("make", "-s", "image")
	if got := c.describeImage(); got != fromSource {
		t.Errorf("packaging/prebuilt.Dockerfile gives\n%s\nbut Dockerfile gives\n%s", got, fromSource)
	}
}

// startTerminal starts a command that keeps running, and waits until it has printed all the texts. The result ends it, and returns
// what it has printed.
func (c *clone) startTerminal(command string, texts []string) (stop func() string) {
	c.t.Helper()
	log, err := os.CreateTemp(scratch, "terminal")
	c.must(err)
	defer log.Close()
	printed := func() string {
		text, err := os.ReadFile(log.Name())
		c.must(err)
		return string(text)
	}

	cmd := exec.Command("bash", "-c", "exec "+command)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, log, log
	cmd.Env = append(os.Environ(), "PYTHONUNBUFFERED=1") // compose 1 buffers its output unless that is a terminal
	c.must(cmd.Start())
	ended := make(chan struct{})
	go func() {
		cmd.Wait()
		close(ended)
	}()

	stop = func() string {
		cmd.Process.Kill() // the containers keep running
		<-ended
		return printed()
	}
	c.t.Cleanup(func() {
		out := stop()
		if c.t.Failed() {
			c.t.Logf("%s\n%s", command, out)
		}
	})

	for _, text := range texts {
		c.within(buildLimit, "the command prints "+text, func() bool {
			select {
			case <-ended:
				c.t.Fatalf("the command has ended with %v", cmd.ProcessState)
			default:
			}
			return strings.Contains(printed(), text)
		})
	}
	return stop
}

func (c *clone) wantNoSecretsInBuildContext(base string) {
	c.t.Helper()
	cmd := exec.Command("docker", "build", "--force-rm", "-f", "-", ".")
	cmd.Dir = c.dir
	cmd.Stdin = strings.NewReader("FROM " + base + "\nCOPY . /src\nRUN cd /src && test -e go.mod && test ! -e .compose && test ! -e .env\n")
	if _, err := output(cmd); err != nil {
		c.t.Errorf("the build context has .compose or .env: %v", err)
	}
}

// describeImage returns the settings of the clone's image, and the modes and owners of its own files.
func (c *clone) describeImage() string {
	c.t.Helper()
	const settings = `{{with .Config}}{{.User}} {{.Env}} {{.ExposedPorts}} {{.Volumes}} {{json .Healthcheck}} {{.Entrypoint}} {{.Cmd}}{{end}}`
	container := c.run("docker", "create", c.image)
	defer c.run("docker", "rm", "-v", container)
	return c.run("docker", "image", "inspect", "-f", settings, c.image) + "\n" +
		c.run("bash", "-o", "pipefail", "-c",
			`docker export "$0" | tar --numeric-owner -tv | awk '/leasehold/ { print $1, $2, $6 }'`, container)
}
