package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/internal/attended"
)

const (
	// releaseTimeout is how long "run" tries to revoke the lease. The lease may expire before.
	releaseTimeout = time.Minute
	// replaceEarly is added to -kill-after when -restart plans the replacement of a lease, because the replacement itself takes a while.
	replaceEarly = 5 * time.Second
	// longestCall is the longest time that one call waits at the server. Proxies often close a silent connection after 30 s.
	longestCall = 25 * time.Second
)

// errNotReplaced is the reason for the loss of a lease that the Keeper is still trying to replace.
var errNotReplaced = errors.New("it has expired or was revoked, and there is no replacement yet")

// runner runs a command with a lease, or a token, that a Keeper holds.
type runner struct {
	*holder
	flags  *runFlags
	keeper *client.Keeper // set by take
	secret *client.Secret // the lease that the command was last started with, or is about to be

	// prepare returns the command that gets a leased secret.
	prepare func(*client.Secret) (supervise.Command, error)
	// mayNotRenew means that the token is known to lack the right to renew the lease.
	mayNotRenew bool

	// These are nil without -file.
	inFiles  atomic.Pointer[client.Secret] // the credential that was last written to the files
	refilled chan struct{}                 // receives when their content has changed

	warnings   []string    // those of the last response, which were printed
	unresolved []string    // the values of "wait" in calls that may have created the lease
	noSlot     atomic.Bool // the last call was refused because the role had no free slot
}

// take starts a Keeper, and returns when that has the first lease.
func (r *runner) take(ctx context.Context, c *client.Client) error {
	return r.keep(ctx, c, r.keeperConfig())
}

// keeperConfig returns the configuration of a Keeper that takes over the holder's token.
func (r *runner) keeperConfig() client.KeeperConfig {
	config := client.KeeperConfig{
		NoReplace: !r.flags.restart, Increment: r.flags.increment.Duration(), StopTimeout: releaseTimeout, OnError: r.reportFailure,
		FetchWaits: !r.noWait, CheckInterval: r.flags.check.Duration(),
		OnWarning: func(warning string) { r.out.Warn([]string{warning}) },
	}
	if r.flags.restart {
		config.Overlap = r.flags.killAfter.Duration() + replaceEarly
	}

	if r.flags.method != "" {
		// The Keeper renews the token as well. If its uses are limited, the holder's renewals stop, because each would spend one.
		if r.loggedIn.Auth.NumUses > 0 {
			r.renewer.Stop()
		}

		// The Keeper's first login gets the holder's token, which the holder must then no longer revoke. Later logins are real ones.
		config.Login = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			if token := r.loggedIn; token != nil {
				r.loggedIn = nil
				return token, nil
			}
			return r.logIn(ctx, ctx, c)
		}
	}

	// At a secrets engine, the calls of one Fetch have one Idempotency-Key: a retry keeps its position in the queue, or gets what was
	// granted meanwhile.
	end, replacing := r.end, false
	config.Fetch = func(ctx context.Context, c *client.Client) (secret *client.Secret, err error) {
		// The first lease has the holder's deadline. Each replacement gets the whole wait anew.
		if replacing {
			end = time.Now().Add(r.flags.wait.Duration())
		}

		err = r.retry(ctx, end, func() (err error) {
			secret, err = r.fetchWithin(ctx, c, time.Until(end))
			r.noSlot.Store(errors.Is(err, client.ErrLockHeld))
			return err
		})

		// A refusal of the first lease is checked here, before the failure makes the Keeper revoke the token.
		if !replacing && !r.noWait {
			r.checkDenial(err)
		}
		replacing = true
		return secret, err
	}
	return config
}

// keep starts the Keeper, and waits for its first lease.
func (r *runner) keep(ctx context.Context, c *client.Client, config client.KeeperConfig) error {
	keep := func(ctx context.Context) (err error) {
		// A program needs time to shut down before its lease ends, but that would cut a person's session short.
		if r.session != nil {
			ctx = attended.NewContext(ctx, r.session)
		}

		if r.keeper, err = c.Keep(ctx, config); err == nil {
			r.secret, err = r.keeper.Secret(ctx)
		}
		return err
	}

	if r.noWait {
		return keep(ctx)
	}
	return r.whileResponding(ctx, keep)
}

