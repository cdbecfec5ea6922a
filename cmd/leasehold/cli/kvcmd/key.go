package kvcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

var keyArg = kit.OneArg("which key?")

func mountFlag(cmd *cobra.Command, mount *string) {
	cmd.Flags().StringVar(mount, "mount", "", "path of the kv engine; without it, the key's path must start with the engine's")
}

// kvKey is the location of a key.
type kvKey struct {
	mount, key string // the path of the mount, and that of the key within it; if mount is "", key is the whole path
	versioned  bool   // the mount is of version 2
	flagged    bool   // the mount was given with -mount
}

// path returns the key's path in the API. In a mount of version 2, kind, such as "data" or "metadata", stands between mount and key.
// Version 1 ignores it.
func (k kvKey) path(kind string) string {
	if !k.versioned {
		kind = ""
	}
	return kit.CleanPath(strings.Join(slices.DeleteFunc([]string{k.mount, kind, k.key}, func(part string) bool { return part == "" }), "/"))
}

// findKey finds the location of a key. It gets the mount and its version from the server, because version 2 has other
// paths and another format for keys.
func findKey(ctx context.Context, c *client.Client, conn *kit.Connection, mount, key string) (kvKey, error) {
	at, path := kvKey{mount: kit.CleanPath(mount), key: kit.CleanPath(key)}, kit.CleanPath(mount)
	at.flagged = path != ""
	if !at.flagged {
		path = at.key
	}

	// A dry run prints the first request instead of sending it. That should be the request for the key, so this one is really sent.
	if conn.IsDryRun() {
		var err error
		if c, err = conn.WithoutDryRun().Connect(); err != nil {
			return at, err
		}
	}

	// An old server does not have this API, and a dry run may have no server at all. Then the mount is taken to be of version 1.
	found, err := c.WithWrapTTL(0).MountAt(ctx, path)
	switch {
	case client.CodeOf(err) == client.NotFound, err != nil && conn.IsDryRun():
		return at, nil
	case err != nil:
		return at, mountFailure(err, at)
	}

	at.versioned = found.Data.Options["version"] == "2"

	// Without -mount, the key's path begins with that of the mount, which only the server knows.
	served := kit.CleanPath(found.Data.Path)
	if !at.flagged {
		at.mount, at.key = splitMount(at.key, served)
	} else if meant, rest := splitMount(at.mount, served); at.versioned && slices.Contains(apiSegments, rest) {
		return at, kit.Usagef("The kv commands add %s/ themselves, so nothing was done: write -mount=%s.", rest, meant)
	}
	return at, nil
}

// apiSegments stand between the mount and the key in the API's paths, from where people copy them into a kv command.
var apiSegments = []string{"data", "metadata"}

// checkForChange refuses to change a key whose path looks like one of the API, since the key that was meant would stay as it is. A key that
// really has such a name is given with -mount.
func (k kvKey) checkForChange() error {
	first, meant, found := strings.Cut(k.key, "/")
	if !k.versioned || k.flagged || !found || !slices.Contains(apiSegments, first) {
		return nil
	}
	return kit.Usagef("The kv commands add %s/ themselves, so nothing was done: write %s/%s.\nIf the key's name begins with %[1]s/, "+
		"write -mount=%[2]s %[4]s.", first, k.mount, meant, k.key)
}

// mountFailure returns the error for a failed search for the mount of a key. The server does not say whether a mount is missing or
// forbidden, so the hint covers both.
func mountFailure(err error, at kvKey) error {
	doing := "asking which mount serves " + cmp.Or(at.mount, at.key)
	if refused, ok := errors.AsType[*client.Error](err); !ok || refused.ErrorCode != client.CodeMountNotVisible {
		return kit.Failed(err, "%s", doing)
	}

	first, _, _ := strings.Cut(at.key, "/")
	return &kit.Failure{Doing: doing, Err: err, Try: `"leasehold secrets list": there may be no mount at that path, and ` +
		`"leasehold secrets enable -path=` + cmp.Or(at.mount, first) + ` kv-v2" creates one. ` +
		`Or the token has no access to it: "leasehold token capabilities PATH".`}
}

// splitMount splits a path into that of its mount and the rest. Names of namespaces before the mount stay with the first part. If the path
// does not contain the mount, the first part is "".
func splitMount(path, mount string) (string, string) {
	if mount == "" {
		return "", path
	}

	// The added slashes make the mount match only whole segments.
	before, rest, found := strings.Cut("/"+path+"/", "/"+mount+"/")
	if !found {
		return "", path
	}
	return kit.CleanPath(before + "/" + mount), kit.CleanPath(rest)
}

// needVersions returns an error for a mount of version 1.
func (k kvKey) needVersions() error {
	if k.versioned {
		return nil
	}
	return kit.Local(errors.New("it is a version 1 engine, which keeps no versions"), "using the mount of "+k.path(""),
		"\"leasehold kv enable-versioning\" upgrades a mount to version 2.")
}

// oneKey finds the location of the key that is the only argument.
func oneKey(ctx context.Context, c *client.Client, conn *kit.Connection, mount string, args []string) (kvKey, error) {
	key, err := keyArg.First(args)
	if err != nil {
		return kvKey{}, err
	}
	return findKey(ctx, c, conn, mount, key)
}

// keyToChange finds the key as oneKey does, for a command that writes or deletes.
func keyToChange(ctx context.Context, c *client.Client, conn *kit.Connection, mount string, args []string) (kvKey, error) {
	at, err := oneKey(ctx, c, conn, mount, args)
	if err != nil {
		return at, err
	}
	return at, cmp.Or(kit.RefuseFolder(args[0]), at.checkForChange())
}

// versionsOnly finds the key as keyToChange does, and fails unless its mount is of version 2.
func versionsOnly(ctx context.Context, c *client.Client, conn *kit.Connection, mount string, args []string) (kvKey, error) {
	at, err := keyToChange(ctx, c, conn, mount, args)
	if err != nil {
		return at, err
	}
	return at, at.needVersions()
}
