package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func tokenCommand(conn *connection, out *output) *cobra.Command {
	return newGroup("token", "Create, look up, renew and revoke tokens, and show their capabilities",
		`A token authorizes requests. When a token ends, so do its child tokens and all their leases.`,
		`  leasehold token create -ttl=1h -policy=app
  leasehold token lookup
  leasehold token revoke -self`,
		tokenCreateCommand(conn, out), tokenLookupCommand(conn, out), tokenCapabilitiesCommand(conn, out), tokenRenewCommand(conn, out),
		tokenRevokeCommand(conn, out))
}

// createFlags are the flags of "token create" that are not copied to the request unchanged.
type createFlags struct {
	ttl, explicitMaxTTL, period seconds
	metadata                    []string
	role                        string
	orphan, renewable           bool
}

func tokenCreateCommand(conn *connection, out *output) *cobra.Command {
	var flags createFlags
	var ask client.TokenCreateRequest
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a token",
		Long: `Creates a child of your token, or with -orphan one that outlives it. Without -policy the child gets
its parent's policies.`,
		Example: `  leasehold token create -ttl=1h -policy=app
  leasehold token create -orphan -period=24h -display-name=nightly
  leasehold token create -field=token -use-limit=1`,
	}
	set := cmd.Flags()
	set.StringArrayVar(&ask.Policies, "policy", nil, "policy of the token; may be repeated")
	set.Var(&flags.ttl, "ttl", "initial TTL: 3600, 30m, 1h")
	set.Var(&flags.explicitMaxTTL, "explicit-max-ttl", "maximum lifetime, whether renewed or not")
	set.Var(&flags.period, "period", "lifetime that each renewal grants, with no overall limit")
	set.IntVar(&ask.NumUses, "use-limit", 0, "number of requests that it can make; 0 means no limit")
	set.StringVar(&ask.DisplayName, "display-name", "", "name shown in logs")
	set.StringArrayVar(&flags.metadata, "metadata", nil, "key=value to store with it; may be repeated")
	set.StringVar(&flags.role, "role", "", "token role to create it with")
	set.StringVar(&ask.ID, "id", "", "use this as the token instead of a random one (needs sudo)")
	set.StringVar(&ask.Type, "type", "service", "type of the token")
	set.StringVar(&ask.EntityAlias, "entity-alias", "", "entity alias (accepted for compatibility)")
	set.BoolVar(&flags.orphan, "orphan", false, "create it without a parent, so that it outlives your own token")
	set.BoolVar(&flags.renewable, "renewable", true, "whether it can be renewed")
	set.BoolVar(&ask.NoDefaultPolicy, "no-default-policy", false, "do not attach the policy \"default\"")
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		return createToken(cmd, c, out, flags, ask)
	})
	return out.fieldFlag(cmd)
}

func createToken(cmd *cobra.Command, c *client.Client, out *output, flags createFlags, ask client.TokenCreateRequest) error {
	ask.TTL, ask.ExplicitMaxTTL, ask.Period = flags.ttl.wire(), flags.explicitMaxTTL.wire(), flags.period.wire()
	ask.Renewable = &flags.renewable
	for _, pair := range flags.metadata {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return usagef("The metadata %s is not of the form key=value.", quote(pair))
		}
		if ask.Metadata == nil {
			ask.Metadata = map[string]string{}
		}
		ask.Metadata[key] = value
	}
	var made *client.Secret
	var err error
	switch ctx := cmd.Context(); {
	case flags.role != "":
		made, err = c.CreateRoleToken(ctx, flags.role, ask)
	case flags.orphan:
		made, err = c.CreateOrphanToken(ctx, ask)
	default:
		made, err = c.CreateToken(ctx, ask)
	}
	if err != nil {
		return failed(err, "creating token")
	}
	return out.secret(made.Raw())
}

// tokenArg describes the argument of a command that acts on the caller's own token if there is none.
func tokenArg(accessor bool) Args {
	if accessor {
		return Args{Min: 1, Max: 1, With: "-accessor"}
	}
	return Args{Max: 1}
}

func tokenLookupCommand(conn *connection, out *output) *cobra.Command {
	var accessor bool
	cmd := &cobra.Command{
		Use:   "lookup [TOKEN | -accessor ACCESSOR]",
		Short: "Show a token; without an argument, your own",
		Long: `Shows a token's policies and how long it lives. Without an argument it shows your own token; with
-accessor the argument is an accessor, and the token itself is not revealed.`,
		Example: `  leasehold token lookup
  leasehold token lookup -field=ttl
  leasehold token lookup -accessor 9793c9b3-e04a-46f3-e7b8-748d7da248da`,
	}
	cmd.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var found *client.Envelope[client.TokenLookup]
		token, err := tokenArg(accessor).First(args)
		if err != nil {
			return err
		}
		switch ctx := cmd.Context(); {
		case accessor:
			found, err = c.LookupAccessor(ctx, token)
		case len(args) == 1:
			found, err = c.LookupToken(ctx, token)
		default:
			found, err = c.LookupSelf(ctx)
		}
		if err != nil {
			return failed(err, "looking up token")
		}
		return out.secret(found.Raw())
	})
	return out.fieldFlag(cmd)
}

