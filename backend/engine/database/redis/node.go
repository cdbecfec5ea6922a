package redis

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/leasehold/leasehold/internal/awake"
)

const (
	// nodeTimeout limits one batch of commands at a node, including the wait for a connection. A timeout in do opens the breaker.
	nodeTimeout = 5 * time.Second
	// probeTimeout limits each attempt to close the breaker.
	probeTimeout = 2 * time.Second
)

// node is a server with a limited pool of connections and a circuit breaker. While the breaker is open, calls fail at once. A node is safe
// for concurrent use.
type node struct {
	addr      string
	config    *Config
	account   Account
	checkAddr func(netip.AddrPort) error // checks the resolved address of each new connection; nil accepts any
	slots     chan struct{}              // has one element for each connection of the pool that is in use

	life   context.Context    // ends when the node is closed
	end    context.CancelFunc // ends life
	probes sync.WaitGroup     // lets close wait for a probe

	users     *users      // what this process knows about the node's users
	noACLFile atomic.Bool // the node has no aclfile, or forbids ACL SAVE (see tryACLFile)

	mu      sync.Mutex // guards the fields below
	idle    []*conn    // the unused connections, the most recently used one last
	watcher *conn      // the connection that watch keeps open
	open    bool       // the breaker is open
	probing bool       // a probe is running
}

func newNode(config *Config, addr string, account Account, checkAddr func(netip.AddrPort) error) *node {
	n := &node{addr: addr, config: config, account: account, checkAddr: checkAddr,
		slots: make(chan struct{}, config.MaxOpen), users: newUsers()}
	n.life, n.end = context.WithCancel(context.Background())
	return n
}

// do sends commands as one pipeline. They must be repeatable, since they may be sent twice. If the node has responded to them, there is a
// reply for each, even if some have failed. The error is an *Error or that of ctx.
func (n *node) do(ctx context.Context, cmds ...command) ([]*goredis.Cmd, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if n.tripped() {
		return nil, &Error{Addr: n.addr, Kind: Hanging, Reason: "it does not respond in time", noEffect: true}
	}

	watch := awake.Start(ctx)
	limited, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	replies, failure := n.send(limited, cmds)
	switch {
	case failure == nil:
		return replies, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()

	// A timeout opens the breaker, unless this process was paused for most of the time: that is not the node's fault.
	case failure.Kind == Hanging && !watch.MostlyPaused():
		n.mu.Lock()
		n.open = true
		n.mu.Unlock()
		n.closeIdle()
	}
	return replies, failure
}

// send sends commands on an idle connection, or on a new one if there is none or the idle one turns out to be broken.
func (n *node) send(ctx context.Context, cmds []command) ([]*goredis.Cmd, *Error) {
	select {
	case n.slots <- struct{}{}:
		defer func() { <-n.slots }()
	case <-ctx.Done():
		return nil, transportError(n.addr, ctx.Err())
	}

	c := n.take()
	if c != nil {
		replies, failure := c.send(ctx, cmds)
		n.release(c, replies != nil)
		if replies != nil || failure.Kind != Unreachable || ctx.Err() != nil {
			return replies, failure
		}

		// The node may have restarted since the idle connections were used, so the others are probably broken too.
		n.closeIdle()
	}

	// If an idle connection was tried, the commands may have reached the node although connecting fails now.
	fresh, failure := n.connect(ctx, n.account)
	if failure != nil {
		failure.noEffect = c == nil
		return nil, failure
	}

	replies, failure := fresh.send(ctx, cmds)
	n.release(fresh, replies != nil)
	return replies, failure
}

// tripped reports whether the breaker is open. If so, it starts a probe, unless one is running or the node is closed.
func (n *node) tripped() bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.open && !n.probing && n.life.Err() == nil {
		n.probing = true
		n.probes.Go(n.probe)
	}
	return n.open
}

// probe tries the node once, and closes the breaker unless the node still hangs. An error that comes quickly delays nobody.
func (n *node) probe() {
	ctx, cancel := context.WithTimeout(n.life, probeTimeout)
	defer cancel()

	c, failure := n.connect(ctx, n.account)
	if failure == nil {
		_, failure = c.send(ctx, []command{whoAmI})
		c.close()
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.open = failure != nil && failure.Kind == Hanging
	n.probing = false
}

// take returns an idle connection, nil if there is none. It closes those that it finds too old.
func (n *node) take() *conn {
	for {
		n.mu.Lock()
		if len(n.idle) == 0 {
			n.mu.Unlock()
			return nil
		}
		c := n.idle[len(n.idle)-1]
		n.idle = n.idle[:len(n.idle)-1]
		n.mu.Unlock()

		if !exceeds(c.idle, n.config.MaxIdleTime) && !exceeds(c.opened, n.config.MaxLifetime) {
			return c
		}
		c.close()
	}
}

// exceeds reports whether more than limit has passed since a time. A limit of 0 means none.
func exceeds(since time.Time, limit time.Duration) bool {
	return limit > 0 && time.Since(since) > limit
}

// release returns a connection to the pool. It closes it instead if it is not usable, the pool is full or the node is closed.
func (n *node) release(c *conn, usable bool) {
	n.mu.Lock()
	usable = usable && len(n.idle) < n.config.MaxIdle && n.life.Err() == nil
	if usable {
		c.idle = time.Now()
		n.idle = append(n.idle, c)
	}
	n.mu.Unlock()

	if !usable {
		c.close()
	}
}

func (n *node) closeIdle() {
	n.mu.Lock()
	idle := n.idle
	n.idle = nil
	n.mu.Unlock()

	for _, c := range idle {
		c.close()
	}
}

// watch notes whether the node may have read its file since the last call. A lost connection is the only sign of ACL LOAD in Redis 6, and
// of a restart if INFO is not available. So watch keeps one connection open, outside the pool, whose limits would close it.
func (n *node) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()

	// The connection is taken out while it is used, so that concurrent calls do not share it.
	n.mu.Lock()
	c := n.watcher
	n.watcher = nil
	n.mu.Unlock()

	if c != nil {
		if _, failure := c.send(ctx, []command{whoAmI}); failure == nil {
			n.keepWatcher(c)
			return nil
		}
		c.close()
	}

	// No connection has lasted since the last call, so a load cannot be ruled out. That is also so at the first call.
	c, failure := n.connect(ctx, n.account)
	n.users.mayHaveLoaded()
	if failure != nil {
		return failure
	}
	n.keepWatcher(c)
	return nil
}

// keepWatcher stores the connection of watch, and closes the one that it replaces. If the node is closed already, it closes c instead. With
// nil, it just closes the stored one.
func (n *node) keepWatcher(c *conn) {
	n.mu.Lock()
	if c == nil || n.life.Err() == nil {
		n.watcher, c = c, n.watcher
	}
	n.mu.Unlock()

	if c != nil {
		c.close()
	}
}

// close ends the probe and closes the idle connections. Calls in progress close theirs.
func (n *node) close() {
	// life ends under the lock, so that no probe starts and no connection is stored afterwards.
	n.mu.Lock()
	n.end()
	n.mu.Unlock()

	n.keepWatcher(nil)
	n.probes.Wait()
	n.closeIdle()
}
