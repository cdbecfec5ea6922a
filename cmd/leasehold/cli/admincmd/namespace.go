package admincmd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/revocation"
)

func namespaceCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	return kit.NewGroup("namespace", "Create, list, look up and delete namespaces",
		`A namespace has its own mounts, tokens, policies and leases, which are invisible from outside. All
commands work in the namespace of -namespace or VAULT_NAMESPACE; these manage the ones below it.`,
		`  leasehold namespace create blue
  leasehold namespace create -namespace=blue tests
  leasehold secrets enable -namespace=blue lease
  leasehold namespace delete blue`,
		namespaceCreateCommand(conn, out), namespaceListCommand(conn, out), namespaceLookupCommand(conn, out),
		namespaceDeleteCommand(conn, out, confirm))
}

var namespaceArg = kit.OneArg("which namespace?")

func namespaceCreateCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var metadata map[string]string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a namespace below the current one",
		Long:  `Creates a namespace directly below the current one. If it exists already, its metadata is replaced.`,
		Example: `  leasehold namespace create blue
  leasehold namespace create -namespace=blue -custom-metadata=owner=ann tests`,
	}

	cmd.Flags().StringToStringVar(&metadata, "custom-metadata", nil, "key=value to store with it; may be repeated")

	cmd.RunE = conn.AtPath(namespaceArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		made, err := c.PutNamespace(cmd.Context(), name, metadata)
		if err != nil {
			return kit.Failed(err, "creating namespace")
		}
		return printNamespace(out, made)
	})
	return out.FieldFlag(cmd)
}

func namespaceLookupCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "lookup NAME",
		Short:   "Show a namespace",
		Long:    `Shows the ID, the path and the metadata of a namespace below the current one.`,
		Example: `  leasehold namespace lookup blue`,
	}

	cmd.RunE = conn.AtPath(namespaceArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		found, err := c.Namespace(cmd.Context(), name)
		if kit.IsAbsent(err) {
			fmt.Fprintln(out.Stderr, "Namespace not found")
			return kit.ExitCode(kit.ExitServer)
		}
		if err != nil {
			return kit.Failed(err, "looking up namespace")
		}
		return printNamespace(out, found)
	})
	return out.FieldFlag(cmd)
}

// printNamespace prints the data of a namespace, without the envelope. A wrapped response, or the field of -field, is printed as for any
// other path.
func printNamespace(out *kit.Output, found *client.Envelope[client.Namespace]) error {
	if found.WrapInfo != nil || out.Field != "" {
		return out.Secret(found.Raw())
	}

	data, err := kit.RawData(found)
	if err != nil {
		return err
	}
	if out.Format() != kit.FormatTable {
		return out.JSON(data)
	}

	var fields map[string]any
	if err := kit.Decode(data, &fields); err != nil {
		return kit.Local(err, "reading the response", "")
	}
	out.Warn(found.Warnings)
	out.Table(append([][]string{{"Key", "Value"}}, kit.DataRows(fields)...))
	return nil
}

func namespaceListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var detailed bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the namespaces below the current one",
		Long:    `Lists the namespaces directly below the current one.`,
		Example: "  leasehold namespace list\n  leasehold namespace list -detailed -namespace=blue",
	}

	cmd.Flags().BoolVar(&detailed, "detailed", false, "also show IDs, paths and metadata")

	cmd.RunE = conn.WithoutArgs(func(cmd *cobra.Command, c *client.Client) error {
		list, err := c.Namespaces(cmd.Context(), client.Page{})
		switch {
		// Without namespaces the command fails, whether the server responds with 404 or with an empty list. A wrapped list only looks
		// empty.
		case kit.IsAbsent(err) || (err == nil && list.WrapInfo == nil && len(list.Data.Keys) == 0):
			if out.Format() == kit.FormatJSON {
				fmt.Fprintln(out.Stdout, "{}")
			}
			fmt.Fprintln(out.Stderr, "No namespaces found")
			return kit.ExitCode(kit.ExitServer)
		case err != nil:
			return kit.Failed(err, "listing namespaces")
		case list.WrapInfo != nil:
			return out.Secret(list.Raw())
		}

		out.Warn(list.Warnings)
		if !detailed {
			return out.Keys(list.Data.Keys, "Keys")
		}
		return printNamespaceDetails(out, list)
	})
	return cmd
}

