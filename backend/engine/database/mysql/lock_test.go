//go:build integration

package mysql_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/mysql"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

const createUser = "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'"

func TestLocks(t *testing.T) {
	srv := dbtest.StartMariaDB(t)
	for name, run := range map[string]func(fixture){
		"a silent node loses the lock of a login":              silentCreation,
		"a silent node loses the lock of rotate-root":          silentRotation,
		"a pooled connection gets its own timeout back":        pooledTimeout,
		"statements that outlast a kill are bounded":           unkillableStatements,
		"sessions end if SHOW PROCESSLIST is empty":            emptyProcessList,
		"a refused process list loses no abandoned session":    refusedProcessList,
		"a login in progress that outlasts a kill is reported": unkillableLogin,
		"only a server without locks is used without the lock": lockErrors,
	} {
		t.Run(name, func(t *testing.T) { run(fixture{t, srv}) })
	}
}

func silentCreation(f fixture) {
	proxy := dbtest.StartProxy(f.T, f.srv.Addr)
	proxy.Plant(dbtest.Fault{At: []string{"DO 'power loss'"}, Hang: true}) // the server sees neither a request nor a reset
	lost, l := f.open(f.shortTimeouts(), f.srv.URL(proxy.Addr)), f.login("silent", createUser+"; DO 'power loss'")
	ctx, cancel := context.WithCancel(f.Context())
	go func() {
		defer cancel()
		for ctx.Err() == nil && proxy.Hangs() == 0 {
			time.Sleep(time.Millisecond)
		}
	}()
	if _, err := lost.Create(ctx, l); !errors.Is(err, context.Canceled) {
		f.Fatalf("got %v, want a creation that hangs", err)
	}
	f.wantUser(l.Name, true)
	f.must(f.open(dialtest.New(f), f.srv.URL(f.srv.Addr)).Drop(f.call(), &dialect.Login{Name: l.Name}))
	f.wantUser(l.Name, false)
}

func silentRotation(f fixture) {
	f.srv.Exec(f, "CREATE USER rotated IDENTIFIED BY 'old'", "GRANT CREATE USER ON *.* TO rotated")
	var sessions []dialect.Session
	for _, dialer := range []dial.Dialer{f.shortTimeouts(), dialtest.New(f)} {
		c := &dialect.Connection{URL: f.srv.URL(f.srv.Addr), Username: "rotated"}
		session, err := mysql.Dialect{}.LogIn(f.Context(), dialer, c, "old")
		f.must(err)
		defer session.Close()
		_, err = session.Identify(f.Context())
		f.must(err)
		sessions = append(sessions, session)
	}
	for i, session := range sessions { // the first stays open, and sends nothing more
		_, _, err := session.Change(f.call(), nil, fmt.Sprint("new", i))
		f.must(err)
	}
}

func pooledTimeout(f fixture) {
	f.srv.Exec(f, "CREATE TABLE seen (timeout text)")
	// Names takes no lock, so it shows the connection as it is in the pool.
	dialer := f.rewriting(`^SELECT DISTINCT CAST.*`, "SELECT @@wait_timeout")
	server := f.open(dialer, f.srv.URL(f.srv.Addr)+"?wait_timeout=1234")
	l := f.login("pooled", createUser+"; INSERT INTO test.seen SELECT @@wait_timeout")
	_, err := server.Create(f.call(), l)
	f.must(err)
	if got := f.srv.Column(f, "SELECT timeout FROM seen"); !slices.Equal(got, []string{"30"}) {
		f.Errorf("under the lock, wait_timeout is %v, want 30", got)
	}
	if got, err := server.Names(f.call(), "", "", 1); err != nil || !slices.Equal(got, []string{"1234"}) {
		f.Errorf("in the pool, wait_timeout is %v (%v), want 1234", got, err)
	}
	f.must(f.open(dialtest.New(f), f.srv.URL(f.srv.Addr)).Drop(f.call(), &dialect.Login{Name: l.Name})) // the lock is free
}

