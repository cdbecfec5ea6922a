//go:build integration

package database_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/mysql"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// sessionAt logs in at a replica, as soon as that knows the login.
func (l *login) sessionAt(t *testing.T, replica *dbtest.Server) (s *dbtest.Session) {
	t.Helper()
	eventually(t, "a login at the replica", func() bool {
		var err error
		s, err = replica.Login(t.Context(), l.name, l.password)
		return err == nil
	})
	t.Cleanup(func() { s.Close() })
	return s
}

// replicated is a primary and its replica, with the account and the role that the dialect's page describes.
type replicated struct {
	*mount
	replica       *dbtest.Server
	pause, resume string // statements for the replica
}

func newReplicated(t *testing.T, kind string) *replicated {
	if kind == "mariadb" {
		primary, replica := dbtest.StartMariaDBPair(t)
		primary.Exec(t, documented(t, statement.MySQL)...)
		primary.Exec(t, "GRANT SELECT ON test.* TO leasehold WITH GRANT OPTION")
		return &replicated{mountBefore(t, kind, primary), replica, "STOP REPLICA SQL_THREAD", "START REPLICA SQL_THREAD"}
	}
	primary := dbtest.StartPostgres(t)
	primary.Exec(t, documented(t, statement.PostgreSQL)...)
	primary.Exec(t, "GRANT pg_monitor TO leasehold WITH ADMIN OPTION")
	return &replicated{mountBefore(t, kind, primary), dbtest.StartPostgresStandby(t, primary),
		"SELECT pg_wal_replay_pause()", "SELECT pg_wal_replay_resume()"}
}

func (r *replicated) connectWith(fields map[string]any) {
	fields["username"], fields["password"] = "leasehold", "change-me-by-rotate-root"
	r.connect(r.srv.Addr, fields)
}

func TestSessionsEndAtReplicas(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers, and waits for a replica that lags
		r := newReplicated(t, kind)
		r.connectWith(map[string]any{"replicas": r.replica.Addr, "tls_ca": r.srv.CA + r.replica.CA})
		r.role("app", nil)
		l := r.issue("app")
		s := l.sessionAt(t, r.replica)
		must(t, l.destroyPatiently(t))
		l.wantLiving(false)
		wantEnded(t, s, true)

		// Until the replica knows that the login is closed, it admits new sessions.
		if kind == "mariadb" && dbtest.IsMySQL() && !dbtest.Unfriendly() {
			r.useAHigherGTID(t)
		}
		l = r.issue("app")
		l.sessionAt(t, r.replica)
		r.replica.Exec(t, r.pause)
		eventually(t, "a pause", func() bool {
			return kind == "mariadb" || r.replica.Column(t, "SELECT pg_get_wal_replay_pause_state()")[0] == "paused"
		})
		l.wantWaiting("replica " + r.replica.Addr)
		l.wantRefused()
		s = l.sessionAt(t, r.replica)
		r.replica.Exec(t, r.resume)
		must(t, l.destroyPatiently(t))
		wantEnded(t, s, true)

		r.waitsForAReplicaThatHasNotSeenTheLogin(t)
		if kind == "postgres" {
			r.endsSessionsAtTheHostsOfTheURL(t)
			r.connectWith(map[string]any{"replicas": r.replica.Addr, "connection_url": r.srv.URL(r.srv.Addr), "force": true})
			r.endsSessionsInSpiteOfALag(t)
			r.locksOut(t)
		} else {
			r.locksOut(t)
			r.endsSessionsOfADefiner(t)
			r.endsSessionsOfAFormerAccount(t)
			r.doesNotWaitForAReplicaThatLacksTheLogin(t)
		}
		if got := r.problems(); got != "" {
			t.Errorf("the check says %q, want nothing", got)
		}

		l = r.issue("app")
		r.replica.Close()
		l.wantWaiting("remove it from the connection")
		l.wantRefused()
		if got := r.problems(); !strings.Contains(got, "replica "+r.replica.Addr) {
			t.Errorf("the check says %q, want the replica", got)
		}
		r.connectWith(map[string]any{"replicas": ""})
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
	})
}

// useAHigherGTID leaves a gap in MySQL's GTIDs, so that later transactions have lower numbers, as after two switchovers in a group.
func (r *replicated) useAHigherGTID(t *testing.T) {
	c, err := r.srv.DB(t).Conn(t.Context())
	must(t, err)
	defer c.Close()

	gtid := r.srv.Column(t, "SELECT @@server_uuid")[0] + ":1000000"
	for _, step := range []string{"SET gtid_next = '" + gtid + "'", "BEGIN", "COMMIT", "SET gtid_next = 'AUTOMATIC'"} {
		_, err := c.ExecContext(t.Context(), step)
		must(t, err)
	}
}

