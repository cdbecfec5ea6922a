//go:build integration

package database_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

type fields = map[string]any

// firstPassword is the password with which the tests create accounts.
const firstPassword = "set-by-the-operator"

// statics is a mount of a leader with the connection main, whose clock and background work wait for the test. Its role is app.
type statics struct {
	*lessortest.World
	t      *testing.T
	kind   string
	srv    *dbtest.Server
	proxy  *dbtest.Proxy // in front of srv
	mysql8 string        // the address of the stand-in for MySQL 8, between proxy and srv
	nodes  []*dbtest.Redis
	engine *database.Backend
	mount  *lease.Mount
	a, b   string // accounts that exist
}

func newStatics(t *testing.T, kind string) *statics {
	t.Helper()
	s := &statics{t: t, kind: kind, engine: newEngine(t)}
	s.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{s.engine}})
	s.mount = s.Enable("db", "database", lease.MountConfig{})

	switch kind {
	case "redis":
		s.nodes = []*dbtest.Redis{dbtest.StartRedis(t), dbtest.StartRedis(t)}
		for _, n := range s.nodes {
			n.Do("ACL", "SETUSER", dbtest.RedisUser, "+client|kill")
		}
	case "mysql8":
		s.kind, s.srv = "mariadb", server(t, "mariadb")
		s.mysql8 = dbtest.StartMySQL8(t, s.srv.Addr)
		s.proxy = dbtest.StartProxy(t, s.mysql8)
	default:
		s.srv = server(t, kind)
		s.proxy = dbtest.StartProxy(t, s.srv.Addr)
	}

	if s.srv != nil {
		createUsualAccount(t, s.kind, s.srv)
	}
	if kind == "postgres" { // as the manual asks for static roles
		s.srv.Exec(t, "GRANT pg_signal_backend TO "+usualAccount)
		t.Cleanup(func() { s.srv.Exec(t, "REVOKE pg_signal_backend FROM "+usualAccount) })
	}

	s.a, s.b = s.newAccount(), s.newAccount()
	s.write("config/main", s.connection(nil))
	return s
}

func everyKind(t *testing.T, test func(t *testing.T, s *statics)) {
	for _, kind := range []string{"postgres", "mariadb", "redis"} {
		t.Run(kind, func(t *testing.T) { test(t, newStatics(t, kind)) })
	}
}

func (s *statics) connection(more fields) fields {
	all := fields{"plugin_name": "redis-database-plugin", "username": dbtest.RedisUser, "password": dbtest.RedisPassword,
		"nodes": dbtest.Addrs(s.nodes...)}
	if s.srv != nil {
		all = fields{"plugin_name": plugins[s.kind], "connection_url": s.srv.URL(s.proxy.Addr), "username": usualAccount,
			"password": usualPassword}
	}
	all["allowed_roles"] = "*"
	maps.Copy(all, more)
	return all
}

func (s *statics) newAccount() string {
	name := "app_" + strings.ToLower(rand.Text()[:8])
	switch s.kind {
	case "postgres":
		s.srv.Exec(s.t, "CREATE ROLE "+name+" LOGIN ADMIN "+usualAccount)
	case "mariadb":
		s.srv.Exec(s.t, "CREATE USER "+name, "GRANT SELECT ON "+s.srv.Database+".* TO "+name)
	}
	for _, n := range s.nodes {
		n.Do("ACL", "SETUSER", name, "on", "+ping", "+client|id")
	}
	s.setByHand(name, firstPassword)
	return name
}

func (s *statics) setByHand(name, password string) {
	switch s.kind {
	case "postgres":
		s.srv.Exec(s.t, "ALTER ROLE "+name+" PASSWORD '"+password+"'")
	case "mariadb":
		s.alterUser(name, "IDENTIFIED BY '"+password+"'")
	}
	for _, n := range s.nodes {
		n.Do("ACL", "SETUSER", name, "resetpass", ">"+password)
	}
}

// alterUser changes an account of MariaDB, or of the stand-in for MySQL 8.
func (s *statics) alterUser(name, change string) {
	s.t.Helper()
	config := mysql.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd = "tcp", cmp.Or(s.mysql8, s.srv.Addr), s.srv.User, s.srv.Password
	connector, err := mysql.NewConnector(config)
	must(s.t, err)
	db := sql.OpenDB(connector)
	defer db.Close()
	_, err = db.ExecContext(s.t.Context(), "ALTER USER '"+name+"'@'%' "+change)
	must(s.t, err)
}

func (s *statics) do(op backend.Operation, path string, params fields) (*backend.Response, error) {
	req := s.Request(s.mount, op, path)
	req.Params = params
	return s.Router.Handle(s.t.Context(), req)
}

func (s *statics) try(path string, params fields) error {
	_, err := s.do(backend.Write, path, params)
	return err
}

