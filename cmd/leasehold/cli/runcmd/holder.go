package runcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/login"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/lazy"
)

// holding is what a holder holds: the lock of "lock", or the lease of "run" and "connect".
type holding interface {
	// take waits for the lock or the lease.
	take(context.Context, *client.Client) error
	// execute runs the command, and returns its exit code. If gone is false, processes may be left, and release must not be called.
	execute() (code int, gone bool)
	// release gives the lock or the lease back, and reports whether that has succeeded. It prints its own error.
	release() bool
}

// holder waits for a holding, runs a command with it, and releases it. All that time it handles signals. It also renews its token, unless
// that is left to a Keeper.
type holder struct {
	out  *kit.Output
	in   *kit.Input
	auth *login.Authenticator
	rep  *kit.Reporter

	// session is set for "connect", where a person uses the lease and reads the messages.
	session *session

	// shared has the flags that "lock" and "run" have in common.
	shared  *holderFlags
	program string    // the path of the command's executable; "" if there is no command
	end     time.Time // when the wait for the lock or the lease ends
	noWait  bool      // this is "run" or "connect" without wait=DURATION, so retry repeats no call

	// signals receives the signals that are forwarded to the command.
	signals  chan os.Signal
	passOn   func(missed bool, code int) // passes a SIGINT on to the calling script; see supervise.WatchInterrupts
	missed   bool                        // the command's group got a SIGINT while it had the terminal
	reported sync.Map                    // its keys are the reasons of the failures that were printed since "run" last started the command

	// keeperRenews means that the caller's own token is left to the Keeper, as in "run" and "connect". A second look-up would spend one of
	// the token's uses.
	keeperRenews bool

	c        *client.Client  // uses the current token
	loggedIn *client.Secret  // the login from -method; nil if there is none for the holder to revoke
	renewer  *client.Renewer // renews the current token; nil if the holder has not started one
	refused  time.Time       // when attempt last went on after a refused token
	denial   error           // the refusal of a token that may have ended; nil again after the next login
}

// newHolder returns a holder that has begun to catch signals. It looks for the command's executable first, so that nothing is taken for a
// command that does not exist. what is "lock" or "lease".
func newHolder(
	conn *kit.Connection, out *kit.Output, in *kit.Input, rep *kit.Reporter, auth *login.Authenticator, flags *holderFlags, what string,
) (h *holder, err error) {
	h = &holder{
		out: out, in: in, auth: auth, rep: rep, shared: flags,
		end: time.Now().Add(flags.wait.Duration()), signals: make(chan os.Signal, 16),
	}

	if len(flags.command) > 0 {
		var code int
		if h.program, code, err = supervise.LookPath(flags.command[0]); err != nil {
			return nil, rep.WithCode(code,
				kit.Local(err, "finding the command", "its path, or the name of one in PATH. No "+what+" was taken."))
		}
	}

	if flags.method == "" && len(flags.login) > 0 {
		return nil, kit.Usagef("Missing -method: the parameters of -login are for a login method, such as kubernetes.")
	}

	supervise.Notify(h.signals)

	// SIGPIPE is caught, or else a note that is written to a closed pipe would end this process before it has revoked anything.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	h.passOn = supervise.WatchInterrupts(what == "lease")

	if h.c, err = conn.Connect(); err == nil {
		h.c = h.c.WithWrapTTL(0)
	}
	return h, err
}

// command returns the command to run, with the standard streams of this process.
func (h *holder) command(environment []string) supervise.Command {
	return supervise.Command{
		Path: h.program, Args: h.shared.command, Env: environment,
		Stdin: h.in.Stdin, Stdout: kit.Unwrapped(h.out.Stdout).(io.Writer), Stderr: h.out.Stderr,
	}
}

// hold takes the holding, runs the command, and releases the holding. It returns the exit code as a kit.ExitCode, or the error that kept
// the command from running. doing describes the taking, for that error.
func (h *holder) hold(ctx context.Context, it holding, doing string) (err error) {
	// passOn may end this process, so it is deferred early and runs after the revocations. It gets -1 for an error that has no exit code.
	defer signal.Stop(h.signals)
	defer func() {
		code, ok := errors.AsType[kit.ExitCode](err)
		if !ok {
			code = -1
		}
		h.passOn(h.missed, int(code))
	}()

	if err := h.await(ctx, it, doing); err != nil {
		return err
	}
	defer h.dropToken()

	stopReaping := supervise.ReapOrphans()
	defer stopReaping()

	// The holding is kept if execute says that processes are left. Then, and if the release fails, a command's success becomes exit code 2.
	code, gone := it.execute()
	if !gone || !it.release() {
		code = cmp.Or(code, kit.ExitServer)
	}
	return kit.ExitCode(code)
}

