//go:build locktime && !race

package httpapi_test

import (
	"fmt"
	"net/url"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// BenchmarkAllNamespaces measures how long a read of 1,000,000 leases in 1,000 namespaces holds the state's lock at once, as the median of
// three. The node has no raft and no network.
//
//	go test -tags=locktime -run=NONE -bench=AllNamespaces -benchtime=1x -v ./httpapi
func BenchmarkAllNamespaces(b *testing.B) {
	r := newRig(b)
	root := r.Root()
	for i := range 1000 {
		m := r.EnableIn(fmt.Sprint("team", i, "/"), "db", "fake")
		for range 1000 {
			r.Issue(m, "creds/app", root, nil)
		}

		// Leases that end in the same second are compared under one lock. These are issued at 10,000 a second.
		r.Clock.Advance(100 * time.Millisecond)
	}

	var worst time.Duration
	for _, path := range []string{
		"search?format=csv&fields=namespace,engine,username,end_time", "search?format=csv&sort=issue_time",
		"search?sort=expire_time&limit=10000", "search?username=v-app-lh-0a1b2c3d-sRYMvfr0Jt&format=csv",
		"stats?limit=1000", "stats?by=role", "stats?by=auth", "stats?by=namespace", "stats?mounts=true",
	} {
		var locks, calls []time.Duration
		for range 3 {
			runtime.GC()
			longestRead.Store(0)
			begin := time.Now()
			r.readAllPages("sys/leases/" + path + withChildren)
			locks, calls = append(locks, time.Duration(longestRead.Load())), append(calls, time.Since(begin))
		}

		slices.Sort(locks)
		slices.Sort(calls)
		b.Logf("lock %-12v read %-12v %s", locks[1], calls[1], path)
		worst = max(worst, locks[1])
	}
	b.ReportMetric(milliseconds(worst), "ms/lock")
	b.ReportMetric(0, "ns/op")
}

// readAllPages reads a path, and for a file all its further pages.
func (r *rig) readAllPages(path string) {
	for next := path; next != ""; {
		a := quickAsk(r.server.Handler(), "GET", next, lessortest.RootToken, "")
		if a.status != 200 {
			r.t.Fatalf("%s: got %d %s", next, a.status, a.text)
		}

		next = ""
		if after := a.header.Get(client.NextHeader); after != "" {
			next = path + "&after=" + url.QueryEscape(after)
		}
	}
}
