// Package cli implements every subcommand of leasehold except those that start or check a server.
// It reaches a cluster only through package client, so it could be a separate binary.
//
// It behaves like Vault's CLI, so that users and scripts of that can switch without changes: it has
// the same commands, requests and success messages, long flags with one dash or two, and flags
// before or after the arguments. Data goes to standard output, messages to standard error. Exit
// codes: 0 success, 1 wrong usage or a local error, 2 the server refused, failed or was not
// reachable.
//
// Each command has a constructor in its group's file, whose parameters are what it uses, an entry in its group or in
// addCommands, and a script in testdata.
package cli

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
	"github.com/leasehold/leasehold/cmd/leasehold/importer"
)

// Exit codes.
const (
	exitDone   = 0
	exitLocal  = 1 // wrong usage, or a local error
	exitServer = 2 // the server refused, failed, or could not be reached
)

// Options is what Run needs from the process.
type Options struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	// Version is the product's version, without a leading v.
	Version string
	// Commands are added to the CLI's own, such as the server. Their errors exit with 1.
	Commands []*cobra.Command
	// CheckPolicy returns warnings about a policy's text, or an error if the text is not a valid policy.
	CheckPolicy func(text string) (warnings []string, err error)
	// NeedsSudo reports whether the API requires sudo for a request.
	NeedsSudo func(*http.Request) bool
	// MountTypes returns the types of secrets engines and of auth methods that the server offers.
	MountTypes func() (engines, methods []string)
	// ImportAPI says what the server accepts.
	ImportAPI func() importer.API
	// Audit commands are added to the group of audit commands. Their errors exit with 1.
	Audit []*cobra.Command
	// RootRequests and ClockRequests make the requests of commands that take the seal key in the place of a token.
	RootRequests  RootRequests
	ClockRequests ClockRequests
}

// Run executes one command line, without the program's name, and returns the exit code.
func Run(ctx context.Context, args []string, options Options) int {
	if code, ran := supervise.RunHelper(args); ran {
		return code
	}
	stdout := &checkedWriter{Writer: options.Stdout}
	options.Stdout = stdout
	root, rep := newRoot(options, args)
	helpOnCommands(root)
	if isCompletion(args) {
		root.SetArgs(completionArgs(root, args))
	} else {
		root.SetArgs(longFlags(root, args))
	}
	ran, err := root.ExecuteContextC(ctx)
	code := rep.report(ran, stdout.orWriteError(err))
	if code == exitDone {
		code = rep.report(ran, stdout.orWriteError(nil))
	}
	return code
}

// The help of a subcommand has one line in place of cobra's section for the global flags, which would bury its own.
var inheritedFlags = regexp.MustCompile(`Global Flags:\n\{\{\.InheritedFlags.*?\}\}`)

const globalFlagsLine = `Global Flags: --token, --namespace, --format and the others that "leasehold -help" describes.`

