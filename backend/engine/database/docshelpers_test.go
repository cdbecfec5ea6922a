//go:build integration || system

package database_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// documented returns the statements with which the page of a dialect creates Leasehold's account.
func documented(t *testing.T, syntax statement.Syntax) []string {
	t.Helper()
	pages := map[statement.Syntax]string{statement.PostgreSQL: "docs/engines/postgresql.md", statement.MySQL: "docs/engines/mysql.md"}
	return documentedIn(t, pages[syntax], "### Create Leasehold's account", syntax)
}

func documentedIn(t *testing.T, file, heading string, syntax statement.Syntax) []string {
	t.Helper()
	page, err := os.ReadFile("../../../" + file)
	must(t, err)
	_, after, ok := strings.Cut(string(page), "\n"+heading+"\n")
	block := regexp.MustCompile("(?s)```sql\n(.*?)```").FindStringSubmatch(after)
	if !ok || block == nil {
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
