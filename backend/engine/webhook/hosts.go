package webhook

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/dial"
)

// permit parses a URL, and returns an error if it must not be called. With dev, loopback hosts need not be listed. The address that the
// host resolves to is checked later, by the guard.
func (c *config) permit(raw string, dev bool) (*url.URL, error) {
	if len(raw) > MaxURL {
		return nil, fmt.Errorf("%d bytes long, at most %d are allowed: shorten it", len(raw), MaxURL)
	}
	if err := field.CheckText(raw); err != nil {
		return nil, fmt.Errorf("%w: write it without", err)
	}

	u, err := url.Parse(raw)
	switch {
	case err != nil:
		return nil, errors.New("not a URL: write https://host/path")
	case u.Scheme != "https" && u.Scheme != "http":
		return nil, errors.New("neither https nor http: write https://host/path")
	case u.User != nil:
		return nil, errors.New("contains a user name: leave it out, calls are signed")
	case u.Fragment != "":
		return nil, errors.New("contains a fragment: leave it out")
	}

	host, port, err := hostOf(u)
	if err != nil {
		return nil, err
	}

	if u.Scheme == "http" && !dial.IsLoopback(host) {
		return nil, fmt.Errorf("plain http to %s: use https, plain http is for loopback", host)
	}
	if !c.lists(host, port) && !(dev && dial.IsLoopback(host)) {
		return nil, fmt.Errorf("host %s is not in the mount's allowed_hosts: add it to config", net.JoinHostPort(host, port))
	}
	return u, nil
}

// lists reports whether allowed_hosts has an entry for host, either with this port or without any. host must be in canonical form.
func (c *config) lists(host, port string) bool {
	for _, entry := range c.AllowedHosts {
		h, p, err := splitEntry(entry)
		if err == nil && h == host && (p == "" || p == port) {
			return true
		}
	}
	return false
}

// checkAllowedHosts records an error in the Reader if there are too many entries, or an invalid one.
func checkAllowedHosts(in *field.Reader, entries []string) {
	if len(entries) > MaxAllowedHosts {
		in.Failf("allowed_hosts: %d entries, at most %d are allowed: remove some", len(entries), MaxAllowedHosts)
	}
	for _, entry := range entries {
		if _, _, err := splitEntry(entry); err != nil {
			in.Failf("allowed_hosts: %q %s: write a host name or address, with :port to allow only that port",
				field.CleanText(entry), err)
		}
	}
}

// splitEntry returns the canonical host and the port of an entry of allowed_hosts, which is "host", "host:port", "address", "[address]" or
// "[address]:port". The port is empty if the entry has none.
func splitEntry(entry string) (host, port string, err error) {
	// An address without a port is tried first, since the colons of an IPv6 address do not separate a port.
	if addr, parseErr := netip.ParseAddr(strings.Trim(entry, "[]")); parseErr == nil {
		host, err = outgoing.Addr(addr)
		return host, "", err
	}

	host = entry
	if h, p, splitErr := net.SplitHostPort(entry); splitErr == nil {
		if host, port = h, p; !validPort(port) {
			return "", "", errors.New("has no valid port")
		}
	}
	host, err = outgoing.Host(host)
	return host, port, err
}

// hostOf returns the canonical host of a URL, and its port, which defaults to that of the scheme.
func hostOf(u *url.URL) (host, port string, err error) {
	if host, err = outgoing.Host(u.Hostname()); err != nil {
		return "", "", fmt.Errorf("its host %w: write https://host/path", err)
	}

	if port = u.Port(); port == "" {
		port = map[string]string{"https": "443", "http": "80"}[u.Scheme]
	}

	// A URL that ends its host with a colon has an empty port, which must not pass for the default one.
	if !validPort(port) || strings.HasSuffix(u.Host, ":") {
		return "", "", errors.New("has no valid port: write https://host:port/path")
	}
	return host, port, nil
}

func validPort(port string) bool {
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}
