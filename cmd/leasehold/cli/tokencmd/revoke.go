package tokencmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

func tokenRevokeCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var self, accessor, preview bool
	var mode string
	cmd := &cobra.Command{
		Use:   "revoke [TOKEN | -self | -accessor ACCESSOR]",
		Short: "Revoke a token, its children and all their leases",
		Long: `Revokes a token, its children, and every lease that any of them took. With -mode=orphan the children
are kept, without a parent. With -mode=path the argument is a path, and all tokens created through
it are revoked. -preview shows what would be revoked. A token or an accessor leads to its namespace,
if that is below yours and you may make the call there.

The credentials of the leases are destroyed in the background. After a leak, use this instead, which
waits for them and fails if one is left: leasehold lease revoke -sync -search -accessor=ACCESSOR`,
		Example: `  leasehold token revoke -self
  leasehold token revoke -accessor 9793c9b3-e04a-46f3-e7b8-748d7da248da
  leasehold token revoke -mode=orphan hvs.example
  leasehold token revoke -mode=path auth/token/create`,
	}

	cmd.Flags().BoolVar(&self, "self", false, "revoke your own token")
	cmd.Flags().BoolVar(&accessor, "accessor", false, "the argument is an accessor")
	cmd.Flags().StringVar(&mode, "mode", "", "orphan or path")
	revocation.PreviewFlag(cmd, &preview)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if err := checkRevoke(args, self, accessor, mode); err != nil {
			return err
		}

		if preview {
			return previewToken(cmd.Context(), c, out, args, self, accessor, mode)
		}

		var err error
		var done client.Revoked
		ctx := cmd.Context()
		switch {
		case self:
			done, err = c.RevokeTokens(ctx, client.OwnToken, "")
		case accessor:
			done, err = c.RevokeTokens(ctx, client.TokenOfAccessor, args[0])
		case mode == "orphan":
			done, err = c.RevokeTokens(ctx, client.TokenAlone, args[0])
		case mode == "path":
			done, err = c.RevokeTokens(ctx, client.TokensOfPath, kit.CleanPath(args[0]))
		default:
			done, err = c.RevokeTokens(ctx, client.TokenWithChildren, args[0])
		}
		if err != nil {
			return kit.Failed(err, "revoking token")
		}

		switch {
		case done.Leases != 0:
		case !self && !accessor && mode != "path" && accessorForm().MatchString(strings.TrimSpace(args[0])):
			return kit.Failed(kit.Missed("nothing was revoked: this is an accessor, not a token", "adding -accessor"), "revoking token")
		case !self && mode != "path" && lease.CheckID(strings.TrimSpace(args[0])) == nil:
			missed := kit.Missed("nothing was revoked: this is a lease ID, not a token", `"leasehold lease revoke"`)
			return kit.Failed(missed, "revoking token")
		default:
			fmt.Fprintln(out.Stderr, "Nothing was revoked: there is no such token.")
			return nil
		}

		out.Success("Success! Revoked token (if it existed)")
		explainUnfinished(out, done)
		return nil
	})
	return cmd
}

// explainUnfinished says that credentials are still being destroyed, if the token had anything that depended on it.
func explainUnfinished(out *kit.Output, done client.Revoked) {
	if done.Warning != "" {
		out.Warn([]string{done.Warning})
	}
	if done.Job == "" {
		return
	}

	fmt.Fprintln(out.Stderr, "What depended on it has ended, but any credentials are still being destroyed, and may work until then.")
	out.Suggestf("An operator, with sudo on sys/leases/jobs/*, can wait for that: leasehold lease jobs -follow %s", done.Job)
}

// checkRevoke checks the arguments and flags of "token revoke": there must be one target, and no flags that contradict each other.
func checkRevoke(args []string, self, accessor bool, mode string) error {
	clash := func(one, other string) error {
		return kit.Usagef("Cannot use %s with %s!", one, other)
	}
	if mode != "" && mode != "orphan" && mode != "path" {
		return kit.Usagef("Invalid mode: %s. Use orphan or path.", kit.Quote(mode))
	}

	// An argument that is empty after CleanPath, such as "/", counts as missing.
	want := kit.Args{Min: 1, Max: 1, Or: "-self"}
	if self {
		want = kit.Args{With: "-self"}
	} else if len(args) == 1 && kit.CleanPath(args[0]) == "" {
		args = nil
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

// previewToken shows what revoking a token would end. The flags are those of "token revoke".
func previewToken(ctx context.Context, c *client.Client, out *kit.Output, args []string, self, accessor bool, mode string) error {
	switch {
	case mode == "orphan":
		return kit.Usagef("There is no preview for -mode=orphan.")
	case mode == "path":
		return revocation.Preview(ctx, c, out, client.Search{Prefix: kit.CleanPath(args[0])})
	case accessor:
		// A preview covers one namespace, so it is made in that of the token. It can also tell of a token that a lookup does not find.
		if found, err := c.WithWrapTTL(0).LookupAccessor(ctx, args[0]); err == nil {
			c = c.WithNamespace(found.Data.NamespacePath)
		}
		return revocation.Preview(ctx, c, out, client.Search{Accessor: args[0]})
	}

	// A preview finds a token by its accessor, so the token has to be looked up first.
	look := c.LookupSelf
	if !self {
		look = func(ctx context.Context) (*client.Envelope[client.TokenLookup], error) {
			return c.LookupToken(ctx, args[0])
		}
	}
	found, err := look(ctx)
	if err != nil {
		return kit.Failed(err, "looking up the token")
	}

	return revocation.Preview(ctx, c.WithNamespace(found.Data.NamespacePath), out, client.Search{Accessor: found.Data.Accessor})
}

// accessorForm matches an accessor, which ends in the ID of its namespace unless that is the root.
var accessorForm = lazy.Regexp(`^[A-Za-z0-9]{24}(\.\w+)?$`)
