// Package dial is how a node connects out and resolves names.
//
// A node has one Dialer, which package main makes and passes to every component that needs it. There is no default: a component
// without a Dialer cannot connect. So a test decides what a node can reach (see dialtest), and a simulation can replace the network.
// A few things, such as the export of traces over gRPC, bypass the Dialer: see "Connecting out" in docs/internals/architecture.md.
//
// Which addresses are acceptable is up to the caller, which passes its rule as Options.Check.
package dial

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// Dialer opens connections and resolves host names. It is safe for concurrent use.
type Dialer interface {
	// Dial connects to an address, given as for net.Dial. It resolves a host name at every call, and tries the addresses until one
	// works. ctx limits only the connecting. Errors are of type *net.OpError.
	Dial(ctx context.Context, network, address string, opts Options) (net.Conn, error)
	// LookupHost returns the IP addresses of a host, or a *net.DNSError. An IP address resolves to itself.
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// Options are the settings of one call of Dial.
type Options struct {
	Timeout   time.Duration // the limit for resolving and all attempts together; 0: only the context limits them
	KeepAlive time.Duration // the idle time before TCP's first probe; 0: Go's default
	// Check, if set, is called with each resolved address before the attempt to connect to it, possibly concurrently. An error
	// fails that attempt. The name is not resolved again in between, so a name server cannot swap the address after the check.
	Check func(netip.AddrPort) error
}

// Func returns d.Dial with fixed options, in the form that http.Transport and the database drivers take.
func Func(d Dialer, opts Options) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return d.Dial(ctx, network, address, opts)
	}
}

// System returns the Dialer that uses the machine's sockets and resolver.
func System() Dialer { return system{net.DefaultResolver} }

// system is the Dialer that System returns.
type system struct{ resolver *net.Resolver }

func (s system) Dial(ctx context.Context, network, address string, opts Options) (net.Conn, error) {
	d := net.Dialer{Timeout: opts.Timeout, KeepAlive: opts.KeepAlive, Resolver: s.resolver}

	// net.Dialer calls Control for each resolved address, after it has made the socket and before it connects.
	if opts.Check != nil {
		d.Control = func(_, resolved string, _ syscall.RawConn) error {
			addr, err := netip.ParseAddrPort(resolved)
			if err != nil {
				return fmt.Errorf("address %q: %w", resolved, err)
			}
			return opts.Check(addr)
		}
	}
	return d.DialContext(ctx, network, address)
}

func (s system) LookupHost(ctx context.Context, host string) ([]string, error) {
	return s.resolver.LookupHost(ctx, host)
}
