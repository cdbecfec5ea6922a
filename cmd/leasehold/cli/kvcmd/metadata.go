package kvcmd

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func kvMetadataCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	return kit.NewGroup("metadata", "Show and change the metadata of a key",
		`Shows which versions a key has, and changes how many are kept, for how long, and its metadata.`,
		`  leasehold kv metadata get -mount=secret app/db
  leasehold kv metadata put -mount=secret -max-versions=5 -custom-metadata=owner=ops app/db`,
		kvMetadataGetCommand(conn, out), kvMetadataPutCommand(conn, out), kvMetadataPatchCommand(conn, out),
		kvMetadataDeleteCommand(conn, out))
}

func kvMetadataGetCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	cmd := &cobra.Command{
		Use:     "get KEY",
		Short:   "Show the versions and settings of a key",
		Long:    `Shows the versions and settings of a key, without its values.`,
		Example: `  leasehold kv metadata get -mount=secret app/db`,
	}

	mountFlag(cmd, &mount)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := oneKey(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}
		if err := at.needVersions(); err != nil {
			return err
		}

		path := at.path("metadata")
		secret, err := c.Read(cmd.Context(), path, nil)
		if kit.IsAbsent(err) {
			return out.NotFound(path)
		}
		if err != nil {
			return kit.Failed(err, "reading %s", path)
		}

		if out.Field != "" || secret.WrapInfo != nil || out.Format() != kit.FormatTable {
			return out.Secret(secret.Raw())
		}

		// Each version gets a table of its own, so the versions are taken out of the key's metadata.
		out.Warn(secret.Warnings)
		versions, _ := secret.Data["versions"].(map[string]any)
		delete(secret.Data, "versions")
		printTitled(out, "Metadata Path", path, "Metadata", secret.Data)

		// The versions are sorted as numbers, so that 10 follows 9.
		numbers := slices.SortedFunc(maps.Keys(versions), func(x, y string) int {
			n, _ := strconv.Atoi(x)
			m, _ := strconv.Atoi(y)
			return n - m
		})
		for _, number := range numbers {
			one, _ := versions[number].(map[string]any)
			rows := kit.DataRows(one)
			fmt.Fprintf(out.Stdout, "\n%s\n", titleOver("Version "+number, rows))
			out.Table(append([][]string{{"Key", "Value"}}, rows...))
		}
		return nil
	})
	return out.FieldFlag(cmd)
}

// metadataFlags are the settings of a key, for "metadata put" and "metadata patch".
type metadataFlags struct {
	maxVersions int
	casRequired bool
	deleteAfter kit.Seconds
	custom      map[string]string // the custom metadata: values by name
}

func (m *metadataFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVar(&m.maxVersions, "max-versions", 0, "how many versions are kept; 0: the engine's setting")
	flags.BoolVar(&m.casRequired, "cas-required", false, "require -cas on every write")
	flags.Var(&m.deleteAfter, "delete-version-after", "how long versions live; 0: the engine's setting")
	flags.StringToStringVar(&m.custom, "custom-metadata", nil, "name=value of the custom metadata; may be repeated")
}

// body returns the request body with the settings whose flags were given, so that the others keep their values.
func (m *metadataFlags) body(cmd *cobra.Command) map[string]any {
	body := map[string]any{}
	for flag, value := range map[string]any{
		"max-versions": m.maxVersions, "cas-required": m.casRequired, "delete-version-after": m.deleteAfter.Wire(),
	} {
		if cmd.Flags().Changed(flag) {
			body[strings.ReplaceAll(flag, "-", "_")] = value
		}
	}

	if len(m.custom) > 0 {
		body["custom_metadata"] = m.custom
	}
	return body
}

func kvMetadataPutCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	var settings metadataFlags
	cmd := &cobra.Command{
		Use: "put KEY", Short: "Change the settings of a key",
		Long: `Changes the settings of a key, and creates the key if it does not exist. The custom metadata is
replaced as a whole.`,
		Example: `  leasehold kv metadata put -mount=secret -max-versions=5 -custom-metadata=owner=ops app/db`,
	}

	mountFlag(cmd, &mount)
	settings.register(cmd)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := versionsOnly(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}
		return kit.WritePath(cmd.Context(), c, out, at.path("metadata"), settings.body(cmd))
	})
	return cmd
}

func kvMetadataPatchCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	var settings metadataFlags
	var remove []string
	cmd := &cobra.Command{
		Use: "patch KEY", Short: "Change the settings of a key, or individual custom metadata entries",
		Long:    `Changes the settings of an existing key. Only the custom metadata entries that you give are changed.`,
		Example: `  leasehold kv metadata patch -mount=secret -custom-metadata=owner=ops -remove-custom-metadata=team app/db`,
	}

	mountFlag(cmd, &mount)
	settings.register(cmd)
	cmd.Flags().StringSliceVar(&remove, "remove-custom-metadata", nil, "name of an entry to remove; may be repeated")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := versionsOnly(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}

		// In a merge patch, null removes an entry.
		custom, body := map[string]any{}, settings.body(cmd)
		for name, value := range settings.custom {
			custom[name] = value
		}
		for _, name := range remove {
			custom[name] = nil
		}
		if len(custom) > 0 {
			body["custom_metadata"] = custom
		}

		secret, err := c.Patch(cmd.Context(), at.path("metadata"), body)
		if err == nil && len(secret.Raw()) > 0 {
			return out.Secret(secret.Raw())
		}
		return printWritten(out, at.path("metadata"), secret, err)
	})
	return cmd
}

func kvMetadataDeleteCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	cmd := &cobra.Command{
		Use: "delete KEY", Short: "Delete a key with all its versions", Long: `Deletes a key with all its versions. This cannot be undone.`,
		Example: `  leasehold kv metadata delete -mount=secret app/db`,
	}

	mountFlag(cmd, &mount)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := versionsOnly(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}
		return kit.DeletePath(cmd.Context(), c, out, at.path("metadata"), nil)
	})
	return cmd
}
