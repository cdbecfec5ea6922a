package jwt

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Limits for requests to an issuer.
const (
	fetchPause     = 5 * time.Second  // average interval between two fetches
	fetchBurst     = 3                // fetches without a pause after an idle time
	fetchTimeout   = 10 * time.Second // the time limit of one fetch
	refreshAfter   = 10 * time.Minute // age at which keys are fetched again, so that withdrawn keys become invalid
	refreshPause   = time.Minute      // pause after a failed refresh
	refreshTimeout = 2 * time.Second  // how long a login waits for a refresh before it uses the known keys
	maxKeyAge      = 24 * time.Hour   // age at which keys become invalid
	maxWaiting     = 64               // logins that may wait for a fetch
	maxIssuers     = 1024             // issuers in the cache
)

// issuer is the issuer whose tokens a mount accepts, with the current config and keys.
type issuer struct {
	*config
	owner      string                    // what the keys belong to (ownerOf); "" while the config is being written, then set under mu
	mount      *backend.Request          // the part of a request that the issuer keeps (mountOf)
	algorithms []jose.SignatureAlgorithm // the algorithms that the config accepts
	backend    *Backend

	client *outgoing.Client                       // calls the issuer; nil if the config contains the keys
	limit  *rate.Limiter                          // limits the rate of fetches
	fetch  func(context.Context) (*keySet, error) // fetches the keys; nil if the config contains them

	mu       sync.Mutex // guards the fields below; if fetch is nil, set never changes and is read without it
	set      *keySet    // the result of the last successful fetch, by this node or a leader, or the config's keys; nil: none yet
	failing  bool       // the last fetch has failed
	asked    time.Time  // start of the last fetch, successful or not
	keyFetch *keyFetch  // the fetch that is running or waits for the limit; nil: none
	waiting  int        // the number of logins that wait for it

	saved        *keySet         // the copy in the store; nil: none for this owner
	savedVersion backend.Version // the version of the copy that load has last read
	saveTried    time.Time       // when saveIfDue last tried to save the keys
	saveFails    bool            // the last save has failed, which was logged
}

// keySet is the result of a fetch.
type keySet struct {
	keys     keyring
	provider provider   // settings for logins through a browser from the issuer's document; empty without discovery
	asked    time.Time  // start of the fetch
	at       lease.Time // the same in log time, which orders the fetches of all nodes
	copied   bool       // it was read from the store
}

// keyFetch is a fetch for which logins wait.
type keyFetch struct {
	done chan struct{} // closed after the fields below are set
	set  *keySet
	err  error
}

// issuer returns the issuer of a mount from the cache. After a change of the config, on any node, and after a restore or a recovery, it
// makes a new one, which does not inherit the old one's keys. The error can be shown to the caller.
func (b *Backend) issuer(req *backend.Request) (*issuer, error) {
	_, version, err := req.Store.GetVersioned(configKey)
	if err != nil {
		return nil, err
	}

	b.mu.Lock()
	i := b.issuers[req.Mount.ID]
	b.mu.Unlock()
	if i != nil && version != "" && i.owner == ownerOf(req, version) {
		return i, nil
	}

	// The config may have changed since its version was read, so the new issuer gets the version that comes with it.
	c, version, err := loadConfig(req.Store)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return nil, lease.Errorf(lease.Invalid, "could not load configuration").
			WithHint("write this method's path config first, with oidc_discovery_url, jwks_url or jwt_validation_pubkeys")
	}

	if i, err = b.newIssuer(req, c); err != nil {
		return nil, err
	}
	i.owner = ownerOf(req, version)
	return b.remember(req.Mount.ID, i), nil
}

