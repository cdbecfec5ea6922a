//go:build integration && !race

package httpapi_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
)

func TestOneCallReachesTheDefaultLimitOfAFile(t *testing.T) {
	w := newScopeWorld(t)
	root := w.Root()
	for _, ns := range []string{"a/", "b/"} {
		m := w.EnableIn(ns, "many", "lease")
		for range 50_001 {
			w.Issue(m, "n", root, nil)
		}
	}

	for format, header := range map[string]int{"csv": 1, "ndjson": 0} {
		for _, order := range []string{"id", "issue_time"} {
			a := quickAsk(w.server.Handler(), "GET", "sys/leases/search?prefix=many&format="+format+"&sort="+order+withChildren, "root", "")
			rows := strings.Count(a.text, "\n") - header
			switch {
			case a.status != 200:
				t.Errorf("%s by %s: got status %d, want 200", format, order, a.status)
			case rows != 100_000:
				t.Errorf("%s by %s: got %d rows, want 100,000", format, order, rows)
			case a.header.Get(client.NextHeader) == "":
				t.Errorf("%s by %s: got the headers %v, want the next page", format, order, a.header)
			}
		}
	}
}