// fetchWithin asks for the lease, and waits at the server for left or longestCall, whichever is shorter.
//
// Where there is no queue, "wait" has no effect, but the server binds the Idempotency-Key to it like any parameter. So a lease whose
// response was lost is found only with the value of that call.
func (r *runner) fetchWithin(ctx context.Context, c *client.Client, left time.Duration) (*client.Secret, error) {
	if r.noWait {
		return r.fetch(ctx, c)
	}

	// The first call has the current value. If the key turns out to be bound to another, the values of the unresolved calls are tried in
	// turn.
	wait := min(max(left.Round(time.Second), 0), longestCall).String()
	for earlier := r.unresolved; ; wait, earlier = earlier[0], earlier[1:] {
		r.flags.data["wait"] = wait

		// A call that has failed temporarily may have created the lease, so its value is remembered. Any other result settles the earlier
		// calls.
		secret, err := r.fetch(ctx, c)
		switch {
		case isKeyReused(err) && len(earlier) > 0:
			continue
		case !temporary(err):
			r.unresolved = nil
		case !slices.Contains(r.unresolved, wait):
			r.unresolved = append(r.unresolved, wait)
		}
		return secret, err
	}
}

// withoutRenewalWarning leaves out the server's reminder that the token of a lease must be renewed, because the command does that.
func withoutRenewalWarning(warnings []string) []string {
	isReminder := func(text string) bool { return strings.HasSuffix(text, "unless that token is renewed") }
	return slices.DeleteFunc(slices.Clone(warnings), isReminder)
}

// isKeyReused reports whether an Idempotency-Key is bound to other parameters.
func isKeyReused(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.ErrorCode == client.CodeKeyReused
}

// fetch makes one call for the lease: a read for -path, or a write for -lease. A response with neither a lease nor a token is an error,
// except the password of a static role for -file.
func (r *runner) fetch(ctx context.Context, c *client.Client) (secret *client.Secret, err error) {
	f := r.flags
	switch {
	case f.lease == "":
		secret, err = c.Read(ctx, f.where, kit.QueryOf(f.data))
	case len(f.data) == 0:
		secret, err = c.Write(ctx, f.where, nil)
	default:
		secret, err = c.Write(ctx, f.where, f.data)
	}
	if err != nil {
		return nil, err
	}

	// A static role is read again and again, with the same warnings.
	if !slices.Equal(secret.Warnings, r.warnings) {
		r.warnings = secret.Warnings
		r.out.Warn(withoutRenewalWarning(secret.Warnings))
	}

	hasLease := secret.LeaseID != "" || (secret.Auth != nil && secret.Auth.ClientToken != "")
	if !hasLease && !(isStaticPassword(secret) && len(f.files) > 0) {
		return nil, kit.Local(errors.New("the response has neither a lease nor a token"), f.doing,
			"a path that leases something: the creds of a role, a path of the lease engine (with -lease), auth/token/create. "+
				"A static role needs -file.")
	}

	// This keeps the Keeper from trying a renewal that would be refused.
	if r.mayNotRenew {
		secret.Renewable = false
	}
	return secret, nil
}

// current returns the Keeper's lease without waiting, or nil if that has ended and was not replaced yet.
func (r *runner) current() *client.Secret {
	// With a context that has ended, Secret returns at once. Its error is ignored, because OnError has printed the reason.
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	secret, _ := r.keeper.Secret(ctx)
	return secret
}

// sameLease reports whether two secrets are the same lease, or the same token.
func sameLease(a, b *client.Secret) bool {
	if a.Auth != nil && b.Auth != nil {
		return a.Auth.ClientToken == b.Auth.ClientToken
	}
	return a.LeaseID == b.LeaseID
}

// nameOf identifies a secret in messages, without the secret itself.
func nameOf(secret *client.Secret) string {
	switch {
	case secret.LeaseID != "":
		return "the lease " + secret.LeaseID
	case secret.Auth != nil:
		return "the token with the accessor " + secret.Auth.Accessor
	}
	return fmt.Sprint("the password of ", secret.Data["username"])
}

// name identifies the command's lease in messages. With -file that changes while the command runs.
func (r *runner) name() string { return nameOf(cmp.Or(r.inFiles.Load(), r.secret)) }

