// Package runcmd has "run", "connect" and "lock", which run a program while they hold a lease or a lock. A holder does what they share: it
// waits, keeps the token valid, and releases what it took. Package supervise handles the processes.
package runcmd

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/login"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// These are the values of -on-lost, which says what happens to the command when its lease ends without a replacement.
const (
	lostKill   = "kill"
	lostIgnore = "ignore"
)

const (
	// runPrefix is the default prefix of the variables' names.
	runPrefix = "LEASE_"
	// noPrefix is the value of -prefix for names without one.
	noPrefix = "none"
	// defaultKillAfter is the default time between SIGTERM and SIGKILL.
	defaultKillAfter = 10 * time.Second
)

// holderFlags are the flags and arguments that "lock" and "run" share.
type holderFlags struct {
	method string   // the auth method to log in with; empty to use the current token
	login  []string // the KEY=VALUE parameters of that login
	// wait is how long to wait for the lock or the lease: -wait of "lock", or wait=DURATION of "run".
	wait    kit.Seconds
	data    map[string]any // the KEY=VALUE arguments
	command []string       // the command and its arguments, after --
}

// register adds -method and -login to cmd.
func (f *holderFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.method, "method", "", "log in with this auth method instead of using an existing token: see \"login\"")
	cmd.Flags().StringArrayVar(&f.login, "login", nil, "KEY=VALUE: parameter of -method, such as role=shop or mount=PATH; may be repeated")
}

// runFlags are the flags and arguments of "run".
type runFlags struct {
	holderFlags
	fileFlags

	paths, leases []string // every -path and -lease that was given
	path, lease   string   // the last of each, which is the one that counts

	// prefix begins the name of each field's variable.
	prefix string
	env    []string // the values of -env, as NAME=FIELD
	envURL []string // the values of -env-url, as NAME=TEMPLATE

	increment kit.Seconds // the TTL that each renewal requests; 0 leaves it to the server
	check     kit.Seconds // the time between two checks for a revocation; 0 leaves it to the Keeper
	onLost    string      // lostKill or lostIgnore
	restart   bool        // take another lease when this one ends, and restart the command
	killAfter kit.Seconds // the time between SIGTERM and SIGKILL

	doing, where string // what the command does, as messages say it, and the path that it requests
}

const runHelp = `Takes a lease, passes its fields to a command as environment variables, and renews the lease and
your token while the command runs. When the command ends, "run" revokes the lease and waits until
its credential is destroyed. While the cluster is unavailable it retries, for a minute at most; if
the target fails, the cluster retries instead. -path reads a path, such as the creds of a database
role; -lease writes to one, such as a path of the lease engine. KEY=VALUE arguments go with either.
With wait=DURATION, "run" waits that long for a slot of a role with max_holders, or for the cluster,
and renews your token meanwhile. For several leases, nest one "run" in another, each with its own
-method if you use one.

With -method, "run" logs in by itself, as "login" does, with a -login=KEY=VALUE for each parameter.
When the token expires it logs in again, rereading files given as KEY=@FILE, and it revokes the
token when it exits. That suits containers, whose platform gives them a token of its own.

Each field becomes a variable named LEASE_ and the field in capitals: username is LEASE_USERNAME.
-prefix replaces LEASE_, and -env NAME=FIELD adds a variable with a name of your choice.
LEASE_DURATION (in seconds) is always set, and LEASE_ID unless the response is a token. -env-url
NAME=URL adds a variable in which each {{FIELD}} is replaced by that field, escaped for a URL. A
dash in a field's name becomes an underscore, lists and objects are JSON, and a token from
-lease=auth/token/create is LEASE_TOKEN.

With -file=PATH=@TEMPLATE, the credential goes to a file instead, and no variable is set. Each
{{FIELD}} of the template is replaced by that field, unchanged. The file is there before the command
starts, is replaced atomically, and is removed at the end. The next credential is written well
before the old one ends, which stays valid for -overlap. The command is stopped neither for that nor
for an outage, so it must read the file for each new connection, or reload at -signal. The path may
also be the static-creds of a role. Without a command, "run" keeps the file until it gets SIGTERM.
A revoked lease is replaced. If the token has ended too, and the login is refused, "run" removes the
file and keeps trying. Without -method, -on-lost applies once the token has ended.

The exit code is the command's, or 128 plus the signal's number if a signal ended it; 127 if it is
not found, 126 if it cannot be started. Signals are passed on to the command; while no command is
running, a signal stops the wait for the cluster.

If the lease was revoked or cannot be renewed, the command gets SIGTERM, in the second case when
about a tenth of the lease's time is left, SIGKILL after -kill-after, and the exit code is 2; with
-on-lost=ignore it keeps running. With -restart another lease is taken instead: the command gets
SIGTERM at least -kill-after before the old lease ends, and is started again with the new one. If
the old lease ends first, -on-lost applies, and the exit code is 2 unless a new one follows within
ten seconds, or within wait=DURATION. So a service needs a supervisor that starts "run" again.

If "run" or a signal has ended the command, the processes that it has started get SIGTERM then, and
SIGKILL after the same -kill-after; a restart waits until they are gone. If the command succeeded
but the lease could not be revoked, the exit code is 2; the lease then expires by itself. If a
database user is disabled and its revocation only waits for a replica or for a session inside a
stored program, "run" warns instead.`

