package httpapi

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/internal/lease"
)

// These are the limits for failed authentication per client address (T2). They are far above what a misconfigured client causes, and far
// below the rate that guessing a token would need.
const (
	failureRate      = 200.0 // failures per second
	failureBurst     = 2000
	failureAddresses = 8192 // the most addresses that are stored
	failureNetwork   = 64   // prefix length for IPv6, since a client usually controls the whole network
)

var errTooManyFailures = lease.Errorf(lease.Limited, "too many failed requests from this address: wait a second")

// failureLimiter counts failed authentication by client address, for IPv6 by network. It is asked only after an attempt has failed, so it
// changes the error and does not keep an address from trying: a valid token or password is accepted beyond the limit too. It is safe for
// concurrent use.
type failureLimiter struct {
	now func() time.Time

	mu        sync.Mutex // guards byAddress
	byAddress map[netip.Addr]*rate.Limiter
}

// count records a failure. It returns err, or errTooManyFailures if the limit is exceeded.
func (f *failureLimiter) count(c *call, err error) error {
	if f.exceeded(c.clientAddr(), 1) {
		return errTooManyFailures
	}
	return err
}

// exceeded records n failures of an address and reports whether the limit is exceeded.
func (f *failureLimiter) exceeded(addr netip.Addr, n int) bool {
	if addr.Is6() {
		// Prefix cannot fail for an IPv6 address with this length.
		network, _ := addr.Prefix(failureNetwork)
		addr = network.Addr()
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	l := f.byAddress[addr]
	if l == nil {
		// If there are too many addresses, all of them are forgotten. Counting cannot stop a client that has so many.
		if f.byAddress == nil || len(f.byAddress) >= failureAddresses {
			f.byAddress = make(map[netip.Addr]*rate.Limiter)
		}
		l = rate.NewLimiter(failureRate, failureBurst)
		f.byAddress[addr] = l
	}
	return !l.AllowN(f.now(), n)
}

// loginFailureWeight is the number of failed requests that a failed login counts as, because passwords are easier to guess
// than tokens.
const loginFailureWeight = 20
