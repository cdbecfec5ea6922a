package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

// oldCommands are the deprecated commands of early Vault versions, which old scripts still use. They are hidden in
// help; each names its replacement.
func oldCommands(conn *connection, out *output, in *input, confirm confirmFunc, rep *reporter) []*cobra.Command {
	old := []*cobra.Command{oldRenewCommand(conn, out), oldRevokeCommand(conn, out, confirm), oldPoliciesCommand(conn, out), oldTokenRenewCommand(conn, out)}
	for _, o := range []struct {
		name string
		now  *cobra.Command
		is   string // the replacement
	}{
		{"audit-disable", auditDisableCommand(conn, out), "audit disable"},
		{"audit-enable", auditEnableCommand(conn, out, in), "audit enable"},
		{"audit-list", auditListCommand(conn, out), "audit list"},
		{"auth-enable", authEnableCommand(conn, out), "auth enable"},
		{"auth-disable", authDisableCommand(conn, out, confirm), "auth disable"},
		{"capabilities", tokenCapabilitiesCommand(conn, out), "token capabilities"},
		{"init", operatorInitCommand(conn, out, rep), "operator init"},
		{"key-status", keyStatusCommand(conn, out), "operator key-status"},
		{"mount", secretsEnableCommand(conn, out), "secrets enable"},
		{"mounts", secretsListCommand(conn, out), "secrets list"},
		{"mount-tune", secretsTuneCommand(conn, out), "secrets tune"},
		{"policy-delete", policyDeleteCommand(conn, out), "policy delete"},
		{"policy-write", policyWriteCommand(conn, out, in), "policy write"},
		{"remount", secretsMoveCommand(conn, out), "secrets move"},
		{"seal", sealCommand(conn, out), "operator seal"},
		{"step-down", stepDownCommand(conn, out), "operator step-down"},
		{"token-create", tokenCreateCommand(conn, out), "token create"},
		{"token-lookup", tokenLookupCommand(conn, out), "token lookup"},
		{"token-revoke", tokenRevokeCommand(conn, out), "token revoke"},
		{"unmount", secretsDisableCommand(conn, out, confirm), "secrets disable"},
		{"unseal", unsealCommand(conn, out, in), "operator unseal"},
	} {
		_, arguments, _ := strings.Cut(o.now.Use, " ")
		o.now.Use = strings.TrimSpace(o.name + " " + arguments)
		o.now.Short += " (the older spelling of \"" + o.is + "\")"
		old = append(old, o.now)
	}
	for _, cmd := range old {
		cmd.Hidden = true
	}
	return old
}

func oldRenewCommand(conn *connection, out *output) *cobra.Command {
	var increment seconds
	cmd := &cobra.Command{
		Use:     "renew ID [INCREMENT]",
		Short:   "Renew a lease (the older spelling of \"lease renew\")",
		Example: `  leasehold renew hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2 3600`,
	}
	incrementFlag(cmd, &increment)
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		args, err := secondIncrement(args, &increment)
		if err != nil {
			return err
		}
		id, err := idArg.First(args)
		if err != nil {
			return err
		}
		return renewLease(cmd, c, out, id, increment.duration())
	})
	return out.fieldFlag(cmd)
}

// secondIncrement parses the increment, which may also be the second argument.
func secondIncrement(args []string, increment *seconds) ([]string, error) {
	if len(args) != 2 {
		return args, nil
	}
	if err := increment.Set(args[1]); err != nil {
		return nil, usagef("%s", sentence("the increment "+err.Error()))
	}
	return args[:1], nil
}

func oldTokenRenewCommand(conn *connection, out *output) *cobra.Command {
	cmd := tokenRenewCommand(conn, out)
	cmd.Use = "token-renew [TOKEN] [INCREMENT]"
	cmd.Short += " (the older spelling of \"token renew\")"
	now := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var increment seconds
		args, err := secondIncrement(args, &increment)
		if err != nil {
			return err
		}
		if increment != 0 {
			if err := cmd.Flags().Set("increment", increment.wire()); err != nil {
				return err
			}
		}
		return now(cmd, args)
	}
	return cmd
}

func oldRevokeCommand(conn *connection, out *output, confirm confirmFunc) *cobra.Command {
	var flags revokeFlags
	cmd := &cobra.Command{
		Use:   "revoke ID | revoke -prefix PREFIX",
		Short: "Revoke leases (the older spelling of \"lease revoke\")",
		Example: `  leasehold revoke hooks/creds/ci/0YC32hlVYSVDUMa6WYISNrZ2
  leasehold revoke -prefix hooks/creds/ci`,
	}
	flags.register(cmd)
	cmd.RunE = revokeRunE(conn, out, confirm, &flags)
	return cmd
}

// oldPoliciesCommand lists the policies, or prints one of them.
func oldPoliciesCommand(conn *connection, out *output) *cobra.Command {
	list, read := policyListCommand(conn, out), policyReadCommand(conn, out)
	return &cobra.Command{
		Use:     "policies [NAME]",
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

// tokenSigns are the current and former prefixes of tokens.
var tokenSigns = [...]string{"lhs.", "hvs.", "hvb.", "hvr.", "s.", "b.", "r."}

// oldAuth gives the group "auth" its behavior from before there was "login": "auth -methods" lists the methods, "auth
// TOKEN" and "auth -method=userpass username=ann" log in.
func oldAuth(conn *connection, out *output, auth *authenticator, methods *cobra.Command) *cobra.Command {
	login, list := loginCommand(conn, out, auth), authListCommand(conn, out)
	methods.Flags().AddFlagSet(login.Flags())
	listed := methods.Flags().Bool("methods", false, "list the auth methods: the older spelling of \"auth list\"")
	for _, name := range [...]string{"method", "path", "no-store", "no-print", "token-only", "field", "methods"} {
		_ = methods.Flags().MarkHidden(name) // cannot fail: all were added above
	}
	methods.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *listed:
			return list.RunE(cmd, args)
		case cmd.Flags().Changed("method") || looksLikeToken(args):
			return login.RunE(cmd, args)
		}
		return group(cmd, args)
	}
	return methods
}

// looksLikeToken distinguishes a token from the name of an unknown command.
func looksLikeToken(args []string) bool {
	if len(args) != 1 {
		return false
	}
	if args[0] == "-" || strings.HasPrefix(args[0], "token=") {
		return true
	}
	for _, sign := range tokenSigns {
		if rest, ok := strings.CutPrefix(args[0], sign); ok && rest != "" {
			return true
		}
	}
	return len(args[0]) == 36 && strings.Count(args[0], "-") == 4 // a UUID, the format of the first tokens
}
