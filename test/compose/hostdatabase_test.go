//go:build system && release

package compose

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// TestADatabaseOnTheHost follows docs/start/compose.md, and then the tutorial, to a user of a PostgreSQL on the host. The command line
// runs only in its container.
func TestADatabaseOnTheHost(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	c.addBinary()
	c.removeStackAtEnd()
	c.run("make", "-s", "compose")
	c.connect()

	page := c.read("docs/start/compose.md")
	bridge := c.find(c.run("ip", "address", "show", "docker0"), `inet ([\d.]+)`)
	postgres := dbtest.StartPostgresWith(t, "listen_addresses=127.0.0.1,"+bridge)
	_, port, err := net.SplitHostPort(postgres.Addr)
	c.must(err)

	rules, err := os.OpenFile(filepath.Join(postgres.Dir(), "data", "pg_hba.conf"), os.O_APPEND|os.O_WRONLY, 0)
	c.must(err)
	_, err = rules.WriteString(c.find(page, "`(host all leasehold .*?)`") + "\n")
	c.must(err)
	c.must(rules.Close())
	postgres.Exec(t, "SELECT pg_reload_conf()", "CREATE DATABASE app")

	psql := "export PGHOST=127.0.0.1 PGPORT=" + port + " PGDATABASE=app\n"
	c.run("bash", "-euc", psql+"PGUSER="+postgres.User+" PGPASSWORD="+postgres.Password+
		" ACCOUNT_PASSWORD_FILE=.compose/postgres/leasehold-password psql -v ON_ERROR_STOP=1 -f scripts/compose/postgres.sql")

	script := psql + c.find(page, `(leasehold\(\) .*\n)`) +
		strings.Replace(c.find(page, "(?s)<!-- run by "+t.Name()+" -->\n```text\n(.*?)```"), "@postgres:5432", "@host.docker.internal:"+port, 1)
	leaseAUser := c.find(c.read("docs/start/tutorial.md"), `(?s)\n## 3\. (.*?)\n## 4\. `)
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(leaseAUser, -1) {
		script += block[1]
	}

	if out := c.run("bash", "-euo", "pipefail", "-c", script); !strings.Contains(out, "a first item") {
		t.Errorf("the leased user has read no item:\n%s", out)
	}
}

// find returns the first group of a pattern's first match in a text.
func (c *clone) find(text, pattern string) string {
	c.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		c.t.Fatalf("found nothing like %s in:\n%s", pattern, text)
	}
	return match[1]
}