// printNamespaceDetails prints the namespaces of a list with all fields that the server sends.
func printNamespaceDetails(out *kit.Output, list *client.Envelope[client.NamespaceList]) error {
	// The response is decoded again without the client's types, which would drop fields that they do not know.
	var sent struct {
		Data struct {
			KeyInfo json.RawMessage `json:"key_info"`
		} `json:"data"`
	}
	var info map[string]map[string]any
	err := kit.Decode(list.Raw(), &sent)
	if err == nil && out.Format() != kit.FormatTable {
		return out.JSON(sent.Data.KeyInfo)
	}
	if err == nil {
		err = kit.Decode(sent.Data.KeyInfo, &info)
	}
	if err != nil {
		return kit.Local(err, "reading the response", "")
	}

	// There is a column for each field that any of the namespaces has.
	var fields []string
	for _, known := range info {
		for field := range known {
			if !slices.Contains(fields, field) {
				fields = append(fields, field)
			}
		}
	}
	slices.Sort(fields)

	rows := [][]string{append([]string{"Keys"}, fields...)}
	for _, key := range list.Data.Keys {
		row := []string{key}
		for _, field := range fields {
			text := ""
			if value, ok := info[key][field]; ok {
				text = kit.Cell(field, value)
			}
			row = append(row, text)
		}
		rows = append(rows, row)
	}
	out.Table(rows)
	return nil
}

func namespaceDeleteCommand(conn *kit.Connection, out *kit.Output, confirm kit.ConfirmFunc) *cobra.Command {
	var wait, yes bool
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a namespace and revoke everything in it",
		Long: `Deletes a namespace directly below the current one; delete its own children first. Its tokens and
leases are revoked at once; their credentials are destroyed in the background, with retries until it
succeeds, and then the namespace disappears. With -wait the command waits for that. On a terminal it
shows the number of leases and asks first, unless -yes is given.`,
		Example: `  leasehold namespace delete -wait -namespace=blue tests
  leasehold namespace delete blue`,
	}

	cmd.Flags().BoolVar(&wait, "wait", false, "wait until it is gone, and show the progress")
	kit.YesFlag(cmd, &yes)

	cmd.RunE = conn.AtPath(namespaceArg, func(cmd *cobra.Command, c *client.Client, name string) error {
		// The leases for the confirmation are counted inside the namespace, whereas the request to delete it goes to its parent.
		config, err := conn.Config()
		if err != nil {
			return err
		}
		inside := c.WithNamespace(strings.Trim(config.Namespace+"/"+name, "/"))
		about := func() string { return revocation.LeasesBelow(cmd.Context(), inside, "", "in the namespace "+name) }
		const question = "Revoke them all and delete the namespace with all its configuration?"
		if err := confirm(cmd.Context(), yes, about, question, "Nothing was deleted."); err != nil {
			return err
		}

		ended, err := c.DeleteNamespace(cmd.Context(), name)
		switch {
		case err != nil:
			return kit.Failed(err, "deleting namespace")

		// The server responds with a warning, and without a job or a status, if the namespace does not exist.
		case len(ended.Warnings) > 0 && ended.Job() == "" && ended.WrapInfo == nil && ended.Data["status"] == nil:
			missed := kit.Missed("nothing was deleted: the namespace does not exist", `"leasehold namespace list"`)
			return kit.Failed(missed, "deleting namespace")

		case wait && ended.Job() != "":
			job, err := revocation.WaitForJob(cmd.Context(), c, out, ended.Job())
			if err == nil {
				out.Success("Success! Namespace deleted: %s/ (%d leases revoked)", name, job.Done)
			}
			return err
		}

		out.Success("Success! Namespace deletion scheduled: %s/", name)
		revocation.PrintJobHint(out, ended.Job())
		return nil
	})
	return cmd
}
