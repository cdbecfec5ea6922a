//go:build integration

package credentials

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// TestOneHolderAtATime: clients on all nodes wait for a role with max_holders=1, and none of them closes its session. Whether a
// lease is revoked or expires, the next client gets its login only when that session is gone.
func TestOneHolderAtATime(t *testing.T) {
	c := start(t)
	e := c.engine("turns", dbtest.StartPostgres(t), nil)
	e.role("migrate", time.Hour)
	e.write("turns/roles/migrate", map[string]any{"max_holders": 1})

	first := e.issue(t, 1, "migrate", 0)
	last := e.open(t, first)
	_, r := e.ask(t.Context(), 2, "migrate", 0)
	if r.status != http.StatusConflict {
		t.Fatalf("a second login: got %v, want 409", r)
	}
	if !strings.Contains(r.body, "max_holders=1") {
		t.Fatalf("a second login: got %v, want the reason, max_holders=1", r)
	}

	const clients = 6
	turns := make(chan *credential, clients)
	var asking sync.WaitGroup
	defer asking.Wait()
	for i := range clients {
		asking.Go(func() {
			for t.Context().Err() == nil && !t.Failed() {
				got, r := e.ask(t.Context(), i%3+1, "migrate?wait=5s", 0)
				if r.status == http.StatusConflict {
					continue
				}
				if got == nil {
					t.Errorf("client %d: got %v", i, r)
				}
				turns <- got
				return
			}
			turns <- nil
		})
	}

	for i, holder := 0, first; i < clients; i++ {
		if i == 1 {
			e.must(3, "PUT", "sys/leases/renew", fmt.Sprintf(`{"lease_id":%q,"increment":1}`, holder.id))
		} else {
			e.must(3, "PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q,"sync":false}`, holder.id))
		}
		if holder = <-turns; holder == nil {
			t.FailNow()
		}

		wantEnded(t, last)
		if logins := e.inventory(t, "migrate"); len(logins) != 1 {
			t.Errorf("turn %d: the server has the logins %v, want one", i, logins)
		}
		last = e.open(t, holder)
	}
}
