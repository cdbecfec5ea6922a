//go:build integration

package process

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// Each node has a working directory of its own, so a relative path can work at some of them, as on separate machines.
func TestAuditEnableTestsTheDeviceAtEveryMember(t *testing.T) {
	env := append(harness.Steady(), "LEASEHOLD_BIN="+inOwnDirectory(t))
	t.Parallel()
	c := started(t)(harness.StartPrepared(3, takePorts(t), func(string) ([]string, error) { return env, nil }))
	leader := c.leader()
	entry, lacking := c.others(leader)[0], c.others(leader)[1]
	provide := func(node int) {
		if err := os.Mkdir(c.file(node, "logs"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	enable := func(name string) (string, error) {
		return c.cli(entry, "audit", "enable", "-path="+name, "file", "file_path=logs/"+name)
	}

	provide(leader)
	provide(entry)
	refusal := fmt.Sprintf("n%d cannot use the audit device first/", lacking)
	switch out, err := enable("first"); {
	case err == nil:
		t.Fatalf("a follower lacks the directory: got success with %q, want an error", out)
	case !strings.Contains(out, refusal):
		t.Fatalf("a follower lacks the directory: got %q, want the error %q", out, refusal)
	case strings.Count(out, "cannot use") != 1:
		t.Fatalf("a follower lacks the directory: got %q, want only one node named", out)
	}
	if list := c.must(200, lacking, "GET", "sys/audit", ""); strings.Contains(list.body, "first/") {
		t.Fatalf("the refused device is enabled: %v", list)
	}

	provide(lacking)
	if out, err := enable("first"); err != nil || out != "Success! Enabled the file audit device at: first/\n" {
		t.Fatalf("all have the directory: got %q, %v, want success without a warning", out, err)
	}

	c.script("kill", strconv.Itoa(lacking))
	warning := fmt.Sprintf("it is not known whether n%d can use the audit device second/", lacking)
	switch out, err := enable("second"); {
	case err != nil:
		t.Errorf("a follower is down: got %q, %v, want success", out, err)
	case !strings.Contains(out, warning):
		t.Errorf("a follower is down: got %q, want the warning %q", out, warning)
	case strings.Count(out, "not known") != 1:
		t.Errorf("a follower is down: got %q, want only one warning", out)
	}
	if list := c.must(200, entry, "GET", "sys/audit", ""); !strings.Contains(list.body, "second/") {
		t.Errorf("the device is not enabled after the warning: %v", list)
	}
}

// inOwnDirectory returns a program that runs the binary, and a server in the directory of its configuration.
func inOwnDirectory(t *testing.T) string {
	t.Helper()
	const script = `#!/bin/sh
bin=$(realpath %q)
[ "$1" != server ] || cd "$(dirname "$3")"
exec "$bin" "$@"
`
	path, bin := filepath.Join(t.TempDir(), "leasehold"), cmp.Or(os.Getenv("LEASEHOLD_BIN"), "bin/leasehold")
	if err := os.WriteFile(path, fmt.Appendf(nil, script, bin), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// The members share a machine here, so the others can open a follower's file before it refuses.
func TestAuditEnableRefusesTheFilesOfEveryMember(t *testing.T) {
	t.Parallel()
	passwords := filepath.Join(t.TempDir(), "pgpass")
	c := started(t)(harness.StartPrepared(3, takePorts(t), func(string) ([]string, error) {
		return append(harness.Steady(), "PGPASSFILE="+passwords), os.WriteFile(passwords, nil, 0o600)
	}))
	leader := c.leader()
	follower := c.others(leader)[0]

	for _, file := range []string{
		passwords,
		c.file(leader, "data/identity.json"), c.file(leader, "config.hcl"), c.file(leader, "../seal.key"),
		c.file(follower, "data/identity.json"),
	} {
		before, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		out, err := c.cli(leader, "audit", "enable", "file", "file_path="+file, "mode=0666")
		if err == nil || !strings.Contains(out, "the node's own file") {
			t.Errorf("%s: got %q, %v, want a refusal", file, out, err)
		}
		if after, err := os.Stat(file); err != nil {
			t.Errorf("%s after the refusal: %v", file, err)
		} else if after.Mode() != before.Mode() {
			t.Errorf("%s has the mode %v, want %v as before", file, after.Mode(), before.Mode())
		}
	}
}
