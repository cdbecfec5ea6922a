package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrEnding is why a Renewer or a Keeper stops early: its lease cannot be renewed, or not any further, or no node has
// responded for too long. The lease stays valid for about a tenth of its TTL; get a new one in that time.
//
// After a sleep, less may be left, or nothing: see Keeper.Remaining.
//
// The other exception is a Keeper with neither Login nor NoReplace whose token is renewable, but cannot be renewed in time, as in an
// outage. That Keeper keeps trying until the token expires, so no time is left when it stops.
var ErrEnding = errors.New("the lease is about to end and cannot be renewed any further")

// RenewerConfig configures a Renewer. The zero value suits most programs.
//
// The functions are called by the Renewer's own goroutine: the next renewal waits for them. They may call Stop, which
// then does not wait.
type RenewerConfig struct {
	Increment time.Duration // what each renewal requests; 0 means the same as for RenewLease or RenewSelf
	OnRenew   func(*Secret) // called after each renewal
	OnError   func(error)   // called when a renewal has failed despite the Client's retries, whether or not another follows
}

// Renewer keeps a lease or a token renewed. It renews after about half of the TTL (see Config.RenewAfter), with random
// jitter, so that leases created together are not renewed together. It retries through failures of the cluster and of
// the target until about a tenth of the TTL is left. If the token of a lease cannot live as long as the lease, the
// token's end counts as that of the lease. A renewable token is assumed to be renewed: see KeepTokenRenewed.
//
// After the machine was suspended or the process stopped, it renews at once if that is due, even in the last tenth.
//
// Renewals that are due within a few seconds of each other may share a batch.
type Renewer struct {
	c         *Client
	s         *scheduler
	leaseID   string // the lease to renew; "" if the token of c is renewed
	config    RenewerConfig
	callbacks *callbacks    // the goroutines that are running a function of the program
	age       time.Duration // how old the secret was when it was handed over
	keeper    keeperOptions

	ctx      context.Context // ends when the Renewer is stopped or has ended
	cancel   context.CancelFunc
	wake     chan struct{}  // see notify
	done     chan struct{}  // closed when the Renewer has ended; nil before start
	canceled sync.WaitGroup // waits for the requests that task.reset has canceled
	result   error          // what Err returns; written before done is closed, read after

	// Once the Renewer has been started, the scheduler's mutex guards the fields below.
	leaseState
	renewal, check, targetCheck task

	calls []func() // the calls of OnRenew and OnError that the Renewer's goroutine has yet to make or finish
}

// leaseState is what a Renewer knows about its lease. A Keeper plans with copies of it.
type leaseState struct {
	expiry
	overlap time.Duration // what a Keeper wants the grace to be at least; 0 in other Renewers
	limit   limit         // known only to the Renewer of a Keeper's credential

	wasRenewed bool // at least one renewal has succeeded

	denied  error // the refusal of a check, after earlier checks were allowed
	failure error // the error of the last attempt that has failed since the lease was renewed
	stuck   bool  // the cluster responds, but does not renew the lease
	lost    bool  // the renewals have ended because the credential is gone, although the lease is active
	err     error // why the renewals have ended for good

	// Until lastChance the lease is not given up, because its holder has slept and could not try to renew it.
	lastChance time.Time

	ancestor ancestor // kept only for a credential that a person uses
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

	r.start(ctx)
	return r, nil
}

// KeepTokenRenewed starts to renew the Client's own token, like KeepRenewed. It looks the token up first, and ctx limits only that look-up.
func (c *Client) KeepTokenRenewed(ctx context.Context, config RenewerConfig) (*Renewer, error) {
	secret, err := c.WithWrapTTL(0).lookUpForRenewal(ctx)
	if err != nil {
		return nil, fmt.Errorf("look up the token: %w", err)
	}
	return c.KeepRenewed(context.WithoutCancel(ctx), secret, config)
}

