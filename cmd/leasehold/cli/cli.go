// Package cli implements most subcommands of leasehold. The others, such as "server" and "cluster", are passed in through Options.
// It reaches a cluster only through package client, so it could be a separate binary.
//
// It behaves like Vault's CLI, so that Vault's users and scripts can switch: the commands that both have mostly make the same requests and
// print the same success messages. Long flags take one dash or two, and may come before or after the arguments. Data goes to standard
// output, errors to standard error. Exit codes: 0 success, 1 wrong usage or a local error, 2 the server refused, failed or was not
// reachable. A few commands, such as "status", define their own codes. A command that runs another program, such as "run", can also exit
// with that program's code.
//
// This package only assembles the tree. Each group of commands is a package below it whose name ends in "cmd". The groups do not import
// each other; they share package kit and a few helpers, such as package login, which also has the command "login". The scripts in testdata
// test them through Run, except for "import", whose tests are in package main.
package cli

import (
	"context"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/admincmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/importcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kvcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/leasecmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/login"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/operatorcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/pathcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/runcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/shellcmd"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/tokencmd"
	"github.com/leasehold/leasehold/cmd/leasehold/importer"
	"github.com/leasehold/leasehold/internal/lazy"
)

// Options is what Run needs from the process.
type Options struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer

	// Version is the product's version, without a leading v.
	Version string
	// Commit is what the binary was built from; empty if that is not known.
	Commit string

	// Commands are added to the CLI's own, such as the server. An ordinary error of theirs exits with 1; kit.ExitCode gives another code.
	Commands []*cobra.Command
	// Connected makes more commands like those in Commands, for which a connection is needed. It may be nil.
	Connected func(*kit.Connection) []*cobra.Command

	// CheckPolicy returns warnings about a policy's text, or an error if the text is not a valid policy.
	CheckPolicy func(text string) (warnings []string, err error)
	// NeedsSudo reports whether the API requires sudo for a request.
	NeedsSudo func(*http.Request) bool
	// LoadRoots makes the certificates of public CAs available. It is called only if the command may need them, and may be nil.
	LoadRoots func()
	// MountTypes returns the types of secrets engines and of auth methods that the server offers.
	MountTypes func() (engines, methods []string)
	// ImportAPI returns a description of what the server accepts, for the command "import".
	ImportAPI func() importer.API
	// Audit commands are added to the group "audit". Their errors are treated like those of Commands.
	Audit []*cobra.Command
	// Machine is for commands that use a node's seal key, its bucket or its data directory.
	Machine operatorcmd.Machine
}

func (o Options) build() shellcmd.Build { return shellcmd.Build{Version: o.Version, Commit: o.Commit} }

// Run executes one command line, without the program's name, and returns the exit code.
func Run(ctx context.Context, args []string, options Options) int {
	// "run", "connect" and "lock" start this binary again as a helper process, which does not go through the tree of commands.
	if code, ran := supervise.RunHelper(args); ran {
		return code
	}

	if options.LoadRoots != nil && mayCallOthers(args) {
		options.LoadRoots()
	}

	// A command whose output could not be written must not exit with 0, so the first error of a write is kept.
	stdout := &kit.CheckedWriter{Writer: options.Stdout}
	options.Stdout = stdout

	root, rep := newRoot(options, args)
	helpOnCommands(root)

	ran, err := execute(ctx, root, args)
	code := rep.Report(ran, stdout.OrWriteError(err))

	// Report itself prints the request of a dry run, and that write can fail too.
	if code == kit.ExitOK {
		code = rep.Report(ran, stdout.OrWriteError(nil))
	}
	return code
}

// execute runs the command that args name, and returns it.
func execute(ctx context.Context, root *cobra.Command, args []string) (*cobra.Command, error) {
	if shellcmd.IsCompletion(args) {
		root.SetArgs(shellcmd.CompletionArgs(root, args))
		return root.ExecuteContextC(ctx)
	}

	// The parser needs two dashes before a long flag, so the arguments are rewritten.
	args = kit.LongFlags(root, args)
	if cmd, err := kit.RefuseEmptyFlags(root, args); err != nil {
		return cmd, err
	}

	root.SetArgs(args)
	return root.ExecuteContextC(ctx)
}

// inheritedFlags matches the section for the global flags in cobra's help. A subcommand shows globalFlagsLine in its place, because the
// section would bury its own flags.
var inheritedFlags = lazy.Regexp(`Global Flags:\n\{\{\.InheritedFlags.*?\}\}`)

const globalFlagsLine = `Global Flags: --token, --namespace, --format and the others that "leasehold -help" describes.`

