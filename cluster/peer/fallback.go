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

// nameHeadStart is how long a dial by name runs alone. It is a small part of an election's time.
const nameHeadStart = 25 * time.Millisecond

// staleNameLimit is how long fallbacks may take once the address of a name has failed. The node has usually stopped then, and a silent
// fallback must not hide that for long.
const staleNameLimit = 250 * time.Millisecond

// knownIPs remembers where nodes have proven their identity, for the time when their names do not resolve.
type knownIPs struct {
	mu      sync.Mutex        // guards the fields below
	reached map[Addr]string   // where an address last led to its node
	callers map[string]string // where a node last connected from, by ID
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

func (k *knownIPs) of(to Addr) (reached, calledFrom string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reached[to], k.callers[to.ID]
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // "" counts as unknown
	return host
}

// guessIPs returns where a member may be that this node has never dialled, or that has moved. Other nodes get no guesses, because a
// name must work once before it enters the membership.
func (p *Port) guessIPs(to Addr, proto byte) []string {
	if proto != ProtoRaft && !p.cfg.IsMember(to.ID) {
		return nil
	}
	_, calledFrom := p.known.of(to)
	return []string{calledFrom, p.cfg.GossipIP(to.ID)}
}

// fallbacks returns the addresses to try if the name in to leads nowhere; none if it has an IP address.
func (p *Port) fallbacks(to Addr, guesses []string) (addrs []string) {
	host, port, err := net.SplitHostPort(to.Addr)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil {
		return nil
	}
	reached, _ := p.known.of(to)
	for _, ip := range append([]string{reached}, guesses...) {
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

// dialOrFallBack dials a node's address. If that is slow or fails, as with an outdated DNS record, it also tries the fallbacks. It returns
// either a connection to one of those, with the handshake done, or the result of the plain dial. The errors of fallbacks are discarded: a
// refusal at an outdated address must not be taken for a crash of the node.
func (p *Port) dialOrFallBack(ctx context.Context, to Addr, fallbacks []string, begin opening) (plain, fallback dialed) {
	if len(fallbacks) == 0 {
		plain.conn, plain.err = p.cfg.Network.Dial(ctx, to.Addr)
		return plain, dialed{}
	}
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
	select {
	case <-done:
	case <-time.After(nameHeadStart):
	}
	if ctx.Err() == nil {
		fallback = p.connectAny(ctx, to.ID, fallbacks, begin)
	}
	if fallback.conn != nil {
		settle()
	}
	<-done
	if fallback.conn != nil && plain.err == nil {
		plain.conn.Close()
	}
	return plain, fallback
}

// connectAny returns the first connection on which the node proves its identity. It tries all addresses at once, since an outdated one
// may never respond.
func (p *Port) connectAny(ctx context.Context, id string, addrs []string, begin opening) (first dialed) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialed)
	for _, addr := range addrs {
		go func() {
			var d dialed
			if raw, err := p.cfg.Network.Dial(ctx, addr); err == nil {
				d.conn, d.err = p.handshake(ctx, raw, Addr{ID: id, Addr: addr}, begin)
			}
			results <- d
		}()
	}
	for range addrs {
		switch d := <-results; {
		case d.conn == nil:
		case first.conn == nil:
			first = d
			cancel()
		default:
			d.conn.Close()
		}
	}
	return first
}
