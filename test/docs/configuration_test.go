//go:build system

package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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

// TestConfigurationExample: the server accepts the configuration file on the page.
func TestConfigurationExample(t *testing.T) {
	m := regexp.MustCompile("(?s)```hcl\n(.*?)```").FindStringSubmatch(read(t, "docs/reference/configuration.md"))
	if m == nil {
		t.Fatal("the page has no example")
	}
	dir := t.TempDir()
	run(t, dir, "head -c 32 /dev/urandom | base64 > seal.key && chmod 600 seal.key && leasehold operator gossip generate > gossip.key && "+
		"leasehold tls ca create -out=tls/ca && leasehold tls cert create -ca=tls/ca.pem -ca-key=tls/ca-key.pem -node=n1 -out=tls/n1")
	text := strings.NewReplacer("/etc/leasehold", dir, "/var/lib/leasehold", filepath.Join(dir, "data"),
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
