package sql_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

type contractCase struct {
	name string
	run  func(*testing.T, *subject)
}

// contract runs against the model, and in real_test.go against real servers. Where they differ, the real server is right.
var contract = []contractCase{
	{"a drop ends a login and its sessions", dropEndsSessions},
	{"a lock-out disables logins by their exact names, and ends their sessions", lockOut},
	{"only PostgreSQL drops in bulk, and only disabled logins without sessions", bulkDrop},
	{"a repeated creation sets the password", repeatedCreation},
	{"a creation that fails halfway", halfCreation},
	{"only PostgreSQL has an expiry, which renewals only extend", expiry},
	{"logins are listed by mark in pages", listing},
	{"the state of a login says whether it has a session, and whether it is disabled", loginStates},
	{"absent accounts", absentAccounts},
	{"sessions survive a new password until they are ended", sessionsSurvive},
	{"a rotation that fails halfway", halfRotation},
	{"a change is committed under the account's lock", commitUnderLock},
	{"the second password", secondPassword},
	{"each known password is tried", knownPasswords},
	{"a session changes its password and takes that back", changeAndRestore},
	{"a change of the own password that fails halfway", halfOwnChange},
	{"a backup holds a drop up, but not the end of the sessions", dropDuringBackup},
	{"a statement that is abandoned during a backup is killed", abandonedDuringBackup},
	{"a restart keeps accounts and ends sessions", restart},
}

func TestContractOfTheModel(t *testing.T) {
	for _, c := range contract {
		t.Run(c.name, func(t *testing.T) {
			eachFlavour(t, func(t *testing.T, s *simulated) { c.run(t, s.subject()) })
		})
	}
}

func dropEndsSessions(t *testing.T, s *subject) {
	srv, l, other := s.open(), s.login("a"), s.login("b")
	s.create(srv, l)
	s.create(srv, other)
	s.wantLogin(l.Name, "wrong", false)
	s.wantLogin(l.Name, l.Secret, true)
	s.wantLogin(other.Name, other.Secret, true)
	for range 2 {
		must(t, srv.Drop(t.Context(), &dialect.Login{Name: l.Name}))
	}
	s.wantLogin(l.Name, l.Secret, false)
	s.wantSessions(l.Name, 0)
	s.wantSessions(other.Name, 1)
}

func lockOut(t *testing.T, s *subject) {
	srv, l, other := s.open(), s.login("a"), s.login("ab")
	for _, each := range []*dialect.Login{l, other} {
		s.create(srv, each)
		s.wantLogin(each.Name, each.Secret, true)
	}
	for range 2 {
		if n, err := srv.LockOut(t.Context(), []string{s.mark + "absent", l.Name}); n != 1 {
			t.Errorf("%d logins are disabled, want 1; error: %v", n, err)
		}
	}
	s.wantLogin(l.Name, l.Secret, false)
	s.wantSessions(l.Name, 0)
	s.wantSessions(other.Name, 1)
	s.wantLogin(other.Name, other.Secret, true)
	must(t, srv.Drop(t.Context(), &dialect.Login{Name: l.Name}))
}

func bulkDrop(t *testing.T, s *subject) {
	srv, due, enabled, other := s.open(), s.login("a"), s.login("b"), s.login("ab")
	ok := srv.DropsInBulk()
	if ok != s.postgres {
		t.Fatalf("the server drops in bulk: %v, want %v", ok, s.postgres)
	}
	if !ok {
		return
	}

	for _, each := range []*dialect.Login{due, enabled, other} {
		s.create(srv, each)
	}
	_, err := srv.LockOut(t.Context(), []string{due.Name, other.Name})
	must(t, err)

	for _, want := range []int{1, 0} {
		if n, err := srv.DropUnused(t.Context(), []string{s.mark + "absent", due.Name, enabled.Name}); n != want || err != nil {
			t.Errorf("got %d, %v, want %d logins dropped", n, err, want)
		}
	}

	left, err := srv.Names(t.Context(), s.mark, "", 10)
	must(t, err)
	if want := []string{other.Name, enabled.Name}; !slices.Equal(left, want) {
		t.Errorf("the server has %q, want %q", left, want)
	}
	must(t, srv.Drop(t.Context(), &dialect.Login{Name: due.Name}))
}

