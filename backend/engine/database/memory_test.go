package database_test

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
)

// memory is a kind of database with one server, which refuses no settings and never loses a change. It serves one call at a time.
type memory struct {
	users map[string]*memoryUser
	drops []memoryDrop
}

// memoryDrop records through which connection, and with which statements, a login was dropped.
type memoryDrop struct {
	url        string
	statements dialect.Script
}

type memoryUser struct {
	passwords []string // the primary one first
	rights    []string
	until     time.Time
}

var errRefused = errors.New("wrong name or password")

func (m *memory) accepts(username string, passwords ...string) error {
	u := m.users[username]
	if u == nil || !slices.ContainsFunc(passwords, func(password string) bool { return slices.Contains(u.passwords, password) }) {
		return errRefused
	}
	return nil
}

func (m *memory) Traits() dialect.Traits {
	return dialect.Traits{MaxLoginName: 64, Passwords: dialect.TwoPasswords}
}

func (*memory) Parse(_ dialect.Purpose, statements []string) (dialect.Script, error) {
	return rights(statements), nil
}

func (*memory) Address(c *dialect.Connection) string { return c.URL }

func (m *memory) Open(_ dial.Dialer, c *dialect.Connection) (dialect.SQLServer, error) {
	return memoryServer{m, c}, nil
}

func (m *memory) LogIn(_ context.Context, _ dial.Dialer, c *dialect.Connection, password string) (dialect.Session, error) {
	if err := m.accepts(c.Username, password); err != nil {
		return nil, err
	}
	return memorySession{m.users[c.Username], c.Username, password}, nil
}

func (*memory) Classify(err error) dialect.ErrorClass {
	if errors.Is(err, errRefused) {
		return dialect.ErrorClass{Code: "refused", Login: true}
	}
	return dialect.ErrorClass{}
}

func (*memory) Options() ([]dialect.Option, string)                  { return nil, "" }
func (*memory) CheckConnection(*dialect.Connection) error            { return nil }
func (*memory) Adopt(*dialect.Connection) error                      { return nil }
func (*memory) MayNameAccount(string) bool                           { return false }
func (*memory) User(c *dialect.Connection) string                    { return c.Username }
func (*memory) VerifiesTLS(*dialect.Connection) bool                 { return false }
func (*memory) TLSRemedy() string                                    { return "" }
func (*memory) TakesFromNode(*dialect.Connection) []dialect.Borrowed { return nil }
func (*memory) NodeFiles() []string                                  { return nil }

func (*memory) CheckComments(string) error                     { return nil }
func (*memory) CheckStatements(dialect.Role) error             { return nil }
func (*memory) CheckRole([]string) ([]string, error)           { return nil, nil }
func (*memory) RoleAdvice(dialect.Role) []string               { return nil }
func (*memory) CheckOwner(string, string) error                { return errors.ErrUnsupported }
func (*memory) CheckIssue(*dialect.Connection, []string) error { return nil }

func (*memory) CheckAccount(*dialect.Connection, string) error                    { return nil }
func (*memory) CheckNewAccounts(*dialect.Connection, []string) ([]string, error)  { return nil, nil }
func (*memory) CheckAlphabet(*dialect.Connection, string, []dialect.Script) error { return nil }
func (*memory) CheckPassword(string, []dialect.Script) error                      { return nil }

func (*memory) Verifier(io.Reader, string) (string, error) { return "", errors.ErrUnsupported }

func (*memory) Retains([]string) bool { return false }

// rights are the statements of memory.
type rights []string

func (r rights) Empty() bool                                { return len(r) == 0 }
func (rights) UsesName() bool                               { return false }
func (r rights) Render(map[string]string) ([]string, error) { return r, nil }

type memorySession struct {
	user           *memoryUser
	name, password string
}

func (s memorySession) Identify(context.Context) (dialect.Identity, error) {
	return dialect.Identity{Name: s.name, Servers: []string{"memory"}}, nil
}

func (s memorySession) Change(_ context.Context, _ []string, password string) (bool, []string, error) {
	s.user.passwords = []string{password}
	return true, nil, nil
}

func (s memorySession) Restore(context.Context) error {
	s.user.passwords = []string{s.password}
	return nil
}

func (memorySession) Close() {}

type memoryServer struct {
	*memory
	conn *dialect.Connection
}

