package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/client"
)

const (
	// giveBackTimeout is how long "run" tries to revoke the lease. The lease may expire before.
	giveBackTimeout = time.Minute
	// replaceEarly is added to the time before expiry at which a new lease is created, because that takes a while.
	replaceEarly = 5 * time.Second
	// longestCall is how long one call waits at the server. Proxies often close a silent connection after 30 s.
	longestCall = 25 * time.Second
)

// runner runs a command with a lease, or a token, that a Keeper holds.
type runner struct {
	*holder
	flags  *runFlags
	keeper *client.Keeper
	secret *client.Secret
}

// take creates the lease with a Keeper, which takes over the holder's token.
func (r *runner) take(ctx context.Context, c *client.Client) (err error) {
	config := client.KeeperConfig{
		NoReplace: !r.flags.restart, Increment: r.flags.increment.duration(), StopTimeout: giveBackTimeout, OnError: r.reportFailure,
	}
	if r.flags.restart {
		config.Overlap = r.flags.killAfter.duration() + replaceEarly
	}
	if r.flags.method != "" {
		config.Login = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if token := r.loggedIn; token != nil {
				r.loggedIn = nil
				return token, nil
			}
			return r.logIn(ctx, ctx, c)
		}
	}
	// The calls of one Fetch have one Idempotency-Key: a repeat keeps its place in the queue, or gets what was granted meanwhile.
	end, replacing := r.end, false
	config.Fetch = func(ctx context.Context, c *client.Client) (secret *client.Secret, err error) {
		if replacing {
			end = time.Now().Add(r.flags.wait.duration())
		}
		replacing = true
		err = r.retry(ctx, end, func() (err error) {
			secret, err = r.fetch(ctx, c, time.Until(end))
			return err
		})
		return secret, err
	}
	if r.keeper, err = c.Keep(ctx, config); err == nil {
		r.secret, err = r.keeper.Secret(ctx)
	}
	return err
}

// fetch makes one call for the lease, which waits at the server for at most left.
func (r *runner) fetch(ctx context.Context, c *client.Client, left time.Duration) (secret *client.Secret, err error) {
	f := r.flags
	if f.wait > 0 {
		f.data["wait"] = min(max(left.Round(time.Second), 0), longestCall).String()
	}
	switch {
	case f.lease == "":
		secret, err = c.Read(ctx, f.where, queryOf(f.data))
	case len(f.data) == 0:
		secret, err = c.Write(ctx, f.where, nil)
	default:
		secret, err = c.Write(ctx, f.where, f.data)
	}
	if err != nil {
		return nil, err
	}
	r.out.warn(secret.Warnings)
	if secret.LeaseID == "" && (secret.Auth == nil || secret.Auth.ClientToken == "") {
		return nil, localf(errors.New("the response has neither a lease nor a token"), f.doing,
			"a path that leases something: the creds of a role, a path of the lease engine (with -lease), auth/token/create.")
	}
	return secret, nil
}

// name identifies the lease in messages, without the token itself.
func (r *runner) name() string {
	if r.secret.LeaseID != "" {
		return "the lease " + r.secret.LeaseID
	}
	return "the token with the accessor " + r.secret.Auth.Accessor
}

// lost prints that the lease cannot be renewed any longer, and what follows.
func (r *runner) lost(err error) {
	what := "the command is being stopped."
	if r.flags.onLost == lostIgnore {
		what = "the command keeps running without it."
	}
	why := "which is about to end and cannot be renewed any further"
	if err != nil && err != client.ErrEnding {
		why = "for this reason: " + err.Error()
	}
	fmt.Fprintf(r.out.stderr, "%s Lost: %s, %s; %s\n", r.out.paint(r.out.stderr, yellow, "WARNING!"), r.name(), why, what)
}

// giveBack revokes the lease, and reports whether the leased secret is destroyed.
func (r *runner) giveBack() bool {
	return r.revoke(r.keeper.Stop, failure{doing: "revoking " + r.name(),
		try: "\"leasehold lease lookup\" with its ID. If it is revoked, destruction is retried automatically; otherwise it ends when it expires."})
}
