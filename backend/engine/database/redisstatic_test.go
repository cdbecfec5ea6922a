//go:build integration

package database_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// The node accepts the current password all along, so trying that shows nothing.
func TestAnOldPasswordDoesNotReturnWithAFileFromItsOverlap(t *testing.T) {
	restart := func(s *statics) { s.nodes[1].Restart() }
	aclLoad := func(s *statics) { _, _ = s.nodes[1].Try("", "", "ACL", "LOAD") }
	for name, tc := range map[string]struct {
		pair, aclFile bool
		noIdle        bool
		rule          string // for Leasehold's account
		load          func(*statics)
	}{
		"one account":  {rule: "+info", load: restart},
		"two accounts": {rule: "+info", load: restart, pair: true},
		"without INFO": {rule: "-info", load: restart},
		"ACL LOAD":     {rule: "+info", aclFile: true, load: aclLoad},
		"a new leader": {rule: "+info", load: func(s *statics) { restart(s); s.write("reset/main", nil) }},

		"ACL LOAD without idle connections": {rule: "+info", aclFile: true, noIdle: true, load: aclLoad},
		"without INFO and idle connections": {rule: "-info", noIdle: true, load: restart},
	} {
		t.Run(name, func(t *testing.T) {
			s, save := newStatics(t, "redis"), []any{"CONFIG", "REWRITE"}
			if tc.aclFile {
				s.nodes[1], save = dbtest.StartRedisWithACLFile(t), []any{"ACL", "SAVE"}
				s.a = s.newAccount()
				s.write("config/main", s.connection(nil))
			}
			s.nodes[1].Do("ACL", "SETUSER", dbtest.RedisUser, tc.rule)
			if tc.noIdle {
				s.write("config/main", fields{"max_idle_connections": "-1"})
			}
			role := fields{"overlap": "10m"}
			if tc.pair {
				role = s.pair()
			}
			s.create(role)
			old := s.after(10 * time.Minute)
			current := s.after(time.Hour)
			s.write("reset/main", nil)
			must(t, s.checkNodes())
			s.wantWorks(old, true)
			s.nodes[1].Do(save...)
			s.after(10 * time.Minute)
			must(t, s.checkNodes())

			tc.load(s)
			session := s.open(old)
			must(t, s.checkNodes())
			s.wantWorks(old, false)
			s.wantWorks(current, true)
			if session() == tc.pair {
				t.Errorf("the session with the old password is open: %v, want %v", tc.pair, !tc.pair)
			}

			s.nodes[1].Do("CONFIG", "RESETSTAT")
			s.nodes[0].Kill()
			_ = s.checkNodes() // fails for the node that is down
			if stats := s.nodes[1].Do("INFO", "commandstats"); strings.Contains(stats, "setuser") {
				t.Errorf("a round without a restart has changed something:\n%s", stats)
			}
		})
	}
}

func TestTheOtherPasswordsOfAUserThatWasTakenOverLastForTheFirstOverlap(t *testing.T) {
	s := newStatics(t, "redis")
	other := shown{username: s.a, password: "of-other-clients"}
	for _, n := range s.nodes {
		n.Do("ACL", "SETUSER", s.a, ">"+other.password)
	}
	s.create(fields{"overlap": "10m", "skip_import_rotation": true, "password": firstPassword})
	current := s.after(time.Hour)
	must(t, s.checkNodes())
	s.wantWorks(other, true)

	s.nodes[1].Do("ACL", "SETUSER", s.a, "resetpass")
	must(t, s.checkNodes())
	s.wantWorks(current, true)
	if !s.nodes[0].Accepts(other.username, other.password) {
		t.Error("the repair of one node has removed a password from the other")
	}
	s.after(10 * time.Minute)
	s.wantWorks(other, false)
}

