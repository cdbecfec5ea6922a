//go:build integration || system || faults

package credentials

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// validUntilGrace is the time from the end of a lease until PostgreSQL itself disables the login.
const validUntilGrace = 5 * time.Second

// statements create a login in two steps.
var statements = []string{
	`CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`, `GRANT app_reader TO "{{name}}"`,
}

// engine is a mount with its server.
type engine struct {
	*cluster
	path       string
	target     target
	roleFields map[string]any // all but the TTLs
	srv        *dbtest.Server // the target, if that is PostgreSQL
}

// engine mounts the database engine for a server. config is the configuration of the mount.
func (c *cluster) engine(path string, srv *dbtest.Server, config map[string]any) *engine {
	c.t.Helper()
	srv.Exec(c.t, `DO $$ BEGIN CREATE ROLE app_reader; EXCEPTION WHEN duplicate_object THEN NULL; END $$`)
	e := &engine{c, path, postgres{srv}, map[string]any{"db_name": "main", "creation_statements": statements}, srv}
	e.mount(path, map[string]any{"type": "database", "config": config})
	e.connect(nil)
	return e
}

// beside adds a connection to another server, and returns the mount as seen from that.
func (e *engine) beside(connection string, srv *dbtest.Server) *engine {
	e.t.Helper()
	srv.Exec(e.t, `CREATE ROLE app_reader`)
	other := &engine{e.cluster, e.path, postgres{srv}, map[string]any{"db_name": connection, "creation_statements": statements}, srv}
	other.connect(nil)
	return other
}

// write sends a write to the first node, which must succeed.
func (e *engine) write(path string, body map[string]any) {
	e.t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		e.t.Fatal(err)
	}
	e.must(1, "POST", path, string(text))
}

// connect configures the connection, with more fields than the usual ones.
func (e *engine) connect(more map[string]any) {
	e.t.Helper()
	body := map[string]any{
		"plugin_name": "postgresql-database-plugin", "connection_url": e.srv.URL(e.srv.Addr),
		"username": e.srv.User, "password": e.srv.Password, "allowed_roles": "*",
	}
	for name, value := range more {
		body[name] = value
	}
	e.write(fmt.Sprint(e.path, "/config/", e.roleFields["db_name"]), body)
}

// role writes a role whose leases have the given TTL.
func (e *engine) role(name string, ttl time.Duration) {
	e.t.Helper()
	body := map[string]any{"default_ttl": ttl.String(), "max_ttl": "24h"}
	maps.Copy(body, e.roleFields)
	e.write(e.path+"/roles/"+name, body)
}

// credential is an acknowledged login.
type credential struct {
	id, username, password string
	ttl                    time.Duration
	sent, acked            time.Time // the lease began between these times
}

// earliest and latest are the bounds of the lease's end, unless it is renewed or revoked.
func (c *credential) earliest() time.Time { return c.sent.Add(c.ttl) }
func (c *credential) latest() time.Time   { return c.acked.Add(c.ttl) }

// ask asks a node for a login. The credential is nil unless the login was acknowledged. With a ttl of 0, the role decides.
func (e *engine) ask(ctx context.Context, node int, role string, ttl time.Duration) (*credential, reply) {
	path := e.path + "/creds/" + role
	if ttl > 0 {
		path += "?ttl=" + ttl.String()
	}

	sent := time.Now()
	r := e.sendWithin(ctx, node, "GET", path, "")
	if r.err != nil || r.status != http.StatusOK {
		return nil, r
	}

	var got struct {
		ID       string `json:"lease_id"`
		Duration int64  `json:"lease_duration"`
		Data     struct{ Username, Password string }
	}
	switch err := json.Unmarshal([]byte(r.body), &got); {
	case err != nil:
		e.t.Errorf("node %d: GET %s: decode %v: %v", node, path, r, err)
		return nil, r
	case got.ID == "":
		e.t.Errorf("node %d: GET %s: got %v, want a lease ID", node, path, r)
		return nil, r
	case got.Data.Password == "":
		e.t.Errorf("node %d: GET %s: got %v, want a password", node, path, r)
		return nil, r
	case got.Duration < 0:
		e.t.Errorf("node %d: GET %s: got %v, want a duration that is not negative", node, path, r)
		return nil, r
	}

	return &credential{id: got.ID, username: got.Data.Username, password: got.Data.Password,
		ttl: time.Duration(got.Duration) * time.Second, sent: sent, acked: time.Now()}, r
}

// issue asks for a login, and fails the test unless it is acknowledged.
func (e *engine) issue(t testing.TB, node int, role string, ttl time.Duration) *credential {
	t.Helper()
	c, r := e.ask(t.Context(), node, role, ttl)
	if c == nil {
		t.Fatalf("node %d: a login of %s/creds/%s: got %v", node, e.path, role, r)
	}
	return c
}

