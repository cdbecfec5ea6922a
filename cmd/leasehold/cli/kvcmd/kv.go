// Package kvcmd has the commands below "kv", for both versions of the engine.
package kvcmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
)

// Command returns "kv" with its subcommands.
func Command(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	return kit.NewGroup("kv", "Store, read, list and delete values",
		`Stores values under keys, in an engine of type "kv". They have no lease and stay until they are
deleted. A version 2 engine keeps earlier versions of each value.`,
		`  leasehold secrets enable -path=secret -version=2 kv
  leasehold kv put -mount=secret app/db password=@password.txt
  leasehold kv get -mount=secret -field=password app/db
  leasehold kv rollback -mount=secret -version=1 app/db`,
		kvGetCommand(conn, out), kvPutCommand(conn, out, in), kvPatchCommand(conn, out, in), kvListCommand(conn, out),
		kvDeleteCommand(conn, out), kvUndeleteCommand(conn, out),
		kvDestroyCommand(conn, out), kvRollbackCommand(conn, out), kvMetadataCommand(conn, out), kvVersioningCommand(conn, out))
}

func kvGetCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	var version int
	cmd := &cobra.Command{
		Use:   "get KEY",
		Short: "Read the values of a key",
		Long: `Reads the values of a key. With -field, only that field's raw value is printed. A version 2 engine
returns the latest version, unless -version selects another.`,
		Example: `  leasehold kv get -mount=secret app/db
  leasehold kv get -mount=secret -field=password app/db
  leasehold kv get -version=1 secret/app/db`,
	}

	mountFlag(cmd, &mount)
	cmd.Flags().IntVar(&version, "version", 0, "which version to read; 0 is the latest")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := oneKey(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}

		var query url.Values
		if version > 0 {
			if err := at.needVersions(); err != nil {
				return err
			}
			query = url.Values{"version": {strconv.Itoa(version)}}
		}
		return readKey(cmd.Context(), c, out, at, query)
	})
	return out.FieldFlag(cmd)
}

// readKey reads a key, and prints its fields, or the one that -field names. For version 2, the table also shows the version's metadata.
func readKey(ctx context.Context, c *client.Client, out *kit.Output, at kvKey, query url.Values) error {
	path := at.path("data")
	secret, err := readLeft(ctx, c, path, query)
	if kit.IsAbsent(err) || (err == nil && len(secret.Raw()) == 0) {
		notFound := out.NotFound(path)

		// A user who knows the API's paths may have typed "data/" as a part of the key.
		if key, doubled := strings.CutPrefix(at.key, "data/"); doubled && at.versioned {
			out.Suggestf("\nTry: leasehold kv get %s/%s: the kv commands add data/ themselves.", kit.CleanPath(at.mount), key)
		}

		return notFound
	}
	if err != nil {
		return kit.Failed(err, "reading %s", path)
	}

	// The response is printed as it is if it is wrapped, if all of it is wanted as JSON or YAML, and if a field of version 1 is wanted.
	if secret.WrapInfo != nil || (out.Field == "" && out.Format() != kit.FormatTable) || (out.Field != "" && !at.versioned) {
		return out.Secret(secret.Raw())
	}

	// Version 2 nests the fields of the key below "data", next to its metadata.
	data := secret.Data
	if at.versioned {
		data, _ = secret.Data["data"].(map[string]any)
	}

	if out.Field != "" {
		// A deleted version has metadata, but no data.
		if data == nil {
			return out.NotFound(path)
		}
		return out.OneField(&client.Secret{Data: data})
	}

	out.Warn(secret.Warnings)
	if at.versioned {
		known, _ := secret.Data["metadata"].(map[string]any)
		printTitled(out, "Secret Path", path, "Metadata", known)
	}

	if rows := kit.DataRows(data); len(rows) > 0 {
		if at.versioned {
			fmt.Fprintln(out.Stdout)
		}
		fmt.Fprintln(out.Stdout, titleOver("Data", rows))
		out.Table(append([][]string{{"Key", "Value"}}, rows...))
	}
	return nil
}

// readLeft reads a path, and also returns what is left of a deleted version: the server responds with 404 and the version's metadata, which
// counts as a result here.
func readLeft(ctx context.Context, c *client.Client, path string, query url.Values) (*client.Secret, error) {
	secret, err := c.Read(ctx, path, query)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Left != nil && refused.Left.Data != nil {
		return refused.Left, nil
	}
	return secret, err
}

