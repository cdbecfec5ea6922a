package sql

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/test/sim/target"
)

// client is the server's end of a connection.
type client struct {
	process *process
	conn    net.Conn
	user    string          // the account that has logged in; empty before the login
	id      int             // the session ID, by which opCancel finds it
	waiting bool            // its request waits for a lock or a backup
	life    context.Context // ends when the connection is closed or the process stops
	end     context.CancelFunc

	// Only the connection's goroutine uses the fields below.
	claims []*claim      // the locks that it holds, and then the one that it waits for
	idle   time.Duration // how long it may send nothing while it holds a lock; see request.Idle
}

// accept serves each new connection on a goroutine of its own, until the process stops.
func (m *Model) accept(p *process, listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}

		c := &client{process: p, conn: conn}
		c.life, c.end = context.WithCancel(p.life)

		m.mu.Lock()
		m.connections++
		c.id = m.connections
		p.clients = append(p.clients, c)
		m.mu.Unlock()

		m.goroutines.Go(func() { m.serve(c) })
	}
}

// serve carries out the requests of one connection until it ends. It notices only between requests that a caller has left, so a request in
// progress is finished under its locks.
func (m *Model) serve(c *client) {
	defer m.disconnect(c)
	in, out := json.NewDecoder(c.conn), json.NewEncoder(c.conn)
	for {
		// A connection that holds a lock is closed if it stays idle for too long.
		var deadline time.Time
		if len(c.claims) > 0 {
			deadline = time.Now().Add(c.idle)
		}

		var r request
		if c.conn.SetReadDeadline(deadline) != nil || in.Decode(&r) != nil {
			return
		}

		resp, open := m.pass(c, &r)
		if !open || out.Encode(resp) != nil {
			return
		}
	}
}

// disconnect closes a connection, releases its locks, and removes it from the process.
func (m *Model) disconnect(c *client) {
	c.close()

	m.mu.Lock()
	defer m.mu.Unlock()
	c.unlock()
	c.process.clients = slices.DeleteFunc(c.process.clients, func(other *client) bool { return other == c })
}

// pass takes a request through the gate. It returns the response, and whether the connection stays open.
func (m *Model) pass(c *client, r *request) (resp response, open bool) {
	call := target.Call{
		Host: m.options.Name, From: target.Caller(c.conn.RemoteAddr().String()), What: r.describe(),
		Writes: slices.Contains([]op{opCommit, opKill, opLockOut, opSweep, opBulkDrop}, r.Op),
	}
	if strings.HasSuffix(c.conn.LocalAddr().String(), ":"+replicaPort) {
		call.What += atReplica
	}

	applied := false
	outcome := m.env.Gate.Pass(c.process.life, call, func(call target.Call) {
		if !m.awaitBackup(c, r) {
			resp, applied = response{Err: errLockTimeout}, true
			return
		}

		m.mu.Lock()
		defer m.mu.Unlock()

		// The connection may have been killed, or the process stopped, while the request waited.
		if c.life.Err() == nil {
			resp, applied = m.execute(c, r, call), true
		}
	})

	switch {
	case outcome == target.Refused:
		return response{Err: errOverloaded}, true
	case outcome != target.Served || !applied:
		return resp, false

	// execute has only joined the lock's queue, because it runs under the model's mutex.
	case r.Op == opLock && resp.Err == "":
		resp.Err = m.awaitLock(c, r.Wait)
	}
	return resp, true
}

// execute carries out a request that has passed the gate. The caller holds the model's mutex.
func (m *Model) execute(c *client, r *request, call target.Call) (resp response) {
	if c.user == "" && r.Op != opLogIn {
		return response{Err: errDenied}
	}

	switch r.Op {
	case opLogIn:
		resp.Err = m.authenticate(r.Name, r.Password)
		if slices.Contains(m.options.ForOtherHosts, r.Name) {
			resp.Err = errHost
		}
		if resp.Err != "" {
			m.refusedLogins++
			break
		}
		c.user, resp.Session = r.Name, c.id
	case opIdentify:
		resp.Server = m.identity()
	case opRun:
		resp.Server = fmt.Sprint(m.options.Name, " ", m.starts)
	case opLock:
		c.claim(r.Name)
		c.idle = r.Idle
	case opUnlock:
		c.unlock()
	case opLook:
		a := m.accounts[r.Name]
		resp = response{Exists: a.exists(), Until: a.until, Salt: a.salt}
	case opList:
		names := slices.DeleteFunc(m.names(), func(name string) bool { return !strings.Contains(name, r.Name) || name <= r.After })
		resp.Names = names[:min(len(names), r.Limit)]
		for _, name := range resp.Names {
			a := m.accounts[name]
			resp.Logins = append(resp.Logins, dialect.LoginState{
				Name: name, Until: a.until, Expired: !a.until.IsZero() && !time.Now().Before(a.until),
				Disabled: a.disabled, Connected: c.process.sessions[name] > 0,
			})
		}
	case opKill:
		c.kill(r.Name)
		m.record(r.Name, call)
	case opLockOut:
		resp = m.lockOut(r.Names, call)
	case opSweep:
		m.sweep(c, r.Names, call)
	case opBulkDrop:
		resp = m.dropUnused(c, r.Names, call)
	case opCancel:
		for _, other := range c.process.clients {
			if other.id == r.Session && other.waiting {
				other.close()
			}
		}
	case opCommit:
		// On PostgreSQL, the locks end with the transaction, whether it succeeds or not.
		resp.Err = m.commit(r.Steps, call)
		if m.options.Flavour == Postgres {
			c.unlock()
		}
	}
	return resp
}

// identity returns what identifies the server. On PostgreSQL it stands for the time of its start, and on MySQL for the UUID of its data,
// which only a failover changes.
func (m *Model) identity() string {
	if m.options.Flavour == Postgres {
		return fmt.Sprint(m.options.Name, " ", m.starts)
	}
	return fmt.Sprint(m.options.Name, " ", m.failovers)
}

// kill ends the sessions of a user, and its connections other than c.
func (c *client) kill(user string) {
	delete(c.process.sessions, user)
	for _, other := range c.process.clients {
		if other != c && other.user == user {
			other.close()
		}
	}
}

// close closes the connection, and ends the wait of its request, if there is one.
func (c *client) close() {
	c.conn.Close()
	c.end()
}
