//go:build system

package database_test

import (
	"context"
	"database/sql"
	"io"
	"net"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// heldConn delays its second message until it is released.
type heldConn struct {
	net.Conn
	writes int
	held   chan struct{} // closed when the second message is due
	send   chan struct{}
}

func (c *heldConn) Write(data []byte) (int, error) {
	c.writes++
	if c.writes == 2 {
		close(c.held)
		<-c.send
	}
	return c.Conn.Write(data)
}

// MariaDB reads the user before the password exchange is complete, and uses this data to admit the client. A client that is slow
// to respond must not have a session after the drop either (S15, a lease is gone only after its credential).
func TestNoSlowLoginSlipsPastTheDrop(t *testing.T) {
	t.Run("alone", func(t *testing.T) { dropDuringLogin(t, func(*login) {}) })
	t.Run("after a lock-out", func(t *testing.T) { dropDuringLogin(t, func(l *login) { _, _ = l.lockOut(l) }) })
}

func dropDuringLogin(t *testing.T, before func(*login)) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, m.superuser())
	statements := []any{"CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'"}
	if !dbtest.IsMySQL() { // an old password is requested in two steps, as each first one is by MySQL
		m.srv.Exec(t, "SET GLOBAL secure_auth = 0")
		defer m.srv.Exec(t, "SET GLOBAL secure_auth = 1")
		statements = append(statements, "SET PASSWORD FOR '{{name}}'@'%' = OLD_PASSWORD('{{password}}')")
	}
	m.role("app", map[string]any{"creation_statements": statements})
	l := m.issue("app")

	held := &heldConn{held: make(chan struct{}), send: make(chan struct{})}
	config := mysql.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd, config.AllowOldPasswords = "tcp", m.srv.Addr, l.name, l.password, true
	config.Logger = &mysql.NopLogger{}
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		held.Conn = conn
		return held, err
	}
	connector, err := mysql.NewConnector(config)
	must(t, err)
	db := sql.OpenDB(connector)
	defer db.Close()
	opened := make(chan *sql.Conn, 1)
	go func() {
		c, _ := db.Conn(t.Context())
		opened <- c
	}()
	<-held.held
	before(l)
	time.AfterFunc(500*time.Millisecond, func() { close(held.send) })
	must(t, l.destroy(t.Context()))
	if c := <-opened; c != nil && c.PingContext(t.Context()) == nil {
		t.Error("a session that was being opened outlived its login")
	}
}

// A connection that has not logged in when a user is dropped may belong to this user: MySQL shows no name before the password is
// checked. The drop waits for it, but not forever (S15, a lease is gone only after its credential).
func TestDropEndsConnectionsThatDoNotLogIn(t *testing.T) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	conn, err := net.Dial("tcp", m.srv.Addr)
	must(t, err)
	defer conn.Close()
	_, err = conn.Read(make([]byte, 1)) // the first byte of the server's greeting
	must(t, err)
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	must(t, conn.SetReadDeadline(time.Now().Add(5*time.Second))) // the server itself waits for ten seconds
	if _, err := io.Copy(io.Discard, conn); err != nil {
		t.Errorf("the connection is still there: %v", err)
	}
}
