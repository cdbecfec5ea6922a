package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
)

func policyCommand(conn *connection, out *output, in *input, checkPolicy func(text string) (warnings []string, err error)) *cobra.Command {
	return newGroup("policy", "Write, read, list, delete and format policies",
		`A policy says what a token may do. It is written in Vault's language, as HCL or JSON.`,
		`  leasehold policy write app app.hcl
  leasehold policy list`,
		policyWriteCommand(conn, out, in), policyReadCommand(conn, out), policyListCommand(conn, out), policyDeleteCommand(conn, out),
		policyFmtCommand(out, checkPolicy))
}

var policyArg = OneArg("which policy?")

func policyWriteCommand(conn *connection, out *output, in *input) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "write NAME FILE",
		Short: "Create or replace a policy",
		Long: `Creates or replaces a policy from a file; - is standard input. It applies at once, also to existing
tokens. The command warns about misleading rules, such as a deny that never applies.`,
		Example: `  leasehold policy write app app.hcl
  echo 'path "lease/*" { capabilities = ["update"] }' | leasehold policy write app -`,
	}
	var options client.PolicyOptions
	cmd.Flags().BoolVar(&options.AllowSlashes, "allow-slashes", false, "let the values of templates contain /")
	cmd.Flags().BoolVar(&options.AllowWildcards, "allow-wildcards", false, "let * and + in the values of templates act as wildcards")
	want := Args{Min: 2, Max: 2, Hint: "give the policy's name and a file."}
	cmd.RunE = conn.withArgs(want, func(cmd *cobra.Command, c *client.Client, args []string) error {
		name := strings.ToLower(cleanPath(args[0]))
		read := in.readStdin
		if args[1] != "-" {
			read = func() (string, error) { return readFile(args[1]) }
		}
		text, err := read()
		if err != nil {
			return err
		}
		written, err := c.WritePolicyWith(cmd.Context(), name, text, options)
		if err != nil {
			return failed(err, "uploading policy %s", name)
		}
		out.warn(written.Warnings)
		out.success("Success! Uploaded policy: %s", name)
		return nil
	})
	return cmd
}

func policyReadCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "read NAME",
		Short:   "Print a policy",
		Long:    `Prints the text of a policy as it was written.`,
		Example: `  leasehold policy read app > app.hcl`,
	}
	cmd.RunE = conn.atPath(policyArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		name = strings.ToLower(name)
		policy, err := c.Policy(cmd.Context(), name)
		if client.CodeOf(err) == client.NotFound {
			fmt.Fprintf(out.stderr, "No policy named: %s\n", name)
			return exitCode(exitServer)
		}
		if err != nil {
			return failed(err, "reading policy named %s", name)
		}
		if policy.WrapInfo != nil {
			return out.secret(policy.Raw())
		}
		if out.format() != formatTable {
			return out.marshalled(struct {
				Policy string `json:"policy"`
				client.PolicyOptions
			}{policy.Data.Policy, client.PolicyOptions{AllowSlashes: policy.Data.AllowSlashes, AllowWildcards: policy.Data.AllowWildcards}})
		}
		fmt.Fprintln(out.stdout, strings.TrimSpace(policy.Data.Policy))
		return nil
	})
	return cmd
}

func policyListCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the policies",
		Long:    `Lists the names of the policies, including the built-in ones.`,
		Example: `  leasehold policy list`,
	}
	cmd.RunE = conn.withoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		policies, err := c.Policies(cmd.Context())
		if err != nil {
			return failed(err, "listing policies")
		}
		if policies.WrapInfo != nil {
			return out.secret(policies.Raw())
		}
		return out.keys(policies.Data.Keys, "")
	})
	return cmd
}

func policyDeleteCommand(conn *connection, out *output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a policy",
		Long:    `Deletes a policy. Tokens that have it lose the rights that it granted.`,
		Example: `  leasehold policy delete app`,
	}
	cmd.RunE = conn.atPath(policyArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		name = strings.ToLower(name)
		c, result := out.watch(c)
		if err := c.DeletePolicy(cmd.Context(), name); err != nil {
			return failed(err, "deleting policy %s", name)
		}
		result.report("Success! Deleted policy: %s",
			"Nothing was deleted: there is no policy %s.", name)
		return nil
	})
	return cmd
}
