//go:build integration

package database_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// After a failover without a reset, no statement is sent on a silent connection, and only one of them is waited for.
func TestSilentConnectionsAreReplaced(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel()
		m, proxy := newProxiedMount(t, kind)
		sleep := map[string]string{"postgres": "SELECT pg_sleep(0.1)", "mariadb": "DO SLEEP(0.1)"}[kind]
		m.role("app", map[string]any{"renew_statements": sleep})
		logins := []*login{m.issue("app"), m.issue("app"), m.issue("app")}

		for proxy.Peak() < len(logins) && !t.Failed() {
			var wg sync.WaitGroup
			for _, l := range logins {
				wg.Go(func() {
					if err := l.renew(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}

		proxy.Silence()
		time.Sleep(300 * time.Millisecond) // the connections become idle
		for _, l := range logins {
			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
			defer cancel()
			must(t, l.renew(ctx))
			must(t, l.destroy(ctx))
		}

		ping := map[string]string{"postgres": "-- ping", "mariadb": "\x01\x00\x00\x00\x0e"}[kind]
		if got := strings.Count(proxy.Discarded(), ping); got != 1 {
			t.Errorf("%d silent connections were probed, want 1", got)
		}
	})
}

func TestStatementWithUnknownOutcomeIsNotSentAgain(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, proxy := newProxiedMount(t, kind)
		m.role("app", map[string]any{"renew_statements": "SELECT 'only once'"})
		l := m.issue("app")
		proxy.Plant(dbtest.Fault{At: []string{"only once"}, After: true})
		if err := l.renew(t.Context()); err == nil {
			t.Errorf("renew: got no error after %d statements", proxy.Hits())
		} else if proxy.Hits() != 1 {
			t.Errorf("renew: got %v after %d statements, want one statement", err, proxy.Hits())
		}
		proxy.Heal()
		must(t, l.destroy(t.Context()))
	})
}