// newRoot makes the tree of commands, and the reporter for their errors.
func newRoot(options Options, args []string) (*cobra.Command, *kit.Reporter) {
	root := &cobra.Command{
		Use:   "leasehold",
		Short: "A replicated lease store that speaks Vault's lease API",
		Long: `Leasehold leases what must not live forever: database users, cloud keys, tokens, locks. Every lease
expires unless it is renewed; when it ends, its credential is destroyed.

"leasehold server" runs a node. The other commands talk to one: set its address with VAULT_ADDR or
-address, and your token with VAULT_TOKEN or "leasehold login". Flags take one dash or two, before
or after the arguments.

For the examples, start "leasehold server -dev" and run the export lines that it prints in another
terminal. It has an engine at demo/.`,
		Example: `  leasehold server -dev
  leasehold write demo/jobs/nightly ttl=10m
  leasehold lease list demo/jobs/nightly
  leasehold lease renew -increment=1h demo/jobs/nightly/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold lease revoke -prefix demo/jobs`,
		Version:       options.Version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.ArbitraryArgs, // kit.Group reports an unknown command
		RunE:          kit.Group,
	}

	root.SetIn(options.Stdin)
	root.SetOut(options.Stdout)
	root.SetErr(options.Stderr)
	root.SetVersionTemplate(options.build().String() + "\n")
	root.SetUsageTemplate(inheritedFlags().ReplaceAllLiteralString(root.UsageTemplate(), globalFlagsLine))

	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		// For an unknown command its flags are unknown as well. The error must name the command first.
		if at, name := kit.FirstArgument(root, args); name != "" && at.HasSubCommands() {
			return kit.Group(at, []string{name})
		}
		return kit.FlagError(cmd, err)
	})

	root.AddGroup(
		&cobra.Group{ID: "common", Title: "Common commands:"},
		&cobra.Group{ID: "other", Title: "Other commands:"},
	)
	root.SetHelpCommandGroupID("other")

	// Package shellcmd has its own command for completion.
	root.CompletionOptions.DisableDefaultCmd = true

	out := &kit.Output{Stdout: options.Stdout, Stderr: options.Stderr}
	in := &kit.Input{Stdin: options.Stdin}
	conn := kit.NewConnection(out, options.NeedsSudo)
	conn.LoadRoots = options.LoadRoots
	rep := kit.NewReporter(conn, out, options.MountTypes)

	conn.Register(root)
	addCommands(root, options, conn, out, in, rep)
	shellcmd.RegisterCompletions(conn, root)
	return root, rep
}

// addCommands adds all commands to root. Each group gets only those parts of the kit that it uses.
func addCommands(root *cobra.Command, options Options, conn *kit.Connection, out *kit.Output, in *kit.Input, rep *kit.Reporter) {
	confirm, auth := kit.NewConfirm(conn, out, in), login.New(conn, out, in)
	add := func(group string, commands ...*cobra.Command) {
		for _, cmd := range commands {
			cmd.GroupID = group
			root.AddCommand(cmd)
		}
	}

	add("common", pathcmd.Commands(conn, out, in)...)
	add("common",
		login.Command(conn, out, auth),
		operatorcmd.StatusCommand(conn, out, rep),
		runcmd.RunCommand(conn, out, in, rep, auth),
		runcmd.ConnectCommand(conn, out, in, rep),
		runcmd.LockCommand(conn, out, in, rep, auth, confirm))

	add("other",
		leasecmd.Command(conn, out, in, confirm),
		tokencmd.Command(conn, out),
		tokencmd.PrintCommand(conn, out),
		kvcmd.Command(conn, out, in),
		operatorcmd.Command(conn, out, in, confirm, rep, options.Machine),
		operatorcmd.DebugCommand(conn, out),
		importcmd.Command(conn, out, options.ImportAPI),
		pathcmd.PathHelpCommand(conn, out))

	admin := admincmd.Options{Audit: options.Audit, CheckPolicy: options.CheckPolicy}
	add("other", admincmd.Commands(conn, out, in, confirm, admin)...)
	add("other", shellcmd.Commands(out, options.build())...)
	add("other", options.Commands...)
	if options.Connected != nil {
		add("other", options.Connected(conn)...)
	}

	// These are hidden, and so belong to no group of the help.
	root.AddCommand(leasecmd.ShortCommands(conn, out, confirm)...)
}

// helpOnCommands makes "help WORDS..." refuse words that are not a command.
func helpOnCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help := kit.Subcommand(root, "help")

	help.Run = nil
	help.RunE = func(_ *cobra.Command, words []string) error {
		cmd, rest, err := root.Find(words)
		if err != nil || len(rest) > 0 {
			return kit.Group(cmd, rest)
		}
		cmd.InitDefaultHelpFlag()
		return cmd.Help()
	}
}
