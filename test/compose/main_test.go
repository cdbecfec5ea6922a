//go:build system

package compose

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

var (
	// runName begins the names of everything that this run creates in Docker.
	runName = "leasehold-test-" + strings.ToLower(rand.Text()[:6])
	// repository is the name of this run's images. Its registry cannot exist, so an attempt to pull them fails.
	repository = "leasehold.invalid/" + runName

	root    string // the root directory of the repository
	scratch string // holds the clones
	release harness.Versions
)

func TestMain(m *testing.M) {
	err := setUp()
	if err == nil {
		m.Run()
		err = removeImages()
	}
	os.RemoveAll(scratch)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func setUp() (err error) {
	if os.Geteuid() != 0 {
		return fmt.Errorf("these tests need root, to give their clones to another user")
	}
	if root, err = filepath.Abs("../.."); err != nil {
		return err
	}
	if _, err := run(root, "docker", "info"); err != nil {
		return fmt.Errorf("these tests need Docker: %w", err)
	}

	if scratch, err = os.MkdirTemp("", runName); err != nil {
		return err
	}
	if err := os.Chmod(scratch, 0o755); err != nil {
		return err
	}

	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); affectsTheStack(name) {
			os.Unsetenv(name)
		}
	}

	// The stand-in for the base image has the Go that images are built with, and all clones build the same binary.
	if release, err = harness.ReleaseVersions(); err != nil {
		return err
	}
	os.Setenv("GOTOOLCHAIN", release.Toolchain)

	if _, err := exec.LookPath("docker-compose"); err == nil {
		return nil
	}
	// Version 2 is a plug-in of docker.
	if _, err := run(root, "docker", "compose", "version"); err != nil {
		return fmt.Errorf("these tests need docker-compose: %w", err)
	}
	os.Setenv("PATH", os.Getenv("PATH")+":"+scratch)
	return os.WriteFile(filepath.Join(scratch, "docker-compose"), []byte("#!/bin/sh\nexec docker compose \"$@\"\n"), 0o755)
}

func affectsTheStack(variable string) bool {
	for _, prefix := range []string{"COMPOSE_", "VAULT_", "BAO_", "MAKE", "GO_IMAGE"} {
		if strings.HasPrefix(variable, prefix) {
			return true
		}
	}
	return strings.HasSuffix(variable, "_PORT")
}

// removeImages runs after all tests, because their builds share cached layers.
func removeImages() error {
	// The stages that compiled, and the container of a failed build, have no name. They inherit the label of the base image.
	for _, kind := range []string{"container", "image"} {
		if _, err := run(root, "docker", kind, "prune", "--force", "--filter", "label="+runName); err != nil {
			return err
		}
	}
	names, err := run(root, "docker", "images", "--format", "{{.Repository}}:{{.Tag}}", repository)
	if err != nil || names == "" {
		return err
	}
	_, err = run(root, "docker", append([]string{"rmi"}, strings.Fields(names)...)...)
	return err
}

// run runs a command in dir and returns its standard output, without the line break at its end.
func run(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	return output(cmd)
}

func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(cmd.Args, " "), err, out, &stderr)
	}
	return strings.TrimSuffix(string(out), "\n"), err
}

// binary builds the program once, as "make build" does. In a clone that has a copy, "make build" has nothing to link.
var binary = sync.OnceValues(func() (string, error) {
	dir := filepath.Join(scratch, "build")
	if err := copyWorkingTree(dir); err != nil {
		return "", err
	}
	_, err := run(dir, "make", "-s", "build")
	return filepath.Join(dir, "bin/leasehold"), err
})

// copyWorkingTree copies the files that a commit of all changes would contain.
func copyWorkingTree(to string) error {
	const script = `mkdir -p "$0" && git ls-files -z --cached --others --exclude-standard |
		tar --null --files-from=- --ignore-failed-read -c | tar -xC "$0"`
	_, err := run(root, "bash", "-o", "pipefail", "-c", script, to)
	return err
}