func tokenRenewCommand(conn *connection, out *output) *cobra.Command {
	var increment seconds
	var accessor bool
	cmd := &cobra.Command{
		Use:   "renew [TOKEN | -accessor ACCESSOR]",
		Short: "Renew a token; without an argument, your own",
		Long: `Renews a token so that it expires -increment from now, or without -increment, after its original
TTL. The response shows the TTL that was granted.`,
		Example: `  leasehold token renew
  leasehold token renew -increment=30m
  leasehold token renew -accessor 9793c9b3-e04a-46f3-e7b8-748d7da248da`,
	}
	incrementFlag(cmd, &increment)
	cmd.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var renewed *client.Secret
		token, err := tokenArg(accessor).First(args)
		if err != nil {
			return err
		}
		switch ctx, increment := cmd.Context(), increment.duration(); {
		case accessor:
			renewed, err = c.RenewAccessor(ctx, token, increment)
		case len(args) == 1:
			renewed, err = c.RenewToken(ctx, token, increment)
		default:
			renewed, err = c.RenewSelf(ctx, increment)
		}
		if err != nil {
			return failed(err, "renewing token")
		}
		return out.secret(renewed.Raw())
	})
	return out.fieldFlag(cmd)
}

func tokenRevokeCommand(conn *connection, out *output) *cobra.Command {
	var self, accessor, preview bool
	var mode string
	cmd := &cobra.Command{
		Use:   "revoke [TOKEN | -self | -accessor ACCESSOR]",
		Short: "Revoke a token, its children and all their leases",
		Long: `Revokes a token, its children, and every lease that any of them took. With -mode=orphan the children
are kept, without a parent. With -mode=path the argument is a path, and all tokens created through
it are revoked. -preview shows what would be revoked.`,
		Example: `  leasehold token revoke -self
  leasehold token revoke -accessor 9793c9b3-e04a-46f3-e7b8-748d7da248da
  leasehold token revoke -mode=orphan hvs.example
  leasehold token revoke -mode=path auth/token/create`,
	}
	cmd.Flags().BoolVar(&self, "self", false, "revoke your own token")
	cmd.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	cmd.Flags().StringVar(&mode, "mode", "", "orphan or path")
	previewFlag(cmd, &preview)
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if err := checkRevoke(args, self, accessor, mode); err != nil {
			return err
		}
		if preview {
			return previewToken(cmd.Context(), c, out, args, self, accessor, mode)
		}
		var err error
		var done client.Revoked
		switch ctx := cmd.Context(); {
		case self:
			err = c.RevokeSelf(ctx)
		case accessor:
			done, err = c.RevokeTokens(ctx, client.TokenOfAccessor, args[0])
		case mode == "orphan":
			done, err = c.RevokeTokens(ctx, client.TokenAlone, args[0])
		case mode == "path":
			done, err = c.RevokeTokens(ctx, client.TokensOfPath, cleanPath(args[0]))
		default:
			done, err = c.RevokeTokens(ctx, client.TokenWithChildren, args[0])
		}
		if err != nil {
			return failed(err, "revoking token")
		}
		if !self && done.Leases == 0 {
			fmt.Fprintln(out.stderr, "Nothing was revoked: there is no such token.")
			return nil
		}
		out.success("Success! Revoked token (if it existed)")
		return nil
	})
	return cmd
}

// checkRevoke refuses contradictory flags.
func checkRevoke(args []string, self, accessor bool, mode string) error {
	clash := func(one, other string) error {
		return usagef("Cannot use %s with %s!", one, other)
	}
	if mode != "" && mode != "orphan" && mode != "path" {
		return usagef("Invalid mode: %s. Use orphan or path.", quote(mode))
	}
	want := Args{Min: 1, Max: 1, Or: "-self"}
	if self {
		want = Args{With: "-self"}
	} else if len(args) == 1 && cleanPath(args[0]) == "" {
		args = nil // an empty path would cover every token
	}
	switch err := want.Check(args); {
	case err != nil:
		return err
	case self && accessor:
		return clash("-self", "-accessor")
	case self && mode != "":
		return clash("-self", "-mode")
	case accessor && mode != "":
		return clash("-accessor", fmt.Sprintf("-mode=%s", mode))
	}
	return nil
}
