//go:build system && release

package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestImagesOfARelease loads each image into Docker, and compares it with what Docker builds from the Dockerfile and the release's
// binary. The image for this machine's processor also runs.
func TestImagesOfARelease(t *testing.T) {
	t.Parallel()
	version := releaseVersions(t).Product
	dir := release(t, nil, "linux/amd64", "linux/arm64")
	commands := regexp.MustCompile("(?s)<!-- run by TestImagesOfARelease -->\n```text\n(.*?)```").
		FindStringSubmatch(read(t, root+"/docs/start/install.md"))[1]

	for _, arch := range []string{"amd64", "arm64"} {
		t.Run(arch, func(t *testing.T) {
			name := filepath.Join(dir, "leasehold_"+version+"_linux_"+arch)
			image := "leasehold:" + version
			restoreTagAtEnd(t, image)
			out := run(t, dir, nil, "bash", "-ec", strings.ReplaceAll(commands, "amd64", arch))
			if !strings.Contains(out, arch+".image.tar: OK\n") {
				t.Fatalf("got\n%s\nwant the archive %s.image.tar checked", out, arch)
			}
			if !strings.Contains(out, "Loaded image: "+image+"\n") {
				t.Fatalf("got\n%s\nwant the image %s loaded", out, image)
			}
			if got := docker(t, "image", "inspect", "-f", "{{.Os}}/{{.Architecture}}", image); got != "linux/"+arch {
				t.Errorf("got an image for %s, want linux/%s", got, arch)
			}

			run(t, dir, nil, "tar", "-xf", name+".tar.gz")
			if got, want := describeImage(t, image), describeImage(t, buildImage(t, name)); got != want {
				t.Errorf("the release has\n%s\nbut packaging/prebuilt.Dockerfile gives\n%s", got, want)
			}

			if arch == runtime.GOARCH {
				checkImageServes(t, image)
			}
		})
	}
}

func docker(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(run(t, root, nil, "docker", args...))
}

// restoreTagAtEnd removes the image that the test gives this tag, and returns the tag to the one that had it before.
func restoreTagAtEnd(t *testing.T, tag string) {
	previous := docker(t, "images", "-q", tag)
	t.Cleanup(func() {
		if docker(t, "images", "-q", tag) == previous {
			return
		}
		docker(t, "rmi", tag)
		if previous != "" {
			docker(t, "tag", previous, tag)
		}
	})
}

// buildImage has Docker build the image from a directory with the binary.
func buildImage(t *testing.T, context string) string {
	if err := os.Mkdir(filepath.Join(context, "data"), 0o755); err != nil {
		t.Fatal(err)
	}
	const tag = "leasehold-packaging-test"
	docker(t, "build", "-q", "-t", tag, "-f", "packaging/prebuilt.Dockerfile", context)
	t.Cleanup(func() { docker(t, "rmi", tag) })
	return tag
}

// describeImage returns an image's settings, the modes and owners of its files, and the binary's checksum. It leaves out the owners
// of parent directories, on which Docker's builders may differ.
func describeImage(t *testing.T, image string) string {
	container := docker(t, "create", image)
	defer docker(t, "rm", "-v", container)
	files := filepath.Join(t.TempDir(), "files.tar")
	docker(t, "export", "-o", files, container)

	const settings = `{{with .Config}}{{.User}} {{.Env}} {{.ExposedPorts}} {{.Volumes}} {{json .Healthcheck}} {{.Entrypoint}} {{.Cmd}}{{end}}`
	const list = `tar --numeric-owner -tvf "$0" | awk '!/leasehold/ { $2 = "" } { print $1, $2, $3, $6 }' &&
		tar -xOf "$0" leasehold | sha256sum`
	return docker(t, "image", "inspect", "-f", settings, image) + "\n" + run(t, root, nil, "bash", "-o", "pipefail", "-c", list, files)
}

// checkImageServes starts a node that writes to the image's volume, and waits for the image's own health check.
func checkImageServes(t *testing.T, image string) {
	key := filepath.Join(t.TempDir(), "seal.key")
	run(t, root, nil, binary(t), "operator", "seal-key", "generate", key)
	if err := os.Chmod(key, 0o644); err != nil { // the node is another user
		t.Fatal(err)
	}

	container := docker(t, "run", "-d", "--network=none", "--read-only", "--volume="+key+":/seal.key:ro",
		"--env=LEASEHOLD_SEAL__KEY_FILE=/seal.key", "--env=LEASEHOLD_NODE_ID=n1", "--env=LEASEHOLD_BOOTSTRAP_EXPECT=1", image)
	defer func() {
		if t.Failed() {
			log, _ := exec.Command("docker", "logs", container).CombinedOutput()
			t.Logf("the node's log:\n%s", log)
		}
		docker(t, "rm", "-f", "-v", container)
	}()

	harness.Eventually(t, "the node is initialized", func() bool {
		return exec.Command("docker", "exec", container, "/leasehold", "operator", "init").Run() == nil
	})
	harness.Eventually(t, "the container is healthy", func() bool {
		return docker(t, "inspect", "-f", "{{.State.Health.Status}}", container) == "healthy"
	})
}
