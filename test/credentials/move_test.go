//go:build integration

package credentials

import (
	"encoding/json"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestMountMovesWhileItsLeaderIsKilled: a mount that is moved first revokes all its leases, and the leader is
// killed meanwhile. The next leader continues: no login is left, and the mount arrives at its new path. (S12, S13)
func TestMountMovesWhileItsLeaderIsKilled(t *testing.T) {
	c, srv := start(t), dbtest.StartPostgres(t)
	e := c.engine("old", srv, map[string]any{"revoke_rate": 50})
	e.role("app", time.Hour)
	held := e.fill(t, 80, "app", func() time.Duration { return 0 })

	// This transaction keeps one login from being dropped, so the move cannot finish before the leader is killed.
	blocker, err := srv.DB(t).BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := blocker.Exec(`ALTER ROLE "` + held[0].username + `" NOINHERIT`); err != nil {
		t.Fatal(err)
	}

	var begun struct {
		Data struct {
			ID string `json:"migration_id"`
		}
	}
	c.must(1, "POST", "sys/remount", `{"from":"old","to":"new"}`).into(t, &begun)
	harness.Eventually(t, "some of the logins are gone", func() bool { return len(e.inventory(t, "app")) < len(held) })
	lead := c.leader()
	c.strike(lead)
	t.Logf("the leader was killed with %d of %d logins left", len(e.inventory(t, "app")), len(held))
	if err := blocker.Rollback(); err != nil {
		t.Fatal(err)
	}
	c.script("start", strconv.Itoa(lead))

	harness.Eventually(t, "the mount has moved", func() bool {
		r := c.send(lead%3+1, "GET", "sys/remount/status/"+begun.Data.ID, "")
		var response struct {
			Data struct {
				Info struct{ Status string } `json:"migration_info"`
			}
		}
		return r.status == http.StatusOK && json.Unmarshal([]byte(r.body), &response) == nil && response.Data.Info.Status == "success"
	})
	if left := e.inventory(t, "app"); len(left) > 0 {
		t.Errorf("%d logins outlived the move: %v", len(left), left)
	}
	for _, login := range held[:10] {
		e.wantLogin(t, login, false)
	}
	if r := c.send(1, "GET", "old/creds/app", ""); r.status != http.StatusNotFound {
		t.Errorf("at the old path: got %v, want 404", r)
	}
	e.path = "new"
	e.wantLogin(t, e.issue(t, 2, "app", 0), true)
}
