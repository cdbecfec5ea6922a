package httpapi_test

import (
	"encoding/json"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// statsOf returns the content of a response of sys/leases/stats.
func statsOf(t *testing.T, a reply) client.LeaseStats {
	t.Helper()
	want(t, "stats", a, 200)
	var e client.Envelope[client.LeaseStats]
	if err := json.Unmarshal([]byte(a.text), &e); err != nil {
		t.Fatal(err)
	}
	return e.Data
}

func TestGoldenStats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTranscript(t)
		token := s.NewToken(s.Root(), tokens.Request{Policies: []string{"default"}, TTL: 2 * time.Hour})
		for _, path := range []string{"locks/build/a", "locks/build/b", "locks/deploy/x"} {
			s.say("issue", "POST", path, `{"ttl":"10m"}`)
		}

		s.sayAs(token.Bearer, "nobody may ask", "GET", "sys/leases/stats", "")
		s.say("all", "GET", "sys/leases/stats", "")
		s.say("a prefix", "GET", "sys/leases/stats?prefix=locks", "")
		s.say("a page", "GET", "sys/leases/stats?prefix=locks/build/&limit=1", "")
		s.say("the last page", "GET", "sys/leases/stats?prefix=locks/build/&limit=1&after=a/", "")
		s.say("by segments", "GET", "sys/leases/stats?prefix=locks/bui", "")
		s.say("below nothing", "GET", "sys/leases/stats?prefix=nothing/at/all", "")

		s.say("revoke", "POST", "sys/leases/revoke-prefix/locks/build", "")
		s.say("after that", "GET", "sys/leases/stats?prefix=locks", "")

		s.say("no path", "GET", "sys/leases/stats?prefix="+url.QueryEscape("locks/../x"), "")
		s.say("no number", "GET", "sys/leases/stats?limit=many", "")
		s.say("too many", "GET", "sys/leases/stats?limit=10001", "")
		s.say("negative", "GET", "sys/leases/stats?limit=-1", "")
	})
}

// TestStatsInNamespaces checks that a namespace counts only its own leases and gets no information about the node.
func TestStatsInNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		r.namespace("one", "one/")
		in := inNamespace("one/")
		want(t, "mount", r.root("POST", "sys/mounts/locks", `{"type":"lease"}`, in), 204)
		for range 2 {
			want(t, "issue", r.root("POST", "locks/a/b", `{"ttl":"10m"}`, in), 200)
		}
		want(t, "issue", r.root("POST", "locks/a", `{"ttl":"10m"}`), 200)

		inside := statsOf(t, r.root("GET", "sys/leases/stats?prefix=locks", "", in))
		if inside.Active != 2 {
			t.Errorf("in the namespace: active = %d, want 2", inside.Active)
		}
		if len(inside.Children) != 1 || inside.Children[0].Key != "a/" {
			t.Errorf("in the namespace: children = %+v, want only a/", inside.Children)
		}

		outside := statsOf(t, r.root("GET", "sys/leases/stats?prefix=locks", ""))
		if outside.Active != 1 {
			t.Errorf("in the root namespace: active = %d, want 1", outside.Active)
		}
		if outside.Counters != nil {
			t.Errorf("in the root namespace: counters = %+v, want none for a prefix", outside.Counters)
		}

		team := statsOf(t, r.root("GET", "sys/leases/stats", "", in))
		if team.Counters != nil {
			t.Errorf("all of the namespace: counters = %+v, want none", team.Counters)
		}
		if team.Total != 2 {
			t.Errorf("all of the namespace: total = %d, want 2", team.Total)
		}

		all := statsOf(t, r.root("GET", "sys/leases/stats", ""))
		if all.Counters == nil {
			t.Errorf("all of the root namespace: got %+v, want counters", all)
		} else if all.Counters.Issued < 3 {
			t.Errorf("all of the root namespace: issued = %d, want 3 or more", all.Counters.Issued)
		}
		if all.Node != "n1" {
			t.Errorf("all of the root namespace: node = %q, want n1", all.Node)
		}

		want(t, "path form", r.call("GET", "one/sys/leases/stats", lessortest.RootToken, ""), 200)
	})
}
