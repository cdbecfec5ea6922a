//go:build servers

package programs

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// TestPatroniSwitchover: after a planned change of the primary, leases work as before, and the connection needs no change.
func TestPatroniSwitchover(t *testing.T) {
	s := startReplicatedSite(t)
	kept, revoked := s.lease(t), s.lease(t)
	s.awaitStandby(t)

	// A promotion ends no session. This one begins at a standby, and must be ended at a primary.
	promoted := revoked.open(t, s.standby)
	s.switchOver(t)

	s.renew(t, kept)
	fresh := s.lease(t)
	s.awaitStandby(t)

	others := kept.openAtBoth(t, s.patroniCluster)
	s.revoke(t, revoked, promoted, revoked.open(t, s.standby))
	s.revoke(t, fresh, fresh.openAtBoth(t, s.patroniCluster)...)

	// Those revocations must not have touched another user's sessions, which revoke checks first.
	s.revoke(t, kept, others...)
	s.checkNothingLeft(t)
}

// TestPatroniFailover: the primary's machine dies. Leases work at the new primary while the former one is down, and after it has come
// back as a standby.
func TestPatroniFailover(t *testing.T) {
	s := startReplicatedSite(t)
	kept, revokedInOutage, revokedAfterwards := s.lease(t), s.lease(t), s.lease(t)

	// Replication is asynchronous. What a failover can lose is the subject of "lease reconcile", and not of this test.
	s.awaitStandby(t)
	inOutage, afterwards := revokedInOutage.open(t, s.standby), revokedAfterwards.open(t, s.standby)

	// A revocation that finds no primary is carried out once there is one.
	s.primary.kill()
	must(t, s.node.api.RevokeLease(t.Context(), revokedInOutage.lease, client.Queued))
	s.awaitPromotion(t)
	harness.Eventually(t, "the lease that was revoked in the outage has ended", func() bool { return s.node.leases(t) == 2 })
	s.checkGone(t, revokedInOutage, inOutage)

	// The host that is down delays nothing.
	s.renew(t, kept)
	fresh := s.lease(t)
	s.revoke(t, revokedAfterwards, afterwards, revokedAfterwards.open(t, s.primary))

	// The former primary comes back with the users that were dropped meanwhile, and without the new one.
	s.start(t, s.standby)
	s.awaitStandby(t)
	s.revoke(t, kept, kept.openAtBoth(t, s.patroniCluster)...)
	s.revoke(t, fresh, fresh.openAtBoth(t, s.patroniCluster)...)
	s.checkNothingLeft(t)
}

// replicatedSite is a node whose mount postgresql is connected to a Patroni cluster.
type replicatedSite struct {
	*patroniCluster
	node *node
}

// startReplicatedSite follows docs/engines/postgresql.md, and names both servers in the URL, as docs/engines/database.md says.
func startReplicatedSite(t *testing.T) *replicatedSite {
	t.Helper()
	const ports = "75"
	n := startNode(t, ports)
	c := startPatroni(t, ports)

	c.primary.exec(t, "postgres", "CREATE DATABASE app")
	c.primary.exec(t, "app", `CREATE TABLE orders (id serial PRIMARY KEY);
		CREATE ROLE app_reader NOLOGIN;
		GRANT USAGE ON SCHEMA public TO app_reader;
		GRANT SELECT ON ALL TABLES IN SCHEMA public TO app_reader;
		GRANT SELECT ON ALL SEQUENCES IN SCHEMA public TO app_reader;
		CREATE ROLE leasehold LOGIN CREATEROLE PASSWORD 'change-me-by-rotate-root';
		GRANT app_reader TO leasehold WITH ADMIN OPTION;
		GRANT pg_signal_backend TO leasehold`)
	c.awaitStandby(t)

	hosts := c.primary.address + "," + c.standby.address
	n.command(t, "secrets", "enable", "-path=postgresql", "-default-lease-ttl=1h", "database")
	n.command(t, "write", "postgresql/roles/readonly", "db_name=main", "default_ttl=1h", "max_ttl=24h",
		"creation_statements="+createUser+" CONNECTION LIMIT 20 IN ROLE app_reader")
	n.command(t, "write", "postgresql/config/main", "plugin_name=postgresql-database-plugin", "allowed_roles=readonly",
		"connection_url=postgresql://{{username}}:{{password}}@"+hosts+"/app?sslmode=disable&target_session_attrs=read-write",
		"username=leasehold", "password=change-me-by-rotate-root", "password_authentication=scram-sha-256")
	n.command(t, "write", "-f", "postgresql/rotate-root/main")

	c.awaitStandby(t)
	n.command(t, "database", "check", "postgresql", "main")
	return &replicatedSite{c, n}
}