// RunCommand returns "run".
func RunCommand(conn *kit.Connection, out *kit.Output, in *kit.Input, rep *kit.Reporter, auth *login.Authenticator) *cobra.Command {
	flags := runFlags{killAfter: kit.Seconds(defaultKillAfter)}
	cmd := &cobra.Command{
		Use:   "run -path=PATH | -lease=PATH [KEY=VALUE...] [-- COMMAND [ARGUMENT...]]",
		Short: "Run a command with a lease: renewed while it runs, revoked when it ends",
		Long:  runHelp,
		Example: `  leasehold run -path=db/creds/app -env=PGUSER=username -env=PGPASSWORD=password -- psql -h db app
  leasehold run -path=db/creds/app -env-url='DATABASE_URL=postgres://{{username}}:{{password}}@db/app' -- npm start
  leasehold run -lease=demo/jobs/nightly ttl=10m -- ./nightly.sh
  leasehold run -path=aws/creds/deploy -prefix=AWS_ -- ./deploy.sh
  leasehold run -path=db/creds/app -file=/run/app/pg_service.conf=@pg_service.template -- ./server
  leasehold run -restart -kill-after=30s -path=db/creds/app -- ./server
  leasehold run -method=kubernetes -login=role=shop -restart -path=db/creds/app -- ./server`,
	}

	set := cmd.Flags()
	set.StringArrayVar(&flags.paths, "path", nil, "`path` to read a lease from, such as the creds of a role")
	set.StringArrayVar(&flags.leases, "lease", nil, "`path` to write to for a lease, such as one of the lease engine")
	flags.holderFlags.register(cmd)
	flags.fileFlags.register(cmd)
	set.StringVar(&flags.prefix, "prefix", runPrefix, "prefix of the variable names, or "+noPrefix)
	kit.InsteadOfEmpty(set, "prefix", "For names without a prefix, write -prefix="+noPrefix+".")
	set.StringArrayVar(&flags.env, "env", nil, "NAME=FIELD: also set this variable to a field; may be repeated")
	set.StringArrayVar(&flags.envURL, "env-url", nil, "NAME=URL: also set this variable, with each {{FIELD}} filled in; may be repeated")
	set.StringVar(&flags.onLost, "on-lost", lostKill, "what to do with the command if its lease ends without a replacement: kill or ignore")
	choices := cobra.FixedCompletions([]string{lostKill, lostIgnore}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("on-lost", choices) // cannot fail: the flag was added above
	set.BoolVar(&flags.restart, "restart", false,
		"restart the command with a new lease when its lease ends; to outlast an outage, add a supervisor or wait=DURATION")
	set.Var(&flags.killAfter, "kill-after", "time between SIGTERM and SIGKILL when the lease is lost or replaced")
	set.Var(&flags.check, "check", "how often to check whether the lease was revoked; a twentieth of its TTL, from 1s to 30s")
	kit.IncrementFlag(cmd, &flags.increment)
	guardHelp(cmd, 0)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		flags.path = lastPath(out, "-path", flags.paths)
		flags.lease = lastPath(out, "-lease", flags.leases)
		if err := flags.read(cmd, in, args); err != nil {
			return err
		}

		// A dry run prints the first request, so there is nothing to wait for.
		if conn.IsDryRun() {
			flags.wait = 0
		}

		h, err := newHolder(conn, out, in, rep, auth, &flags.holderFlags, "lease")
		if err != nil {
			return err
		}
		h.noWait = flags.wait == 0
		h.keeperRenews = true

		err = run(cmd.Context(), h, &flags)
		if kit.IsAbsent(err) {
			return out.NotFound(flags.where)
		}
		return err
	}
	return cmd
}