// printTitled prints a path and a table of data, each under a heading. above is the heading of the path, and title that of the table.
func printTitled(out *kit.Output, above, path, title string, data map[string]any) {
	rows := kit.DataRows(data)
	fmt.Fprintf(out.Stdout, "%s\n%s\n\n%s\n", rule(above, utf8.RuneCountInString(path)), charset.Escape(path), titleOver(title, rows))
	out.Table(append([][]string{{"Key", "Value"}}, rows...))
}

// titleOver returns the heading for a table of the rows. It is about as wide as the first column and the title of the second.
func titleOver(title string, rows [][]string) string {
	width := 0
	for _, row := range rows {
		width = max(width, utf8.RuneCountInString(row[0]))
	}
	return rule(title, width+len("    Value"))
}

// rule centers a title in a line of equal signs of about the given width. If the title leaves no room, it gets two on each side.
func rule(title string, width int) string {
	signs := width - len(title) - len("  ")
	if signs <= 0 {
		signs = 4
	}
	line := strings.Repeat("=", (signs+1)/2)
	return line + " " + title + " " + line
}

func kvPutCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	var mount string
	var cas int
	cmd := &cobra.Command{
		Use:   "put KEY FIELD=VALUE...",
		Short: "Store values under a key",
		Long: `Stores fields under a key, replacing all existing fields. A version 2 engine stores them as a new
version. Give a value as FIELD=VALUE, from a file as FIELD=@FILE, or from standard input as FIELD=-.
Give a whole JSON object as @FILE or as - (standard input).`,
		Example: `  leasehold kv put -mount=secret app/db user=app password=@password.txt
  leasehold kv put -mount=secret -cas=3 app/db @fields.json
  echo '{"user": "app"}' | leasehold kv put secret/app/db -`,
	}

	mountFlag(cmd, &mount)
	casFlag(cmd, &cas)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		data, err := kvData(in, args)
		if err != nil {
			return err
		}

		at, err := keyToChange(cmd.Context(), c, conn, mount, args[:1])
		if err != nil {
			return err
		}

		if !at.versioned {
			// Version 1 cannot check -cas, so the write is refused rather than made without the check.
			if cas >= 0 {
				return at.needVersions()
			}
			return kit.WritePath(cmd.Context(), c, out, at.path(""), data)
		}

		secret, err := c.Write(cmd.Context(), at.path("data"), kvBody(data, cas))
		return printWritten(out, at.path("data"), secret, err)
	})
	return out.FieldFlag(cmd)
}

func kvListCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	cmd := &cobra.Command{
		Use:   "list PATH",
		Short: "List keys, one level deep",
		Long: `Lists the keys below a path; with -mount and no path, the top level of the mount. A name that ends
in a slash is a folder.`,
		Example: `  leasehold kv list -mount=secret
  leasehold kv list -mount=secret app
  leasehold kv list secret/app`,
	}

	mountFlag(cmd, &mount)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		// With -mount the path is optional.
		want := kit.OneArg("give a path, or -mount to list a whole mount.")
		if mount != "" && len(args) == 0 {
			want = kit.Args{}
		}
		prefix, err := want.First(args)
		if err != nil {
			return err
		}

		at, err := findKey(cmd.Context(), c, conn, mount, prefix)
		if err != nil {
			return err
		}
		return kit.ListPath(cmd.Context(), c, out, at.path("metadata"), client.Page{})
	})
	return cmd
}

func kvDeleteCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	var versions []string
	cmd := &cobra.Command{
		Use:   "delete KEY",
		Short: "Delete a key and its values",
		Long: `Deletes a key and its values. This cannot be undone, except in a version 2 engine: there it deletes
the latest version, or those in -versions, and "leasehold kv undelete" brings them back.`,
		Example: `  leasehold kv delete -mount=secret app/db
  leasehold kv delete -versions=1,2 secret/app/db`,
	}

	mountFlag(cmd, &mount)
	versionsFlag(cmd, &versions)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := keyToChange(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}

		if len(versions) > 0 {
			return sendVersions(cmd.Context(), c, out, at, "delete", versions, "Success! Data deleted (if it existed) at: %s")
		}
		return kit.DeletePath(cmd.Context(), c, out, at.path("data"), nil)
	})
	return out.FieldFlag(cmd)
}
