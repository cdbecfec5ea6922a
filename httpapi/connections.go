package httpapi

import (
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/net/netutil"

	"github.com/leasehold/leasehold/internal/health"
)

// clientListener limits the number of client connections: others wait in the kernel's queue. It also notices when it can accept none.
// Prometheus would not, because it keeps its connection open.
type clientListener struct {
	net.Listener
	now    func() time.Time
	failed health.Recent
}

func newClientListener(l net.Listener, now func() time.Time) *clientListener {
	return &clientListener{Listener: netutil.LimitListener(l, maxConns), now: now}
}

// Accept implements net.Listener.
func (l *clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		l.failed.Note(l.now(), err)
	}
	return conn, err
}

// check returns an error if new clients cannot connect, given the number of open connections.
func (l *clientListener) check(open int64) error {
	// A node at its limit accepts a connection for each one that ends, so the number is often just below it.
	if open >= maxConns-maxConns/100 {
		return fmt.Errorf("%d of at most %d connections are open", open, maxConns)
	}
	return l.failed.Check(l.now())
}