func repeatedCreation(t *testing.T, s *subject) {
	srv, l := s.open(), s.login("a")
	s.create(srv, l)
	for _, password := range []string{"second", "third"} {
		former := l.Secret
		l.Secret, l.Living = password, password == "third"
		s.create(srv, l)
		s.wantLogin(l.Name, former, false)
		s.wantLogin(l.Name, password, true)
	}
	s.wantSessions(l.Name, 2)
}

func halfCreation(t *testing.T, s *subject) {
	l := s.login("a")
	l.Script = s.parse(dialect.ForCreation, s.creation+refused)
	_, err := s.open().Create(t.Context(), l)
	s.wantClass(err, dialect.ErrorClass{Permanent: true})
	if errors.As(err, new(*dialect.Unsent)) {
		t.Errorf("got %v as an error of something unsent", err)
	}
	s.wantLogin(l.Name, l.Secret, !s.postgres)
}

func expiry(t *testing.T, s *subject) {
	srv, l := s.open(), s.login("a")
	l.Until = time.Now().Add(-time.Hour)
	s.create(srv, l)
	s.wantLogin(l.Name, l.Secret, !s.postgres)
	for _, d := range []time.Duration{time.Hour, -time.Hour} {
		must(t, srv.Renew(t.Context(), &dialect.Login{Name: l.Name, Until: time.Now().Add(d)}))
		s.wantLogin(l.Name, l.Secret, true)
	}
	s.create(srv, l) // unlike a renewal, it sets the expiry as it is
	s.wantLogin(l.Name, l.Secret, !s.postgres)
	if s.postgres {
		s.wantClass(srv.Accepts(t.Context(), dialect.Credential{Username: l.Name, Password: l.Secret}), wrongPassword)
		s.wantSessions(l.Name, 2)
	}
}

func listing(t *testing.T, s *subject) {
	srv := s.open()
	for _, suffix := range []string{"b", "a", "C"} {
		s.create(srv, s.login(suffix))
	}
	for after, want := range map[string][]string{"": {s.mark + "C", s.mark + "a"}, s.mark + "a": {s.mark + "b"}, s.mark + "b": nil} {
		if got, err := srv.Names(t.Context(), s.mark[1:], after, 2); err != nil || !slices.Equal(got, want) {
			t.Errorf("after %q: got %q, %v, want %q", after, got, err, want)
		}
	}
}

// After a failover, the engine decides by these states which ended logins need a drop.
func loginStates(t *testing.T, s *subject) {
	srv, connected, disabled, idle := s.open(), s.login("a"), s.login("b"), s.login("c")
	for _, each := range []*dialect.Login{connected, disabled, idle} {
		s.create(srv, each)
	}
	s.wantLogin(connected.Name, connected.Secret, true)
	_, err := srv.LockOut(t.Context(), []string{disabled.Name})
	must(t, err)

	states, err := srv.LoginStates(t.Context(), s.mark, "", 10)
	must(t, err)

	if len(states) != 3 {
		t.Fatalf("got the states %+v, want three", states)
	}
	for _, state := range states {
		if want := state.Name == connected.Name; state.Connected != want {
			t.Errorf("%s is connected: %v, want %v", state.Name, state.Connected, want)
		}
		if want := state.Name == disabled.Name; !state.MayBeDisabled && state.Disabled != want {
			t.Errorf("%s is disabled: %v, want %v", state.Name, state.Disabled, want)
		}
	}
}

func absentAccounts(t *testing.T, s *subject) {
	srv := s.open()
	s.static = "nobody"
	change := s.change("new", "")
	change.Commit = func() error { return errors.New("committed") }
	_, inspected := srv.Inspect(t.Context(), s.static)
	for i, err := range []error{inspected, srv.SetPassword(t.Context(), change), srv.Renew(t.Context(), &dialect.Login{Name: s.static})} {
		if !errors.Is(err, dialect.ErrAbsent) {
			t.Errorf("call %d: got %v, want %v", i, err, dialect.ErrAbsent)
		}
	}
	must(t, srv.EndSessions(t.Context(), s.static))
	s.wantClass(srv.Accepts(t.Context(), change.Credential), wrongPassword)
}