// A lease can be shorter than the lag.
func (r *replicated) waitsForAReplicaThatHasNotSeenTheLogin(t *testing.T) {
	r.replica.Exec(t, r.pause)
	l := r.issue("app")
	l.wantWaiting("replica " + r.replica.Addr)
	l.wantRefused()
	r.replica.Exec(t, r.resume)
	must(t, l.destroyPatiently(t))
	l.wantLiving(false)
}

func (r *replicated) doesNotWaitForAReplicaThatLacksTheLogin(t *testing.T) {
	if dbtest.IsMySQL() && dbtest.Unfriendly() { // without GTIDs, it looks like one that lags
		return
	}
	r.replica.Exec(t, r.pause, dbtest.ByFlavour("SET GLOBAL replicate_wild_ignore_table = 'mysql.%'",
		"CHANGE REPLICATION FILTER REPLICATE_WILD_IGNORE_TABLE = ('mysql.%')"), r.resume)
	l := r.issue("app")
	must(t, l.destroyPatiently(t))
	l.wantLiving(false)
}

// Until the replica has the new password of a static role's account, the old one opens sessions there.
func (r *replicated) endsSessionsOfAFormerAccount(t *testing.T) {
	server, err := mysql.Dialect{}.Open(dialtest.New(t), &dialect.Connection{
		URL: r.srv.URL(r.srv.Addr), Username: "leasehold", Passwords: []string{"change-me-by-rotate-root"}, MaxOpen: 1,
		Replicas: []string{r.replica.Addr},
	})
	must(t, err)
	defer server.Close()
	l := r.issue("app")
	l.sessionAt(t, r.replica)
	r.replica.Exec(t, r.pause)
	r.srv.Exec(t, "ALTER USER '"+l.name+"' IDENTIFIED BY 'another'")
	if err := server.EndSessions(t.Context(), l.name); !errors.As(err, new(*dialect.WaitError)) {
		t.Errorf("got %v, want it to wait for the replica", err)
	}
	s := l.sessionAt(t, r.replica)
	r.replica.Exec(t, r.resume)
	eventually(t, "the end of the sessions", func() bool { return server.EndSessions(t.Context(), l.name) == nil })
	wantEnded(t, s, true)
}

// One of the hosts is stopped, as after a failover.
func (r *replicated) endsSessionsAtTheHostsOfTheURL(t *testing.T) {
	hosts := r.replica.Addr + "," + r.srv.Addr + ",127.0.0.1:1"
	attributes := "read-write"
	if dbtest.Unfriendly() { // transactions are read-only by default
		attributes = "primary"
	}
	r.connectWith(map[string]any{"replicas": "", "connection_url": r.srv.URL(hosts) + "&target_session_attrs=" + attributes})
	for range 2 { // the second time, it is known which host is the primary
		l := r.issue("app")
		s := l.sessionAt(t, r.replica)
		must(t, l.destroyPatiently(t))
		l.wantLiving(false)
		wantEnded(t, s, true)
	}
}

// A report at a standby holds up the replay of a change to its table, and with it the news that its own login is closed.
func (r *replicated) endsSessionsInSpiteOfALag(t *testing.T) {
	const grant = "GRANT pg_signal_backend TO leasehold"
	if got := r.problems(); !strings.Contains(got, grant) {
		t.Errorf("the check says %q, want %q in it", got, grant)
	}
	r.srv.Exec(t, grant, "CREATE TABLE reported (id int)", "GRANT SELECT ON reported TO PUBLIC")
	r.replica.Exec(t, "ALTER SYSTEM SET max_standby_streaming_delay = -1", "SELECT pg_reload_conf()")
	l := r.issue("app")
	s := l.sessionAt(t, r.replica)
	for _, step := range []string{"BEGIN", "SELECT * FROM reported"} {
		_, err := s.ExecContext(t.Context(), step)
		must(t, err)
	}
	r.srv.Exec(t, "DROP TABLE reported")
	must(t, l.destroyPatiently(t))
	wantEnded(t, s, true)
}

func (r *replicated) endsSessionsOfADefiner(t *testing.T) {
	l := r.issue("app")
	r.srv.Exec(t, "CREATE DEFINER = '"+l.name+"'@'%' VIEW test.v AS SELECT 1")
	s := l.sessionAt(t, r.replica)
	if err := l.destroyPatiently(t); !backend.IsPermanent(err) {
		t.Errorf("got %v, want the login kept", err)
	}
	wantEnded(t, s, true)
}

func TestReplicasAreAddresses(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	for _, entry := range []string{"db2", "db2:0", "postgresql://u:secret@db2:5432", "tcp(db2:3306)"} {
		_, err := m.do(backend.Write, "config/main", map[string]any{"replicas": "127.0.0.1:1," + entry})
		wantError(t, err, lease.Invalid, "entry 2", "host:port")
	}
}
