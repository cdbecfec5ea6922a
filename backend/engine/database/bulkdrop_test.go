//go:build integration

package database_test

import (
	"context"
	"database/sql"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// destroyBatch makes one call of DestroyBatch.
func (m *mount) destroyBatch(ctx context.Context, logins ...*login) (int, error) {
	var batch []*backend.Destruction
	for _, l := range logins {
		batch = append(batch, l.destruction())
	}
	return m.engine.DestroyBatch(ctx, batch)
}

// wantBulkDrop repeats a batch until it has dropped so many logins: on a busy machine, it may run into its time limits.
func (m *mount) wantBulkDrop(t *testing.T, want int, logins ...*login) {
	t.Helper()
	dropped := 0
	eventually(t, "a bulk drop", func() bool {
		n, err := m.destroyBatch(t.Context(), logins...)
		dropped += n
		t.Logf("dropped %d: %v", n, err)
		return dropped >= want && err == nil
	})
	if dropped != want {
		t.Errorf("dropped %d logins, want %d", dropped, want)
	}
}

// disable prevents new logins, and leaves the sessions.
func (m *mount) disable(logins ...*login) {
	for _, l := range logins {
		m.srv.Exec(m.t, `ALTER ROLE "`+l.name+`" NOLOGIN`)
	}
}

func TestBulkDropTakesOnlyUnusedLogins(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	m.role("changed", nil)
	m.role("deleted", fields{"revocation_statements": `DROP ROLE "{{name}}"`})
	m.srv.Exec(t, "CREATE TABLE bulk_shared (n int)", "CREATE DATABASE bulk_other")
	t.Cleanup(func() { m.srv.Exec(t, "DROP TABLE bulk_shared", "DROP DATABASE bulk_other") })

	// Each of these has one reason to be left to its own drop.
	logins := m.issueMany(9)
	enabled, connected, owner, privileged, elsewhere, creator := logins[0], logins[1], logins[2], logins[3], logins[4], logins[5]
	session := connected.session()
	m.srv.Exec(t, `ALTER TABLE bulk_shared OWNER TO "`+owner.name+`"`, `GRANT SELECT ON bulk_shared TO "`+privileged.name+`"`,
		`GRANT CONNECT ON DATABASE bulk_other TO "`+elsewhere.name+`"`, `ALTER ROLE "`+creator.name+`" CREATEROLE`)
	defer m.srv.Exec(t, "ALTER TABLE bulk_shared OWNER TO CURRENT_USER", `REVOKE ALL ON bulk_shared FROM "`+privileged.name+`"`,
		`REVOKE ALL ON DATABASE bulk_other FROM "`+elsewhere.name+`"`)

	// The statements that count are those that the drop would use.
	gotStatements, keptStatements := m.issue("changed"), m.issue("deleted")
	m.role("changed", fields{"revocation_statements": `DROP ROLE "{{name}}"`})
	_, err := m.do(backend.Delete, "roles/deleted", nil)
	must(t, err)

	unused, bystander := logins[6:8], logins[8]
	skipped := []*login{connected, owner, privileged, elsewhere, creator, gotStatements, keptStatements}
	m.disable(slices.Concat(skipped, unused, []*login{bystander})...)

	m.wantBulkDrop(t, len(unused), slices.Concat(skipped, unused, []*login{enabled})...)

	for _, l := range append(skipped, enabled, bystander) {
		l.wantLiving(true)
	}
	for _, l := range unused {
		l.wantLiving(false)
		must(t, l.destroy(t.Context()))
	}

	// Just after a bulk drop, a drop must not take its login for gone.
	for _, l := range []*login{enabled, connected, gotStatements, keptStatements} {
		must(t, l.destroyPatiently(t))
		l.wantLiving(false)
	}
	wantEnded(t, session, true)
}

func TestLockOutMarksWhatMayBeDroppedInBulk(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)
		m.role("custom", fields{"revocation_statements": map[string]string{
			"postgres": `DROP ROLE "{{name}}"`, "mariadb": "DROP USER '{{name}}'"}[kind]})
		plain, custom := m.issue("app"), m.issue("custom")

		batch := []*backend.Destruction{plain.destruction(), custom.destruction()}
		eventually(t, "a lock-out", func() bool {
			_, err := m.engine.LockOut(t.Context(), batch)
			return err == nil
		})

		if want := kind == "postgres"; batch[0].Batchable != want {
			t.Errorf("a login without statements is batchable: %v, want %v", batch[0].Batchable, want)
		}
		if batch[1].Batchable {
			t.Error("a login with statements is batchable")
		}
		must(t, plain.destroy(t.Context()))
		must(t, custom.destroy(t.Context()))
	})
}