// write returns the warnings of a write that must succeed.
func (s *statics) write(path string, params fields) string {
	s.t.Helper()
	resp, err := s.do(backend.Write, path, params)
	if err != nil {
		s.t.Fatalf("write %s: %v", path, err)
	}
	if resp == nil {
		return ""
	}
	return strings.Join(append(resp.Warnings, resp.Advice...), "\n")
}

// role returns the fields of a role for the account a, with a period of an hour. nil in more leaves a field out.
func (s *statics) role(more fields) fields {
	all := fields{"db_name": "main", "username": s.a, "rotation_period": "1h"}
	maps.Copy(all, more)
	maps.DeleteFunc(all, func(_ string, v any) bool { return v == nil })
	return all
}

func (s *statics) create(more fields) shown {
	s.t.Helper()
	s.write("static-roles/app", s.role(more))
	return s.creds()
}

func (s *statics) pair() fields { return fields{"usernames": s.a + "," + s.b, "overlap": "10m"} }

// shown is a response of static-creds.
type shown struct {
	username, password string
	ttl                time.Duration
	warnings           string
	data               fields
}

// creds does not wait for a rotation that is under way.
func (s *statics) creds() shown {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	cancel()
	resp, err := s.Router.Handle(ctx, s.Request(s.mount, backend.Read, "static-creds/app"))
	must(s.t, err)
	return shown{resp.Data["username"].(string), resp.Data["password"].(string), time.Duration(resp.Data["ttl"].(int64)) * time.Second,
		strings.Join(resp.Warnings, "\n"), resp.Data}
}

func (s *statics) round() *backend.Round {
	return &backend.Round{Request: s.Router.BackendRequest(engines.Request{Mount: s.mount}), Allowed: func() error { return nil }}
}

func staticRotator(t *testing.T, engine *database.Backend, store backend.Store) backend.Rotator {
	t.Helper()
	for _, r := range engine.Spec().Rotators {
		if paths, _ := r.Paths(store); len(paths) > 0 && strings.HasPrefix(paths[0], "static-roles/") {
			return r
		}
	}
	t.Fatal("no rotator lists the static role")
	return backend.Rotator{}
}

// work does what is due for app, as the leader's loop does, until the first error.
func (s *statics) work() error { return s.workAs(s.engine, s.round()) }

func (s *statics) workAs(engine *database.Backend, round *backend.Round) error {
	rotator := staticRotator(s.t, engine, round.Store)
	for range 5 {
		due, err := rotator.Due(round.Request, "static-roles/app")
		if err != nil || due.At == 0 || due.At > round.Now {
			return err
		}
		if err := rotator.Run(s.t.Context(), round, "static-roles/app"); err != nil {
			return err
		}
	}
	return fmt.Errorf("work stays due")
}

// after advances the clock, does what is due, and returns a password that must work.
func (s *statics) after(d time.Duration) shown {
	s.t.Helper()
	s.Clock.Advance(d)
	must(s.t, s.work())
	c := s.creds()
	s.wantWorks(c, true)
	return c
}

func (s *statics) wantWorks(c shown, want bool) {
	s.t.Helper()
	for i, n := range s.nodes {
		if got := n.Accepts(c.username, c.password); got != want {
			s.t.Errorf("node %d accepts the password of %s: %v, want %v", i+1, c.username, got, want)
		}
	}
	if s.srv != nil {
		session, err := s.srv.Login(s.t.Context(), c.username, c.password)
		if err == nil {
			session.Close()
		}
		if (err == nil) != want {
			s.t.Errorf("log in as %s: got %v, want success: %v", c.username, err, want)
		}
	}
}

// open opens a session, and returns a function that reports whether it is still open.
func (s *statics) open(c shown) (alive func() bool) {
	s.t.Helper()
	if s.srv == nil {
		client := s.nodes[1].Client(c.username, c.password)
		s.t.Cleanup(func() { client.Close() })
		id, err := client.ClientID(s.t.Context()).Result()
		must(s.t, err)
		return func() bool { return s.nodes[1].Do("CLIENT", "LIST", "ID", id) != "" }
	}
	session, err := s.srv.Login(s.t.Context(), c.username, c.password)
	must(s.t, err)
	s.t.Cleanup(func() { session.Close() })
	return func() bool {
		_, err := session.ExecContext(s.t.Context(), "SELECT 1")
		return err == nil
	}
}

func (s *statics) wantSame(got, want shown) {
	s.t.Helper()
	if got.username != want.username {
		s.t.Errorf("username = %s, want %s as before", got.username, want.username)
	}
	if got.password != want.password {
		s.t.Errorf("the password of %s has been replaced", want.username)
	}
}

func (s *statics) wantReplaced(got, old shown) {
	s.t.Helper()
	if got.password == old.password {
		s.t.Errorf("the password of %s has not been replaced", old.username)
	}
}
