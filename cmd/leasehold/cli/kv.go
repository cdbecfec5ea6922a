package cli

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease/charset"
)

func kvCommand(conn *connection, out *output, in *input) *cobra.Command {
	return newGroup("kv", "Store, read, list and delete values",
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

var keyArg = OneArg("which key?")

func mountFlag(cmd *cobra.Command, mount *string) {
	cmd.Flags().StringVar(mount, "mount", "", "path of the kv engine; without it, the key's path must start with the engine's")
}

// kvKey is the location of a key.
type kvKey struct {
	mount, key string
	versioned  bool // the mount is of version 2
}

// path returns the key's path in the API; in a mount of version 2 it is below kind.
func (k kvKey) path(kind string) string {
	if !k.versioned {
		kind = ""
	}
	return cleanPath(strings.Join(slices.DeleteFunc([]string{k.mount, kind, k.key}, func(part string) bool { return part == "" }), "/"))
}

// findKey finds the location of a key. It gets the mount and its version from the server, because version 2 has other
// paths and another format for keys.
func findKey(ctx context.Context, c *client.Client, conn *connection, mount, key string) (kvKey, error) {
	at, ask := kvKey{mount: cleanPath(mount), key: cleanPath(key)}, cleanPath(mount)
	if ask == "" {
		ask = at.key
	}
	if conn.isDryRun() { // a dry run shows the next request, so this one must be sent
		var err error
		if c, err = conn.sending().connect(); err != nil {
			return at, err
		}
	}
	found, err := c.WithWrapTTL(0).MountAt(ctx, ask)
	switch {
	case client.CodeOf(err) == client.NotFound, err != nil && conn.isDryRun(): // no such API on an old server, or no server in a dry run
		return at, nil
	case err != nil:
		return at, failed(err, "asking which mount serves %s", ask)
	}
	at.versioned = found.Data.Options["version"] == "2"
	if at.mount == "" {
		at.mount, at.key = splitMount(at.key, cleanPath(found.Data.Path))
	}
	return at, nil
}

// splitMount splits a path into that of its mount and the rest. The path may begin with names of namespaces.
func splitMount(path, mount string) (string, string) {
	if mount == "" {
		return "", path
	}
	before, rest, found := strings.Cut("/"+path+"/", "/"+mount+"/")
	if !found {
		return "", path
	}
	return cleanPath(before + "/" + mount), cleanPath(rest)
}

// needVersions returns an error for a mount of version 1.
func (k kvKey) needVersions() error {
	if k.versioned {
		return nil
	}
	return localf(errors.New("it is a version 1 engine, which keeps no versions"), "using the mount of "+k.path(""),
		"\"leasehold kv enable-versioning\" upgrades a mount to version 2.")
}

// oneKey finds the location of the key that is the only argument.
func oneKey(ctx context.Context, c *client.Client, conn *connection, mount string, args []string) (kvKey, error) {
	key, err := keyArg.First(args)
	if err != nil {
		return kvKey{}, err
	}
	return findKey(ctx, c, conn, mount, key)
}

// versionsOnly is oneKey for a command that only version 2 supports.
func versionsOnly(ctx context.Context, c *client.Client, conn *connection, mount string, args []string) (kvKey, error) {
	at, err := oneKey(ctx, c, conn, mount, args)
	if err != nil {
		return at, err
	}
	return at, at.needVersions()
}

func kvGetCommand(conn *connection, out *output) *cobra.Command {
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
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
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
	return out.fieldFlag(cmd)
}

func readKey(ctx context.Context, c *client.Client, out *output, at kvKey, query url.Values) error {
	path := at.path("data")
	secret, err := readLeft(ctx, c, path, query)
	if absent(err) || err == nil && len(secret.Raw()) == 0 {
		return out.nothing(path)
	}
	if err != nil {
		return failed(err, "reading %s", path)
	}
	if secret.WrapInfo != nil || out.field == "" && out.format() != formatTable || out.field != "" && !at.versioned {
		return out.secret(secret.Raw())
	}
	data := secret.Data
	if at.versioned {
		data, _ = secret.Data["data"].(map[string]any)
	}
	if out.field != "" {
		if data == nil {
			return out.nothing(path)
		}
		return out.oneField(&client.Secret{Data: data})
	}
	out.warn(secret.Warnings)
	if at.versioned {
		known, _ := secret.Data["metadata"].(map[string]any)
		printTitled(out, "Secret Path", path, "Metadata", known)
	}
	if rows := dataRows(data); len(rows) > 0 {
		if at.versioned {
			fmt.Fprintln(out.stdout)
		}
		fmt.Fprintln(out.stdout, titleOver("Data", rows))
		out.table(append([][]string{{"Key", "Value"}}, rows...))
	}
	return nil
}

// readLeft reads a path. The remaining metadata of a deleted version is a result, not an error.
func readLeft(ctx context.Context, c *client.Client, path string, query url.Values) (*client.Secret, error) {
	secret, err := c.Read(ctx, path, query)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Left != nil && refused.Left.Data != nil {
		return refused.Left, nil
	}
	return secret, err
}

// printTitled prints a path and a table, each below its title.
func printTitled(out *output, above, path, title string, data map[string]any) {
	rows := dataRows(data)
	fmt.Fprintf(out.stdout, "%s\n%s\n\n%s\n", rule(above, utf8.RuneCountInString(path)), charset.Escape(path), titleOver(title, rows))
	out.table(append([][]string{{"Key", "Value"}}, rows...))
}

// titleOver centers a title in a rule that is about as wide as a table of the rows.
func titleOver(title string, rows [][]string) string {
	width := 0
	for _, row := range rows {
		width = max(width, utf8.RuneCountInString(row[0]))
	}
	return rule(title, width+len("    Value"))
}

// rule centers a title in a rule of about the given width.
func rule(title string, width int) string {
	signs := width - len(title) - len("  ")
	if signs <= 0 {
		signs = 4
	}
	line := strings.Repeat("=", (signs+1)/2)
	return line + " " + title + " " + line
}

func kvPutCommand(conn *connection, out *output, in *input) *cobra.Command {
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
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		data, err := kvData(in, args)
		if err != nil {
			return err
		}
		at, err := findKey(cmd.Context(), c, conn, mount, args[0])
		if err != nil {
			return err
		}
		if !at.versioned {
			if cas >= 0 {
				return at.needVersions()
			}
			return writePath(cmd.Context(), c, out, at.path(""), data)
		}
		secret, err := c.Write(cmd.Context(), at.path("data"), kvBody(data, cas))
		return printWritten(out, at.path("data"), secret, err)
	})
	return out.fieldFlag(cmd)
}

func kvListCommand(conn *connection, out *output) *cobra.Command {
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
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		want := OneArg("give a path, or -mount to list a whole mount.")
		if mount != "" && len(args) == 0 {
			want = Args{}
		}
		prefix, err := want.First(args)
		if err != nil {
			return err
		}
		at, err := findKey(cmd.Context(), c, conn, mount, prefix)
		if err != nil {
			return err
		}
		return listPath(cmd.Context(), c, out, at.path("metadata"), client.Page{})
	})
	return cmd
}

func kvDeleteCommand(conn *connection, out *output) *cobra.Command {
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
	cmd.RunE = conn.run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		at, err := oneKey(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}
		if len(versions) > 0 {
			return sendVersions(cmd.Context(), c, out, at, "delete", versions, "Success! Data deleted (if it existed) at: %s")
		}
		return deletePath(cmd.Context(), c, out, at.path("data"), nil)
	})
	return out.fieldFlag(cmd)
}
