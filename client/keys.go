package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
)

// keyTTL is how long the servers should remember a key. It is much longer than a call is retried with the default timeout. Servers of
// Leasehold that do not support the header for it remember a key for a day.
const keyTTL = "10m"

// fetchKeyTTL is how long the servers should remember the key of a Keeper, which may need several calls to fetch one credential.
const fetchKeyTTL = "1h"

const keyHeader = "Idempotency-Key"

// leaseKey is the idempotency key shared by all attempts of one call, of a Keeper's calls for one credential, or of the calls for one slot
// of a lock, so that they create one lease. The attempts are numbered, and the servers refuse one that arrives after a later one: it was
// delayed at a node that hung, and would replace the password that the later one returned.
type leaseKey struct {
	text, ttl string       // the key and its TTL, as the headers have them
	attempts  atomic.Int64 // the number of attempts that have begun
}

func newLeaseKey(ttl string) *leaseKey { return &leaseKey{text: rand.Text(), ttl: ttl} }

// withKey returns a Client for which leased uses key, so that its calls are attempts for the same lease.
func (c *Client) withKey(key *leaseKey) *Client {
	other := *c
	other.key = key
	return &other
}

// head sets the headers of the current attempt.
func (k *leaseKey) head(into http.Header) {
	into.Set(keyHeader, k.text)
	into.Set(keyHeader+"-TTL", k.ttl)
	into.Set(keyHeader+"-Attempt", strconv.FormatInt(k.attempts.Load(), 10))
}

// pathsWithoutLeases are the prefixes of paths at which no engine leases secrets. leased sends no key there, even for a call that creates
// a token, or for a batch that issues leases.
var pathsWithoutLeases = []string{"sys/", "auth/", "cubbyhole/", "identity/"}

// leased sends a call that may create a lease, with a key for it. If a retry learns that the lease exists but its
// secret cannot be returned again, that lease is revoked, since nobody knows its secret, and a new one is requested.
func leased(ctx context.Context, c *Client, r request) (*Secret, error) {
	path := strings.TrimLeft(r.path, "/")
	for _, start := range pathsWithoutLeases {
		if strings.HasPrefix(path, start) {
			return call[map[string]any](ctx, c, r)
		}
	}

	// An Idempotency-Key that the caller has set in Config.Header is sent as it is. A POST, as by Issue, gets a key of its own all the
	// same.
	if c.key == nil && c.header.Get(keyHeader) != "" && r.method != http.MethodPost {
		return call[map[string]any](ctx, c, r)
	}

	if err := check(ctx, r); err != nil {
		return nil, err
	}

	// The timeout covers all keys and the revocations between them.
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	// The first round uses the Client's key, if it has one. Each further round needs a new key.
	for r.key = c.key; ; r.key = nil {
		if r.key == nil {
			r.key = newLeaseKey(keyTTL)
		}

		// Only a repeated attempt can find a lease that this key has created.
		secret, err := call[map[string]any](ctx, c, r)
		id, lost := lostLease(err)
		if !lost || r.key.attempts.Load() < 2 {
			return secret, err
		}

		// If the token may not revoke the lease, it expires at its TTL.
		if failed := c.WithWrapTTL(0).forLease(r.path, id).RevokeLease(ctx, id, Queued); failed != nil && CodeOf(failed) != Denied {
			return nil, fmt.Errorf("%w; and it could not be revoked: %w", err, failed)
		}
	}
}

// existingLease finds the lease ID in the server's message about a key that has already created a lease.
var existingLease = regexp.MustCompile(`the lease ("(?:[^"\\]|\\.)+")`)

// lostLease returns the ID of the lease in a refusal which says that an earlier attempt has created it, and that its secret cannot be
// returned again.
func lostLease(err error) (id string, lost bool) {
	refused, ok := errors.AsType[*Error](err)
	if !ok || refused.Code != Conflict || !strings.Contains(refused.Reason(), keyHeader) {
		return "", false
	}

	found := existingLease.FindStringSubmatch(refused.Reason())
	if found == nil {
		return "", false
	}
	id, err = strconv.Unquote(found[1])
	return id, err == nil
}
