//go:build integration

package redis_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

const hasQuote = "has a quote"

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	wantText(t, err, text)
	if lease.CodeOf(err) != lease.Invalid {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestNoQuoteIsIssuedIntoAFileThatIsRewritten(t *testing.T) {
	t.Parallel()
	sentinel, nodes := dbtest.StartSentinel(t, 0)
	for _, config := range []params{bySentinel(sentinel, "127.0.0.0/8"), {"nodes": nodes[0].Addr, "persistence": "rewrite"}} {
		config["username_template"] = `men's"{{.RoleName}}`
		m := newMount(t, config)
		m.issue()
		for _, rules := range []string{`["~men's:*", "+@read"]`, `&"news"`} {
			wantText(t, m.write("roles/app", params{"creation_statements": rules}), hasQuote)
			_, err := m.tryIssue("")
			wantRefusal(t, err, hasQuote)
		}
		wantText(t, m.write("roles/app", params{"creation_statements": "(+get ~smile:))"}), "ends in )")
		_, err := m.tryIssue("")
		wantRefusal(t, err, "ends in )")
		m.write("roles/app", params{"creation_statements": "(+get ~a) ~smile:)) +@read"})
		m.issue()

		_, err = m.try("static-roles/shop", params{"db_name": "main", "username": "men's", "rotation_period": "1h"})
		wantRefusal(t, err, hasQuote)
	}
	nodes[0].Restart()
}

func TestALeaseWithAQuoteOutlastsAChangeOfItsConnection(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	m := newMount(t, listed(srv))
	m.write("roles/app", params{"creation_statements": `["~men's:*", "+@read"]`})
	l := m.issue()
	m.round()

	wantText(t, m.write("config/main", params{"persistence": "rewrite"}), `role "app" issues no users`)
	m.wantCheck(`role "app" issues no users`)
	srv.Do("ACL", "DELUSER", l.name)
	wantText(t, m.tryRound(t.Context(), always), hasQuote, l.id)
	l.wantAt(true, srv)
	_, _, err := m.Lessor.Renew(t.Context(), replica.Progress{}, "", l.id, 0)
	must(t, err)
	if failure := m.revoke(l); failure != "" {
		t.Error(failure)
	}
	m.round()
	srv.Restart()
	l.wantAt(false, srv)
}

func TestAStaticUserWithAQuoteIsReported(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t)
	srv.Do("ACL", "SETUSER", "men's", "on")
	m := newMount(t, listed(srv))
	wantText(t, m.write("static-roles/shop", params{"db_name": "main", "username": "men's", "rotation_period": "1h"}), hasQuote)
	wantText(t, m.write("config/main", params{"persistence": "rewrite"}), "the name of a user "+hasQuote)
	m.write("static-roles/shop", params{"paused": true})
}
