package database_test

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

var memoryConnection = map[string]any{
	"plugin_name": "memory", "connection_url": "here", "username": "admin", "password": "first", "allowed_roles": "*",
}

// newMemoryMount returns a mount whose engine has the plugin memory, with the accounts admin and app.
func newMemoryMount(t *testing.T) (*mount, *memory) {
	db := &memory{users: map[string]*memoryUser{"admin": {passwords: []string{"first"}}, "app": {passwords: []string{"unknown"}}}}
	engine := database.New(database.Options{Dialects: map[string]dialect.SQL{"memory": db}})
	t.Cleanup(func() { engine.Close() })
	return &mount{t: t, engine: engine, store: backendtest.NewStore()}, db
}

func TestADialectOfAnotherPackageServesLeases(t *testing.T) {
	m, db := newMemoryMount(t)
	m.write("config/main", memoryConnection)
	m.role("app", map[string]any{"creation_statements": []any{"it's not SQL"}})
	l := m.issue("app")
	must(t, db.accepts(l.name, l.password))
	if got, want := db.users[l.name].rights, []string{"it's not SQL"}; !slices.Equal(got, want) {
		t.Errorf("the login has the rights %q, want %q", got, want)
	}

	m.write("rotate-root/main", nil)
	if db.accepts("admin", "first") == nil {
		t.Error("the account's first password works after rotate-root")
	}
	must(t, l.renew(t.Context()))
	if got := db.users[l.name].until; !got.Equal(l.expire) {
		t.Errorf("after a renewal the login expires at %v, want %v", got, l.expire)
	}

	must(t, l.destroy(t.Context()))
	if db.users[l.name] != nil {
		t.Error("the login exists after its revocation")
	}
	wantError(t, l.renew(t.Context()), lease.Invalid, "no longer exists")
}

// Statements that were written for another server may fail at the login's own, or do harm there.
func TestARevocationUsesTheCurrentStatementsUnlessTheRoleHasMoved(t *testing.T) {
	m, db := newMemoryMount(t)
	m.write("config/main", memoryConnection)
	other := maps.Clone(memoryConnection)
	other["connection_url"] = "there"
	m.write("config/other", other)
	m.role("app", map[string]any{"creation_statements": "read", "revocation_statements": "original"})
	first, second := m.issue("app"), m.issue("app")

	m.write("roles/app", map[string]any{"revocation_statements": "corrected"})
	must(t, first.destroy(t.Context()))
	m.write("roles/app", map[string]any{"db_name": "other", "revocation_statements": "moved"})
	must(t, second.destroy(t.Context()))

	want := []memoryDrop{{"here", rights{"corrected"}}, {"here", rights{"original"}}}
	if !reflect.DeepEqual(db.drops, want) {
		t.Errorf("got the drops %v, want %v", db.drops, want)
	}
}

func TestADialectOfAnotherPackageServesStaticRoles(t *testing.T) {
	m, db := newMemoryMount(t)
	m.write("config/main", memoryConnection)

	shownAfter := func(path string, params map[string]any) string {
		t.Helper()
		m.write(path, params)
		resp, err := m.do(backend.Read, "static-creds/app", nil)
		must(t, err)
		return resp.Data["password"].(string)
	}
	wantPasswords := func(want ...string) {
		t.Helper()
		if got := db.users["app"].passwords; !slices.Equal(got, want) {
			t.Errorf("the account has the passwords %q, want %q", got, want)
		}
	}

	first := shownAfter("static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_period": "1h"})
	wantPasswords(first)

	m.write("static-roles/app", map[string]any{"overlap": "10m"})
	wantPasswords(shownAfter("rotate-role/app", nil), first)
	wantPasswords(shownAfter("rotate-role/app", map[string]any{"skip_overlap": true}))
}

func TestADialectBelongsToOneEngine(t *testing.T) {
	m, _ := newMemoryMount(t)
	m.reset(t)
	_, err := m.do(backend.Write, "config/main", memoryConnection)
	wantError(t, err, lease.Invalid, `"memory" is not known`)
}

// The options of a dialect, and what the engine records among them, have the form that released versions read and write.
func TestOptionsAreStoredAsReleased(t *testing.T) {
	m, _ := newMemoryMount(t)
	const options = `{"sentinels":["s.test:26379"],"port":7,"primary_name":"main","sentinel_username":"u","sentinel_password":"<&>",
		"networks":["10.0.0.0/8"],"gone":["g.test:1"],"persistence":"rewrite","tls":true,"insecure":true,"written":"p"}`
	m.write("config/main", map[string]any{
		"plugin_name": "redis-database-plugin", "username": "a", "password": "p", "verify_connection": false,
		"sentinels": "s.test:26379", "port": 7, "sentinel_master_name": "main", "sentinel_username": "u", "sentinel_password": "<&>",
		"allowed_networks": "10.0.0.0/8", "gone_nodes": "g.test:1", "persistence": "rewrite", "tls": true, "insecure_tls": true,
		"host": "", "nodes": []any{}, "cluster": false,
	})
	data, _, err := m.store.Get("config/main")
	must(t, err)
	var got, want struct{ Redis map[string]any }
	must(t, json.Unmarshal(data, &got))
	must(t, json.Unmarshal([]byte(options), &want.Redis))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got the options %v, want %v", got.Redis, want.Redis)
	}
}
