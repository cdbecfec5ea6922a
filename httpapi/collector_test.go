package httpapi_test

import (
	"context"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
)

// collector is where the rig's socket audit devices connect, whatever their address. It uses pipes, because on the rig's network a
// write never blocks. It refuses connections until it is started.
type collector struct {
	dial.Dialer // for methods that audit devices do not call

	mu      sync.Mutex // guards the fields below
	running bool
	conns   []net.Conn
	resumed chan struct{} // nil while it reads
	rate    int           // how many bytes it reads in a second; 0 for any number
}

// enableCollector starts the collector, and enables a socket device with some more options.
func (r *rig) enableCollector(options string) {
	r.t.Helper()
	r.collector.start()
	want(r.t, "enable", r.root("PUT", "sys/audit/s", `{"type":"socket","options":{"address":"collector:9000",`+options+`}}`), 204)
}

// Dial implements dial.Dialer.
func (c *collector) Dial(_ context.Context, network, _ string, _ dial.Options) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.running {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	near, far := net.Pipe()
	c.conns = append(c.conns, far)
	go io.Copy(c, far)
	return near, nil
}

// Write discards records, or hangs after stopReading.
func (c *collector) Write(records []byte) (int, error) {
	c.mu.Lock()
	resumed, rate := c.resumed, c.rate
	c.mu.Unlock()

	if rate > 0 {
		time.Sleep(time.Duration(len(records)) * time.Second / time.Duration(rate))
	}
	if resumed != nil {
		<-resumed
	}
	return len(records), nil
}

// slowDown makes the collector read a number of bytes in a second.
func (c *collector) slowDown(rate int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rate = rate
}

func (c *collector) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = true
}

// stop closes all connections and refuses new ones.
func (c *collector) stop() {
	c.resumeReading()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.running, c.conns = false, nil
}

func (c *collector) stopReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumed = make(chan struct{})
}

func (c *collector) resumeReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed != nil {
		close(c.resumed)
		c.resumed = nil
	}
}
