//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
)

// TestTheSeriesOfADatabaseThatDiffersOccur is the scenario of TestEverySeriesOfAnAlertOccurs that needs a database.
func TestTheSeriesOfADatabaseThatDiffersOccur(t *testing.T) {
	alertScenario{"a database that differs", differingDatabase, databaseSelectors}.play(t)
}

// differingDatabase uses MariaDB, because at PostgreSQL the login would be disabled at once.
func differingDatabase(t *testing.T, w *seriesWatch) {
	db := dbtest.StartMariaDB(t)
	args, _ := single(t, key(1))
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("POST", "sys/mounts/db", `{"type":"database"}`)
	s.must("POST", "db/config/main", fmt.Sprintf(`{"plugin_name":"mysql-database-plugin","allowed_roles":"*",`+
		`"connection_url":%q,"username":%q,"password":%q}`, db.URL(db.Addr), db.User, db.Password))
	s.must("POST", "db/roles/app", `{"db_name":"main","creation_statements":"CREATE USER '{{name}}'"}`)

	var issued struct {
		LeaseID string `json:"lease_id"`
		Data    struct{ Username string }
	}
	if err := json.Unmarshal([]byte(s.must("GET", "db/creds/app", "")), &issued); err != nil {
		t.Fatal(err)
	}
	s.must("POST", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q,"sync":true}`, issued.LeaseID))

	// The login is back after a restart, as from a backup.
	db.Exec(t, "CREATE USER '"+issued.Data.Username+"'")
	if err := db.Restart(false); err != nil {
		t.Fatal(err)
	}
	w.await(databaseSelectors[0], equal(1))
	w.await(databaseSelectors[1], equal(1), `mount="db/"`, `kind="ended_login"`)

	var fixed client.Envelope[client.Reconciliation]
	if err := json.Unmarshal([]byte(s.must("POST", "sys/leases/reconcile", `{"mount":"db","fix":true}`)), &fixed); err != nil {
		t.Fatal(err)
	}
	got := fixed.Data
	if got.Fixed != 1 {
		t.Errorf("got %d fixed, want 1: %+v", got.Fixed, got)
	}
	if len(got.Differences) != 1 || got.Differences[0].LeaseID != issued.LeaseID {
		t.Errorf("differences = %+v, want only that of %s", got.Differences, issued.LeaseID)
	}
	w.await(databaseSelectors[0], equal(0))
	w.await(databaseSelectors[1], equal(0), `mount="db/"`, `kind="ended_login"`)
}
