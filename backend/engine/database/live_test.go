package database

import (
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/internal/lease"
)

// A connection that leases need can only be deleted by force. Leases of deleted roles count for every connection if theirs is
// unknown.
func TestConnectionsThatLeasesNeedAreKept(t *testing.T) {
	store := backendtest.NewStore()
	for name, value := range map[string]string{
		core.Connections.Prefix + "main": `{}`, core.Connections.Prefix + "spare": `{}`,
		dynamic.Roles.Prefix + "app": `{"connection":"main"}`, dynamic.Roles.Prefix + "report": `{"connection":"spare"}`,
	} {
		if err := store.Put(t.Context(), name, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}

	live := map[string]int{"": 5, "app": 3, "report": 0} // two are from a deleted role
	req := func(params map[string]any) *backend.Request {
		return &backend.Request{Mount: &lease.Mount{ID: "m", Path: "db/"}, Operation: backend.Delete, Path: "config/main", Store: store,
			Params: params, Live: func(role string) int { return live[role] }}
	}

	for name, want := range map[string]string{"main": "5 leases", "spare": "2 leases"} {
		var refusal *lease.Error
		_, err := checkDelete(req(nil), name)
		if !errors.As(err, &refusal) || refusal.Code != lease.Conflict {
			t.Errorf("%s: got %v, want a conflict", name, err)
		} else if !strings.Contains(refusal.Message, want) {
			t.Errorf("%s: got %v, want a refusal that names %s", name, err, want)
		}
		if _, err := checkDelete(req(map[string]any{"force": "true"}), name); err != nil {
			t.Errorf("%s with force: got %v", name, err)
		}
	}

	live = map[string]int{"": 3, "app": 3}
	if _, err := checkDelete(req(nil), "spare"); err != nil {
		t.Errorf("a connection that no lease needs: got %v", err)
	}
}

// served returns the response of Handle to a request that needs no server.
func served(t *testing.T, store backend.Store, live map[string]int, op backend.Operation, path string,
	params map[string]any) (*backend.Response, error) {
	t.Helper()
	return New(Options{}).Handle(t.Context(), &backend.Request{Mount: &lease.Mount{ID: "m", Path: "db/"}, Operation: op, Path: path,
		Store: store, Params: params, Live: func(role string) int { return live[role] }})
}

func wantRefusal(t *testing.T, err error, texts ...string) {
	t.Helper()
	var refusal *lease.Error
	if !errors.As(err, &refusal) || refusal.Code != lease.Conflict {
		t.Fatalf("got %v, want a refusal", err)
	}
	for _, text := range texts {
		if !strings.Contains(refusal.Message, text) {
			t.Errorf("%q lacks %q", refusal.Message, text)
		}
	}
}

func connectTo(plugin, url string, more ...string) map[string]any {
	params := map[string]any{"plugin_name": plugin, "connection_url": url, "username": "leasehold", "password": "x",
		"verify_connection": "false", "allowed_roles": "*"}
	for _, name := range more {
		params[name] = "true"
	}
	return params
}

// An absent login proves that it was dropped only at the server where it was created. So a connection that leases need must keep
// its server, even if it was deleted by force and is written again (S13, revocation may be repeated).
func TestS13_AConnectionStaysWithItsServerWhileLeasesNeedIt(t *testing.T) {
	for plugin, urls := range map[string][3]string{
		"postgresql-database-plugin": {"postgresql://{{username}}:{{password}}@DB.example.com/app?sslmode=prefer",
			"postgresql://{{username}}:{{password}}@db.example.com:5432/other?sslmode=disable",
			"postgresql://{{username}}:{{password}}@db2.example.com/app"},
		"mysql-database-plugin": {"{{username}}:{{password}}@tcp(DB.example.com)/",
			"{{username}}:{{password}}@tcp(db.example.com:3306)/app",
			"{{username}}:{{password}}@tcp(db.example.com:3307)/"},
	} {
		t.Run(plugin, func(t *testing.T) {
			store, live := backendtest.NewStore(), map[string]int{}
			write := func(url string, more ...string) (*backend.Response, error) {
				return served(t, store, live, backend.Write, "config/main", connectTo(plugin, url, more...))
			}

			if _, err := write(urls[2]); err != nil {
				t.Fatal(err)
			}
			if resp, err := write(urls[0]); err != nil || resp != nil {
				t.Fatalf("without leases: got %v, %v; want nothing", resp, err)
			}

			live[""] = 3
			if resp, err := write(urls[1]); err != nil || resp != nil {
				t.Fatalf("to the same server: got %v, %v; want nothing", resp, err)
			}

			_, err := write(urls[2])
			wantRefusal(t, err, `"main"`, "3 leases", "force=true")
			if c, err := core.Connections.Get(store, "main"); err != nil || c.URL != urls[1] {
				t.Errorf("after the refusal: got %v, %v; want the URL %s", c, err, urls[1])
			}

			_, err = served(t, store, live, backend.Delete, "config/main", nil)
			wantRefusal(t, err, "3 leases")

			resp, err := served(t, store, live, backend.Delete, "config/main", map[string]any{"force": "true"})
			if err != nil || resp == nil {
				t.Fatalf("deleted by force: got %+v, %v; want to be told what is left", resp, err)
			}
			if len(resp.Warnings) != 1 || !strings.Contains(resp.Warnings[0], "3 leases") {
				t.Fatalf("deleted by force: warnings = %q, want one about 3 leases", resp.Warnings)
			}

			_, err = write(urls[2])
			wantRefusal(t, err, "3 leases")
			if resp, err := write(urls[0]); err != nil || resp != nil {
				t.Fatalf("written again as it was: got %v, %v; want nothing", resp, err)
			}

			resp, err = write(urls[2], "force")
			if err != nil || resp == nil {
				t.Errorf("moved by force: got %+v, %v; want to be told what that means", resp, err)
			} else if len(resp.Warnings) != 1 || !strings.Contains(resp.Warnings[0], "3 leases, which did not end") {
				t.Errorf("moved by force: warnings = %q, want one about 3 leases that did not end", resp.Warnings)
			}
		})
	}
}

// If a role changes its connection, or is deleted and created again with another one, its leases still need the former
// connection.
func TestConnectionsThatRolesHaveLeftAreKept(t *testing.T) {
	store, live := backendtest.NewStore(), map[string]int{}

	do := func(op backend.Operation, path string, params map[string]any) error {
		_, err := served(t, store, live, op, path, params)
		return err
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, name := range []string{"a", "b", "c"} {
		must(do(backend.Write, "config/"+name,
			connectTo("postgresql-database-plugin", "postgresql://{{username}}:{{password}}@"+name+".example.com/app")))
	}

	on := func(name string) map[string]any {
		return map[string]any{"db_name": name, "creation_statements": `CREATE ROLE "{{name}}" LOGIN`}
	}
	must(do(backend.Write, "roles/app", on("c")))
	must(do(backend.Write, "roles/app", on("a"))) // it had no leases, so nothing is recorded

	live[""], live["app"] = 2, 2
	must(do(backend.Write, "roles/app", on("b")))
	wantRefusal(t, do(backend.Delete, "config/a", nil), "2 leases")
	wantRefusal(t, do(backend.Delete, "config/b", nil), "2 leases")
	must(do(backend.Delete, "config/c", nil))

	must(do(backend.Write, "config/c", connectTo("postgresql-database-plugin", "postgresql://{{username}}:{{password}}@c.example.com/app")))
	must(do(backend.Delete, "roles/app", nil))
	must(do(backend.Write, "roles/app", on("c")))
	wantRefusal(t, do(backend.Delete, "config/a", nil), "2 leases")
	wantRefusal(t, do(backend.Delete, "config/b", nil), "2 leases")

	live[""], live["app"] = 0, 0
	must(do(backend.Write, "roles/app", on("c"))) // the leases are gone, and the record with them
	live[""], live["app"] = 1, 1
	must(do(backend.Delete, "config/a", nil))
	must(do(backend.Delete, "config/b", nil))
	wantRefusal(t, do(backend.Delete, "config/c", nil), "1 lease:")
}

func TestLeasesOfADeletedRoleNeedOnlyItsConnection(t *testing.T) {
	store, live := backendtest.NewStore(), map[string]int{"": 2, "app": 2}
	for key, value := range map[string]string{
		core.Connections.Prefix + "used": `{}`, core.Connections.Prefix + "unused": `{}`, dynamic.Roles.Prefix + "app": `{"connection":"used"}`,
	} {
		if err := store.Put(t.Context(), key, []byte(value)); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{"roles/app", "config/unused"} {
		if _, err := served(t, store, live, backend.Delete, path, nil); err != nil {
			t.Errorf("delete %s: %v", path, err)
		}
	}
	_, err := served(t, store, live, backend.Delete, "config/used", nil)
	wantRefusal(t, err, "2 leases")
}
