package sql_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

// subject is a dialect with its server, real or modelled.
type subject struct {
	t       *testing.T
	dialect dialect.SQL
	dialer  dial.Dialer
	url     string

	postgres, twoPasswords bool

	// own has sql.InitialPassword and static has static.Password. No other test uses them, or logins that begin with mark.
	own, static, mark string

	creation, rotation string // statements that work
	retaining          string // a rotation that keeps the old password

	logIn    func(user, password string) bool // the session stays open
	sessions func(user string) int            // counts the sessions of logIn that are still open
	restart  func()

	// Only real servers have these. An administrator makes a user the owner of something, or disables it.
	giveObject, disable func(user string)

	lockForBackup func() (unlock func())
	waiting       func() int // statements of own
}

// refused is a statement that no server knows.
const refused = "; nonsense {{name}}"

func (s *simulated) subject() *subject {
	return &subject{
		t: s.t, dialect: sql.Dialects()[s.flavour.Plugin()], dialer: s.dialer, url: s.model.Connection()["connection_url"].(string),
		postgres: s.flavour == sql.Postgres, twoPasswords: s.flavour == sql.MySQL,
		own: sql.OwnAccount, static: static.Name, mark: "lh-",
		creation: sql.Role(1)["creation_statements"].(string), rotation: sql.StaticRole()["rotation_statements"].(string),
		retaining:     "retain {{name}} {{password}}",
		logIn:         func(user, password string) bool { return s.model.LogIn(node, user, password) },
		sessions:      func(user string) int { return s.account(user).Sessions },
		lockForBackup: s.model.LockForBackup, waiting: s.model.Waiting,
		restart: func() {
			s.model.Stop(node, false)
			s.model.Start(node)
		},
	}
}

func (s *subject) connection(passwords ...string) *dialect.Connection {
	return &dialect.Connection{
		URL: s.url, Username: s.own, Password: passwords[0], Passwords: passwords, MaxOpen: 4, MaxIdle: 4, IdleTime: time.Minute,
	}
}

func (s *subject) open() dialect.SQLServer { return s.openWith(sql.InitialPassword) }

func (s *subject) openWith(passwords ...string) dialect.SQLServer {
	s.t.Helper()
	srv, err := s.dialect.Open(s.dialer, s.connection(passwords...))
	must(s.t, err)
	s.t.Cleanup(srv.Close)
	return srv
}

func (s *subject) session(password string) (dialect.Session, dialect.Identity) {
	s.t.Helper()
	session, err := s.dialect.LogIn(s.t.Context(), s.dialer, s.connection(password), password)
	must(s.t, err)
	s.t.Cleanup(session.Close)
	id, err := session.Identify(s.t.Context())
	must(s.t, err)
	return session, id
}

func (s *subject) parse(p dialect.Purpose, statements string) dialect.Script {
	s.t.Helper()
	script, err := s.dialect.Parse(p, []string{statements})
	must(s.t, err)
	return script
}

// login returns a login to create, with the password "secret".
func (s *subject) login(suffix string) *dialect.Login {
	script := s.parse(dialect.ForCreation, s.creation)
	return &dialect.Login{Name: s.mark + suffix, Secret: "secret", Until: time.Now().Add(time.Hour), Script: script}
}

func (s *subject) create(srv dialect.SQLServer, l *dialect.Login) {
	s.t.Helper()
	_, err := srv.Create(s.t.Context(), l)
	must(s.t, err)
}

func (s *subject) steps(statements, user, password string) []string {
	s.t.Helper()
	steps, err := s.parse(dialect.ForStatic, statements).Render(map[string]string{"name": user, "password": password})
	must(s.t, err)
	return steps
}

// change returns a change of the static account. Without statements, it has the default ones.
func (s *subject) change(password, statements string) *dialect.PasswordChange {
	return &dialect.PasswordChange{
		Credential: dialect.Credential{Username: s.static, Password: password}, Secret: password,
		Steps: s.steps(statements, s.static, password), Commit: func() error { return nil },
	}
}

func (s *subject) wantLogin(user, password string, want bool) {
	s.t.Helper()
	if got := s.logIn(user, password); got != want {
		s.t.Errorf("%s logs in with %q: %v, want %v", user, password, got, want)
	}
}

func (s *subject) wantSessions(user string, want int) {
	s.t.Helper()
	if got := s.sessions(user); got != want {
		s.t.Errorf("%s has %d sessions, want %d", user, got, want)
	}
}

// wantClass ignores the code, which must only be there, and the wording of a fault, which decides nothing.
func (s *subject) wantClass(err error, want dialect.ErrorClass) {
	s.t.Helper()
	got := s.dialect.Classify(err)
	want.Code, want.Fault = got.Code, got.Fault
	if got.Code == "" {
		s.t.Errorf("the error %v has the class %+v, want one with a code", err, got)
	}
	if got != want {
		s.t.Errorf("the error %v has the class %+v, want %+v", err, got, want)
	}
}

// briefly returns a context for a call that must not succeed, however long it waits.
func (s *subject) briefly() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), 300*time.Millisecond)
	s.t.Cleanup(cancel)
	return ctx
}

// eventually has a limit below that of the servers' own waits for a lock.
func (s *subject) eventually(what string, condition func() bool) {
	s.t.Helper()
	for try := 0; !condition(); try++ {
		if try == 2000 {
			s.t.Fatalf("gave up waiting until %s", what)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