// KILL is confirmed and has no effect, as for a statement that waits for a full disk.
func unkillableStatements(f fixture) {
	f.srv.Exec(f, "CREATE TABLE held AS SELECT 1 AS n")
	holder, err := f.srv.DB(f).Begin()
	f.must(err)
	defer holder.Rollback()
	_, err = holder.Exec("UPDATE held SET n = 2")
	f.must(err)

	server := f.open(f.rewriting(`^KILL.*`, "DO 1"), f.srv.URL(f.srv.Addr))
	l := f.login("stuck", "UPDATE test.held SET n = 3; "+createUser)
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	go server.Create(ctx, l)
	for limit := f.call(); len(f.srv.Column(f, "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'UPDATE t%'")) == 0; {
		f.must(limit.Err())
		time.Sleep(10 * time.Millisecond)
	}

	cancel()
	if err := server.Ping(f.call()); !strings.Contains(dialect.Cause(mysql.Dialect{}, err), "still run") {
		f.Errorf("got %v, want no further session", err)
	}

	f.must(holder.Rollback())
	f.must(server.Ping(f.call()))
}

func refusedProcessList(f fixture) {
	f.srv.Exec(f, "CREATE TABLE waited AS SELECT 1 AS n")
	holder, err := f.srv.DB(f).Begin()
	f.must(err)
	defer holder.Rollback()
	_, err = holder.Exec("UPDATE waited SET n = 2")
	f.must(err)

	var refusing atomic.Bool
	server := f.open(rewritingDialer{dialtest.New(f), func(query []byte) []byte {
		if refusing.Load() && string(query) == "SHOW PROCESSLIST" {
			return []byte("SIGNAL SQLSTATE 'HY000'")
		}
		return query
	}}, f.srv.URL(f.srv.Addr))
	waiting := func() bool {
		return len(f.srv.Column(f, "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'UPDATE test.waited%'")) > 0
	}

	// The pool has one connection, so the ping gets its own only after the session has been abandoned.
	l := f.login("waiting", "UPDATE test.waited SET n = 3; "+createUser)
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	go server.Create(ctx, l)
	for limit := f.call(); !waiting(); time.Sleep(10 * time.Millisecond) {
		f.must(limit.Err())
	}
	refusing.Store(true)
	cancel()
	f.must(server.Ping(f.call()))

	// A role's statements may change their session, so each of these creations makes the pool open a new connection.
	refusing.Store(false)
	for limit := f.call(); waiting(); time.Sleep(100 * time.Millisecond) {
		f.must(limit.Err())
		_, _ = server.Create(limit, f.login("other", "SET @changed = 1; "+createUser+"; DO nothing()"))
	}
}

// Until the client has sent its name and password, nothing tells whose connection it is.
func unkillableLogin(f fixture) {
	f.srv.Exec(f, "CREATE USER weak IDENTIFIED BY 'p'", "GRANT CREATE USER, PROCESS, SELECT ON *.* TO weak", "CREATE USER slow",
		"SET GLOBAL connect_timeout = 60")
	c := &dialect.Connection{URL: f.srv.URL(f.srv.Addr), Username: "weak", Passwords: []string{"p"}, MaxOpen: 1, MaxIdle: 1}
	server, err := mysql.Dialect{}.Open(dialtest.New(f), c)
	f.must(err)
	defer server.Close()

	client, err := net.Dial("tcp", f.srv.Addr)
	f.must(err)
	defer client.Close()
	_, err = client.Read(make([]byte, 1))
	f.must(err)

	err = server.Drop(f.call(), &dialect.Login{Name: "slow"})
	if wait, ok := errors.AsType[*dialect.WaitError](err); !ok || !strings.Contains(wait.Error(), "still logging in") {
		f.Errorf("got %v, want a wait for the connection", err)
	}
	f.wantUser("slow", false)
}

// So it is in MySQL with performance_schema_show_processlist and without performance_schema.
func emptyProcessList(f fixture) {
	server := f.open(f.rewriting(`^SHOW PROCESSLIST`, "SELECT * FROM information_schema.PROCESSLIST LIMIT 0"), f.srv.URL(f.srv.Addr))
	l := f.login("unlisted", createUser+"; GRANT SELECT ON test.* TO '{{name}}'")
	_, err := server.Create(f.call(), l)
	f.must(err)
	session, err := f.srv.Login(f.call(), l.Name, l.Secret)
	f.must(err)
	defer session.Close()
	f.must(server.Drop(f.call(), &dialect.Login{Name: l.Name}))
	if session.PingContext(f.call()) == nil {
		f.Error("the session is left")
	}
}