// fill issues n logins with many clients.
func (e *engine) fill(t testing.TB, n int, role string, ttl func() time.Duration) []*credential {
	t.Helper()
	list := make([]*credential, n)
	inParallel(t, 16, n, func(i int) error {
		c, r := e.ask(t.Context(), i%len(e.Nodes)+1, role, ttl())
		if c == nil {
			return fmt.Errorf("a login of %s/creds/%s: got %v", e.path, role, r)
		}
		list[i] = c
		return nil
	})
	return list
}

func (e *engine) canLogIn(ctx context.Context, c *credential) (bool, error) {
	return e.target.canLogIn(ctx, c.username, c.password)
}

// wantLogin fails the test unless the server accepts a login, or refuses it if want is false.
func (e *engine) wantLogin(t testing.TB, c *credential, want bool) {
	t.Helper()
	if got, err := e.canLogIn(t.Context(), c); err != nil {
		t.Errorf("log in as %s: %v", c.username, err)
	} else if got != want {
		t.Errorf("log in as %s: let in %v, want %v", c.username, got, want)
	}
}

// awaitRefused waits until the server refuses a login, and returns the time at which it did.
func (e *engine) awaitRefused(ctx context.Context, c *credential) (time.Time, error) {
	for deadline := time.Now().Add(harness.WaitLimit); ; time.Sleep(5 * time.Millisecond) {
		in, err := e.canLogIn(ctx, c)
		now := time.Now()
		switch {
		case err != nil:
			return now, fmt.Errorf("log in as %s: %w", c.username, err)
		case !in:
			return now, nil
		case now.After(deadline):
			return now, fmt.Errorf("%s is let in after %s still", c.username, harness.WaitLimit)
		}
	}
}

// awaitDropped waits until the server has no such login. PostgreSQL refuses an expired login by itself, but only Leasehold drops it.
func (e *engine) awaitDropped(t testing.TB, c *credential) {
	t.Helper()
	harness.Eventually(t, c.username+" is dropped", func() bool { return !slices.Contains(e.target.logins(t), c.username) })
}

// lag returns the time from the end of a lease until the server refuses its login.
func (e *engine) lag(ctx context.Context, c *credential, end time.Time) (time.Duration, error) {
	time.Sleep(time.Until(end))
	refused, err := e.awaitRefused(ctx, c)
	return refused.Sub(end), err
}

// end returns the end of a lease as a lookup shows it.
func (e *engine) end(node int, id string) (time.Time, error) {
	r := e.send(node, "POST", "sys/leases/lookup", `{"lease_id":"`+id+`"}`)
	var found struct {
		Data struct {
			ExpireTime time.Time `json:"expire_time"`
		}
	}
	if r.status != http.StatusOK {
		return time.Time{}, fmt.Errorf("look up %s: got %v", id, r)
	}
	err := json.Unmarshal([]byte(r.body), &found)
	return found.Data.ExpireTime, err
}

// randomPart returns the last part of a lease ID. The name of the login ends with it too.
func randomPart(id string) string { return id[strings.LastIndexByte(id, '/')+1:] }

// leases returns the random parts of the mount's lease IDs for a role.
func (e *engine) leases(t testing.TB, role string) map[string]bool {
	t.Helper()
	found := make(map[string]bool)
	r := e.repeat(1, "LIST", "sys/leases/lookup/"+e.path+"/creds/"+role, "")
	if r.status == http.StatusNotFound {
		return found
	}
	if r.status != http.StatusOK {
		t.Fatalf("list the leases: got %v", r)
	}
	var list struct{ Data struct{ Keys []string } }
	r.into(t, &list)
	for _, key := range list.Data.Keys {
		found[key] = true
	}
	return found
}

// inventory returns the names of the logins that this cluster created for a role, by their random parts.
func (e *engine) inventory(t testing.TB, role string) map[string]string {
	t.Helper()
	found := make(map[string]string)
	for _, name := range e.target.logins(t) {
		if strings.Contains(name, "-"+role+"-lh-") {
			random := name[strings.LastIndexByte(name, '-')+1:]
			if found[random] != "" { // a lease that got a new name has left the old one
				random = name
			}
			found[random] = name
		}
	}
	return found
}

// irrevocable returns the number of the cluster's irrevocable leases.
func (c *cluster) irrevocable() int {
	c.t.Helper()
	var count struct {
		Data struct {
			Count int `json:"lease_count"`
		}
	}
	c.must(1, "GET", "sys/leases/count?type=irrevocable", "").into(c.t, &count)
	return count.Data.Count
}

// inParallel calls do for 0 to n-1 with several workers. The first error stops them and fails the test.
func inParallel(t testing.TB, workers, n int, do func(i int) error) {
	t.Helper()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards next and first
	next, first := 0, error(nil)

	for range min(workers, n) {
		wg.Go(func() {
			for {
				mu.Lock()
				i := next
				next++
				failed := first != nil
				mu.Unlock()
				if i >= n || failed {
					return
				}

				if err := do(i); err != nil {
					mu.Lock()
					first = errors.Join(first, err)
					mu.Unlock()
					return
				}
			}
		})
	}
	wg.Wait()

	if first != nil {
		t.Fatal(first)
	}
}
