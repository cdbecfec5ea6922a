//go:build integration

package database_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestOnlyTheRotationAfterALeakEndsTheSessionsOfASingleAccount(t *testing.T) {
	everyKind(t, func(t *testing.T, s *statics) {
		session := s.open(s.create(nil))
		leaked := s.after(time.Hour)
		if !session() {
			t.Error("a scheduled rotation has ended a session")
		}

		s.write("rotate-role/app", fields{"skip_overlap": true})
		s.wantWorks(leaked, false)
		if session() {
			t.Error("a session from before the leak is open")
		}

		current := s.open(s.creds())
		s.after(time.Minute)
		if !current() {
			t.Error("a session with the new password was ended")
		}
	})
}

func TestAnInterruptedRotationAfterALeakStillEndsTheSessions(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		s := newStatics(t, kind)
		session := s.open(s.create(nil))
		s.loseAnswer("rotate-role/app", fields{"skip_overlap": true})

		s.after(0)
		if session() {
			t.Error("a session with the leaked password is open")
		}
	})
}

func TestSessionsThatCannotBeEndedFailTheRequestButHoldUpNoRotation(t *testing.T) {
	s := newStatics(t, "redis")
	leaked := s.create(nil)
	s.nodes[1].Do("ACL", "SETUSER", dbtest.RedisUser, "-client|kill")

	wantError(t, s.try("rotate-role/app", fields{"skip_overlap": true}), lease.Upstream, "the new password is active", "may still be open")
	s.wantWorks(leaked, false)
	current := s.after(0)
	s.wantReplaced(s.after(time.Hour), current)
}

// afterFirstRead is a store that calls then once, between a read and its return.
type afterFirstRead struct {
	backend.Store
	then func()
	once sync.Once
}

func (s *afterFirstRead) GetVersioned(key string) ([]byte, backend.Version, error) {
	defer s.once.Do(s.then)
	return s.Store.GetVersioned(key)
}

// Redis gets the new password beside the old one. After a leak it loses the old one before the rotation is stored.
func TestAReadDuringARotationAfterALeakWaitsForTheNewPasswordOrWarns(t *testing.T) {
	s := newStatics(t, "redis")
	s.create(fields{"overlap": "10m"})
	leaked := s.after(10 * time.Minute)

	// The leader is lost once all nodes refuse the leaked password, so the rotation stays open. They lose it in any order.
	acceptsLeaked := func(node *dbtest.Redis) bool { return node.Accepts(leaked.username, leaked.password) }
	s.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
		if slices.ContainsFunc(s.nodes, acceptsLeaked) {
			return lessortest.Commit
		}
		return lessortest.Refuse
	})
	wantError(t, s.try("rotate-role/app", fields{"skip_overlap": true}), lease.Unavailable)
	s.Proposer.Elect()
	s.wantWorks(leaked, false)

	// A reader that cannot wait is warned.
	wantPart(t, s.creds().warnings, "may no longer work")

	// The next leader finishes the rotation when another reader has seen that it is open.
	req := s.round().Request
	req.Operation, req.Path = backend.Read, "static-creds/app"
	req.Store = &afterFirstRead{Store: req.Store, then: func() { must(t, s.work()) }}
	resp, err := s.engine.Spec().Handle(t.Context(), req)
	must(t, err)
	s.wantWorks(shown{username: s.a, password: resp.Data["password"].(string)}, true)
}

// copyHost gives a user an account at another host, with the very hash of the one for %.
func (s *statics) copyHost(username, host string) {
	const from = " FROM mysql.user WHERE Host = '%' AND User = ?"
	how := s.srv.Column(s.t, dbtest.ByFlavour("SELECT CONCAT('BY PASSWORD ', QUOTE(authentication_string))",
		"SELECT CONCAT('WITH ', plugin, ' AS 0x', HEX(authentication_string))")+from, username)[0]
	s.srv.Exec(s.t, "CREATE USER "+username+"@'"+host+"' IDENTIFIED "+how)
}

func TestTheRotationAfterALeakCoversTheHostsWithTheSameHashAndNamesTheRest(t *testing.T) {
	for name, more := range map[string]func(*statics) fields{
		"the default statement": func(*statics) fields { return fields{} },
		"the role's statements": func(*statics) fields { return fields{"rotation_statements": setAt("%")} },
		"two accounts":          (*statics).pair,
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "mariadb")
			s.copyHost(s.a, "localhost")
			others := shown{username: s.a, password: "of-somebody-else"}
			s.srv.Exec(t, "CREATE USER "+s.a+"@'192.0.2.1' IDENTIFIED BY '"+others.password+"'")
			role := more(s)
			role["skip_import_rotation"] = true
			s.create(role)

			advice := s.write("rotate-role/app", fields{"skip_overlap": true})
			s.wantHosts(shown{username: s.a, password: firstPassword})
			s.wantHosts(others, "192.0.2.1")
			wantPart(t, advice, "'192.0.2.1'")
			if strings.Contains(advice, "localhost") {
				t.Errorf("got the warning %q, want none about localhost", advice)
			}
		})
	}
}

// Aurora refuses the functions that tell a position in the WAL.
func TestSessionsEndAtAReplicaWithoutPositionsInTheWAL(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.srv.Exec(t, "REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn, pg_current_wal_flush_lsn, pg_current_wal_insert_lsn, "+
		"pg_last_wal_replay_lsn, pg_last_wal_receive_lsn FROM PUBLIC")
	f.write("config/main", fields{"replicas": f.replica.Addr})
	f.create(f.pair())
	former := f.after(10 * time.Minute)
	f.write("rotate-role/app", nil)
	atPrimary := f.open(former)
	asFormer := &login{name: former.username, password: former.password}
	atReplica := asFormer.sessionAt(t, f.replica)

	// The overlap is not over while the replica still accepts the former password, but the sessions end all the same.
	f.replica.Exec(t, "SELECT pg_wal_replay_pause()")
	eventually(t, "a pause", func() bool { return f.replica.Column(t, "SELECT pg_get_wal_replay_pause_state()")[0] == "paused" })
	f.Clock.Advance(10 * time.Minute)
	wantError(t, f.work(), lease.Upstream, "at replica "+f.replica.Addr)
	if atPrimary() {
		t.Error("the session at the primary is open")
	}
	wantEnded(t, atReplica, true)

	atReplica = asFormer.sessionAt(t, f.replica)
	f.replica.Exec(t, "SELECT pg_wal_replay_resume()")
	eventually(t, "the end of the overlap", func() bool { return f.work() == nil })
	wantEnded(t, atReplica, true)
	f.write("rotate-role/app", nil)
}

func TestARestoreKeepsAPasswordThatCouldNeverBeVerified(t *testing.T) {
	s := newStatics(t, "mariadb")
	s.srv.Exec(t, "RENAME USER "+s.a+" TO "+s.a+"@'192.0.2.1'")
	held := s.create(nil)

	// The second restore must still know that the password cannot be tried.
	for range 2 {
		s.snapshot()()
		must(t, s.work())
		s.wantSame(s.creds(), held)
		s.wantHosts(held, "192.0.2.1")
	}
}
