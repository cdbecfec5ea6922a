package runcmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// shortestCall is the time that a call has even if the wait ends sooner, so that -wait=0 gets a response.
	shortestCall = 5 * time.Second
	// retryPause is the minimum time between the starts of two calls. It is short, because a waiter keeps its position in the queue for
	// only a few seconds.
	retryPause = 250 * time.Millisecond
	// healthPause is the time between two health checks of a node whose response is overdue.
	healthPause = time.Second
	// refusalGap is the least time between two refused tokens for the wait to go on. If the second comes sooner, logging in again does not
	// help.
	refusalGap = 10 * time.Second
)

// errTokenEnded means that the wait has to go on after a new login.
var errTokenEnded = errors.New("the token has ended")

// retry repeats a call until it succeeds, it fails for good, or end has passed. After errTokenEnded it repeats the call even if end has
// passed.
func (h *holder) retry(ctx context.Context, end time.Time, call func() error) error {
	for {
		// The pause begins with the call, so that a call that has waited at the server is repeated at once.
		next := time.After(retryPause)
		err := call()
		if ctx.Err() != nil || (err != errTokenEnded && !(temporary(err) && time.Now().Before(end))) {
			return err
		}

		// A slot that is held and a token that has ended are normal during a wait, and get no note.
		if err != errTokenEnded && !errors.Is(err, client.ErrLockHeld) {
			h.reportFailure(err)
		}

		// A rate limit says when to try again. That is followed, but not beyond the end of the wait.
		if refused, ok := errors.AsType[*client.Error](err); ok && refused.Code == client.Limited {
			next = time.After(max(min(refused.RetryAfter, time.Until(end)), retryPause))
		}
		select {
		case <-ctx.Done():
			return err
		case <-next:
		}
	}
}

// attempt makes sure that there is a token, and waits for the holding with it. It returns errTokenEnded if the wait should go on with
// another token.
func (h *holder) attempt(ctx context.Context, it holding) error {
	if err := h.keepToken(ctx); err != nil {
		// If the login after a refused token fails for good, the refusal is the result, and the login's error is only a note.
		if h.denial != nil && !temporary(err) {
			h.reportFailure(err)
			return h.denial
		}
		return err
	}
	h.denial = nil

	// Without -method there is no other token to go on with, and after the end of the wait there is no time for one.
	if h.shared.method == "" || !time.Now().Before(h.end) {
		return it.take(ctx, h.c)
	}

	// A grant would end with the token, so the wait is canceled when the token ends.
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	go func(renewer *client.Renewer) {
		<-renewer.Done()
		if renewer.Err() != nil {
			cancel()
		}
	}(h.renewer)

	// The wait goes on with a new token if this one has ended or was refused, but not after two refusals within refusalGap.
	err := it.take(waiting, h.c)
	if h.denial != nil && time.Since(h.refused) > refusalGap {
		h.refused = time.Now()
		h.reportFailure(err)
	} else if err == nil || waiting.Err() == nil {
		return err
	}

	h.dropToken()
	return errTokenEnded
}

// checkDenial sets h.denial if err may mean that a token from -method has ended. A server may refuse such a token in the same way as a
// request that a policy forbids. To tell the two apart, the token revokes itself, which only a valid one can do; it is of no use either
// way.
func (h *holder) checkDenial(err error) {
	if h.shared.method != "" && client.CodeOf(err) == client.Denied && h.revokeToken() {
		h.denial = err
	}
}

// keepToken logs in if -method needs a new token, and starts to renew the token unless that is done already or left to the Keeper.
func (h *holder) keepToken(ctx context.Context) (err error) {
	config := client.RenewerConfig{OnError: h.reportFailure}
	limited, cancel := h.limit(ctx)
	defer cancel()

	switch {
	case h.shared.method == "" && h.renewer == nil && !h.keeperRenews:
		// A token without the policy "default" may not look itself up, and is used without renewals. An invalid one is refused later.
		if h.renewer, err = h.c.KeepTokenRenewed(limited, config); client.CodeOf(err) == client.Denied {
			return nil
		}
	case h.shared.method != "" && h.loggedIn == nil:
		if h.loggedIn, err = h.logIn(ctx, limited, h.c.WithToken("")); err == nil {
			h.c = h.c.WithToken(h.loggedIn.Auth.ClientToken)
			h.renewer, err = h.c.KeepRenewed(context.WithoutCancel(ctx), h.loggedIn, config)
		}
	}
	return err
}

// logIn logs in by -method. limited is ctx with the time limit of the wait, which does not apply if there is no wait.
func (h *holder) logIn(ctx, limited context.Context, c *client.Client) (*client.Secret, error) {
	if h.noWait {
		limited = ctx
	}
	return h.auth.LogIn(ctx, limited, c, h.shared.method, h.shared.login)
}

// dropToken stops the token's renewals, and revokes a token from the login.
func (h *holder) dropToken() {
	if h.renewer != nil {
		h.renewer.Stop()
	}
	if h.loggedIn != nil {
		h.revokeToken()
	}
}

// revokeToken revokes the token from -method. It reports whether the token had ended already.
func (h *holder) revokeToken() (hadEnded bool) {
	h.loggedIn = nil

	ctx, cancel := context.WithTimeout(context.Background(), client.DefaultStopTimeout)
	defer cancel()

	// The server adds its reason to a denial only for a token that it accepts.
	err := h.c.RevokeSelf(ctx)
	refused, ok := errors.AsType[*client.Error](err)
	hadEnded = ok && refused.Code == client.Denied && len(refused.Errors) <= 1

	if err != nil && !hadEnded {
		h.reportFailure(fmt.Errorf("the token was not revoked, and will expire on its own: %w", err))
	}
	return hadEnded
}

// limit returns the context for a call that does not wait at the server. It ends with the wait, but not before shortestCall.
func (h *holder) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(time.Until(h.end), shortestCall))
}

// whileResponding makes a call, and cancels it once the wait is over and a health check of the node has timed out. A slow response alone is
// no reason for that: the target may still be creating the credential.
func (h *holder) whileResponding(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	go func(c *client.Client) {
		for {
			// The first check begins shortestCall before the end of the wait, so that a node that hangs is given up at that end.
			if sleep.For(ctx, max(time.Until(h.end)-shortestCall, healthPause)) != nil {
				return
			}

			limited, stop := h.limit(ctx)
			if _, _, err := c.Health(limited); err != nil && limited.Err() != nil {
				cancel(fmt.Errorf("the wait timed out, and the node does not respond: %w", err))
			}
			stop()
		}
	}(h.c.WithToken(""))

	err := call(ctx)
	if cause := context.Cause(ctx); err != nil && cause != nil {
		return cause
	}
	return err
}

// temporary reports whether a call may succeed later: others hold the slot, a rate limit applies, the cluster is unavailable, or the result
// is unknown.
func temporary(err error) bool {
	_, responded := errors.AsType[*client.Error](err)
	switch code := client.CodeOf(err); {
	case !responded:
		// Code 0 is a local error. Waiting does not help with that, nor with a wrong scheme or a failure of TLS.
		return code != 0 && !errors.Is(err, http.ErrSchemeMismatch) && !strings.Contains(err.Error(), "tls: ")
	default:
		return code == client.Unavailable || code == client.Uncertain || code == client.Limited || errors.Is(err, client.ErrLockHeld)
	}
}
