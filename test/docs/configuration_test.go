//go:build system

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// setting matches a row of the table in docs/reference/configuration.md.
var setting = regexp.MustCompile("(?m)^\\| `([a-z_.]+)` \\| `([A-Z_]+)` \\| .* \\| (.+) \\|$")

// TestConfigurationPage: the page lists exactly the settings of the server, and describes them as the server's help does.
func TestConfigurationPage(t *testing.T) {
	help, _, code := cluster.CLI("server", "--help")
	if code != 0 {
		t.Fatalf("leasehold server --help: exit code %d", code)
	}

	help, _, _ = strings.Cut(help, "Global Flags:")
	has := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^ +(?:-\w, )?--([a-z-]+)(?: string(?:\[="true"\])?)? {2,}(.+)$`).FindAllStringSubmatch(help,
		-1) {
		// These flags are not settings: they name the configuration file, print help, or start a development server.
		if m[1] != "config" && m[1] != "help" && m[1] != "dev" && !strings.HasPrefix(m[1], "dev-") {
			has[m[1]] = m[2]
		}
	}
	if len(has) < 10 {
		t.Fatalf("leasehold server --help shows %d settings:\n%s", len(has), help)
	}

	says := make(map[string]string)
	for _, m := range setting.FindAllStringSubmatch(read(t, "docs/reference/configuration.md"), -1) {
		flag := strings.NewReplacer(".", "-", "_", "-").Replace(m[1])
		says[flag] = m[3]
		if want := "LEASEHOLD_" + strings.ToUpper(strings.ReplaceAll(m[1], ".", "__")); m[2] != want {
			t.Errorf("%s has the variable %s on the page, want %s", m[1], m[2], want)
		}
	}

	for flag, meaning := range has {
		if says[flag] != meaning {
			t.Errorf("-%s is %q to the server and %q on the page", flag, meaning, says[flag])
		}
	}
	for flag := range says {
		if has[flag] == "" {
			t.Errorf("the page has -%s, the server has not", flag)
		}
	}
}

// TestConfigurationExample: the file on the page is the one that "cluster create" writes, and the server accepts it.
func TestConfigurationExample(t *testing.T) {
	m := regexp.MustCompile("(?s)```hcl\n(.*?)```").FindStringSubmatch(read(t, "docs/reference/configuration.md"))
	if m == nil {
		t.Fatal("the page has no example")
	}
	dir := t.TempDir()
	run(t, dir, "leasehold cluster create n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3")
	written := run(t, dir, "grep -v '^ *#' cluster/n1/leasehold.hcl")
	if !slices.Equal(strings.Fields(m[1]), strings.Fields(written)) {
		t.Errorf("the page shows:\n%s\nbut cluster create writes:\n%s", m[1], written)
	}

	text := strings.NewReplacer("/etc/leasehold", filepath.Join(dir, "cluster", "n1"), "/var/lib/leasehold", filepath.Join(dir, "data"),
		"/var/backups/leasehold", filepath.Join(dir, "backups")).Replace(m[1])
	file := filepath.Join(dir, "leasehold.hcl")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, dir, fmt.Sprintf("leasehold validate %s", file))
	if err := os.WriteFile(file, []byte(text+"\nno_such_setting = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, dir, fmt.Sprintf("! leasehold validate %s", file))
}
