package peer

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// nameHeadStart is how long a dial by name runs before fallbacks are tried too. It is a small part of the time that an election takes.
const nameHeadStart = 25 * time.Millisecond

// staleNameLimit is how long fallbacks may still take after the name has resolved and the dial to that address has failed. The node has
// usually stopped then, and a fallback that does not respond must not hide that for long.
const staleNameLimit = 250 * time.Millisecond

// fallbackInterval is how often fallbacks are tried while a dial by name has no result.
const fallbackInterval = 250 * time.Millisecond

// knownIPs remembers the IP addresses of other nodes, for the time when their names do not resolve.
type knownIPs struct {
	mu      sync.Mutex        // guards the fields below
	reached map[Addr]string   // the IP address to which each Addr has last led; fallbacks do not count
	callers map[string]string // the IP address from which each node has last connected, by node ID
}

func (k *knownIPs) noteReached(to Addr, conn net.Conn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reached[to] = hostOf(conn.RemoteAddr().String())
}

func (k *knownIPs) noteCaller(conn net.Conn) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.callers[ID(conn)] = hostOf(conn.RemoteAddr().String())
}

// of returns the IP addresses at which a node was last reached, and from which it has last connected. Each is "" if it is not known.
func (k *knownIPs) of(to Addr) (reached, calledFrom string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reached[to], k.callers[to.ID]
}

// hostOf returns the host of an address, or "", which counts as unknown, if it cannot be parsed.
func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// hasName reports whether an address has a host that is not an IP address.
func hasName(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	_, notIP := netip.ParseAddr(host)
	return err == nil && notIP != nil
}

// fallbacks returns the addresses to try if the name in to does not lead to the node: first that at which the node was last reached. With
// guess, it adds the IP addresses from which the node has connected and at which it gossips. They help with a node that this one has never
// dialled, or that has moved.
func (p *Port) fallbacks(to Addr, guess bool) (addrs []string) {
	// The caller has checked with hasName that the address can be split.
	_, port, _ := net.SplitHostPort(to.Addr)

	reached, calledFrom := p.known.of(to)
	ips := []string{reached}
	if guess {
		ips = append(ips, calledFrom, p.cfg.GossipIP(to.ID))
	}

	for _, ip := range ips {
		if addr := net.JoinHostPort(ip, port); ip != "" && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// dialed is the result of an attempt to connect.
type dialed struct {
	conn net.Conn
	err  error
}

// dialOrFallBack dials a node's address. If that has a host name and is slow or fails, as with an outdated DNS record, it also tries the
// fallbacks. If fallback has a connection, its handshake is done, and a connection in plain is closed. Otherwise plain is the result,
// without a handshake. The errors of failed fallbacks are discarded: a refusal at an outdated address must not be taken for a crash of the
// node.
func (p *Port) dialOrFallBack(ctx context.Context, to Addr, guess bool, proto byte) (plain, fallback dialed) {
	if !hasName(to.Addr) {
		plain.conn, plain.err = p.cfg.Network.Dial(ctx, to.Addr)
		return plain, dialed{}
	}

	// Calling settle ends the dials that still run. If the name does not resolve, the fallbacks have all the time that ctx allows.
	ctx, settle := context.WithCancel(ctx)
	defer settle()
	done := make(chan struct{})
	go func() {
		defer close(done)
		plain.conn, plain.err = p.cfg.Network.Dial(ctx, to.Addr)
		if plain.err == nil {
			settle()
		} else if _, unresolved := errors.AsType[*net.DNSError](plain.err); !unresolved {
			time.AfterFunc(staleNameLimit, settle)
		}
	}()

	// The name gets a head start. If its dial succeeds in that time, no fallback is tried.
	select {
	case <-done:
	case <-time.After(nameHeadStart):
	}
	if ctx.Err() == nil {
		fallback = p.connectFallback(ctx, to, guess, done, proto)
	}
	if fallback.conn != nil {
		settle()
	}

	// The goroutine writes plain, so it must have ended. If both dials have succeeded, the fallback is kept.
	<-done
	if fallback.conn != nil && plain.err == nil {
		plain.conn.Close()
	}
	return plain, fallback
}

// connectFallback returns the first connection to a fallback whose handshake succeeds. It tries all addresses at once, since an outdated
// one may never respond. Until nameDone is closed it tries again: a lookup can hang for longer than the node takes to restart.
func (p *Port) connectFallback(ctx context.Context, to Addr, guess bool, nameDone <-chan struct{}, proto byte) (first dialed) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type result struct {
		dialed
		addr string
	}

	results, running := make(chan result), make(map[string]bool)
	tryAll := func() {
		for _, addr := range p.fallbacks(to, guess) {
			if !running[addr] {
				running[addr] = true
				go func() { results <- result{p.connectAt(ctx, Addr{ID: to.ID, Addr: addr}, proto), addr} }()
			}
		}
	}

	// Setting again to nil stops further attempts. The loop still collects those that run, so that no connection is left open.
	tryAll()
	again := time.Tick(fallbackInterval)
	for again != nil || len(running) > 0 {
		select {
		case <-again:
			tryAll()
		case <-nameDone:
			again, nameDone = nil, nil
		case r := <-results:
			delete(running, r.addr)
			if first.conn == nil && r.conn != nil {
				first, again = r.dialed, nil
				cancel()
			} else if r.conn != nil {
				r.conn.Close()
			}
		}
	}
	return first
}

// connectAt dials one fallback and does the handshake. If the dial fails, the result has neither a connection nor an error.
func (p *Port) connectAt(ctx context.Context, to Addr, proto byte) (d dialed) {
	if raw, err := p.cfg.Network.Dial(ctx, to.Addr); err == nil {
		d.conn, d.err = p.handshake(ctx, raw, to, proto)
	}
	return d
}