// A refusal for one login costs only its own transaction, of a hundred logins.
func TestBulkDropGoesOnAfterARefusal(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", fields{"creation_statements": `CREATE ROLE "{{name}}" LOGIN`})
	logins := m.issueMany(101)
	must(t, m.wantLockOut(t, len(logins), logins...))
	m.srv.Exec(t, `ALTER ROLE "`+logins[50].name+`" SUPERUSER`)
	defer m.srv.Exec(t, `ALTER ROLE "`+logins[50].name+`" NOSUPERUSER`)

	eventually(t, "a bulk drop of the other transaction", func() bool {
		n, err := m.destroyBatch(t.Context(), logins...)
		if err == nil {
			t.Fatalf("dropped %d logins without an error, want a refusal", n)
		}
		return n > 0
	})

	logins[50].wantLiving(true)
}

// The client has passed the check before its login was disabled, and waits for the lock of its database.
func TestBulkDropWaitsForAClientThatIsLoggingIn(t *testing.T) {
	t.Parallel() // it has its own server, since that client holds up every drop
	m := mountBefore(t, "postgres", dbtest.StartPostgres(t))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	late, unused := m.issue("app"), m.issue("app")
	m.srv.Exec(t, "CREATE DATABASE other")
	release := m.holdAsRoot("BEGIN", "ALTER DATABASE other RENAME TO another")

	connector, err := m.srv.Connector(late.name, late.password, "other")
	must(t, err)
	db := sql.OpenDB(connector)
	defer db.Close()
	loggedIn := make(chan error, 1)
	go func() { loggedIn <- db.PingContext(t.Context()) }()
	eventually(t, "a client that waits", func() bool {
		return len(m.srv.Column(t, "SELECT pid FROM pg_locks WHERE locktype = 'object' AND NOT granted")) > 0
	})
	m.disable(late, unused)

	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if n, err := m.destroyBatch(ctx, late, unused); n != 0 || err == nil {
		t.Errorf("got %d, %v, want an error", n, err)
	}

	release()
	must(t, <-loggedIn)
	m.wantBulkDrop(t, 1, late, unused)
	late.wantLiving(true)
}

// A creation holds the lock of its name, and its login is not visible until it commits.
func TestADropAfterABulkDropWaitsForACreation(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	m.role("slow", fields{"creation_statements": creation["postgres"] + "SELECT pg_advisory_xact_lock(4711)"})
	unused := m.issue("app")
	m.disable(unused)

	release := m.holdAsRoot("SELECT pg_advisory_lock(4711)")
	l, err := m.prepare("slow")
	must(t, err)
	d := l.destruction()
	created := make(chan error, 1)
	go func() { created <- l.create(t.Context()) }()
	eventually(t, "a creation that waits", func() bool { return m.running("SELECT pg_advisory_xact_lock(4711)") > 0 })
	m.wantBulkDrop(t, 1, unused)

	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := m.engine.Destroy(ctx, d); err == nil {
		t.Error("the drop was confirmed during the creation")
	}

	release()
	must(t, <-created)
	must(t, l.destroyPatiently(t))
}

func TestBulkDropAsksTheReplicas(t *testing.T) {
	t.Parallel() // it has its own servers, and waits for a replica that lags
	r := newReplicated(t, "postgres")
	r.connectWith(fields{"replicas": r.replica.Addr, "tls_ca": r.srv.CA + r.replica.CA})
	r.role("app", nil)
	wantNoneDropped := func(why string, l *login) {
		t.Helper()
		if n, err := r.destroyBatch(t.Context(), l); n != 0 || err == nil {
			t.Errorf("%s: got %d, %v, want an error", why, n, err)
		}
	}

	admitted, connected := r.issue("app"), r.issue("app")
	session := connected.sessionAt(t, r.replica)
	r.replica.Exec(t, r.pause)
	eventually(t, "a pause", func() bool { return r.replica.Column(t, "SELECT pg_get_wal_replay_pause_state()")[0] == "paused" })
	unknown := r.issue("app")
	r.disable(admitted, connected, unknown)
	wantNoneDropped("the replica still admits the login", admitted)
	wantNoneDropped("the replica has yet to create the login", unknown)

	// The login with a session there is left to its own drop.
	r.replica.Exec(t, r.resume)
	r.wantBulkDrop(t, 2, admitted, connected, unknown)
	connected.wantLiving(true)
	must(t, connected.destroyPatiently(t))
	wantEnded(t, session, true)

	l := r.issue("app")
	r.disable(l)
	r.replica.Close()
	wantNoneDropped("the replica is down", l)
}
