//go:build integration || system

package database_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// documented returns the statements of the first SQL block below a heading of docs/engines/database.md.
func documented(t *testing.T, heading string, syntax statement.Syntax) []string {
	t.Helper()
	return documentedIn(t, "docs/engines/database.md", heading, syntax)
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