func (s memoryServer) Ping(context.Context) error {
	return s.accepts(s.conn.Username, s.conn.Passwords...)
}

func (memoryServer) Check(context.Context) ([]string, error)   { return nil, nil }
func (memoryServer) EndSessions(context.Context, string) error { return nil }
func (memoryServer) Close()                                    {}

// user logs in with the connection's account, and returns a user.
func (s memoryServer) user(ctx context.Context, name string) (*memoryUser, error) {
	if err := s.Ping(ctx); err != nil {
		return nil, err
	}
	if s.users[name] == nil {
		return nil, dialect.ErrAbsent
	}
	return s.users[name], nil
}

func (s memoryServer) Create(ctx context.Context, l *dialect.Login) ([]string, error) {
	if err := s.Ping(ctx); err != nil {
		return nil, &dialect.Unsent{Err: err}
	}
	s.users[l.Name] = &memoryUser{passwords: []string{l.Secret}, rights: l.Script.(rights), until: l.Until}
	return nil, nil
}

func (s memoryServer) Renew(ctx context.Context, l *dialect.Login) error {
	u, err := s.user(ctx, l.Name)
	if err == nil && l.Until.After(u.until) {
		u.until = l.Until
	}
	return err
}

func (s memoryServer) Drop(ctx context.Context, l *dialect.Login) error {
	err := s.Ping(ctx)
	if err == nil {
		delete(s.users, l.Name)
		s.drops = append(s.drops, memoryDrop{s.conn.URL, l.Script})
	}
	return err
}

func (s memoryServer) Names(ctx context.Context, mark, after string, limit int) ([]string, error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.users)), func(name string) bool {
		return name <= after || !strings.Contains(name, mark)
	})
	return names[:min(limit, len(names))], s.Ping(ctx)
}

func (s memoryServer) Inspect(ctx context.Context, username string) (bool, error) {
	_, err := s.user(ctx, username)
	return true, err
}

func (s memoryServer) SetPassword(ctx context.Context, change *dialect.PasswordChange) error {
	return s.alter(ctx, change, func(primary string) []string {
		if change.Retain {
			return []string{change.Password, primary}
		}
		return []string{change.Password}
	})
}

func (s memoryServer) DiscardOldPassword(ctx context.Context, change *dialect.PasswordChange) error {
	return s.alter(ctx, change, func(primary string) []string { return []string{primary} })
}

func (s memoryServer) alter(ctx context.Context, change *dialect.PasswordChange, passwords func(primary string) []string) error {
	u, err := s.user(ctx, change.Username)
	if err != nil {
		return err
	}
	if err := change.Commit(); err != nil {
		return err
	}
	if change.Current != "" {
		u.passwords[0] = change.Current
	}
	u.passwords = passwords(u.passwords[0])
	return nil
}

func (s memoryServer) Accepts(_ context.Context, login dialect.Credential) error {
	return s.accepts(login.Username, login.Password)
}

func (s memoryServer) RunID(ctx context.Context) (string, error) { return "memory", s.Ping(ctx) }

func (s memoryServer) LoginStates(ctx context.Context, mark, after string, limit int) (logins []dialect.LoginState, err error) {
	names, err := s.Names(ctx, mark, after, limit)
	for _, name := range names {
		logins = append(logins, dialect.LoginState{Name: name, Until: s.users[name].until})
	}
	return logins, err
}

// LockOut skips all logins, and so leaves them to Drop.
func (memoryServer) LockOut(context.Context, []string) (int, error) { return 0, nil }

func (memoryServer) StayAtReplicas(context.Context) {}
func (memoryServer) CloseIdle()                     {}

func (memoryServer) IsReadOnlyInRecovery() bool { return false }
func (memoryServer) DropsInBulk() bool          { return false }
func (memoryServer) DropUnused(context.Context, []string) (int, error) {
	return 0, errors.ErrUnsupported
}

func (memoryServer) CheckUsers(context.Context, func() (logins, accounts []string)) ([]string, error) {
	return nil, nil
}

func (memoryServer) ServerAdvice(context.Context, []dialect.Role) ([]dialect.Advice, error) {
	return nil, nil
}
func (memoryServer) AccountAdvice(context.Context, string) string { return "" }

func (memorySession) LacksToManageUsers(context.Context) (string, error) { return "", nil }