func sessionsSurvive(t *testing.T, s *subject) {
	srv := s.open()
	s.wantLogin(s.static, static.Password, true)
	for _, change := range []*dialect.PasswordChange{s.change("second", ""), s.change("third", s.rotation)} {
		must(t, srv.SetPassword(t.Context(), change))
		must(t, srv.Accepts(t.Context(), change.Credential))
	}
	s.wantClass(srv.Accepts(t.Context(), dialect.Credential{Username: s.static, Password: "second"}), wrongPassword)
	s.wantSessions(s.static, 1)
	must(t, srv.EndSessions(t.Context(), s.static))
	s.wantSessions(s.static, 0)
	s.wantLogin(s.static, "third", true)
}

func halfRotation(t *testing.T, s *subject) {
	srv := s.open()
	early, late := s.change("early", refused+";"+s.rotation), s.change("late", s.rotation+refused)
	s.wantClass(srv.SetPassword(t.Context(), early), dialect.ErrorClass{Permanent: true})
	s.wantClass(srv.SetPassword(t.Context(), late), dialect.ErrorClass{Permanent: true})

	want := dialect.PasswordChanged
	if s.postgres {
		want = dialect.NoEffect
	}
	if early.Effect != dialect.NoEffect {
		t.Errorf("the effect of an early failure is %v, want %v", early.Effect, dialect.NoEffect)
	}
	if late.Effect != want {
		t.Errorf("the effect of a late failure is %v, want %v", late.Effect, want)
	}
	s.wantLogin(s.static, static.Password, s.postgres)
	s.wantLogin(s.static, "late", !s.postgres)
}

func commitUnderLock(t *testing.T, s *subject) {
	srv, deposed := s.open(), errors.New("deposed")
	first, second := s.change("second", ""), s.change("third", "")
	first.Commit = func() error {
		if err := s.open().SetPassword(s.briefly(), second); !errors.As(err, new(*dialect.Unsent)) {
			t.Errorf("a change of the locked account: got %v, want an error of something unsent", err)
		}
		return deposed
	}
	if err := srv.SetPassword(t.Context(), first); !errors.Is(err, deposed) {
		t.Errorf("got %v, want %v", err, deposed)
	}
	s.wantLogin(s.static, static.Password, true)
	must(t, s.open().SetPassword(t.Context(), second))
	s.wantLogin(s.static, "third", true)
}

func secondPassword(t *testing.T, s *subject) {
	srv := s.open()
	if got, err := srv.Inspect(t.Context(), s.static); err != nil || got != s.twoPasswords {
		t.Fatalf("two passwords: got %v, %v, want %v", got, err, s.twoPasswords)
	}

	for i, step := range []struct {
		password, statements, current string // no password: a discard
		retain                        bool
		want                          []string
	}{
		{password: "a", want: []string{"a"}},
		{want: []string{"a"}},
		{password: "b", retain: true, want: []string{"a", "b"}},
		{password: "b", retain: true, want: []string{"b"}},
		{password: "c", retain: true, want: []string{"b", "c"}},
		{password: "d", retain: true, current: "b", want: []string{"b", "d"}},
		{current: "b", want: []string{"b"}},
		{password: "c", retain: true, statements: s.retaining, want: []string{"b", "c"}},
		{want: []string{"c"}},
		{password: "d", retain: true, want: []string{"c", "d"}},
		{password: "a", retain: true, statements: s.rotation, want: []string{"a", "c"}},
		{password: "b", want: []string{"b"}},
	} {
		if step.retain && !s.twoPasswords {
			return
		}

		change, call := s.change(step.password, step.statements), srv.SetPassword
		change.Retain, change.Current = step.retain, step.current
		if step.password == "" {
			call = srv.DiscardOldPassword
		}
		must(t, call(t.Context(), change))

		got := slices.DeleteFunc([]string{"a", "b", "c", "d"}, func(password string) bool { return !s.logIn(s.static, password) })
		if !slices.Equal(got, step.want) {
			t.Fatalf("after step %d, %q log in, want %q", i, got, step.want)
		}
	}
}

var wrongPassword = dialect.ErrorClass{Login: true, WrongPassword: true}

func knownPasswords(t *testing.T, s *subject) {
	must(t, s.openWith("former", sql.InitialPassword, "candidate").Ping(t.Context()))
	_, err := s.openWith("former", "candidate").Create(t.Context(), s.login("a"))
	s.wantClass(err, wrongPassword)
	if !errors.As(err, new(*dialect.Unsent)) {
		t.Errorf("got %#v, want an error that says that nothing was sent", err)
	}
	if !errors.As(err, new(*dialect.ConnectError)) {
		t.Errorf("got %#v, want an error of connecting", err)
	}

	_, err = s.dialect.LogIn(t.Context(), s.dialer, s.connection(sql.InitialPassword), "candidate")
	s.wantClass(err, wrongPassword)
}

