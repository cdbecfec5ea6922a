package httpapi_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// documentedEventTypes returns the types in the table of docs/reference/events.md.
func documentedEventTypes(t *testing.T) (types []string) {
	t.Helper()
	page, err := os.ReadFile("../docs/reference/events.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| type | when |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.Lines(table) {
		for _, m := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(strings.Split(row, "|")[1], -1) {
			types = append(types, m[1])
		}
	}
	for kind := journal.Kind(1); kind.String() != "unknown"; kind++ {
		if !slices.Contains(types, kind.String()) {
			t.Fatalf("docs/reference/events.md lacks the type %s; it has %q", kind, types)
		}
	}
	return types
}

// TestEveryDocumentedEventOccurs: whoever watches for just one type of docs/reference/events.md gets such an event. A new type needs a cause
// here.
func TestEveryDocumentedEventOccurs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		db := r.Enable("db/", "fake", lease.MountConfig{RevokeAttempts: 2})
		streams := map[string]*stream{}
		for _, kind := range documentedEventTypes(t) {
			if streams[kind] = follow(t, at, lessortest.RootToken, "?types="+kind, ""); streams[kind].resp.StatusCode != 200 {
				t.Fatalf("types=%s: got %s", kind, streams[kind].resp.Status)
			}
		}
		beginning := streams[client.EventGap].lastID
		sees := func(kind, about string) {
			t.Helper()
			switch e := streams[kind].next(); {
			case e == nil:
				t.Fatalf("the stream has ended, want the event %s about %q", kind, about)
			case e.Type != kind:
				t.Fatalf("got %+v, want the type %s", e, kind)
			case !strings.Contains(e.LeaseID+e.Mount+e.Path, about):
				t.Fatalf("got %+v, want the event %s about %q", e, kind, about)
			}
			delete(streams, kind)
		}

		lock := r.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		sees("issued", lock)
		want(t, "renew", r.root("PUT", "sys/leases/renew/"+lock, `{"increment":"2h"}`), 200)
		sees("renewed", lock)
		r.Clock.Advance(115 * time.Minute)
		want(t, "quota", r.root("POST", "sys/quotas/lease-count/few", `{"path":"locks/","max_leases":1}`), 200)
		sees("quota", "locks/")
		sees("expiring", lock)
		want(t, "revoke", r.root("PUT", "sys/leases/revoke/"+lock, ""), 202)
		sees("revoked", lock)
		want(t, "freeze", r.root("POST", "sys/mounts/db/freeze", `{"reason":"backup"}`), 204)
		sees("frozen", "db/")
		want(t, "thaw", r.root("POST", "sys/mounts/db/thaw", ""), 204)
		sees("thawed", "db/")

		login := r.Issue(db, "creds/app", r.Root(), map[string]any{"ttl": "1m"}).Lease.ID
		r.Fake.Inject(fake.Fault{Action: fake.Destroy})
		for range 2 {
			r.Clock.Advance(2 * time.Minute)
			r.Settle()
		}
		sees("revoking", login)
		sees("revoke_failed", login)
		sees("irrevocable", login)
		stop := r.Lead()
		want(t, "revoke by force", r.root("PUT", "sys/leases/revoke-force/db", ""), 204)
		stop()
		sees("forgotten", login)

		for kind, failed := range map[string]bool{"rotated": false, "rotate_failed": true} {
			_, err := r.Proposer.Propose(t.Context(), &command.NoteRotation{MountId: db.ID, Path: "config/main", Failed: failed})
			if err != nil {
				t.Fatal(err)
			}
			sees(kind, "db/config/main")
		}

		r.Clock.Advance(time.Hour)
		r.root("POST", "sys/leases/history/config", `{"duration":"1m"}`)
		r.issue("locks/b", lessortest.RootToken, `{"ttl":"1h"}`)
		streams["gap"] = follow(t, at, lessortest.RootToken, "?types=gap", beginning)
		sees("gap", "")

		for kind := range streams {
			t.Errorf("docs/reference/events.md has the type %s, and nothing here causes it", kind)
		}
	})
}
