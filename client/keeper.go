package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/attended"
)

// Defaults of a KeeperConfig.
const (
	DefaultCheckInterval = 30 * time.Second
	DefaultStopTimeout   = 10 * time.Second
)

// KeeperConfig configures a Keeper. Only Fetch is required. Fetch, Login, Handover and OnError may call the Keeper's methods; Stop and
// Err then return without waiting.
type KeeperConfig struct {
	// Fetch returns a new credential: a secret with a lease, or a token. c uses the current token. At a secrets engine, its Read, Write and
	// Issue send an Idempotency-Key, which stays the same until an attempt has succeeded or was refused for good, so that a lost response
	// does not lead to a second credential. Fetch must therefore create only one credential. At a single address, a slow call may also be
	// sent again without the key; a credential that is then left over expires unused.
	Fetch func(ctx context.Context, c *Client) (*Secret, error)

	// Login returns the token with which credentials are fetched, as LoginAppRole does. It is called at first and
	// whenever the token is gone, is about to expire, or would cut the next credential short. The Keeper revokes the token at the end.
	// A Secret whose Auth has only the ClientToken means a token that is managed elsewhere, such as one that an agent writes to a file;
	// it is not revoked. Without Login the Keeper uses and renews the Client's own token, and ends when that cannot be renewed any longer.
	Login func(ctx context.Context, c *Client) (*Secret, error)

	// NoReplace is for work that cannot change to another credential: the first one is renewed for as long as
	// possible, and then the Keeper ends.
	NoReplace bool

	// FetchWaits is for a Fetch that may wait in a queue: the Client's own token is looked up before it instead of
	// after it, and renewed meanwhile unless its uses are limited.
	FetchWaits bool

	Increment time.Duration // what each renewal of the credential requests; 0 means the same as for RenewLease or RenewSelf

	// Overlap is the least time for which an old credential stays valid beside the new one. If a tenth of its TTL
	// is more, that is used. At the max TTL, no more than half of the TTL is certain.
	Overlap time.Duration

	// Handover is for a program that takes long to change over, such as one that reads its credential from a file. It gets each credential
	// before that becomes the current one, with the time that it can live at most, and returns the overlap for its end, in place of
	// Overlap. Up to half of that life is certain. If it fails, the new credential is revoked, and the old one stays. It cannot be used
	// with NoReplace.
	//
	// If the last credential could never be renewed, the life of the next is taken to be its TTL. If that one is renewed after all,
	// Handover gets it a second time, with its whole life. A failure then only leaves the overlap as it was.
	//
	// With Handover, Fetch may also return a secret without a lease, such as the password of a static role. Its life is 0, and it is
	// fetched and handed over again after CheckInterval, or the ttl in its data if that is less. Without a Login, the Keeper ends only
	// when the server refuses the token.
	Handover func(next *Secret, life time.Duration) (overlap time.Duration, err error)

	// CheckInterval is how often to check whether the credential was revoked. 0 is a twentieth of its TTL, from a second to
	// DefaultCheckInterval, or no checks if the token's uses are limited. A negative value turns the regular checks off.
	CheckInterval time.Duration

	StopTimeout time.Duration // how long Stop tries to revoke what is held; 0 is DefaultStopTimeout

	// OnError is called when a login, a fetch, a renewal or the revocation of an old credential has failed despite the Client's retries,
	// when a token that cannot be replaced is about to end, and when a rule is missing for a token to look itself up.
	// Several goroutines may call it at once, also during Stop, which waits for them.
	OnError func(error)

	// OnWarning is called if a credential was revoked, but its target could not confirm everything, such as the end of each
	// session. It is also called if a token from Login stays valid because it may not revoke itself. Stop, and a Keep that fails,
	// wait for it. It must not call Stop.
	OnWarning func(string)
}