// newRoot makes the tree of commands, and what reports their errors.
func newRoot(options Options, args []string) (*cobra.Command, *reporter) {
	root := &cobra.Command{
		Use:   "leasehold",
		Short: "A replicated lease store that speaks Vault's lease API",
		Long: `Leasehold leases what must not live forever: database logins, cloud keys, tokens, locks. Every lease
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
		Args:          cobra.ArbitraryArgs, // group reports what is wrong with them
		RunE:          group,
	}
	root.SetIn(options.Stdin)
	root.SetOut(options.Stdout)
	root.SetErr(options.Stderr)
	root.SetVersionTemplate(versionLine(options.Version) + "\n")
	root.SetUsageTemplate(inheritedFlags.ReplaceAllLiteralString(root.UsageTemplate(), globalFlagsLine))
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		// For an unknown command its flags are unknown as well. The error must name the command first.
		if at, name := firstArgument(root, args); name != "" && at.HasSubCommands() {
			return group(at, []string{name})
		}
		return usagef("%s", sentence(err.Error()))
	})
	root.AddGroup(
		&cobra.Group{ID: "common", Title: "Common commands:"},
		&cobra.Group{ID: "other", Title: "Other commands:"},
	)
	root.SetHelpCommandGroupID("other")
	root.CompletionOptions.DisableDefaultCmd = true // replaced by completionCommand

	out, in := &output{stdout: options.Stdout, stderr: options.Stderr}, &input{stdin: options.Stdin}
	conn := &connection{out: out, needsSudo: options.NeedsSudo}
	rep := &reporter{out: out, conn: conn, mountTypes: options.MountTypes}
	conn.register(root)
	addCommands(root, options, conn, out, in, rep)
	completions(conn, root)
	return root, rep
}

// addCommands is the list of all commands. Each gets only what it uses:
//
//	conn     makes its client from flags, environment and token file
//	out      prints results and messages in the selected format
//	in       reads arguments, and the files and standard input that they name
//	confirm  asks before much is revoked or replaced
//	auth     logs in
//	rep      reports an error before the command ends
func addCommands(root *cobra.Command, options Options, conn *connection, out *output, in *input, rep *reporter) {
	confirm, auth := newConfirm(conn, out, in), &authenticator{conn: conn, out: out, in: in}
	add := func(group string, commands ...*cobra.Command) {
		for _, cmd := range commands {
			cmd.GroupID = group
			root.AddCommand(cmd)
		}
	}
	add("common",
		readCommand(conn, out, in),
		writeCommand(conn, out, in),
		listCommand(conn, out),
		deleteCommand(conn, out, in),
		loginCommand(conn, out, auth),
		unwrapCommand(conn, out, in),
		statusCommand(conn, out, rep),
		runCommand(rep, auth),
		lockCommand(conn, out, in, rep, auth, confirm))
	add("other",
		leaseCommand(conn, out, in, confirm),
		tokenCommand(conn, out),
		oldAuth(conn, out, auth, authCommand(conn, out, confirm)),
		secretsCommand(conn, out, confirm),
		kvCommand(conn, out, in),
		databaseCommand(conn, out),
		policyCommand(conn, out, in, options.CheckPolicy),
		auditCommand(conn, out, in, options.Audit),
		quotaCommand(conn, out, in),
		namespaceCommand(conn, out, confirm),
		operatorCommand(conn, out, in, confirm, rep, options.RootRequests, options.ClockRequests),
		importCommand(conn, out, options.ImportAPI),
		pathHelpCommand(conn, out),
		printCommand(conn, out),
		versionCommand(out, options.Version),
		completionCommand(out),
		manCommand(out))
	add("other", options.Commands...)
	root.AddCommand(oldCommands(conn, out, in, confirm, rep)...)
}

// helpOnCommands makes "help WORDS..." refuse words that are not a command.
func helpOnCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help := subcommand(root, "help")
	help.Run = nil
	help.RunE = func(_ *cobra.Command, words []string) error {
		cmd, rest, err := root.Find(words)
		if err != nil || len(rest) > 0 {
			return group(cmd, rest)
		}
		cmd.InitDefaultHelpFlag()
		return cmd.Help()
	}
}

// group is the RunE of a command that only has subcommands.
func group(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		cmd.SetOut(cmd.ErrOrStderr())
		return errors.Join(cmd.Help(), exitCode(exitLocal))
	}
	if hint := instead(cmd.CommandPath(), args[0]); hint != "" {
		return usagef("Leasehold does not have Vault's command %s. %s", quote(args[0]), hint)
	}
	message := "Unknown command " + quote(args[0]) + " for " + quote(cmd.CommandPath()) + "."
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		message += " Did you mean " + quote(near[0]) + "?"
	}
	return usagef("%s", message)
}

// newGroup makes a command that only has subcommands.
func newGroup(use, short, long, example string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Long: long, Example: example, RunE: group}
	cmd.AddCommand(commands...)
	return cmd
}
