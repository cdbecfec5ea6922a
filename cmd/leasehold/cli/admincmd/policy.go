package admincmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func policyCommand(
	conn *kit.Connection, out *kit.Output, in *kit.Input, checkPolicy func(text string) (warnings []string, err error),
) *cobra.Command {
	return kit.NewGroup("policy", "Write, read, list, delete and format policies",
		`A policy says what a token may do. It is written in Vault's language, as HCL or JSON.`,
		`  leasehold policy write app app.hcl
  leasehold policy list`,
		policyWriteCommand(conn, out, in), policyReadCommand(conn, out), policyListCommand(conn, out), policyDeleteCommand(conn, out),
		policyFmtCommand(out, checkPolicy))
}

var policyArg = kit.OneArg("which policy?")

func policyWriteCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "write NAME FILE",
		Short: "Create or replace a policy",
		Long: `Creates or replaces a policy from a file; - is standard input. It applies at once, also to existing
tokens. A policy with a deny that can never match is refused.`,
		Example: `  leasehold policy write app app.hcl
  echo 'path "lease/*" { capabilities = ["update"] }' | leasehold policy write app -`,
	}

	var options client.PolicyOptions
	cmd.Flags().BoolVar(&options.AllowSlashes, "allow-slashes", false, "let the values of templates contain /")
	cmd.Flags().BoolVar(&options.AllowWildcards, "allow-wildcards", false, "let * and + in the values of templates act as wildcards")

	want := kit.Args{Min: 2, Max: 2, Hint: "give the policy's name and a file."}
	cmd.RunE = conn.WithArgs(want, func(cmd *cobra.Command, c *client.Client, args []string) error {
		// The server stores the names of policies in lower case, so the messages show them like that too.
		name := strings.ToLower(kit.CleanPath(args[0]))

		read := in.ReadStdin
		if args[1] != "-" {
			read = func() (string, error) { return kit.ReadFile(args[1]) }
		}
		text, err := read()
		if err != nil {
			return err
		}

		written, err := c.WritePolicyWith(cmd.Context(), name, text, options)
		if err != nil {
			return kit.Failed(err, "uploading policy %s", name)
		}

		out.Warn(written.Warnings)
		out.Success("Success! Uploaded policy: %s", name)
		return nil
	})
	return cmd
}

func policyReadCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "read NAME",
		Short:   "Print a policy",
		Long:    `Prints the text of a policy as it was written.`,
		Example: `  leasehold policy read app > app.hcl`,
	}

	cmd.RunE = conn.AtPath(policyArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		name = strings.ToLower(name)
		policy, err := c.Policy(cmd.Context(), name)
		if client.CodeOf(err) == client.NotFound {
			fmt.Fprintf(out.Stderr, "No policy named: %s\n", name)
			return kit.ExitCode(kit.ExitServer)
		}
		if err != nil {
			return kit.Failed(err, "reading policy named %s", name)
		}

		if policy.WrapInfo != nil {
			return out.Secret(policy.Raw())
		}
		if out.Format() != kit.FormatTable {
			return out.Value(struct {
				Policy string `json:"policy"`
				client.PolicyOptions
			}{policy.Data.Policy, client.PolicyOptions{AllowSlashes: policy.Data.AllowSlashes, AllowWildcards: policy.Data.AllowWildcards}})
		}
		fmt.Fprintln(out.Stdout, strings.TrimSpace(policy.Data.Policy))
		return nil
	})
	return cmd
}

func policyListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the policies",
		Long:    `Lists the names of the policies, including the built-in ones.`,
		Example: `  leasehold policy list`,
	}

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		policies, err := c.Policies(cmd.Context())
		if err != nil {
			return kit.Failed(err, "listing policies")
		}
		if policies.WrapInfo != nil {
			return out.Secret(policies.Raw())
		}
		return out.Keys(policies.Data.Keys, "")
	})
	return cmd
}

func policyDeleteCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a policy",
		Long:    `Deletes a policy. Tokens that have it lose the rights that it granted.`,
		Example: `  leasehold policy delete app`,
	}

	cmd.RunE = conn.AtPath(policyArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		name = strings.ToLower(name)
		c, result := out.WatchOutcome(c)
		if err := c.DeletePolicy(cmd.Context(), name); err != nil {
			return kit.Failed(err, "deleting policy %s", name)
		}

		return result.ReportRemoval("Success! Deleted policy: %s",
			"Nothing was deleted: there is no policy %s.", name)
	})
	return cmd
}