// user is a leased user.
type user struct {
	account
	lease string
}

func (s *replicatedSite) lease(t *testing.T) user {
	t.Helper()
	secret, err := s.node.api.Read(t.Context(), "postgresql/creds/readonly", nil)
	must(t, err)
	return user{account{name: secret.Data["username"].(string), password: secret.Data["password"].(string)}, secret.LeaseID}
}

// renew extends a lease from one hour to three, and checks that the primary has extended the user.
func (s *replicatedSite) renew(t *testing.T, u user) {
	t.Helper()
	validUntil := func() (end time.Time) {
		s.primary.scan(t, "SELECT rolvaliduntil FROM pg_roles WHERE rolname = '"+u.name+"'", &end)
		return end
	}

	before := validUntil()
	_, err := s.node.api.RenewLease(t.Context(), u.lease, 3*time.Hour)
	must(t, err)
	if after := validUntil(); after.Sub(before) < time.Hour {
		t.Errorf("the renewal has moved VALID UNTIL from %v to %v, want two hours later", before, after)
	}
}

// revoke revokes a lease, and checks that the user's sessions work before that, and not afterwards.
func (s *replicatedSite) revoke(t *testing.T, u user, sessions ...session) {
	t.Helper()
	for _, session := range sessions {
		if err := session.read(t); err != nil {
			t.Fatalf("a session of %s at %s has ended before its lease: %v", u.name, session.at, err)
		}
	}

	s.node.command(t, "lease", "revoke", "-sync", u.lease)
	s.checkGone(t, u, sessions...)
}

// checkGone checks that the primary has dropped a user, and that its sessions have ended.
func (s *replicatedSite) checkGone(t *testing.T, u user, sessions ...session) {
	t.Helper()
	if !s.primary.holds(t, "NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '"+u.name+"')") {
		t.Errorf("%s is still at the primary", u.name)
	}

	// A read would also fail in a session that has survived its user, for lack of privileges.
	for _, session := range sessions {
		if session.Ping(t.Context()) == nil {
			t.Errorf("a session of %s at %s has survived its lease", u.name, session.at)
		}
	}
}

// checkNothingLeft checks that there is no lease, and no leased user at either server.
func (s *replicatedSite) checkNothingLeft(t *testing.T) {
	t.Helper()
	if n := s.node.leases(t); n > 0 {
		t.Errorf("%d leases are left", n)
	}

	s.awaitStandby(t)
	for _, m := range []*member{s.primary, s.standby} {
		var users []string
		m.scan(t, "SELECT ARRAY(SELECT rolname::text FROM pg_roles WHERE rolname LIKE 'v-%')", &users)
		if len(users) > 0 {
			t.Errorf("these users are left at %s: %q", m.name, users)
		}
	}
}

// session is an open session of a leased user.
type session struct {
	*pgx.Conn
	at string // the name of the member
}

// open opens a session that lasts until the end of the test, unless the server ends it.
func (u user) open(t *testing.T, at *member) session {
	t.Helper()
	conn, err := at.connect(t, u.account, "app")
	must(t, err)
	t.Cleanup(func() { conn.Close(context.Background()) })
	return session{conn, at.name}
}

func (u user) openAtBoth(t *testing.T, c *patroniCluster) []session {
	t.Helper()
	return []session{u.open(t, c.primary), u.open(t, c.standby)}
}

func (s session) read(t *testing.T) error {
	_, err := s.Exec(t.Context(), "SELECT count(*) FROM orders")
	return err
}