func TestTheOverlapOfAPausedRoleEndsAtANodeThatRefusesTheCurrentPassword(t *testing.T) {
	s := newStatics(t, "redis")
	s.create(fields{"overlap": "10m"})
	old := s.after(10 * time.Minute)
	s.after(time.Hour)
	s.write("static-roles/app", fields{"paused": true})
	s.nodes[1].Do("ACL", "SETUSER", s.a, "resetpass", ">"+old.password)
	s.Clock.Advance(10 * time.Minute)
	must(t, s.work())
	s.wantWorks(old, false)
}

func TestThePasswordsOfSeveralRolesAreRepairedInOneRound(t *testing.T) {
	s := newStatics(t, "redis")
	s.write("static-roles/another", s.role(fields{"username": s.b}))
	current := s.create(nil)
	must(t, s.checkNodes())
	s.setByHand(s.a, firstPassword)
	s.setByHand(s.b, firstPassword)
	must(t, s.checkNodes())
	s.wantWorks(current, true)
	s.wantWorks(shown{username: s.b, password: firstPassword}, false)
}

func TestAFreezePutsPasswordsBackAndTheNextLeaderEndsThoseOfTheFile(t *testing.T) {
	for name, tc := range map[string]struct{ before, frozen time.Duration }{
		"without an overlap":         {},
		"during an overlap":          {before: time.Hour},
		"a rotation is due at first": {frozen: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "redis")
			node := s.nodes[1]
			node.Do("CONFIG", "REWRITE")
			s.create(fields{"overlap": "10m"})
			held := []shown{s.after(10 * time.Minute), s.after(tc.before)}
			check := func(frozen bool) {
				t.Helper()
				must(t, s.checkNodes())
				for _, c := range held {
					s.wantWorks(c, true)
				}
				if got := node.Accepts(s.a, firstPassword); got != frozen {
					t.Errorf("the password from the file works: %v, want %v", got, frozen)
				}
			}

			must(t, s.Mounts.Freeze(t.Context(), "", "db", "maintenance", 0))
			node.Restart()
			check(true)
			s.write("reset/main", nil) // like a new leader, the engine then knows nothing about the nodes
			s.Clock.Advance(tc.frozen)
			check(true)
			must(t, s.Mounts.Thaw(t.Context(), "", "db"))
			held = append(held, s.after(0))
			check(false)
		})
	}
}

func TestSessionsOfAFormerAccountThatARepairCannotEndAreReportedAndEndedLater(t *testing.T) {
	s := newStatics(t, "redis")
	node := s.nodes[1]
	node.Do("CONFIG", "REWRITE")
	s.create(s.pair())
	s.after(10 * time.Minute)
	must(t, s.checkNodes())

	node.Restart()
	node.Do("ACL", "SETUSER", dbtest.RedisUser, "-client|kill")
	former := shown{username: s.a, password: firstPassword}
	session := s.open(former)
	for range 2 {
		wantPart(t, fmt.Sprint(s.checkNodes()), node.Addr)
	}
	s.wantWorks(former, false)

	node.Do("ACL", "SETUSER", dbtest.RedisUser, "+client|kill")
	must(t, s.checkNodes())
	if session() {
		t.Error("the former account's session is open after the repair")
	}
}

// The SQL server has the password that was written for Redis, so a login succeeds only if that password is sent.
func TestAPasswordWrittenForRedisIsNotTriedAfterAChangeOfThePlugin(t *testing.T) {
	s := newStatics(t, "redis")
	s.write("config/main", fields{"persistence": "rewrite"})
	for range core.MaxCandidates + 1 {
		s.write("rotate-root/main", nil)
	}

	srv := server(t, "postgres")
	srv.Exec(t, "CREATE ROLE "+s.a+" LOGIN PASSWORD '"+dbtest.RedisPassword+"'")
	defer srv.Exec(t, "DROP ROLE "+s.a)
	s.write("config/main", fields{
		"plugin_name": plugins["postgres"], "connection_url": srv.URL(srv.Addr), "username": s.a, "verify_connection": false,
	})
	wantPart(t, fmt.Sprint(s.engine.Spec().Accounts.TryConnection(t.Context(), s.round().Store, "config/main")), "28P01")
}
