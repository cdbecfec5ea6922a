// Package dialtest has the dial.Dialer for tests. It resolves names from a table and connects only to loopback addresses and Unix
// sockets, so a test reaches no other machine and no name server, even if the address check that it tests is broken.
package dialtest

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// ErrBlocked is the cause of a failed Dial to an address that is not loopback.
var ErrBlocked = errors.New("blocked by the test's dialer")

// Dialer is a dial.Dialer that stays on this machine, or on a simulated network.
type Dialer struct {
	network *simnet.Network // the simulated network; nil for real sockets
	host    *simnet.Host    // this Dialer's host on that network

	mu      sync.Mutex                 // guards the fields below
	hosts   map[string]func() []string // the function that resolves each name
	blocked []string                   // the addresses that were blocked since the last TakeBlocked
}

// New returns a Dialer for real sockets, which at first knows only the name localhost. The test fails at its end if an address was
// blocked that TakeBlocked has not returned: the product would have connected to it. So a test that expects the product to refuse
// an address cannot pass because of this Dialer.
func New(t testing.TB) *Dialer {
	d := &Dialer{hosts: map[string]func() []string{}}
	d.SetHost("localhost", "127.0.0.1")
	t.Cleanup(func() {
		if blocked := d.TakeBlocked(); len(blocked) > 0 {
			t.Errorf("only the test's dialer prevented connections to %v", blocked)
		}
	})
	return d
}

// Simulated returns the Dialer of a host of a simulated network, for tests in virtual time. It knows the names of that network,
// blocks none of its addresses, and opens no socket.
func Simulated(network *simnet.Network, host string) *Dialer {
	return &Dialer{network: network, host: network.Host(host), hosts: map[string]func() []string{}}
}

// SetHost makes a name resolve to these IP addresses.
func (d *Dialer) SetHost(name string, addrs ...string) {
	d.SetHostFunc(name, func() []string { return addrs })
}

// SetHostFunc makes a name resolve to the IP addresses that lookup returns, which is called once for each query.
func (d *Dialer) SetHostFunc(name string, lookup func() []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hosts[name] = lookup
}

// TakeBlocked returns the addresses, as host:port, that were blocked since the last call. They had passed the caller's Check.
func (d *Dialer) TakeBlocked() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	blocked := d.blocked
	d.blocked = nil
	return blocked
}

// LookupHost implements dial.Dialer.
func (d *Dialer) LookupHost(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}

	// Names are looked up as in DNS, regardless of case and of a final dot. The function is called without the lock.
	d.mu.Lock()
	lookup := d.hosts[strings.TrimSuffix(strings.ToLower(host), ".")]
	d.mu.Unlock()
	if lookup != nil {
		if addrs := lookup(); len(addrs) > 0 {
			return append([]string(nil), addrs...), nil
		}
	}

	// The simulated network is asked only for names that the test has not set.
	if lookup == nil && d.network != nil {
		if found, err := d.network.LookupNetIP(ctx, "ip", host); err == nil {
			return []string{found[0].String()}, nil
		}
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// Dial implements dial.Dialer. It tries the addresses of a name in order, and returns the first error if none works.
func (d *Dialer) Dial(ctx context.Context, network, address string, opts dial.Options) (net.Conn, error) {
	if strings.HasPrefix(network, "unix") && d.network == nil {
		return dial.System().Dial(ctx, network, address, opts)
	}

	if opts.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opts.Timeout)
		defer cancel()
	}

	addrs, err := d.resolve(ctx, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}

	var first error
	for _, addr := range addrs {
		conn, err := d.attempt(ctx, network, addr, opts)
		if err == nil {
			return conn, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// resolve returns the IP addresses of host:port, each with the port.
func (d *Dialer) resolve(ctx context.Context, address string) ([]netip.AddrPort, error) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return nil, &net.AddrError{Err: "invalid port", Addr: digits}
	}

	found, err := d.LookupHost(ctx, host)
	addrs := make([]netip.AddrPort, len(found))
	for i, text := range found {
		addrs[i] = netip.AddrPortFrom(netip.MustParseAddr(text).Unmap(), uint16(port))
	}
	return addrs, err
}

// attempt connects to one address, if first the caller and then this Dialer allow it.
func (d *Dialer) attempt(ctx context.Context, network string, addr netip.AddrPort, opts dial.Options) (net.Conn, error) {
	failure := &net.OpError{Op: "dial", Net: network, Addr: net.TCPAddrFromAddrPort(addr)}
	if opts.Check != nil {
		if failure.Err = opts.Check(addr); failure.Err != nil {
			return nil, failure
		}
	}

	if d.network != nil {
		return d.host.DialContext(ctx, network, addr.String())
	}

	if !addr.Addr().IsLoopback() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.blocked, failure.Err = append(d.blocked, addr.String()), ErrBlocked
		return nil, failure
	}
	return dial.System().Dial(ctx, network, addr.String(), dial.Options{KeepAlive: opts.KeepAlive})
}