// lost prints that the lease has ended or is about to, why, and what follows from that.
func (r *runner) lost(err error) {
	what := "the command is being stopped."
	switch {
	case r.program == "" && r.session != nil:
		what = "connect again for a new one."
	case r.program == "":
		what = `"run" ends.`
	case r.flags.onLost == lostIgnore:
		what = "the command keeps running without it."
	}

	// With -restart or -file, the Keeper ends only if it has no way to log in.
	if (r.flags.restart || len(r.flags.files) > 0) && err != errNotReplaced {
		what += " Use -method, so that \"run\" can log in again."
	}

	fmt.Fprintf(r.out.Stderr, "%s Lost: %s, %s; %s\n", r.out.Paint(r.out.Stderr, kit.Yellow, "WARNING!"), r.name(), r.whyLost(err), what)
}

// whyLost describes the error with which the lease was given up, as a clause that follows the lease's name.
func (r *runner) whyLost(err error) string {
	hasEnded := r.keeper.Remaining() == 0

	// If a check finds the token gone before a renewal does, the Keeper's error has no code, and says so only in words.
	checkFoundTokenGone := r.session != nil && err != nil && strings.HasPrefix(err.Error(), "the token is gone")

	switch {
	// The Keeper's text says that the lease is about to end, which is no longer true after the machine has slept, or in a session.
	case hasEnded && errors.Is(err, client.ErrEnding):
		return "which has expired" + r.renewalFailure(err)
	case hasEnded && (client.CodeOf(err) == client.Denied || checkFoundTokenGone):
		return "because its token has expired or was revoked, so a new login is needed"
	case errors.Is(err, client.ErrLeaseNotFound), errors.Is(err, client.ErrLeaseExpired):
		return "which has expired or was revoked"
	case err == nil, err == client.ErrEnding:
		return "which is about to end and cannot be renewed any further"
	case r.session != nil:
		return "for this reason: " + withoutRequest(err)
	}
	return "for this reason: " + kit.ForPeople(err.Error())
}

// renewalFailure returns the cause in an ErrEnding as the rest of a sentence; "" if the lease has simply reached its limit.
func (r *runner) renewalFailure(err error) string {
	_, failure, failed := strings.Cut(err.Error(), client.ErrEnding.Error()+": ")
	if !failed {
		return ""
	}

	// An error without a request in it has only its text, of which the Keeper's part was cut off above.
	if reason := plainReason(err); r.session != nil && reason != err.Error() {
		failure = reason
	}
	return ", because its renewal has failed (" + kit.ForPeople(failure) + ")"
}

// release revokes the lease, and reports whether that has succeeded.
func (r *runner) release() bool {
	return r.revoke(r.stopKeeper, kit.Failure{Doing: "revoking " + r.name(),
		Try: "\"leasehold lease lookup\" with its ID. If it is revoked, destruction is retried automatically; " +
			"otherwise it ends when it expires."})
}

// stopKeeper stops the Keeper, and returns what it could not revoke. A revocation that only waits for a replica or a session gets a warning
// instead: the user is disabled, and the cluster goes on trying, so a job that has succeeded should not look as if it had to be run again.
func (r *runner) stopKeeper() error {
	err := r.keeper.Stop()
	pending := onlyReplicaPending(err)
	if pending == nil {
		return err
	}

	fmt.Fprintf(r.out.Stderr, "%s The database user is disabled at the primary, but may still have a session, or work at a replica. "+
		"The cluster keeps trying to revoke %s: %s\n", r.out.Paint(r.out.Stderr, kit.Yellow, "WARNING!"), r.name(), kit.ForPeople(pending.Reason()))
	return nil
}

// onlyReplicaPending returns the server's error if all that err reports is a revocation with that subcode, and otherwise nil.
func onlyReplicaPending(err error) *client.Error {
	// Stop joins the errors of the lease and of the tokens. errors.As would find the first, and overlook the others.
	switch e := err.(type) {
	case *client.Error:
		if e.Subcode == client.SubcodeReplicaPending {
			return e
		}
	case interface{ Unwrap() error }:
		return onlyReplicaPending(e.Unwrap())
	case interface{ Unwrap() []error }:
		if all := e.Unwrap(); len(all) == 1 {
			return onlyReplicaPending(all[0])
		}
	}
	return nil
}
