package admincmd

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// OldCommands returns the hidden commands of early Vault versions.
func OldCommands(conn *kit.Connection, out *kit.Output, in *kit.Input, confirm kit.ConfirmFunc) []*cobra.Command {
	return []*cobra.Command{
		kit.Renamed(auditDisableCommand(conn, out), "audit-disable", "audit disable"),
		kit.Renamed(auditEnableCommand(conn, out, in), "audit-enable", "audit enable"),
		kit.Renamed(auditListCommand(conn, out), "audit-list", "audit list"),
		kit.Renamed(authEnableCommand(conn, out), "auth-enable", "auth enable"),
		kit.Renamed(authDisableCommand(conn, out, confirm), "auth-disable", "auth disable"),
		kit.Renamed(secretsEnableCommand(conn, out), "mount", "secrets enable"),
		kit.Renamed(secretsListCommand(conn, out), "mounts", "secrets list"),
		kit.Renamed(secretsTuneCommand(conn, out), "mount-tune", "secrets tune"),
		kit.Renamed(secretsMoveCommand(conn, out), "remount", "secrets move"),
		kit.Renamed(secretsDisableCommand(conn, out, confirm), "unmount", "secrets disable"),
		kit.Renamed(policyDeleteCommand(conn, out), "policy-delete", "policy delete"),
		kit.Renamed(policyWriteCommand(conn, out, in), "policy-write", "policy write"),
		oldPoliciesCommand(conn, out),
	}
}

// oldPoliciesCommand lists the policies, or prints one of them.
func oldPoliciesCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	list, read := policyListCommand(conn, out), policyReadCommand(conn, out)
	return &cobra.Command{
		Use:     "policies [NAME]",
		Hidden:  true,
		Short:   "List the policies, or print one (the older spelling of \"policy list\" and \"policy read\")",
		Example: "  leasehold policies\n  leasehold policies app",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return list.RunE(cmd, args)
			}
			return read.RunE(cmd, args)
		},
	}
}

// tokenPrefixes are the prefixes of Leasehold's tokens, and the current and former ones of Vault's.
var tokenPrefixes = [...]string{"lhs.", "hvs.", "hvb.", "hvr.", "s.", "b.", "r."}

// oldAuth gives methods, the group "auth", the behavior that it had in Vault before there was "login": "auth -methods" lists the methods,
// and "auth TOKEN" and "auth -method=userpass username=ann" log in. It returns methods.
func oldAuth(conn *kit.Connection, out *kit.Output, login, methods *cobra.Command) *cobra.Command {
	list := authListCommand(conn, out)

	// The group takes the flags of "login", but does not show them in its help.
	methods.Flags().AddFlagSet(login.Flags())
	listed := methods.Flags().Bool("methods", false, "list the auth methods: the older spelling of \"auth list\"")
	methods.Flags().VisitAll(func(flag *pflag.Flag) { flag.Hidden = true })

	methods.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *listed:
			return list.RunE(cmd, args)
		case cmd.Flags().Changed("method") || looksLikeToken(args):
			return login.RunE(cmd, args)
		}
		return kit.Group(cmd, args)
	}
	return methods
}

// looksLikeToken reports whether the arguments of "auth" are a token, or "-" for one on standard input, rather than the name of an unknown
// command.
func looksLikeToken(args []string) bool {
	if len(args) != 1 {
		return false
	}
	if args[0] == "-" || strings.HasPrefix(args[0], "token=") {
		return true
	}

	for _, prefix := range tokenPrefixes {
		if rest, ok := strings.CutPrefix(args[0], prefix); ok && rest != "" {
			return true
		}
	}

	// The tokens of the earliest Vault versions were UUIDs.
	return len(args[0]) == 36 && strings.Count(args[0], "-") == 4
}
