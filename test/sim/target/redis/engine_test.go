package redis_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

func TestTheEngineIssuesRotatesAndRevokes(t *testing.T) {
	for name, options := range map[string]redis.Options{
		"plain nodes":     {Nodes: 2, File: redis.ACLFile},
		"behind Sentinel": {Nodes: 3, Sentinels: 2, File: redis.ConfigFile},
	} {
		t.Run(name, func(t *testing.T) {
			options.Users = []redis.User{{Name: "static", Password: "first", Rules: "~* +get"}}
			synctest.Test(t, func(t *testing.T) { useEngine(t, options) })
		})
	}
}

func useEngine(t *testing.T, options redis.Options) {
	const rules = `["~app:*", "&news", "+@read", "+@write"]`
	m := newMount(t, options)
	m.handle(backend.Write, "config/main", m.model.Connection(options.File.Persistence()))
	m.handle(backend.Write, "roles/app", map[string]any{"db_name": "main", "creation_statements": rules})
	if check := m.handle(backend.Write, "check/main", nil); check["ready"] != true {
		t.Errorf("the check returns %v, want ready", check)
	}

	issued, err := m.Lessor.Issue(t.Context(), m.Request(m.mount, backend.Read, "creds/app"))
	must(t, err)
	user, password := issued.Data["username"].(string), issued.Data["password"].(string)
	m.wantLogin(user, password, true)
	rights, err := redis.Rights(rules)
	must(t, err)
	for _, node := range m.model.Nodes() {
		got := m.account(node, user)
		if got.Rights != rights {
			t.Errorf("the ledger has the rights %q at %s, want %q", got.Rights, node, rights)
		}
		if got.Sessions != 1 {
			t.Errorf("the ledger has %d sessions at %s, want one", got.Sessions, node)
		}
	}

	m.handle(backend.Write, "rotate-root/main", nil)
	m.handle(backend.Write, "static-roles/static", map[string]any{"db_name": "main", "username": "static", "rotation_period": "1h"})
	m.handle(backend.Write, "rotate-role/static", nil)
	if got, want := m.model.FailOver(), options.Sentinels > 0; got != want {
		t.Errorf("FailOver returns %v, want %v", got, want)
	}
	m.model.Stop("redis-1", true)
	m.model.Start("redis-1")
	m.wantLogin(m.model.Account().Name, m.model.Account().Password, false)
	m.wantLogin("static", "first", false)
	m.wantLogin("static", m.handle(backend.Read, "static-creds/static", nil)["password"].(string), true)
	m.wantLogin(user, password, true)

	_, err = m.Proposer.Propose(t.Context(), &command.Revoke{Ids: []string{issued.Lease.ID}, Cause: string(lease.CauseRevoked)})
	must(t, err)
	m.Clock.Advance(time.Minute)
	m.Settle()
	m.wantLogin(user, password, false)
	for _, change := range slices.Backward(m.env.Ledger.Changes()) {
		if change.Name == user {
			if !change.Gone {
				t.Errorf("the user's last change is %+v, want its deletion", change)
			}
			if change.Sessions > 0 {
				t.Errorf("the user's last change leaves %d sessions, want none", change.Sessions)
			}
			if change.By.From != m.env.Net.Host("leasehold").IP().String() {
				t.Errorf("the user's last change came from %q, want Leasehold's address", change.By.From)
			}
			break
		}
	}
}

// mount is a database mount of a leader on the model's network.
type mount struct {
	*lessortest.World
	*simulated
	mount *lease.Mount
}

func newMount(t *testing.T, options redis.Options) *mount {
	s := simulate(t, options)
	engine := database.New(database.Options{Dialer: dialtest.Simulated(s.env.Net, "leasehold")})
	t.Cleanup(func() { engine.Close() })
	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
	return &mount{w, s, w.Enable("redis", "database", lease.MountConfig{})}
}

func (m *mount) handle(op backend.Operation, path string, params map[string]any) map[string]any {
	m.t.Helper()
	req := m.Request(m.mount, op, path)
	req.Params = params
	resp, err := m.Router.Handle(m.t.Context(), req)
	if err != nil {
		m.t.Fatalf("%s: %v", path, err)
	}
	if resp == nil {
		return nil
	}
	return resp.Data
}

func (m *mount) wantLogin(user, password string, want bool) {
	m.t.Helper()
	for _, node := range m.model.Nodes() {
		if got := m.model.LogIn(node, user, password); got != want {
			m.t.Errorf("%s accepts %s: %v, want %v", node, user, got, want)
		}
	}
}
