package kvcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// casFlag adds the flag -cas to cmd. Its default is negative and means "not set".
func casFlag(cmd *cobra.Command, cas *int) {
	cmd.Flags().IntVar(cas, "cas", -1, "write only if this is the latest version; 0: only if the key has no version")
}

func versionsFlag(cmd *cobra.Command, versions *[]string) {
	cmd.Flags().StringSliceVar(versions, "versions", nil, "version numbers, separated by commas")
}

// kvData parses the fields that follow the key.
func kvData(in *kit.Input, args []string) (map[string]any, error) {
	want := kit.Args{Min: 2, Max: kit.Unlimited, Hint: "which key?"}
	if len(args) == 1 {
		want.Missing = "Must supply data: FIELD=VALUE, @FILE or -."
	}
	if err := want.Check(args); err != nil {
		return nil, err
	}
	return in.ParseData(args[1:])
}

// kvBody returns the request body that writes a version. A negative cas means no check of the latest version.
func kvBody(data map[string]any, cas int) map[string]any {
	options := map[string]any{}
	if cas >= 0 {
		options["cas"] = cas
	}
	return map[string]any{"data": data, "options": options}
}

// printWritten prints the result of a write to path: the response, which usually has the metadata of the new version, or the error.
func printWritten(out *kit.Output, path string, secret *client.Secret, err error) error {
	switch {
	case kit.IsAbsent(err):
		return out.NotFound(path)
	case err != nil:
		return kit.Failed(err, "writing data to %s", path)
	case len(secret.Raw()) == 0:
		out.Success("Success! Data written to: %s", path)
		return nil
	case out.Field != "" || secret.WrapInfo != nil || out.Format() != kit.FormatTable:
		return out.Secret(secret.Raw())
	}

	out.Warn(secret.Warnings)
	printTitled(out, "Secret Path", path, "Metadata", secret.Data)
	return nil
}

func kvPatchCommand(conn *kit.Connection, out *kit.Output, in *kit.Input) *cobra.Command {
	var mount, method string
	var cas int
	cmd := &cobra.Command{
		Use:   "patch KEY FIELD=VALUE...",
		Short: "Change individual fields of a key",
		Long: `Writes a new version of a key: a copy of the latest one with some fields changed. Give the fields as
for "kv put"; null in a JSON object removes a field. Without the "patch" capability, it reads the
latest version and writes it back, unless -method selects a method. As in Vault, a patch merges a
nested object, whereas reading and writing replaces it as a whole.`,
		Example: `  leasehold kv patch -mount=secret app/db password=@password.txt
  echo '{"old": null}' | leasehold kv patch secret/app/db -`,
	}

	mountFlag(cmd, &mount)
	casFlag(cmd, &cas)
	cmd.Flags().StringVar(&method, "method", "", "patch: one request; rw: read, change and write")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if method != "" && method != "patch" && method != "rw" {
			return kit.Usagef("Unsupported method provided to -method flag: %s. Use patch or rw.", kit.Quote(method))
		}
		data, err := kvData(in, args)
		if err != nil {
			return err
		}

		at, err := versionsOnly(cmd.Context(), c, conn, mount, args[:1])
		if err != nil {
			return err
		}

		// Without -method, a patch that is denied or not supported falls back to reading and writing.
		path := at.path("data")
		if method != "rw" {
			secret, err := c.Patch(cmd.Context(), path, kvBody(data, cas))
			if code := client.CodeOf(err); method == "patch" || (code != client.Denied && code != client.Unsupported) {
				return printWritten(out, path, secret, err)
			}
		}
		return kvReadWrite(cmd.Context(), c, out, path, data, cas)
	})
	return out.FieldFlag(cmd)
}

// kvReadWrite changes fields of the latest version by reading and writing it. Unlike a patch, it replaces a nested object as a whole
// instead of merging it.
func kvReadWrite(ctx context.Context, c *client.Client, out *kit.Output, path string, changes map[string]any, cas int) error {
	data, latest, err := readVersion(ctx, c, out, path, nil)
	if err != nil {
		return err
	}

	for name, value := range changes {
		data[name] = value
		if value == nil {
			delete(data, name)
		}
	}

	// Unless the user has given -cas, the write requires the version that was read, so that it cannot undo another client's change.
	if cas < 0 {
		cas = latest
	}
	secret, err := c.Write(ctx, path, kvBody(data, cas))
	return printWritten(out, path, secret, err)
}

// readVersion returns the fields and the number of the version that query selects, the latest if query is nil. A deleted version is an
// error.
func readVersion(ctx context.Context, c *client.Client, out *kit.Output, path string, query url.Values) (map[string]any, int, error) {
	secret, err := c.Read(ctx, path, query)
	if kit.IsAbsent(err) {
		return nil, 0, out.NotFound(path)
	}
	if err != nil {
		return nil, 0, kit.Failed(err, "reading %s", path)
	}

	data, ok := secret.Data["data"].(map[string]any)
	number, known := numberOf(secret)
	if !known {
		return nil, 0, kit.Local(errors.New("the response is not from kv version 2"), "reading "+path, "")
	}
	if ok {
		return data, number, nil
	}

	// Only the metadata is left of a version that is deleted or destroyed.
	if metadata, _ := secret.Data["metadata"].(map[string]any); metadata["destroyed"] == true {
		return nil, 0, kit.Local(fmt.Errorf("version %d is destroyed", number), "reading "+path,
			`"leasehold kv metadata get KEY" shows which versions are left.`)
	}
	return nil, 0, kit.Local(fmt.Errorf("version %d is deleted", number), "reading "+path,
		fmt.Sprintf(`"leasehold kv undelete -versions=%d KEY" restores it.`, number))
}