// run holds the lease, and passes it to the command in files or in variables.
func run(ctx context.Context, h *holder, flags *runFlags) error {
	r := &runner{holder: h, flags: flags}
	if len(flags.files) == 0 {
		r.prepare = func(secret *client.Secret) (supervise.Command, error) {
			environment, err := environmentOf(secret, flags)
			return h.command(environment), err
		}
		return h.hold(ctx, r, flags.doing)
	}

	r.prepare = func(*client.Secret) (supervise.Command, error) { return h.command(os.Environ()), nil }
	f, err := newFileRunner(r)
	if err != nil {
		return err
	}
	defer f.close()
	return h.hold(ctx, f, flags.doing)
}

// lastPath returns the last value of a flag, and warns if there are others.
func lastPath(out *kit.Output, flag string, values []string) string {
	if len(values) == 0 {
		return ""
	}

	last := values[len(values)-1]
	if len(values) > 1 {
		fmt.Fprintf(out.Stderr, "%s Only the last %s is used: %s. For several leases, nest one \"leasehold run\" in another.\n",
			out.Paint(out.Stderr, kit.Yellow, "WARNING!"), flag, kit.Quote(last))
	}
	return last
}

// read checks the flags, and fills in what follows from them and from the arguments: the path, the data, the wait and the command.
func (f *runFlags) read(cmd *cobra.Command, in *kit.Input, args []string) (err error) {
	// Only with -file may there be no command, and then there is no -- either.
	dash := cmd.ArgsLenAtDash()
	isSidecar := len(f.files) > 0 && dash < 0 && !slices.ContainsFunc(args, isBareWord)
	if isSidecar {
		dash = len(args)
	}

	switch {
	case !isSidecar && (dash < 0 || dash == len(args)):
		return kit.Usagef("Missing the command: it goes after a bare --, as in: leasehold run -path=db/creds/app -- psql")
	case (f.path == "") == (f.lease == ""):
		return kit.Usagef("Give exactly one of -path (read a path to get a lease) and -lease (write to a path to get one).")
	case f.onLost != lostKill && f.onLost != lostIgnore:
		return kit.Usagef("Invalid -on-lost: %s. Use kill or ignore.", kit.Quote(f.onLost))
	case cmd.Flags().Changed("check") && f.check.Duration() < time.Second:
		return kit.Usagef("Invalid -check: it must be at least 1s.")
	}

	if err := f.fileFlags.read(cmd, !isSidecar); err != nil {
		return err
	}

	// One of the two paths is empty, so their concatenation is the other.
	f.command, f.where = args[dash:], kit.CleanPath(f.path+f.lease)
	f.doing = "reading " + f.where
	if f.lease != "" {
		f.doing = "taking a lease at " + f.where
	}

	for _, pair := range f.env {
		if name, field, ok := strings.Cut(pair, "="); !ok || name == "" || field == "" {
			return kit.Usagef("The -env %s is not of the form NAME=FIELD.", kit.Quote(pair))
		}
	}
	for _, pair := range f.envURL {
		if name, template, _ := strings.Cut(pair, "="); name == "" || !validTemplate(template) {
			return kit.Usagef("The -env-url %s is not of the form NAME=URL, with fields written as {{FIELD}}.", kit.Quote(pair))
		}
	}

	if f.data, err = in.ParseData(args[:dash]); err != nil {
		return err
	}

	// A missing or invalid "wait" leaves the wait at 0. The server gets the value too, and explains what is wrong with it.
	_ = f.wait.Set(fmt.Sprint(f.data["wait"]))
	return nil
}
