package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// ErrEnding is why a Renewer or a Keeper stops early: its lease cannot be renewed, or not any further, or no node has
// responded for too long. The lease stays valid for about a tenth of its TTL; get a new one in that time.
var ErrEnding = errors.New("the lease is about to end and cannot be renewed any further")

// Limits of the waits after a failed renewal.
const (
	firstRenewWait   = 500 * time.Millisecond
	longestRenewWait = 15 * time.Second
)

// shortenedFrom is how much earlier an expiry must be to count as shortened, and not as rounded or delayed on its way.
const shortenedFrom = 2 * time.Second

// RenewerConfig configures a Renewer. The zero value suits most programs.
//
// The functions are called by the Renewer's own goroutine: the next renewal waits for them. They may call Stop, which
// then does not wait.
type RenewerConfig struct {
	Increment time.Duration // what each renewal requests; 0 requests the TTL that was granted at first
	OnRenew   func(*Secret) // called after each renewal
	OnError   func(error)   // called when a renewal has failed despite the Client's retries, whether or not another follows
}

// Renewer keeps a lease or a token renewed. It renews after about two thirds of the remaining time, with random
// jitter, so that leases created together are not renewed together. It retries through failures of the cluster and of
// the target until about a tenth of the TTL is left. If the token of a lease cannot live as long as the lease, the
// token's end counts as that of the lease. A renewable token is assumed to be renewed: see KeepTokenRenewed.
//
// Renewals that are due within a few seconds of each other may share a batch.
type Renewer struct {
	config    RenewerConfig
	renew     func(context.Context, time.Duration) (*Secret, error)
	callbacks *callbacks

	longest    time.Duration // the longest TTL granted since the lease was last shortened; the grace period depends on it
	ahead      time.Duration // the least grace period, up to half of longest
	age        time.Duration // of the secret when the Renewer began, until its first renewal: end may be that much too late
	end        time.Time
	limit      time.Time // expiry of the token that the lease belongs to, zero if none is known
	byToken    bool      // end is the latest end of the token that the lease belongs to, not the lease's own
	renewable  bool
	asked      time.Time // when the latest renewal was sent
	doubted    bool      // the next renewal is to show whether the lease is gone
	unanswered bool      // it was given up because no renewal got a response; a later one may succeed
	unreached  error     // why the last call of revive did not reach the server; nil if it did, or made no attempt

	taken  func()     // called when the expiry has changed; may be nil
	doubts chan error // reasons to assume that the lease is gone
	cancel context.CancelFunc
	done   chan struct{}
	err    error // written before done is closed, read after
}

// KeepRenewed starts to renew the lease of secret, or the token in its Auth. The Renewer runs until Stop, until ctx
// ends, or until the lease cannot be renewed any longer. A Keeper also replaces the lease then, and renews the token.
//
// Call it soon. An older secret is renewed that much earlier, but until then its TTL counts from this call.
func (c *Client) KeepRenewed(ctx context.Context, secret *Secret, config RenewerConfig) (*Renewer, error) {
	if ctx == nil {
		return nil, errNoContext
	}
	r, err := c.newRenewer(secret, config, new(callbacks))
	if err != nil {
		return nil, err
	}
	if !secret.received.IsZero() {
		r.age = time.Since(secret.received)
	}
	r.start(ctx)
	return r, nil
}

// KeepTokenRenewed is KeepRenewed for the Client's own token, which it looks up first. ctx limits only that look-up.
func (c *Client) KeepTokenRenewed(ctx context.Context, config RenewerConfig) (*Renewer, error) {
	c = c.WithWrapTTL(0)
	found, err := c.lookUpSoon(ctx)
	if err != nil {
		return nil, fmt.Errorf("look up the token: %w", err)
	}
	return c.KeepRenewed(context.WithoutCancel(ctx), lookedUp(c.token, &found.Data), config)
}

// lookedUp is the Secret of a token as a look-up describes it.
func lookedUp(token string, found *TokenLookup) *Secret {
	secret := onlyToken(token)
	secret.Auth.LeaseDuration, secret.Auth.Renewable, secret.Auth.NumUses = found.TTL, found.Renewable, found.NumUses
	if found.ExpireTime != nil {
		secret.Auth.LeaseDuration = max(found.TTL, 1)
	}
	return secret
}

