package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/lease/charset"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile"
)

var fullHash = regexp.MustCompile(`^[0-9a-f]{64}$`)

func snapshotPrepareCommand(out *kit.Output, in *kit.Input, machine Machine) *cobra.Command {
	var hash, identity, output string
	cmd := &cobra.Command{
		Use:   "prepare [SNAPSHOT]",
		Short: "Get the seal key of a backup for a new node: the first step of a recovery",
		Long: `Opens the seal key in a backup with a source in -config, or with the offline key in -identity, and
compares it with the hash that you have kept. Then it stores the key as the node in -config expects
it: wrapped for its sources, or in its key file. Other keys there stay. Run it on each new node
before the node starts. It needs no server.

` + backupHelp + ` Without SNAPSHOT it is
the newest backup in the bucket of -config.`,
		Example: `  leasehold operator raft snapshot prepare -hash=$SEAL_KEY_HASH
  leasehold operator raft snapshot prepare -hash=$SEAL_KEY_HASH -identity=offline.key backup.snap`,
	}
	flags := newBackupFlags(cmd, machine)
	cmd.Flags().StringVar(&hash, "hash", "", `hash of the seal key, as "operator seal-key status" showed it; required`)
	cmd.Flags().StringVar(&identity, "identity", "", "file with the secret age key, with which the backup is opened in place of the sources")
	cmd.Flags().StringVar(&output, "output", "", "file to write in place of the node's own, for another machine")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		name, err := kit.Args{Max: 1}.First(args)
		if err != nil {
			return err
		}
		if hash = strings.ToLower(strings.TrimSpace(hash)); !fullHash.MatchString(hash) {
			return kit.Usagef(`Give -hash the 64 hex digits that "leasehold operator seal-key status" showed for the lost cluster. ` +
				`They prove that the backup is yours, so the fingerprint is not enough.`)
		}
		node, err := flags.node()
		if err != nil {
			return err
		}
		at, err := flags.locate(ctx, in, name)
		if err != nil {
			return err
		}
		key, err := openSealKey(ctx, out, at, node.Keys.Sources.Sources(machine.Dialer), identity, hash)
		if err != nil {
			return err
		}
		if output != "" && node.Keys.KeyFile != "" {
			node.Keys.KeyFile = output
		} else if output != "" {
			node.Keys.WrappedFile = output
		}
		return prepareKeys(ctx, out, node.Keys, machine, key)
	}
	return cmd
}

// prepareKeys stores keys where a node expects them.
func prepareKeys(ctx context.Context, out *kit.Output, settings keystore.Settings, machine Machine, keys ...*seal.StaticKey) error {
	for _, key := range keys {
		file, skipped, err := keystore.Prepare(ctx, settings, key, machine.Dialer)
		if err != nil {
			return kit.Local(err, "storing the seal key", "")
		}
		if skipped != nil {
			fmt.Fprintln(out.Stderr, "Warning: "+charset.Escape(strings.ReplaceAll(skipped.Error(), "\n", "; ")))
		}
		if textfile.OnlyRootReads(file) {
			fmt.Fprintf(out.Stderr, "Warning: only root can read %s. Unless the node runs as root, give it to the node's user.\n", file)
		}
		fmt.Fprintf(out.Stdout, "Success! The seal key %s is in %s.\n", key.ID(), file)
	}
	fmt.Fprintln(out.Stderr, "The node reads it when it is started or reloaded.")
	return nil
}

// openSealKey returns the key of a snapshot if it has the hash.
func openSealKey(ctx context.Context, out *kit.Output, at location, sources []keysource.Source, identity, hash string,
) (*seal.StaticKey, error) {
	const doing = "opening the seal key"
	if identity != "" {
		offline, err := keysource.ReadIdentity(identity)
		if err != nil {
			return nil, kit.Local(err, "reading -identity", "")
		}
		sources = []keysource.Source{offline} // alone, or a drill would pass with a wrong key
	}
	h, object, err := at.describe()
	switch {
	case err != nil:
		return nil, err
	case len(h.SealKey.Copies) == 0:
		return nil, kit.Local(fmt.Errorf("%s has no wrapped seal key", at.name), doing,
			`give the new nodes the key file of its cluster, and go on with "leasehold operator raft snapshot recover".`)
	case h.SealKey.Fingerprint != hash[:8]:
		return nil, kit.Local(fmt.Errorf("%s needs the seal key %s, but the hash is that of %s",
			at.name, charset.Escape(h.SealKey.Fingerprint), hash[:8]), doing,
			"the hash that you kept for that key. If you never had such a key, the backup is not yours: choose another one.")
	}
	key, err := keysource.Open(ctx, sources, h.SealKey, hash)
	if errors.Is(err, keysource.ErrOtherKey) {
		return nil, kit.Local(fmt.Errorf("the key in %s does not have this hash", at.name), doing,
			"check the hash. If it is right, the backup is forged: choose another one.")
	} else if err != nil && identity != "" {
		return nil, kit.Local(err, doing, `"leasehold operator raft snapshot inspect" shows for which offline keys a backup is wrapped.`)
	} else if err != nil {
		return nil, kit.Local(err, doing, "another source in -config, or -identity with the offline key.")
	}
	if object != nil {
		if _, err := object.Authenticate(seal.StaticKeys{key}); err != nil {
			return nil, errUnreadable(err)
		}
	}
	fmt.Fprint(out.Stderr, at.name+"\n"+summary(h))
	return key, nil
}