// Keeper holds a valid credential for as long as a program runs. It renews the credential, and replaces it in time before it expires, or as
// soon as it finds that it was revoked or that its target has lost it. It does the same with the token that the credentials are issued to,
// since they are revoked with it. The moment of a planned replacement is random, so that programs that have started together do not change
// over together. It is safe for concurrent use.
type Keeper struct {
	c         *Client // uses the current token
	config    KeeperConfig
	callbacks callbacks    // the goroutines that are running Fetch, Login, Handover or OnError
	changes   chan *Secret // see Changes; it holds only the newest credential

	observer attended.Observer // nil unless a person uses the credential; see attending.go

	life context.Context    // ends with Stop
	end  context.CancelFunc // ends life
	done chan struct{}      // closed when the Keeper has ended
	err  error              // why it has ended; written before done is closed, read after

	retiring sync.WaitGroup // the goroutines that revoke replaced credentials and tokens
	stopping sync.Once
	stopped  chan struct{} // closed when Stop has finished its revocations
	left     error         // the error of what could not be revoked; written before stopped is closed

	// These fields are used by Keep, then by the goroutine that runs the Keeper, and by Stop after it.
	token                *held          // the token with which the next credential is fetched
	key                  *leaseKey      // the idempotency key of the attempts at the next credential; nil before the first
	attempts             int            // the number of recent attempts to replace the credential
	lastAttempt          time.Time      // when the latest of them ended
	pause                time.Duration  // the least time until the next
	loginTook, fetchTook time.Duration  // how long the last login and the last fetch took
	spread               float64        // the random share of the spread by which the credential is replaced early, from 0 to 1
	fetchDenied          bool           // the last fetch was refused for the lack of a rule
	warned               bool           // the end of the token has been reported
	announced            attended.Cause // the cause in the last notice to the observer

	// targetChecked is when the last target check of any of the credentials has returned. The scheduler's mutex guards it.
	targetChecked time.Time

	// mu guards c and the fields below. Keep, the goroutine that runs the Keeper, and Stop after it read c and credential without it, and
	// Keep sets the first credential without it.
	mu         sync.Mutex
	credential *held         // the current credential
	changed    chan struct{} // closed and replaced at each change; see signal
	failure    error         // the last error that was passed to report since the credential was replaced
}

// Keep fetches a credential and keeps one valid until Stop is called. It returns when it has the first one, or with
// the error that prevented it; ctx limits only this first step.
func (c *Client) Keep(ctx context.Context, config KeeperConfig) (*Keeper, error) {
	if ctx == nil {
		return nil, errNoContext
	}
	if config.Fetch == nil {
		return nil, errors.New("keep a credential: KeeperConfig.Fetch is missing")
	}
	if config.Handover != nil && config.NoReplace {
		return nil, errors.New("keep a credential: KeeperConfig has both Handover and NoReplace")
	}

	if config.StopTimeout == 0 {
		config.StopTimeout = DefaultStopTimeout
	}

	k := &Keeper{
		c: c.WithWrapTTL(0), config: config, changes: make(chan *Secret, 1),
		done: make(chan struct{}), stopped: make(chan struct{}), changed: make(chan struct{}),
		observer: attended.FromContext(ctx),
	}

	// The Keeper outlives ctx, and takes only its values.
	k.life, k.end = context.WithCancel(context.WithoutCancel(ctx))

	if err := k.begin(ctx); err != nil {
		close(k.done)

		// Without a credential only a token is left to revoke, and the caller, who waits for the error, should not wait for long.
		if k.credential == nil {
			k.config.StopTimeout = min(k.config.StopTimeout, DefaultStopTimeout)
		}

		// Stop revokes what begin has created so far. Its error is dropped, since the first one says why Keep has failed.
		_ = k.Stop()
		return nil, err
	}

	go k.run()
	return k, nil
}