// newRenewer makes a Renewer without starting it.
func (c *Client) newRenewer(secret *Secret, config RenewerConfig, callbacks *callbacks) (*Renewer, error) {
	switch {
	case secret == nil:
		return nil, errors.New("there is nothing to renew: the secret is nil")
	case secret.LeaseID != "":
		c = c.forSecret(secret)
	case secret.Auth != nil && secret.Auth.ClientToken != "":
		// Each renewal spends one of the token's uses, if they are limited, and that changes the timing (renewal.go).
		c = c.forSecret(secret)
		if secret.Auth.NumUses > 0 {
			c.limitedUses.Store(true)
		}
	case secret.WrapInfo != nil:
		return nil, errors.New("there is nothing to renew yet: the secret is wrapped, and Unwrap fetches it")
	default:
		return nil, errors.New("there is nothing to renew: the secret has neither a lease nor a token")
	}

	now := clockNow()
	r := &Renewer{
		c:         c.WithWrapTTL(0),
		s:         c.scheduler,
		leaseID:   secret.LeaseID,
		config:    config,
		callbacks: callbacks,
		age:       now.Sub(cmp.Or(secret.received, now)),
		wake:      make(chan struct{}, 1),
	}
	r.renewal.r = r
	r.check.r = r
	r.targetCheck.r = r

	// The first TTL counts from now even for an older secret, which may have been renewed since. A TTL of 0 means that it never expires.
	first := grantOf(secret, now, now)
	if first.granted == 0 || first.granted > forever {
		first.granted = forever
		first.renewable = false
	}
	r.expiry = newExpiry(first)
	return r, nil
}

// start runs the Renewer. It may be started again after Stop.
func (r *Renewer) start(ctx context.Context) {
	r.s.update(func(now time.Time) {
		r.ctx, r.cancel = context.WithCancel(ctx)
		r.done = make(chan struct{})
		r.s.add(r)

		// An older secret is renewed earlier by its age. If that makes it overdue, it still waits for a moment, so that a program that
		// is done at once spends no use of its token.
		r.planRenewal(r.sent.Add(-r.age))
		if r.renewal.queued() && r.renewal.due.Before(now) {
			r.renewal.schedule(now.Add(shortestSilence))
		}

		if r.keeper.checkEvery > 0 {
			r.check.schedule(now.Add(r.keeper.checkEvery))
		}
	})

	go func() {
		defer close(r.done)
		defer r.cancel()

		// After Stop or the end of the context, Err returns nil.
		err := r.run()
		if r.ctx.Err() == nil {
			r.result = err
		}

		// Done is closed only after the Renewer has left the scheduler, and the requests that it has canceled have ended.
		r.s.update(func(time.Time) {
			r.unschedule()
			r.s.remove(r)
		})
		r.canceled.Wait()
	}()
}

// Done is closed when the Renewer has ended.
func (r *Renewer) Done() <-chan struct{} { return r.done }

// Err waits for the end and returns its reason: nil after Stop or the end of the context, an error that is ErrEnding while there is still
// time to get another lease, and otherwise the failure. If one of the Renewer's own functions calls it, it returns nil at once.
func (r *Renewer) Err() error {
	if r.callbacks.running() {
		return nil
	}
	<-r.done
	return r.result
}

// Stop ends the Renewer and waits for it, unless one of the Renewer's own functions calls it. The lease stays valid
// until it expires or is revoked.
func (r *Renewer) Stop() {
	r.cancel()
	if !r.callbacks.running() {
		<-r.done
	}
}

// run calls the config's functions, and gives the lease up at its deadline. The scheduler does the rest. Each lease has a goroutine for
// this, so that a slow function of the program delays no other lease.
func (r *Renewer) run() (err error) {
	// A call stays in r.calls until it has returned, because the scheduler holds the next renewal back while any is there.
	finishedCalls := 0

	for r.ctx.Err() == nil {
		var calls []func()
		var untilDeadline time.Duration
		r.s.update(func(now time.Time) {
			r.calls = r.calls[finishedCalls:]
			untilDeadline = r.giveUpIfDue(now)
			calls = r.calls
			err = r.err
		})
		finishedCalls = 0

		// The Keeper plans anew after each change. It is told outside the scheduler's mutex.
		if r.keeper.onChange != nil {
			r.keeper.onChange()
		}

		// Make one call at a time, so that the deadline is checked between calls. All of them are made before the Renewer ends with err.
		if len(calls) > 0 {
			r.callbacks.call(calls[0])
			finishedCalls = 1
			continue
		}
		if err != nil {
			return err
		}

		select {
		case <-r.ctx.Done():
		case <-r.wake:
		case <-time.After(untilDeadline):
		}
	}
	return nil
}
