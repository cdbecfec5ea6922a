//go:build system

package compose

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// serviceBlock returns the lines of one service in a compose file, or in the output of "docker-compose config".
func serviceBlock(t *testing.T, config, name string) string {
	t.Helper()
	_, services, _ := strings.Cut("\n"+config+"\n", "\nservices:")
	block := regexp.MustCompile(`(?m)^  ` + name + `:\n((?:    .*\n)+)`).FindStringSubmatch(services)
	if block == nil {
		t.Fatalf("there is no service %q in:\n%s", name, config)
	}
	return block[1]
}

// mounts returns the sources of a service's mounts, with ":ro" after those that are read-only.
func (c *clone) mounts(name string) (sources []string) {
	c.t.Helper()
	block := serviceBlock(c.t, c.read("docker-compose.yml"), name)
	for _, m := range regexp.MustCompile(`(?m)^      - (\S+):(/\S+?)(:ro)?$`).FindAllStringSubmatch(block, -1) {
		sources = append(sources, m[1]+m[3])
	}
	return sources
}

// TestContainersAreConfined checks the restrictions that the image and the compose file put on containers. (T25)
func TestContainersAreConfined(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	mounts := map[string][]string{
		"keys": {"./.compose", "./docker-compose.yml:ro"},
		"cli":  {"./.compose/ca.pem:ro", "./.compose/root-token:ro"},
	}
	for node := range 5 {
		n := service(node)
		mounts[n] = []string{n, n + "-audit", "backups", "./.compose/" + n + ":ro", "./.compose/seal.key:ro", "./.compose/gossip.key:ro",
			"./.compose/root-token:ro"}
	}

	config := c.compose("--profile", "extra", "--profile", "cli", "config")
	for name, want := range mounts {
		if got := c.mounts(name); !slices.Equal(got, want) {
			t.Errorf("%s mounts %q, want %q", name, got, want)
		}

		block := serviceBlock(t, config, name)
		patterns := []string{`read_only: true`, `cap_drop:\n +- ALL`, `no-new-privileges:true`, `pull_policy: never`}
		switch name {
		case "keys":
			patterns = append(patterns, `network_mode: none`, `cap_add:\n +- CHOWN\n +- DAC_OVERRIDE\n +- FOWNER\n +\w`)
		case "cli":
		default:
			patterns = append(patterns, `- 127\.0\.0\.1:\d+:8200|host_ip: 127\.0\.0\.1`)
		}
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(block) {
				t.Errorf("%s has no %s:\n%s", name, pattern, block)
			}
		}

		if name != "keys" && regexp.MustCompile(`(?m)^ +(user|network_mode|privileged|cap_add):`).MatchString(block) {
			t.Errorf("%s has more than it needs:\n%s", name, block)
		}
	}

	c.addBinary()
	c.run("make", "-s", "image")
	info, err := os.Stat(c.path(".compose/ca-key.pem"))
	c.must(err)
	if info.Mode().Perm() != 0o600 {
		t.Errorf("the CA's key has the mode %v, want 600", info.Mode())
	}

	got := c.run("docker", "image", "inspect", "-f", "{{.Config.User}} {{.Config.Entrypoint}} {{.Config.Healthcheck.Test}}", c.image)
	if want := "65532:65532 [/leasehold] [CMD /leasehold status]"; got != want {
		t.Errorf("the image's user, entry point and health check: got %q, want %q", got, want)
	}
}