// Secret returns the current credential. If there is none, because it was revoked or has expired and could not be replaced yet, Secret
// waits for the next one until ctx or the Keeper ends.
func (k *Keeper) Secret(ctx context.Context) (*Secret, error) {
	for {
		// The channel is taken before the state is read, so that no change in between is missed.
		h, changed := k.current()
		if k.life.Err() != nil {
			return nil, errors.New("there is no credential: the Keeper was stopped")
		}
		if h.alive() {
			return h.secret, nil
		}

		select {
		case <-changed:
		case <-k.life.Done():
		case <-k.done:
			return nil, fmt.Errorf("there is no credential any more: %w", k.err)
		case <-ctx.Done():
			// The error also says why there is no credential: the last replacement has failed, or else the last renewal.
			k.mu.Lock()
			failure := k.failure
			k.mu.Unlock()

			failure = cmp.Or(failure, h.state().failure)
			if failure != nil {
				return nil, fmt.Errorf("there is no credential now: %w (%w)", failure, ctx.Err())
			}
			return nil, fmt.Errorf("there is no credential now: %w", ctx.Err())
		}
	}
}

// Changes receives each credential that replaces another, so that whatever uses the old one, such as a connection
// pool, can change over while that is still valid. A slow receiver gets only the newest. The channel is closed when
// the Keeper has ended.
func (k *Keeper) Changes() <-chan *Secret { return k.changes }

// Remaining returns how long the current credential lasts unless it is renewed, as far as the Keeper knows; 0 if it has expired or was
// found revoked. It allows for the end of the token, and goes on counting after the Keeper has ended, and while the machine sleeps. It does
// not reflect the revocation by Stop.
func (k *Keeper) Remaining() time.Duration {
	h, _ := k.current()
	if !h.alive() {
		return 0
	}
	return max(clockUntil(h.end()), 0)
}

// Client returns a Client that uses the current token.
func (k *Keeper) Client() *Client {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.c
}

// Check makes the Keeper check within a second whether the credential was revoked. Call it when the credential was refused where it is
// used. The credential is replaced only if it is really gone, and only once for any number of simultaneous calls. Check returns at once.
//
// If the lease is still active, the Keeper renews it a second later, but at most every 30 s, to learn whether the target has lost the
// credential, unless its token has limited uses. Nothing is replaced if that renewal merely fails, as when the target is down.
func (k *Keeper) Check() {
	h, _ := k.current()
	if h.renewer == nil {
		return
	}

	h.renewer.s.update(func(now time.Time) {
		h.renewer.requestCheck(now)
		h.renewer.requestTargetCheck(now)
	})
}

// Done is closed when the Keeper has ended: after Stop, or because it can no longer keep a credential.
func (k *Keeper) Done() <-chan struct{} { return k.done }

// Err waits for the end and returns its reason: nil after Stop, an error that is ErrEnding if the credential could
// not be renewed any further, and otherwise the failure.
func (k *Keeper) Err() error {
	if k.callbacks.running() {
		return nil
	}
	<-k.done
	return k.err
}

// Stop ends the Keeper and revokes what it holds, and waits up to StopTimeout until the leased secrets are destroyed. If the token may not
// revoke leases, the credential is revoked with the token from Login, a moment later. The error names what could not be revoked; that stays
// valid until it expires. A failure to revoke a credential that was already replaced goes to OnError instead.
//
// A token from Login needs the rule for auth/token/revoke-self, which the default policy has. Without it the token stays valid. That
// is Stop's error if a credential could not be revoked without it, and otherwise goes to OnWarning. With Vault it goes unnoticed, because
// Vault refuses such a token in the same way as one that has ended.
func (k *Keeper) Stop() error {
	k.end()

	// The revocations have a goroutine of their own, since a function of the config that calls Stop cannot wait for the Keeper to end.
	k.stopping.Do(func() {
		go func() {
			defer close(k.stopped)
			<-k.done

			// After a login that no successful fetch has followed, the credential still belongs to the previous token.
			begin := time.Now()
			tokens := []*held{k.token}
			if k.credential != nil && k.credential.token != k.token {
				tokens = append(tokens, k.credential.token)
			}

			// The tokens go last, since revoking this credential and the older ones may need them.
			err := k.giveBack(begin, k.credential)
			k.retiring.Wait()
			k.left = errors.Join(err, k.giveBack(begin, tokens...))
		}()
	})

	// A function of the config would wait for itself.
	if k.callbacks.running() {
		return nil
	}
	<-k.stopped
	return k.left
}