// newRenewer makes a Renewer without starting it.
func (c *Client) newRenewer(secret *Secret, config RenewerConfig, callbacks *callbacks) (*Renewer, error) {
	r := &Renewer{config: config, callbacks: callbacks, doubts: make(chan error, 1)}
	switch {
	case secret == nil:
		return nil, errors.New("there is nothing to renew: the secret is nil")
	case secret.LeaseID != "":
		c := *c.forLease(secret.path, secret.LeaseID)
		c.forRenewer = true
		r.renew = func(ctx context.Context, increment time.Duration) (*Secret, error) {
			if r.doubted {
				return c.RenewLease(ctx, secret.LeaseID, increment)
			}
			renewed, sent, err := c.joinRenewal(ctx, secret.LeaseID, increment, r.end)
			r.asked = sent
			return renewed, err
		}
	case secret.Auth != nil && secret.Auth.ClientToken != "":
		c := *c.WithToken(secret.Auth.ClientToken)
		c.forRenewer = true
		if secret.Auth.NumUses > 0 {
			c.limitedUses.Store(true)
		}
		r.renew = c.RenewSelf
	case secret.WrapInfo != nil:
		return nil, errors.New("there is nothing to renew yet: the secret is wrapped, and Unwrap fetches it")
	default:
		return nil, errors.New("there is nothing to renew: the secret has neither a lease nor a token")
	}
	r.take(time.Now(), secret)
	return r, nil
}

// start runs the Renewer. It may be started again once it has ended.
func (r *Renewer) start(ctx context.Context) {
	r.done, r.err = make(chan struct{}), nil
	ctx, r.cancel = context.WithCancel(ctx)
	go func() {
		defer close(r.done)
		defer r.cancel()
		err := r.run(ctx)
		if ctx.Err() == nil {
			r.err = err
		}
	}()
}

// Done is closed when the Renewer has ended.
func (r *Renewer) Done() <-chan struct{} { return r.done }

// Err waits for the end and returns its reason: nil after Stop or the end of the context, an error that is ErrEnding
// while there is still time to get another lease, and otherwise the failure.
func (r *Renewer) Err() error {
	if r.callbacks.running() {
		return nil
	}
	<-r.done
	return r.err
}

// Stop ends the Renewer and waits for it, unless one of the Renewer's own functions calls it. The lease stays valid
// until it expires or is revoked.
func (r *Renewer) Stop() {
	r.cancel()
	if !r.callbacks.running() {
		<-r.done
	}
}

func (r *Renewer) run(ctx context.Context) error {
	for {
		left := r.left()
		switch {
		case r.ends().IsZero(): // such as a root token
			return r.waitForEnd(ctx, nil)
		case !r.renewable, r.ends().Equal(r.limit), left-r.grace() <= r.longest/50: // a renewal would gain little or nothing
			return r.waitForEnd(ctx, time.After(left-r.grace()))
		}
		r.doubted = false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-r.doubts: // the renewal shows whether it is gone
			r.doubted = true
		case <-time.After(time.Until(r.nextRenewal())):
		}
		secret, err := r.renewInTime(ctx)
		if err != nil {
			return err
		}
		select {
		case <-r.doubts: // the renewal has settled it
		default:
		}
		if r.config.OnRenew != nil && secret != nil {
			r.callbacks.call(func() { r.config.OnRenew(secret) })
		}
	}
}

// nextRenewal returns when the next renewal begins to wait for others. That counts from the last request, so that a slow renewal
// leaves no less time for the next.
func (r *Renewer) nextRenewal() time.Time {
	from, granted := r.asked, r.ends().Sub(r.asked)
	if r.asked.IsZero() {
		from, granted = time.Now().Add(-r.age), r.left()
	}
	wait := max(min(granted*2/3, (granted-r.grace())*3/4), 0)
	return from.Add(wait - wait/joinShare - rand.N(wait/10-wait/joinShare+1))
}

// waitForEnd waits without renewing, until it is time to report that the lease is about to expire.
func (r *Renewer) waitForEnd(ctx context.Context, ending <-chan time.Time) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ending:
			return ErrEnding
		case err := <-r.doubts:
			if CodeOf(err) != Denied { // Denied may only mean that the token may not look up the lease
				return err
			}
		}
	}
}

