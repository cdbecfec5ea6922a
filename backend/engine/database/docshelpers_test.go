package database_test

import (
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// documented returns the statements with which the page of a dialect creates Leasehold's account.
func documented(t testing.TB, syntax statement.Syntax) []string {
	t.Helper()
	pages := map[statement.Syntax]string{statement.PostgreSQL: "docs/engines/postgresql.md", statement.MySQL: "docs/engines/mysql.md"}
	return documentedIn(t, pages[syntax], "### Create Leasehold's account", syntax)
}

func documentedIn(t testing.TB, file, heading string, syntax statement.Syntax) []string {
	t.Helper()
	page, err := os.ReadFile("../../../" + file)
	must(t, err)
	_, after, ok := strings.Cut(string(page), "\n"+heading+"\n")
	block := regexp.MustCompile("(?s)```sql\n(.*?)```").FindStringSubmatch(after)
	if !ok {
		t.Fatalf("%s has no heading %q", file, heading)
	}
	if block == nil {
		t.Fatalf("%s has no SQL below %q", file, heading)
	}
	list, err := statement.Parse(syntax, block[1])
	must(t, err)
	var out []string
	for _, s := range list {
		out = append(out, s.String())
	}
	return out
}

// The account with which tests connect unless they are about another.
const (
	usualAccount  = "usual"
	usualPassword = "of-the-usual-account"
)

var hasUsualAccount sync.Map // by *dbtest.Server, a *sync.Once

// createUsualAccount creates the manual's account under another name, once for each server. It may pass on what the tests' roles grant.
func createUsualAccount(t testing.TB, kind string, srv *dbtest.Server) {
	t.Helper()
	once, _ := hasUsualAccount.LoadOrStore(srv, new(sync.Once))
	once.(*sync.Once).Do(func() {
		syntax := map[string]statement.Syntax{"postgres": statement.PostgreSQL, "mariadb": statement.MySQL}[kind]
		rename := strings.NewReplacer("leasehold", usualAccount, "change-me-by-rotate-root", usualPassword,
			"app_reader", "pg_monitor", "SELECT ON app.*", "ALL ON test.*")
		for _, text := range documented(t, syntax) {
			if strings.Contains(text, "leasehold") {
				srv.Exec(t, rename.Replace(text))
			}
		}
		if kind == "postgres" { // like ALL ON test.*
			srv.Exec(t, "ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO "+usualAccount+" WITH GRANT OPTION",
				"GRANT ALL ON ALL TABLES IN SCHEMA public TO "+usualAccount+" WITH GRANT OPTION")
		}
	})
}
