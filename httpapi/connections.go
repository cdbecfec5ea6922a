package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"

	"github.com/leasehold/leasehold/internal/health"
)

// A crowd can be accepted much faster than it is served, and waits more cheaply in the kernel's queue. So a crowded node accepts only
// maxUnanswered connections at a time. One that has no response after unansweredTime no longer counts, because it probably waits for a lock
// or a target.
const (
	maxUnanswered  = 128
	unansweredTime = 250 * time.Millisecond
)

// connBudget keeps the connections of a port within a node's memory. It is safe for concurrent use.
type connBudget struct {
	crowd int64 // with so many connections, the node is crowded
	kept  int64 // beyond so many, it closes connections after their responses, unless few are idle
	most  int64 // further ones are not accepted

	open, busy atomic.Int64  // kept up to date by the port
	unanswered chan struct{} // has an element for each connection that counts towards maxUnanswered
}

// newConnBudget takes the node's memory in bytes, or 0 if that is unknown. The connections that it keeps take up to a quarter of that.
func newConnBudget(memory uint64) *connBudget {
	quarter := int64(cmp.Or(memory, assumedMemory)) / 4 / waiterMemory
	kept := min(quarter, maxConns-maxConns/8)
	return &connBudget{crowd: kept / 2, kept: kept, most: min(3*quarter, maxConns), unanswered: make(chan struct{}, maxUnanswered)}
}

// lateKey is in the context of a connection that has come to a crowded node. Its value is a lateConn.
type lateKey struct{}

// lateConn describes a connection that has come to a crowded node.
type lateConn struct {
	timer     *time.Timer // runs for unansweredTime
	isSurplus bool        // the node already had as many connections as it keeps
}

// admit returns the context for a new connection. It may block, so that no further one is accepted.
func (b *connBudget) admit(ctx context.Context) context.Context {
	open := b.open.Load()
	if open < b.crowd {
		return ctx
	}

	b.unanswered <- struct{}{}
	timer := time.AfterFunc(unansweredTime, func() { <-b.unanswered })
	return context.WithValue(ctx, lateKey{}, lateConn{timer: timer, isSurplus: open >= b.kept})
}

// answer notes that a request gets a response with this status, and reports whether its connection is to be closed after that.
func (b *connBudget) answer(r *http.Request, status int) (isLast bool) {
	late, isLate := r.Context().Value(lateKey{}).(lateConn)
	if isLate && late.timer.Stop() {
		<-b.unanswered
	}

	open := b.open.Load()
	tooManyIdle := open > b.kept && open-b.busy.Load() > b.crowd
	switch {
	// A proxy sends the calls of all teams over one HTTP/2 connection, and fails those that are on their way when that ends.
	case r.ProtoMajor == 2:
		return tooManyIdle && late.isSurplus

	// Callers that are refused lose their connections first, so that the others need not queue behind them for each call.
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		return open > b.crowd
	}
	return tooManyIdle
}

// clientListener limits the number of client connections: others wait in the kernel's queue. It also notices when it can accept none.
// Prometheus would not, because it keeps its connection open.
type clientListener struct {
	net.Listener
	conns  *connBudget
	now    func() time.Time
	failed health.Recent
}

func newClientListener(l net.Listener, conns *connBudget, now func() time.Time) *clientListener {
	return &clientListener{Listener: netutil.LimitListener(l, int(conns.most)), conns: conns, now: now}
}

// Accept implements net.Listener.
func (l *clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		l.failed.Note(l.now(), err)
	}
	return conn, err
}

// check returns an error if new clients cannot connect.
func (l *clientListener) check() error {
	// A node at its limit accepts a connection for each one that ends, so the number is often just below it.
	if open, most := l.conns.open.Load(), l.conns.most; open >= most-most/100 {
		return fmt.Errorf("%d of at most %d connections are open", open, most)
	}
	return l.failed.Check(l.now())
}
