// Package tokencmd has the commands below "token", and "print token".
package tokencmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// Command returns "token" with its subcommands.
func Command(conn *kit.Connection, out *kit.Output) *cobra.Command {
	return kit.NewGroup("token", "Create, look up, renew and revoke tokens, and show their capabilities",
		`A token authorizes requests. When a token ends, so do its child tokens and all their leases.`,
		`  leasehold token create -ttl=1h -policy=app
  leasehold token lookup
  leasehold token revoke -self`,
		tokenCreateCommand(conn, out), tokenLookupCommand(conn, out), tokenCapabilitiesCommand(conn, out), tokenRenewCommand(conn, out),
		tokenRevokeCommand(conn, out))
}

// createFlags are the flags of "token create" that are not copied to the request unchanged.
type createFlags struct {
	ttl, explicitMaxTTL, period kit.Seconds
	metadata                    []string // each as key=value
	role                        string
	orphan, renewable           bool
}

func tokenCreateCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var flags createFlags
	var request client.TokenCreateRequest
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
	set.StringArrayVar(&request.Policies, "policy", nil, "policy of the token; may be repeated")
	set.Var(&flags.ttl, "ttl", "initial TTL: 3600, 30m, 1h")
	set.Var(&flags.explicitMaxTTL, "explicit-max-ttl", "maximum lifetime, whether renewed or not")
	set.Var(&flags.period, "period", "lifetime that each renewal grants, with no overall limit")
	set.IntVar(&request.NumUses, "use-limit", 0, "number of requests that it can make; 0 means no limit")
	set.StringVar(&request.DisplayName, "display-name", "", "name shown in logs")
	set.StringArrayVar(&flags.metadata, "metadata", nil, "key=value to store with it; may be repeated")
	set.StringVar(&flags.role, "role", "", "token role to create it with")
	set.StringVar(&request.ID, "id", "", "use this as the token instead of a random one (needs sudo)")
	set.StringVar(&request.Type, "type", "service", "type of the token")
	set.StringVar(&request.EntityAlias, "entity-alias", "", "entity alias (accepted for compatibility)")
	set.BoolVar(&flags.orphan, "orphan", false, "create it without a parent, so that it outlives your own token")
	set.BoolVar(&flags.renewable, "renewable", true, "whether it can be renewed")
	set.BoolVar(&request.NoDefaultPolicy, "no-default-policy", false, "do not attach the policy \"default\"")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		return createToken(cmd, c, out, flags, request)
	})
	return out.FieldFlag(cmd)
}

// createToken completes a request from the flags, sends it, and prints the new token.
func createToken(cmd *cobra.Command, c *client.Client, out *kit.Output, flags createFlags, request client.TokenCreateRequest) error {
	request.TTL, request.ExplicitMaxTTL, request.Period = flags.ttl.Wire(), flags.explicitMaxTTL.Wire(), flags.period.Wire()
	request.Renewable = &flags.renewable

	// The server would take a list for one name, of a policy that does not exist yet.
	for _, name := range request.Policies {
		if strings.Contains(name, ",") {
			return kit.Usagef("%q would be the name of one policy: for several, repeat -policy.", name)
		}
	}

	for _, pair := range flags.metadata {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return kit.Usagef("The metadata %s is not of the form key=value.", kit.Quote(pair))
		}
		if request.Metadata == nil {
			request.Metadata = map[string]string{}
		}
		request.Metadata[key] = value
	}

	// Each way to create a token has its own path.
	var made *client.Secret
	var err error
	ctx := cmd.Context()
	switch {
	case flags.role != "":
		request.NoParent = flags.orphan
		made, err = c.CreateRoleToken(ctx, flags.role, request)
	case flags.orphan:
		made, err = c.CreateOrphanToken(ctx, request)
	default:
		made, err = c.CreateToken(ctx, request)
	}
	if err != nil {
		return kit.Failed(err, "creating token")
	}

	// Even a script that reads one field must learn of a misspelt policy or a capped TTL. In all other cases Secret prints the warnings, or
	// they are part of the JSON or YAML.
	if out.Field != "" && !kit.IsTerminal(out.Stderr) {
		out.Warn(made.Warnings)
	}
	return out.Secret(made.Raw())
}

// tokenArg describes the argument of "token lookup" and "token renew". It is required only with -accessor: without an argument, they act on
// the caller's own token.
func tokenArg(accessor bool) kit.Args {
	if accessor {
		return kit.Args{Min: 1, Max: 1, With: "-accessor"}
	}
	return kit.Args{Max: 1}
}

func tokenLookupCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var accessor bool
	cmd := &cobra.Command{
		Use:   "lookup [TOKEN | -accessor ACCESSOR]",
		Short: "Show a token; without an argument, your own",
		Long: `Shows a token's policies, when it expires, until when it can be renewed at most (max_expire_time),
and which limit decides that. A role's limit is that of the last renewal. Without an argument it
shows your own token; with -accessor the argument is an accessor, and the token itself is not
revealed.`,
		Example: `  leasehold token lookup
  leasehold token lookup -field=ttl
  leasehold token lookup -accessor 9793c9b3-e04a-46f3-e7b8-748d7da248da`,
	}

	cmd.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var found *client.Envelope[client.TokenLookup]
		err := tokenArg(accessor).Check(args)
		if err != nil {
			return err
		}

		ctx := cmd.Context()
		switch {
		case accessor:
			found, err = c.LookupAccessor(ctx, strings.TrimSpace(args[0]))
		case len(args) == 1:
			found, err = c.LookupToken(ctx, strings.TrimSpace(args[0]))
		default:
			found, err = c.LookupSelf(ctx)
		}
		if err != nil {
			return kit.Failed(err, "looking up token")
		}
		return out.Secret(found.Raw())
	})
	return out.FieldFlag(cmd)
}

func tokenRenewCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var increment kit.Seconds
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

	kit.IncrementFlag(cmd, &increment)
	cmd.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var renewed *client.Secret
		err := tokenArg(accessor).Check(args)
		if err != nil {
			return err
		}

		ctx := cmd.Context()
		switch {
		case accessor:
			renewed, err = c.RenewAccessor(ctx, strings.TrimSpace(args[0]), increment.Duration())
		case len(args) == 1:
			renewed, err = c.RenewToken(ctx, strings.TrimSpace(args[0]), increment.Duration())
		default:
			renewed, err = c.RenewSelf(ctx, increment.Duration())
		}
		if err != nil {
			return kit.Failed(err, "renewing token")
		}
		return out.Secret(renewed.Raw())
	})
	return out.FieldFlag(cmd)
}
