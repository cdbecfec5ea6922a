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
		m.role("app", map[string]any{"creation_statements": sleep + "; " + creation[kind]})

		// Creations that overlap fill the pool.
		const connections = 3
		var logins []*login
		for proxy.Peak() < connections && !t.Failed() {
			var wg sync.WaitGroup
			for range connections {
				l, err := m.prepare("app")
				must(t, err)
				logins = append(logins, l)
				wg.Go(func() {
					if err := l.create(t.Context()); err != nil {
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
		m.role("app", map[string]any{"creation_statements": "SELECT 'only once'; " + creation[kind]})
		l, err := m.prepare("app")
		must(t, err)
		proxy.Plant(dbtest.Fault{At: []string{"only once"}, After: true})
		if err := l.create(t.Context()); err == nil {
			t.Errorf("create: got no error after %d statements", proxy.Hits())
		} else if proxy.Hits() != 1 {
			t.Errorf("create: got %v after %d statements, want one statement", err, proxy.Hits())
		}
		proxy.Heal()
		must(t, l.destroy(t.Context()))
	})
}