// numberOf returns the number of the version in a response, and whether the response has one.
func numberOf(secret *client.Secret) (int, bool) {
	known, _ := secret.Data["metadata"].(map[string]any)
	number, _ := known["version"].(json.Number)
	n, err := strconv.Atoi(number.String())
	return n, err == nil
}

// sendVersions deletes, undeletes or destroys versions of a key, as kind says. done is the success message, with a %s for the path.
func sendVersions(ctx context.Context, c *client.Client, out *kit.Output, at kvKey, kind string, versions []string, done string) error {
	if err := at.needVersions(); err != nil {
		return err
	}

	path := at.path(kind)
	secret, err := c.Write(ctx, path, map[string]any{"versions": versions})
	if err != nil {
		return kit.Failed(err, "writing data to %s", path)
	}

	if len(secret.Raw()) > 0 {
		return out.Secret(secret.Raw())
	}
	out.Success(done, path)
	return nil
}

func kvUndeleteCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	return kvVersionsCommand(conn, out, "undelete", "Restore deleted versions",
		`Restores deleted versions of a key. Destroyed ones are gone.`)
}

func kvDestroyCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	return kvVersionsCommand(conn, out, "destroy", "Permanently remove versions",
		`Permanently removes the values of versions. Their metadata is kept.`)
}

// kvVersionsCommand makes the command "undelete" or "destroy", as kind says, which acts on the -versions of a key.
func kvVersionsCommand(conn *kit.Connection, out *kit.Output, kind, short, long string) *cobra.Command {
	var mount string
	var versions []string
	cmd := &cobra.Command{Use: kind + " KEY", Short: short, Long: long,
		Example: "  leasehold kv " + kind + " -mount=secret -versions=3 app/db"}

	mountFlag(cmd, &mount)
	versionsFlag(cmd, &versions)

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		// Wrong usage is reported before the server is asked for the mount.
		if _, err := keyArg.First(args); err != nil {
			return err
		}
		if len(versions) == 0 {
			return kit.Usagef("No versions provided, use the \"-versions\" flag to specify the version to %s.", kind)
		}

		at, err := versionsOnly(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}
		return sendVersions(cmd.Context(), c, out, at, kind, versions, "Success! Data written to: %s")
	})
	return cmd
}

func kvRollbackCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var mount string
	var version int
	cmd := &cobra.Command{
		Use:   "rollback KEY",
		Short: "Make an earlier version the latest again",
		Long: `Writes an earlier version of a key once more, as a new one: if the latest is 5, version 2 becomes
version 6. It fails if somebody else writes meanwhile.`,
		Example: `  leasehold kv rollback -mount=secret -version=2 app/db`,
	}

	mountFlag(cmd, &mount)
	cmd.Flags().IntVar(&version, "version", 0, "version to roll back to")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		if _, err := keyArg.First(args); err != nil {
			return err
		}
		if version <= 0 {
			return kit.Usagef("Version flag must be specified: -version=NUMBER.")
		}

		at, err := versionsOnly(cmd.Context(), c, conn, mount, args)
		if err != nil {
			return err
		}

		// Only the number of the latest version is needed, so that version may be a deleted one. The write below requires this number, and
		// so fails if somebody else has written in between.
		path := at.path("data")
		latest, err := readLeft(cmd.Context(), c, path, nil)
		if kit.IsAbsent(err) {
			return out.NotFound(path)
		}
		if err != nil {
			return kit.Failed(err, "reading %s", path)
		}
		number, _ := numberOf(latest)

		data, _, err := readVersion(cmd.Context(), c, out, path, url.Values{"version": {strconv.Itoa(version)}})
		if err != nil {
			return err
		}

		secret, err := c.Write(cmd.Context(), path, kvBody(data, number))
		return printWritten(out, path, secret, err)
	})
	return out.FieldFlag(cmd)
}

func kvVersioningCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "enable-versioning PATH",
		Short: "Upgrade an engine to version 2",
		Long: `Upgrades a kv engine from version 1 to version 2. Each stored value becomes the first version of its
key. This cannot be undone, and clients must use version 2 paths from then on.`,
		Example: `  leasehold kv enable-versioning secret`,
	}

	cmd.RunE = conn.AtPath(kit.OneArg("which engine?"), func(cmd *cobra.Command, c *client.Client, path string) error {
		if err := c.TuneMount(cmd.Context(), path, client.MountConfigInput{Options: map[string]string{"version": "2"}}); err != nil {
			return kit.Failed(err, "tuning the engine at %s", path)
		}
		out.Success("Success! Tuned the secrets engine at: %s/", path)
		return nil
	})
	return cmd
}