// remember caches i as the issuer of a mount, unless a concurrent request has cached one for the same config.
func (b *Backend) remember(mountID string, i *issuer) *issuer {
	b.mu.Lock()
	defer b.mu.Unlock()

	old := b.issuers[mountID]
	if old != nil && old.owner == i.owner {
		return old
	}

	// A full cache drops one issuer, chosen by the random order of the map. If that is needed again, it begins with the saved keys.
	if old == nil && len(b.issuers) >= maxIssuers {
		for id, other := range b.issuers {
			other.close()
			delete(b.issuers, id)
			break
		}
	}

	if old != nil {
		old.close()
	}
	b.issuers[mountID] = i
	return i
}

// keep caches the issuer after its config was written, so that the next login need not fetch the keys again, and saves them.
func (b *Backend) keep(req *backend.Request, i *issuer, written []byte) {
	// The write does not return the config's version, so it is read back. If another write has come in between, i is outdated.
	stored, version, err := req.Store.GetVersioned(configKey)
	if err != nil || !bytes.Equal(stored, written) {
		return
	}

	i.mu.Lock()
	i.owner = ownerOf(req, version)
	i.mu.Unlock()
	b.remember(req.Mount.ID, i).save()
}

// newIssuer returns an issuer for a config, without an owner. It fetches nothing.
func (b *Backend) newIssuer(req *backend.Request, c *config) (*issuer, error) {
	i := &issuer{config: c, algorithms: c.algorithms(), backend: b, mount: mountOf(req),
		limit: rate.NewLimiter(rate.Every(fetchPause), fetchBurst)}

	var err error
	switch {
	case c.DiscoveryURL != "":
		i.client, err = outgoing.NewClient(b.dialer, c.DiscoveryURL, c.DiscoveryCA)
		i.fetch = i.discover
	case c.KeysURL != "":
		i.client, err = outgoing.NewClient(b.dialer, c.KeysURL, c.KeysCA)
		i.fetch = func(ctx context.Context) (*keySet, error) {
			keys, err := i.fetchKeys(ctx, c.KeysURL)
			return &keySet{keys: keys}, err
		}
	default:
		var keys keyring
		keys, err = readPublicKeys(c.PublicKeys)
		i.set = &keySet{keys: keys}
	}
	if err != nil {
		return nil, &lease.Error{Code: lease.Internal, Message: "the config of this mount cannot be used: write it again", Err: err}
	}
	return i, nil
}

func (i *issuer) close() {
	if i.client != nil {
		i.client.Close()
	}
}

// current returns the valid keys. If this node has not fetched them within refreshAfter, it usually fetches them first. If that fails or
// takes too long, the known keys are used. An error means that there are no valid keys.
func (i *issuer) current(ctx context.Context) (*keySet, error) {
	if i.fetch == nil {
		return i.set, nil
	}

	set := i.known()
	i.mu.Lock()
	sinceAsked, fetching := time.Since(i.asked), i.keyFetch != nil
	i.mu.Unlock()

	switch {
	case set == nil:
		return i.await(ctx)

	// The known keys are used at once if they are fresh, if the current fetch is already slow, or if one was tried a moment ago.
	case !set.copied && time.Since(set.asked) < refreshAfter,
		fetching && sinceAsked >= refreshTimeout, !fetching && sinceAsked < refreshPause:
		i.saveIfDue()
		return set, nil
	}

	// The login waits only briefly, because it has keys to fall back on. The fetch goes on without it.
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	newer, err := i.await(ctx)
	if err == nil {
		return newer, nil
	}

	// The known keys may be gone by now: the issuer has withdrawn them all, or they have expired during the wait.
	if set = i.known(); set == nil {
		return nil, err
	}
	return set, nil
}

// known returns the valid keys without a fetch, nil if there are none.
func (i *issuer) known() *keySet {
	i.mu.Lock()
	defer i.mu.Unlock()

	i.load()
	if i.set == nil || len(i.set.keys) == 0 || i.expired(i.set) {
		return nil
	}
	return i.set
}

// expired reports whether keys are too old to be used, by the wall clock or by log time. Both are asked, because log time may leave out an
// outage of all nodes, and the wall clocks of two nodes may differ.
func (i *issuer) expired(set *keySet) bool {
	return max(time.Since(set.asked), i.mount.CurrentTime().Sub(set.at)) >= maxKeyAge
}