// renewInTime retries until a renewal succeeds, the server's refusal is final, or so little time is left that the
// holder must be informed. It returns a nil Secret if the lease is valid but cannot be renewed any more.
func (r *Renewer) renewInTime(ctx context.Context) (*Secret, error) {
	call, cancel := context.WithTimeout(ctx, r.left()-r.grace())
	defer cancel()
	delays := backoff.New(firstRenewWait, longestRenewWait)
	for {
		secret, err := r.once(call)
		if err == nil {
			return secret, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if r.config.OnError != nil {
			r.callbacks.call(func() { r.config.OnError(err) })
		}
		delay := jitter(delays.Next())
		if nodeFailed(err) { // a failover may end just in time
			delay = min(delay, max((r.left()-r.grace())/2, firstWait))
		}
		switch {
		case atLimit(err):
			r.renewable = false
			return nil, nil
		case finalRefusal(err):
			return nil, err
		case sleep(call, delay) != nil:
			r.unanswered = true
			return nil, fmt.Errorf("%w: %w", ErrEnding, err)
		}
	}
}

func (r *Renewer) once(ctx context.Context) (*Secret, error) {
	r.asked = time.Now()
	secret, err := r.renew(ctx, r.config.Increment)
	if err != nil {
		return nil, fmt.Errorf("renew: %w", err)
	}
	if len(secret.Raw()) == 0 {
		return nil, errEmptyResponse
	}
	r.take(r.asked, secret)
	return secret, nil
}

// errEmptyResponse is the error of a successful response without a lease.
var errEmptyResponse = errors.New("the renewal returned an empty response")

// take records what was granted. The time counts from the request, because the server's clock kept running while the
// response was on its way.
func (r *Renewer) take(asked time.Time, secret *Secret) {
	seconds, renewable := secret.LeaseDuration, secret.Renewable
	if secret.Auth != nil {
		seconds, renewable = secret.Auth.LeaseDuration, secret.Auth.Renewable
	}
	granted := time.Duration(seconds) * time.Second
	tokenTTL, byToken := tokenTTLOf(secret.Warnings)
	r.byToken = byToken
	if byToken {
		granted = min(granted, max(tokenTTL, time.Millisecond)) // zero would mean that it never expires
	}
	end := asked.Add(granted)
	gain := end.Sub(r.end.Add(-r.age))
	r.age = 0
	if r.end.Sub(end) > shortenedFrom { // as after a role was changed: what was granted before says nothing any more
		r.longest = max(granted, time.Millisecond)
	}
	// If the server grants less than requested, and the same expiry as before, the limit is reached: another renewal
	// would change nothing.
	limited := granted < cmp.Or(r.config.Increment, r.longest) && gain >= -shortenedFrom && gain <= time.Second
	r.end, r.renewable = end, renewable && !limited
	r.longest = max(r.longest, granted)
	if r.taken != nil {
		r.taken()
	}
}

// tokenTTLOf returns how long the token of a lease can live at most, if the server warns that the lease ends with it. Warnings are
// part of every form of a response: single, in a batch, or unwrapped.
func tokenTTLOf(warnings []string) (ttl time.Duration, found bool) {
	for _, w := range warnings {
		if _, text, ok := strings.Cut(w, "token, which cannot live longer than "); ok {
			ttl, err := time.ParseDuration(strings.Trim(text, `"`))
			return ttl, err == nil
		}
	}
	return 0, false
}

// ends is when the lease expires if it is not renewed; zero if it never does.
func (r *Renewer) ends() time.Time {
	switch {
	case !r.limit.IsZero() && (r.longest == 0 || r.limit.Before(r.end)):
		return r.limit
	case r.longest == 0:
		return time.Time{}
	}
	return r.end
}

// left is the time until the lease expires.
func (r *Renewer) left() time.Duration { return time.Until(r.ends()) }

// grace is the time that the program has left when the Renewer gives up.
func (r *Renewer) grace() time.Duration {
	return max(r.longest/10, min(r.ahead, r.longest/2))
}

// revive makes one more attempt after renewals were given up because none got a response. It reports whether the
// lease is extended, so that the Renewer can be started again.
func (r *Renewer) revive(ctx context.Context) bool {
	r.unreached = nil
	if !r.unanswered || r.left() <= 0 {
		return false
	}
	call, cancel := context.WithTimeout(ctx, r.left())
	defer cancel()
	_, err := r.once(call)
	if err != nil {
		r.unanswered = !atLimit(err) && !finalRefusal(err)
		if refused, ok := errors.AsType[*Error](err); r.unanswered && (!ok || refused.Errors == nil) {
			r.unreached = err
		}
		return false
	}
	if r.left() <= r.grace() {
		return false
	}
	r.unanswered = false
	return true
}

// doubt informs the Renewer of a reason to assume that the lease is gone. A renewal checks it; for a lease that is no
// longer renewed the reason is accepted as it is.
func (r *Renewer) doubt(err error) {
	select {
	case r.doubts <- err:
	default: // there is a doubt already
	}
}

// atLimit reports whether the server says that the lease cannot be extended beyond its current expiry.
func atLimit(err error) bool {
	return errors.Is(err, ErrNotRenewable) || errors.Is(err, ErrPastMaxTTL)
}

// finalRefusal reports whether retrying cannot help.
func finalRefusal(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return errors.Is(err, errEmptyResponse) || errors.Is(err, ErrPath)
	}
	if refused.Errors == nil { // the response comes from a proxy, not from the server
		return false
	}
	switch refused.Code {
	case Invalid:
		// Vault reports a failed target as a bad request, although a retry may succeed.
		return !strings.Contains(refused.Reason(), "failed to renew entry")
	case Denied, NotFound, Unsupported, TooLarge:
		return true
	}
	return false
}