// await takes the holding, unless a signal ends the wait. It then gives back what was taken meanwhile; a second signal ends the wait for
// that too.
func (h *holder) await(ctx context.Context, it holding, doing string) error {
	// Some signals also cancel the caller's context. The wait does not inherit that, because signals are handled below.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()

	done := make(chan error, 1)
	go func() {
		err := h.retry(ctx, h.end, func() error { return h.attempt(ctx, it) })
		if err != nil {
			h.dropToken()
		}
		done <- err
	}()

	interrupted, err := h.resultOrSignal(done, time.Time{})
	if interrupted == nil {
		return kit.Failed(err, "%s", doing)
	}

	cancel()

	// The lock or lease may have been granted just as the signal arrived. Then it is given back.
	if second, err := h.resultOrSignal(done, time.Time{}); second != nil {
		return kit.ExitCode(supervise.SignalCode(second))
	} else if err == nil {
		it.release()
		h.dropToken()
	}
	return h.rep.WithCode(supervise.SignalCode(interrupted), kit.Failed(context.Canceled, "%s", doing))
}

// revoke calls the given function, waits for it until a signal arrives, and reports whether it has succeeded. If not, it prints f with the
// error.
func (h *holder) revoke(revoke func() error, f kit.Failure) bool {
	done := make(chan error, 1)
	go func() { done <- revoke() }()

	// A signal right after the command's end may be the one that has ended it, and does not stop the wait.
	if _, f.Err = h.resultOrSignal(done, time.Now().Add(supervise.SameSignal)); f.Err != nil {
		if kit.LacksRule(f.Err) {
			f.Try = missingRevokeRule(f.Err)
		}
		h.rep.Report(nil, &f)
	}
	return f.Err == nil
}

// resultOrSignal waits for the result from done, or for a signal, which it returns with context.Canceled. It drops ignorable signals, and
// all that it receives before from.
func (h *holder) resultOrSignal(done <-chan error, from time.Time) (os.Signal, error) {
	for {
		select {
		case err := <-done:
			return nil, err
		case s := <-h.signals:
			if !supervise.Ignorable(s) && time.Now().After(from) {
				return s, context.Canceled
			}
		}
	}
}

// reportFailure prints the error of a failed attempt, once for each reason.
func (h *holder) reportFailure(err error) {
	if h.session != nil {
		h.session.reportFailure(err)
		return
	}

	// The rest of a server's error names the request and differs each time, so only the reason is compared.
	reason := err.Error()
	if refused, ok := errors.AsType[*client.Error](err); ok {
		reason = refused.Reason()
	}

	if _, printed := h.reported.LoadOrStore(reason, true); !printed {
		fmt.Fprintf(h.out.Stderr, "Note: %s\n", kit.ForPeople(err.Error()))
	}
}

// refusedPath matches the last quoted path of a revocation in a refusal, and captures what precedes sys/. For a token of a parent
// namespace, that is the lease's namespace.
var refusedPath = lazy.Regexp(`.*"([^" ]*)sys/leases/revoke[/"]`)

// missingRevokeRule says what to do if the token's policies have refused the revocation of its lease.
func missingRevokeRule(refusal error) string {
	namespace := ""
	if match := refusedPath().FindStringSubmatch(refusal.Error()); match != nil {
		namespace = match[1]
	}
	return "wait until it expires. To end it at once in future, add this rule to a policy of the token:\n\n" +
		ownLeaseRules(namespace+revokePath)
}

// These are the paths of the calls for one lease, within its namespace.
const (
	renewPath  = "sys/leases/renew"
	revokePath = "sys/leases/revoke"
)

// ownLeaseRules returns the rules of a policy that allow calls on the paths, for the token's own leases.
func ownLeaseRules(paths ...string) string {
	var rules []string
	for _, path := range paths {
		rules = append(rules, `path "`+charset.Escape(path)+`" {
  capabilities = ["update"]
  lease_scope  = "own"
}`)
	}
	return strings.Join(rules, "\n")
}