func changeAndRestore(t *testing.T, s *subject) {
	srv := s.open()
	must(t, srv.Ping(t.Context()))
	session, id := s.session(sql.InitialPassword)
	other, same := s.session(sql.InitialPassword)
	if id.Name != s.own {
		t.Errorf("the session's name is %q, want %s", id.Name, s.own)
	}
	if len(id.Servers) != 1 {
		t.Errorf("the session is at the servers %v, want one", id.Servers)
	}
	if !slices.Equal(id.Servers, same.Servers) {
		t.Errorf("two sessions are at the servers %v and %v, want the same", id.Servers, same.Servers)
	}
	if id.Pooled {
		t.Error("the session counts as pooled")
	}

	if changed, _, err := session.Change(t.Context(), nil, "second"); err != nil || !changed {
		t.Fatalf("got %v, %v, want a change", changed, err)
	}
	s.wantLogin(s.own, sql.InitialPassword, false)
	s.wantLogin(s.own, "second", true)
	must(t, srv.Ping(t.Context())) // on the connection that was open
	if !s.postgres && other.Restore(s.briefly()) == nil {
		t.Error("another session has overtaken the one that holds the lock")
	}
	must(t, session.Restore(t.Context()))
	s.wantLogin(s.own, sql.InitialPassword, true)
	s.wantLogin(s.own, "second", false)
}

func halfOwnChange(t *testing.T, s *subject) {
	session, _ := s.session(sql.InitialPassword)
	changed, _, err := session.Change(t.Context(), s.steps(s.rotation+refused, s.own, "second"), "second")
	s.wantClass(err, dialect.ErrorClass{Permanent: true})
	if changed == s.postgres {
		t.Errorf("changed is %v, want %v", changed, !s.postgres)
	}
	s.wantLogin(s.own, "second", !s.postgres)
}

func dropDuringBackup(t *testing.T, s *subject) {
	srv, l := s.open(), s.login("a")
	s.create(srv, l)
	s.wantLogin(l.Name, l.Secret, true)
	unlock := s.lockForBackup()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	dropped := make(chan error, 1)
	go func() { dropped <- srv.Drop(ctx, &dialect.Login{Name: l.Name}) }()
	s.eventually("the session has ended", func() bool { return s.sessions(l.Name) == 0 })
	giveUp()
	if <-dropped == nil {
		t.Error("the drop has succeeded during the backup")
	}
	unlock()
	must(t, srv.Drop(t.Context(), &dialect.Login{Name: l.Name}))
	s.wantLogin(l.Name, l.Secret, false)
}

func abandonedDuringBackup(t *testing.T, s *subject) {
	srv, l := s.open(), s.login("a")
	unlock := s.lockForBackup()
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	created := make(chan error, 1)
	go func() {
		_, err := srv.Create(ctx, l)
		created <- err
	}()
	s.eventually("the creation waits", func() bool { return s.waiting() == 1 || len(created) > 0 })
	giveUp()
	if <-created == nil {
		t.Error("the creation has succeeded during the backup")
	}
	s.eventually("the statement has ended", func() bool { return s.waiting() == 0 })
	unlock()
	if err := srv.Renew(t.Context(), &dialect.Login{Name: l.Name}); !errors.Is(err, dialect.ErrAbsent) {
		t.Errorf("after the backup: got %v, want %v", err, dialect.ErrAbsent)
	}
}

func restart(t *testing.T, s *subject) {
	srv, l := s.open(), s.login("a")
	s.create(srv, l)
	s.wantLogin(l.Name, l.Secret, true)
	_, before := s.session(sql.InitialPassword)
	s.restart()
	s.wantSessions(l.Name, 0)
	s.wantLogin(l.Name, l.Secret, true)
	if _, after := s.session(sql.InitialPassword); slices.Equal(before.Servers, after.Servers) == s.postgres {
		t.Errorf("the server was %q and is %q, want a difference only on PostgreSQL", before.Servers, after.Servers)
	}
	must(t, srv.Drop(t.Context(), &dialect.Login{Name: l.Name})) // the pool's connection is dead
}