func lockErrors(f fixture) {
	for i, c := range []struct {
		number      int
		text        string
		unsupported bool
	}{
		{1235, "This version of MariaDB does not yet support GET_LOCK in cluster (WSREP_ON=ON)", true},
		{1105, "Percona-XtraDB-Cluster prohibits use of GET_LOCK with pxc_strict_mode = ENFORCING", true},
		{1305, "FUNCTION GET_LOCK does not exist", true},
		{1064, "You have an error in your SQL syntax", true},
		{1105, "Unknown error", false},
		{1317, "Query execution was interrupted", false},
		{3058, "Deadlock found when trying to get user-level lock", false},
		{9001, "Max connect timeout reached while reaching hostgroup 0", false},
	} {
		signal := fmt.Sprintf("SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = %d, MESSAGE_TEXT = '%s'", c.number, c.text)
		server := f.open(f.rewriting(`.*(GET|RELEASE)_LOCK.*`, signal), f.srv.URL(f.srv.Addr))
		l := f.login(fmt.Sprint("refused", i), createUser)

		_, err := server.Create(f.call(), l)
		if c.unsupported && err != nil {
			f.Errorf("error %d (%s): got %v, want a creation without the lock", c.number, c.text, err)
		}
		if !c.unsupported && !errors.As(err, new(*dialect.Unsent)) {
			f.Errorf("error %d (%s): got %v, want an error that nothing was sent", c.number, c.text, err)
		}
		f.wantUser(l.Name, c.unsupported)
	}
}

type fixture struct {
	*testing.T
	srv *dbtest.Server
}

// open returns a server with one connection.
func (f fixture) open(dialer dial.Dialer, url string) dialect.Server {
	f.Helper()
	c := &dialect.Connection{URL: url, Username: f.srv.User, Passwords: []string{f.srv.Password}, MaxOpen: 1, MaxIdle: 1}
	server, err := mysql.Dialect{}.Open(dialer, c)
	f.must(err)
	f.Cleanup(server.Close)
	return server
}

func (f fixture) login(name, statements string) *dialect.Login {
	f.Helper()
	script, err := mysql.Dialect{}.Parse(dialect.ForCreation, []string{statements})
	f.must(err)
	return &dialect.Login{Name: name, Secret: "secret", Script: script}
}

// call returns a context that ends before any timeout that was not shortened.
func (f fixture) call() context.Context {
	ctx, cancel := context.WithTimeout(f.Context(), 25*time.Second)
	f.Cleanup(cancel)
	return ctx
}

func (f fixture) wantUser(name string, want bool) {
	f.Helper()
	if got := len(f.srv.Column(f, "SELECT Host FROM mysql.user WHERE User = ?", name)) > 0; got != want {
		f.Errorf("user %s exists: %v, want %v", name, got, want)
	}
}

func (f fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// shortTimeouts returns a dialer that turns each wait_timeout below 100 seconds into 3 seconds.
func (f fixture) shortTimeouts() dial.Dialer {
	return f.rewriting(`\bwait_timeout = \d\d\b`, "wait_timeout = 3")
}

// rewriting returns a dialer whose connections replace a pattern in queries.
func (f fixture) rewriting(pattern, replacement string) dial.Dialer {
	re := regexp.MustCompile(pattern)
	return rewritingDialer{dialtest.New(f), func(query []byte) []byte { return re.ReplaceAllLiteral(query, []byte(replacement)) }}
}

type rewritingDialer struct {
	dial.Dialer
	rewrite func(query []byte) []byte
}

func (d rewritingDialer) Dial(ctx context.Context, network, address string, opts dial.Options) (net.Conn, error) {
	conn, err := d.Dialer.Dial(ctx, network, address, opts)
	if err != nil {
		return nil, err
	}
	return rewritingConn{conn, d.rewrite}, nil
}

type rewritingConn struct {
	net.Conn
	rewrite func(query []byte) []byte
}

// Write gets one packet from the driver: its length in three bytes, a sequence number, and the command.
func (c rewritingConn) Write(packet []byte) (int, error) {
	const comQuery = 3
	if len(packet) < 5 || packet[3] != 0 || packet[4] != comQuery {
		return c.Conn.Write(packet)
	}
	query := c.rewrite(packet[5:])
	size := len(query) + 1
	_, err := c.Conn.Write(append([]byte{byte(size), byte(size >> 8), byte(size >> 16), 0, comQuery}, query...))
	return len(packet), err
}
