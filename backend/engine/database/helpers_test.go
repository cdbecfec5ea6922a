package database_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// servers are shared by the tests of the package, and started by the first test that needs them. Tests that stop a server start
// their own.
var servers = map[string]*shared{
	"postgres": {open: dbtest.OpenPostgres},
	"mariadb":  {open: dbtest.OpenMariaDB},
}

type shared struct {
	once sync.Once
	open func() (*dbtest.Server, error)
	srv  *dbtest.Server
	err  error
}

func server(t testing.TB, kind string) *dbtest.Server {
	t.Helper()
	s := servers[kind]
	s.once.Do(func() { s.srv, s.err = s.open() })
	if s.err != nil {
		t.Fatal(s.err)
	}
	return s.srv
}

func TestMain(m *testing.M) {
	code := m.Run()
	for _, s := range servers {
		if s.srv != nil {
			s.srv.Close()
		}
	}
	os.Exit(code)
}

// plugins are the plugin names of the servers' kinds.
var plugins = map[string]string{"postgres": "postgresql-database-plugin", "mariadb": "mysql-database-plugin"}

// creation has statements that create a login in two steps.
var creation = map[string]string{
	"postgres": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT pg_monitor TO "{{name}}";`,
	"mariadb":  `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON test.* TO '{{name}}'@'%';`,
}

const mark = "lh-0a1b2c3d"

// mount is an engine with its own store, connected to a server.
type mount struct {
	t       testing.TB
	kind    string
	srv     *dbtest.Server
	engine  *database.Backend
	store   backend.Store
	display string // display name of the caller's token

	passwords passwordPolicies
}

func newMount(t testing.TB, kind string) *mount {
	t.Helper()
	return mountBefore(t, kind, server(t, kind))
}

// newProxiedMount returns a mount with the role app, and the proxy through which it reaches its server.
func newProxiedMount(t testing.TB, kind string) (*mount, *dbtest.Proxy) {
	t.Helper()
	m := newMount(t, kind)
	proxy := dbtest.StartProxy(t, m.srv.Addr)
	m.connect(proxy.Addr, nil)
	m.role("app", nil)
	return m, proxy
}

func mountBefore(t testing.TB, kind string, srv *dbtest.Server) *mount {
	t.Helper()
	m := &mount{t: t, kind: kind, srv: srv}
	m.reset(t)
	t.Cleanup(func() { m.engine.Close() })
	return m
}

// reset gives m a new engine and a new store.
func (m *mount) reset(t testing.TB) {
	m.t, m.engine, m.store, m.display = t, database.New(database.Options{Dialer: dialtest.New(t)}), backendtest.NewStore(), "token"
}

func (m *mount) request(op backend.Operation, path string, params map[string]any) *backend.Request {
	return &backend.Request{
		Mount:     &lease.Mount{ID: "mount-of-" + m.t.Name(), Path: "db/", Type: "database"},
		Operation: op, Path: path, Params: params, Store: m.store, Cluster: "0a1b2c3d",
		Token: &lease.Token{DisplayName: m.display}, Now: lease.At(time.Now()), Random: rand.Reader, Passwords: m.passwords,
	}
}

// do sends a request for Handle.
func (m *mount) do(op backend.Operation, path string, params map[string]any) (*backend.Response, error) {
	m.t.Helper()
	return m.engine.Handle(m.t.Context(), m.request(op, path, params))
}

// write sends a write, which must succeed.
func (m *mount) write(path string, params map[string]any) {
	m.t.Helper()
	if _, err := m.do(backend.Write, path, params); err != nil {
		m.t.Fatalf("write %s: %v", path, err)
	}
}

// connect writes config/main for an address, with the manual's account unless fields has another.
func (m *mount) connect(addr string, fields map[string]any) {
	m.t.Helper()
	if fields["username"] == nil {
		createUsualAccount(m.t, m.kind, m.srv)
	}
	params := map[string]any{
		"plugin_name": plugins[m.kind], "connection_url": m.srv.URL(addr), "username": usualAccount,
		"password": usualPassword, "allowed_roles": "*",
	}
	for name, value := range fields {
		params[name] = value
	}
	m.write("config/main", params)
}

// superuser returns the fields of connect for a test whose statements need more than the manual's account has.
func (m *mount) superuser() map[string]any {
	return map[string]any{"username": m.srv.User, "password": m.srv.Password}
}

// role writes a role, with the usual creation statements unless fields has others.
func (m *mount) role(name string, fields map[string]any) {
	m.t.Helper()
	params := map[string]any{"db_name": "main", "creation_statements": creation[m.kind]}
	for field, value := range fields {
		params[field] = value
	}
	m.write("roles/"+name, params)
}

// noteIn creates a function that writes to a table, as PostgreSQL's roles need it, and returns the statement that calls it for a login. It
// does nothing at another kind of server.
func (m *mount) noteIn(table string) string {
	if m.kind == "postgres" {
		m.srv.Exec(m.t, "CREATE OR REPLACE FUNCTION note_in_"+table+"(text) RETURNS void LANGUAGE plpgsql AS "+
			"$$ BEGIN INSERT INTO "+table+" VALUES ($1); END $$")
	}
	return "SELECT note_in_" + table + "('{{name}}')"
}

// login has the data that the lessor has about a lease.
type login struct {
	*mount
	role     string
	name     string
	password string
	intent   *backend.Intent
	internal []byte
	expire   time.Time
	warnings []string // the warnings of the last creation

	dropWarning lease.Warning // the warning of the last drop
}

// prepare plans a login for a role.
func (m *mount) prepare(role string) (*login, error) {
	req := m.request(backend.Read, "creds/"+role, nil)
	plan, err := m.engine.Prepare(m.t.Context(), req)
	if err != nil {
		return nil, err
	}
	random := rand.Text()[:24]
	l := &login{mount: m, role: plan.Role, name: plan.ExternalName(mark, random), internal: plan.Internal,
		expire: time.Now().Add(time.Hour).Truncate(time.Second)}
	l.intent = &backend.Intent{
		LeaseID: "db/creds/" + role + "/" + random, ExternalName: l.name, Role: plan.Role, Generation: 1, Fence: 7,
		TTL: time.Hour, ExpireTime: l.expire, Internal: plan.Internal, Request: req,
	}
	return l, nil
}

// issue creates a login for a role.
func (m *mount) issue(role string) *login {
	m.t.Helper()
	l, err := m.prepare(role)
	if err == nil {
		err = l.create(m.t.Context())
	}
	if err != nil {
		m.t.Fatalf("issue %s: %v", role, err)
	}
	return l
}

func (l *login) create(ctx context.Context) error {
	if l.intent.Living {
		l.intent.Internal = l.internal
	}
	made, err := l.engine.Create(ctx, l.intent)
	if err != nil {
		return err
	}
	l.internal, l.password, l.warnings = made.Internal, made.Data["password"].(string), made.Warnings
	if made.Data["username"] != l.name {
		return fmt.Errorf("the username is %v, and the login's name %s", made.Data["username"], l.name)
	}
	return nil
}

func (l *login) renew(ctx context.Context) error {
	l.expire = l.expire.Add(time.Hour)
	_, err := l.engine.Renew(ctx, &backend.Renewal{
		LeaseID: l.intent.LeaseID, ExternalName: l.name, Role: l.role, Mount: l.intent.Request.Mount, Generation: 2,
		Fence: 8, TTL: time.Hour, ExpireTime: l.expire, Internal: l.internal, Store: l.store,
	})
	return err
}

func (l *login) destruction() *backend.Destruction {
	return &backend.Destruction{
		LeaseID: l.intent.LeaseID, ExternalName: l.name, Role: l.role, Mount: l.intent.Request.Mount, Generation: 2,
		Fence: 9, Attempt: 1, ExpireTime: l.expire, Internal: l.internal, Store: l.store,
	}
}

func (l *login) destroy(ctx context.Context) error {
	d := l.destruction()
	err := l.engine.Destroy(ctx, d)
	l.dropWarning = d.Warning
	return err
}

// session logs in with the login's password.
func (l *login) session() *dbtest.Session {
	l.t.Helper()
	s, err := l.srv.Login(l.t.Context(), l.name, l.password)
	if err != nil {
		l.t.Fatalf("log in as %s: %v", l.name, err)
	}
	l.t.Cleanup(func() { s.Close() })
	return s
}

// wantRefused makes sure that the server refuses the login's password.
func (l *login) wantRefused() {
	l.t.Helper()
	if s, err := l.srv.Login(l.t.Context(), l.name, l.password); err == nil {
		s.Close()
		l.t.Errorf("%s can still log in", l.name)
	}
}

// living returns the names of the server's logins that contain text.
func living(t testing.TB, kind string, srv *dbtest.Server, text string) []string {
	t.Helper()
	query := "SELECT rolname FROM pg_roles WHERE strpos(rolname, '" + text + "') > 0"
	if kind == "mariadb" {
		query = "SELECT User FROM mysql.user WHERE LOCATE('" + text + "', User) > 0"
	}
	return srv.Column(t, query)
}

func (l *login) wantLiving(want bool) {
	l.t.Helper()
	if got := slices.Contains(living(l.t, l.kind, l.srv, l.name), l.name); got != want {
		l.t.Errorf("%s is at the server: %v, want %v", l.name, got, want)
	}
}

// must fails the test on an error.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError checks that err has a code of package lease (0 for another error), and that the text for a caller of the API contains
// texts.
func wantError(t testing.TB, err error, code lease.Code, texts ...string) {
	t.Helper()
	var e *lease.Error
	got, message := lease.Code(0), fmt.Sprint(err)
	if errors.As(err, &e) {
		got, message = e.Code, e.Message
	}
	if err == nil || got != code {
		t.Errorf("got error %v with code %v, want code %v", err, got, code)
		return
	}
	for _, text := range texts {
		if !strings.Contains(message, text) {
			t.Errorf("the error says %q, want %q in it", message, text)
		}
	}
}

// bothKinds runs a test on both kinds of servers.
func bothKinds(t *testing.T, test func(t *testing.T, kind string)) {
	for _, kind := range []string{"postgres", "mariadb"} {
		t.Run(kind, func(t *testing.T) { test(t, kind) })
	}
}

type passwordPolicies map[string]backend.PasswordPolicy

func (p passwordPolicies) PasswordPolicy(_, name string) (backend.PasswordPolicy, error) {
	return p[name], nil
}