// await returns the result of the current fetch. If there is none, it starts one, which runs as soon as the limit allows.
func (i *issuer) await(ctx context.Context) (*keySet, error) {
	i.mu.Lock()
	if i.waiting >= maxWaiting {
		i.mu.Unlock()
		return nil, errors.New("too many logins are waiting for the issuer's keys")
	}

	i.waiting++
	f := i.keyFetch
	if f == nil {
		f = &keyFetch{done: make(chan struct{})}
		// The time is set at once, so that other logins wait for this fetch too.
		i.keyFetch, i.asked = f, time.Now()
		i.backend.work.Go(func() { i.runFetch(f) })
	}
	i.mu.Unlock()

	defer func() {
		i.mu.Lock()
		i.waiting--
		i.mu.Unlock()
	}()

	select {
	case <-f.done:
		return f.set, f.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// runFetch fetches the keys once the limit allows. It does not end with the login that started it, because others wait for it
// too.
func (i *issuer) runFetch(f *keyFetch) {
	ctx, cancel := context.WithCancel(i.backend.ctx)
	defer cancel()

	// The wait ends early only when the backend is closed, and the fetch below then fails at once.
	sleep.For(ctx, i.limit.Reserve().Delay())

	asked, at := time.Now(), i.mount.CurrentTime()
	i.mu.Lock()
	i.asked = asked
	i.mu.Unlock()

	ctx, cancel = context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	set, err := i.fetch(ctx)

	f.set, f.err = i.record(set, err, asked, at), err

	// The keys are saved before the logins go on, so that the next leader refuses a key that this one has refused.
	i.save()

	i.mu.Lock()
	defer i.mu.Unlock()
	i.keyFetch = nil
	close(f.done)
}

// record stores the result of a fetch, and returns the new keys; nil if the fetch has failed. If the issuer has withdrawn all keys, the
// known ones are replaced with an empty set.
func (i *issuer) record(set *keySet, err error, asked time.Time, at lease.Time) *keySet {
	i.mu.Lock()
	defer i.mu.Unlock()

	if errors.Is(err, errAllWithdrawn) {
		set, err = new(keySet), nil
	}
	if i.failing = err != nil; i.failing {
		return nil
	}

	// The new keys must count as later than those that they replace, although log time on a follower may be behind.
	set.asked, set.at = asked, at
	if i.set != nil {
		set.at = max(at, i.set.at+1)
	}
	i.set = set
	return set
}

// verify returns the payload of a token that the issuer has signed. If no known key matches, the issuer may have new keys. So verify waits
// for a fetch that began after the token arrived, unless the token names another issuer.
func (i *issuer) verify(ctx context.Context, token *jose.JSONWebSignature) ([]byte, error) {
	arrived := time.Now()
	set, err := i.current(ctx)
	for err == nil {
		if payload, ok := set.keys.verify(token); ok {
			return payload, nil
		}

		// Keys that this node began to fetch after the token had arrived are the latest, so another fetch would not help.
		if i.fetch == nil || (!set.copied && !set.asked.Before(arrived)) || !i.namesIssuer(token) {
			return nil, unsigned(token)
		}
		set, err = i.await(ctx)
	}
	return nil, noKeys(err)
}

// noKeys returns the error while the issuer's keys are unavailable.
func noKeys(err error) error {
	return &lease.Error{Code: lease.Unavailable, Err: err,
		Message: "error validating token: the issuer's keys cannot be fetched at the moment: try again"}
}

// namesIssuer reports whether the config accepts the claim iss of a token, without verifying the token.
func (i *issuer) namesIssuer(token *jose.JSONWebSignature) bool {
	c, err := claims.Parse(token.UnsafePayloadWithoutVerification())
	return err == nil && i.checkIssuer(c) == nil
}
