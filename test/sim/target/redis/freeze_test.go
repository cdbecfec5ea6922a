package redis_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

// newLedMount returns a mount at which the leader's periodic work runs. Its node saves its users only when a test tells it to.
func newLedMount(t *testing.T) (*mount, *server) {
	m := newMount(t, redis.Options{Nodes: 1, File: redis.ACLFile, Users: []redis.User{
		{Name: "a", Password: "first", Rules: "~* +get"}, {Name: "b", Password: "first", Rules: "~* +get"},
	}})
	m.handle(backend.Write, "config/main", m.model.Connection("none"))
	m.handle(backend.Write, "roles/app", map[string]any{"db_name": "main", "creation_statements": `["~*", "+get"]`, "default_ttl": "1h"})
	done := make(chan error)
	go func() { done <- m.Periodic.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-done) })
	return m, m.server("redis-1")
}

func (m *mount) pass(seconds int) {
	for range seconds {
		m.Clock.Advance(time.Second)
		time.Sleep(time.Second)
		synctest.Wait()
	}
}

func (m *mount) freeze() (thaw func()) {
	synctest.Wait()
	must(m.t, m.Mounts.Freeze(m.t.Context(), "", "redis", "maintenance", 0))
	return func() {
		must(m.t, m.Mounts.Thaw(m.t.Context(), "", "redis"))
		m.pass(2)
	}
}

func (m *mount) issue() (id, user, password string) {
	issued := m.Issue(m.mount, "creds/app", m.Root(), nil)
	return issued.Lease.ID, issued.Data["username"].(string), issued.Data["password"].(string)
}

func (m *mount) revoke(id string) {
	_, err := m.Proposer.Propose(m.t.Context(), &command.Revoke{Ids: []string{id}, Cause: string(lease.CauseRevoked)})
	must(m.t, err)
	m.Clock.Advance(time.Minute)
	m.Settle()
}

func (m *mount) createStatic() {
	m.handle(backend.Write, "static-roles/shop",
		map[string]any{"db_name": "main", "usernames": "a,b", "rotation_period": "1h", "overlap": "10s"})
}

func TestAFreezePutsLeasedUsersBackAndTakesNothingAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, node := newLedMount(t)
		id, revoked, revokedPassword := m.issue()
		_, changed, changedPassword := m.issue()
		m.pass(2)
		node.admin().want("ACL SETUSER "+changed+" resetpass >saved", "OK")
		node.admin().want("ACL SAVE", "OK")
		m.revoke(id)
		m.handle(backend.Write, "rotate-root/main", nil) // which the node forgets as well
		_, lost, lostPassword := m.issue()
		want := func(frozen bool) {
			t.Helper()
			m.wantLogin(lost, lostPassword, true)
			m.wantLogin(changed, changedPassword, true)
			m.wantLogin(changed, "saved", frozen)
			m.wantLogin(revoked, revokedPassword, frozen)
		}

		thaw := m.freeze()
		node.restart()
		m.pass(2)
		want(true)
		thaw()
		want(false)
	})
}

func TestAFreezePutsAStaticPasswordBackAndTakesNothingAway(t *testing.T) {
	for name, lose := range map[string]func(node *server, user string){
		"a restart":        func(node *server, _ string) { node.restart() },
		"a change by hand": func(node *server, user string) { node.admin().want("ACL SETUSER "+user+" resetpass >first", "OK") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, node := newLedMount(t)
				m.createStatic()
				m.pass(15)
				shown := m.handle(backend.Read, "static-creds/shop", nil)
				user, password := shown["username"].(string), shown["password"].(string)
				idle := map[string]string{"a": "b", "b": "a"}[user]

				thaw := m.freeze()
				lose(node, user)
				node.admin().want("ACL SETUSER "+idle+" >first", "OK")
				open := node.logIn(idle, "first")
				m.pass(2)
				m.wantLogin(user, password, true)
				m.wantLogin(user, "first", true)
				open.want("AUTH "+idle+" first", "OK")

				thaw()
				m.wantLogin(user, password, true)
				m.wantLogin(user, "first", false)
				open.want("PING", closed)
			})
		})
	}
}

func TestAMoveThatWaitsPutsAStaticPasswordBackAndTakesNothingAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, node := newLedMount(t)
		m.createStatic()
		m.issue() // the move waits for its destruction
		m.pass(15)
		shown := m.handle(backend.Read, "static-creds/shop", nil)
		user, password := shown["username"].(string), shown["password"].(string)

		_, err := m.Mounts.Move(t.Context(), "", "redis", "moved")
		must(t, err)
		node.restart()
		m.pass(10)
		m.wantLogin(user, password, true)
		m.wantLogin(user, "first", true)

		m.Settle()
		m.pass(10)
		m.wantLogin(user, password, true)
		m.wantLogin(user, "first", false)
	})
}

func TestAPausedRoleIsReportedAndNotRepairedInAFreeze(t *testing.T) {
	for name, before := range map[string]int{"after its overlap": 15, "while the end of its overlap waits": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, node := newLedMount(t)
				m.createStatic()
				m.handle(backend.Write, "static-roles/shop", map[string]any{"paused": true})
				m.pass(before)

				m.freeze()
				m.pass(15)
				node.restart()
				m.pass(3)

				shown, err := m.Router.Handle(t.Context(), m.Request(m.mount, backend.Read, "static-creds/shop"))
				must(t, err)
				m.wantLogin(shown.Data["username"].(string), shown.Data["password"].(string), false)
				for _, report := range []any{shown.Warnings, m.Periodic.Failing()} {
					if !matches(fmt.Sprint(report), "…the server refuses this password…") {
						t.Errorf("got %v, want the refusal as a warning and as a problem", report)
					}
				}
			})
		})
	}
}

func TestAnOldPasswordFromAFileEndsWithTheThawDuringAnOverlap(t *testing.T) {
	for name, frozen := range map[string]bool{"without a freeze": false, "in a freeze": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, node := newLedMount(t)
				m.createStatic()
				m.pass(15)
				m.handle(backend.Write, "static-roles/shop", map[string]any{"rotation_period": "720h", "overlap": "24h"})
				m.handle(backend.Write, "rotate-role/shop", nil)

				thaw := func() {}
				if frozen {
					thaw = m.freeze()
				}
				node.restart()
				m.pass(3)
				thaw()
				m.pass(120)

				m.wantLogin("a", "first", false)
				m.wantLogin("b", "first", false)
			})
		})
	}
}

func TestARoleThatIsResumedWithItsOwnPasswordIsRepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, node := newLedMount(t)
		m.createStatic()
		m.pass(15)
		shown := m.handle(backend.Read, "static-creds/shop", nil)
		user, password := shown["username"].(string), shown["password"].(string)
		m.handle(backend.Write, "static-roles/shop", map[string]any{"paused": true})
		node.restart()
		m.pass(3)
		m.handle(backend.Write, "static-roles/shop", map[string]any{"paused": false, "password": password})
		m.pass(120)
		m.wantLogin(user, password, true)
		m.wantLogin(user, "first", false)
	})
}
