package outgoing

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/leasehold/leasehold/internal/dial"
)

// Proxy is an HTTP proxy with the hosts that are reached through it. The zero value is no proxy.
//
// It must come from the node's configuration, never from a mount's: the proxy resolves these hosts, so nothing here can check their
// addresses (T16, calls to internal addresses).
type Proxy struct {
	Address string   // the host and port of the proxy, as ProxyAddress returns them
	Hosts   []string // the hosts that are reached through it, as ProxiedHost returns them
}

// ProxyAddress returns the host:port in the URL of a proxy. Errors do not quote the URL, which may contain a password.
func ProxyAddress(raw string) (string, error) {
	const example = "http://proxy.example.com:3128"

	// The URL must have a host and a port, and neither a path nor a query.
	u, err := url.Parse(raw)
	switch {
	case err != nil, u.Hostname() == "", u.Port() == "", u.Path != "" && u.Path != "/", u.RawQuery != "":
		return "", errors.New("is not the URL of a proxy with its port: write it like " + example)
	case u.Scheme != "http":
		return "", errors.New("must begin with http://, like " + example + ": the connections through it still use TLS")
	case u.User != nil:
		return "", errors.New("contains a user name, which is not supported: leave it out, and let the proxy admit the nodes' addresses")
	}
	return u.Host, nil
}

// ProxiedHost returns the canonical form of a host, or an error if a proxy must not be asked for it.
func ProxiedHost(raw string) (string, error) {
	host, err := Host(raw)
	if err != nil {
		return "", fmt.Errorf("%w: write each name in full, without a scheme, port or wildcard", err)
	}

	if dial.IsLoopback(host) {
		return "", errors.New("would be the proxy's own machine: leave it out")
	}
	if addr, err := netip.ParseAddr(host); err == nil && Forbidden(addr) != "" {
		return "", fmt.Errorf("is %s: leave it out", Forbidden(addr))
	}
	return host, nil
}

// Dialer returns a dialer that reaches the proxy's hosts through tunnels, and leaves all others to direct, with the caller's Check.
// TLS runs inside a tunnel, so the proxy sees only the host and the port.
func (p Proxy) Dialer(direct dial.Dialer) dial.Dialer {
	if p.Address == "" {
		return direct
	}
	return proxyDialer{direct, p}
}

// proxyDialer is the dial.Dialer of a Proxy.
type proxyDialer struct {
	dial.Dialer // connects directly
	proxy       Proxy
}

// Dial implements dial.Dialer.
func (d proxyDialer) Dial(ctx context.Context, network, address string, opts dial.Options) (net.Conn, error) {
	// A host that is not listed is dialed directly, with the caller's Check.
	target, listed := d.proxy.target(address)
	if !listed {
		conn, err := d.Dialer.Dial(ctx, network, address, opts)
		if err != nil {
			// An issuer's document often names further hosts, which operators easily forget to list.
			return nil, fmt.Errorf("%w (tried directly, since the host is not in the node's issuer_proxy.hosts)", err)
		}
		return conn, nil
	}

	// The timeout covers both the connection to the proxy and the opening of the tunnel.
	if opts.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opts.Timeout)
		defer cancel()
	}

	// The caller's Check is not passed on: it is for the addresses of the service, and the proxy's comes from the node's configuration.
	conn, err := d.Dialer.Dial(ctx, network, d.proxy.Address, dial.Options{KeepAlive: opts.KeepAlive})
	if err != nil {
		return nil, proxyError("cannot be reached", err)
	}
	if err := openTunnel(ctx, conn, target); err != nil {
		conn.Close()
		return nil, proxyError("opens no tunnel to "+target, err)
	}
	return conn, nil
}

// target returns the canonical form of host:port, and whether the host is listed. The proxy is asked for exactly the name that matched.
func (p Proxy) target(address string) (_ string, listed bool) {
	rawHost, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", false
	}
	host, err := Host(rawHost)
	return net.JoinHostPort(host, port), err == nil && slices.Contains(p.Hosts, host)
}

// proxyError returns the error for a failure of the proxy. It keeps only the text of the cause, because a Client would blame the service
// for a timeout that it found in the error.
func proxyError(what string, cause error) error {
	return fmt.Errorf("the node's issuer_proxy %s: %v", what, cause)
}

// openTunnel asks the proxy at the other end of conn for a tunnel to target. Errors do not quote the proxy's response.
func openTunnel(ctx context.Context, conn net.Conn, target string) error {
	// Closing the connection is what interrupts the write and the read below when ctx ends.
	stop := context.AfterFunc(ctx, func() { conn.Close() })

	// The buffered reader cannot swallow bytes of the tunnel, because in TLS the server sends nothing before the client has.
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target,
		Header: http.Header{"User-Agent": {userAgent}}}
	var resp *http.Response
	err := req.Write(conn)
	if err == nil {
		resp, err = http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxHeaderBytes)), req)
	}

	// stop returns false if ctx has ended, and the connection is then closed, whatever the proxy has sent.
	switch {
	case !stop():
		return errors.New("it did not respond in time: check that it reaches this host")
	case err != nil:
		return errors.New("it sent no HTTP response: check its URL")
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("it responds with %d: check that it reaches this host, and allows the nodes to connect to it", resp.StatusCode)
	}
	return nil
}
