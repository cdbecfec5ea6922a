package operatorcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile"
)

// fullHash matches the whole hash of a seal key. The key's fingerprint is the first 8 of these digits.
var fullHash = lazy.Regexp(`^[0-9a-f]{64}$`)

// prepare is the command that gets the seal key out of a backup or a disk.
type prepare struct {
	*backupFlags
	out *kit.Output
	in  *kit.Input
	// identity, output and dir are the values of the flags with these names.
	identity, output, dir string
}

func snapshotPrepareCommand(out *kit.Output, in *kit.Input, machine Machine) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "prepare [SNAPSHOT]",
		Short: "Get the seal key of a backup for a new node: the first step of a recovery",
		Long: `Opens the seal key of a backup with a source in -config, the offline key in -identity or the old
key file in -seal-key-file, and compares it with the hash that you have kept. It needs no server.

With -dir, it adds the key to every seal.key of a new cluster's folder. Otherwise it stores the key
as the node in -config expects it: wrapped for its sources, or in its key file. Other keys stay.

` + backupHelp + `
SNAPSHOT may also be a node's seal-keys.json. Without it, the key comes from the node's own disk,
or else from the newest backup in its bucket or its snapshot_dir.`,
		Example: `  leasehold operator raft snapshot prepare -dir=new -hash=$HASH -identity=offline.key backups
  leasehold operator raft snapshot prepare -hash=$HASH`,
	}

	p := &prepare{backupFlags: newBackupFlags(cmd, machine), out: out, in: in}
	f := cmd.Flags()
	f.StringVar(&p.hash, "hash", "", `hash of the seal key, as "operator seal-key status" showed it; required without -seal-key-file`)
	f.StringVar(&p.identity, "identity", "", `file with the secret age key, or "-" for standard input; used in place of the sources`)
	f.StringVar(&p.keyFile, "seal-key-file", "", "key file of the lost cluster; used in place of the sources")
	f.StringVar(&p.dir, "dir", "", `folder that "cluster create" or compose has made for the new nodes`)
	f.StringVar(&p.output, "output", "", `file to write in place of the node's own, for another machine; "-" prints the plain key`)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name, err := kit.Args{Max: 1}.First(args)
		if err != nil {
			return err
		}
		if err := p.checkFlags(); err != nil {
			return err
		}
		return p.run(cmd.Context(), name)
	}
	return cmd
}

// checkFlags normalizes -hash, and refuses flags that are malformed or contradict each other.
func (p *prepare) checkFlags() error {
	p.hash = strings.ToLower(strings.TrimSpace(p.hash))
	switch {
	// The hash may be left out only if the key comes from a key file, and not from the backup.
	case !fullHash().MatchString(p.hash) && (p.hash != "" || p.keyFile == ""):
		return kit.Usagef(`Give -hash the 64 hex digits that "leasehold operator seal-key status" showed for the lost cluster. ` +
			`They prove that the backup is yours, so the fingerprint is not enough.`)

	case p.identity != "" && p.keyFile != "":
		return kit.Usagef("Give either -identity or -seal-key-file.")

	case p.dir != "" && p.output != "":
		return kit.Usagef("Give either -dir or -output.")

	// This is how a secret age key begins.
	case strings.HasPrefix(strings.ToUpper(p.identity), "AGE-SECRET-KEY-1"):
		return kit.Usagef(`Give -identity the name of a file, or "-" for standard input, not the key itself.`)
	}
	return nil
}

// run opens the seal key, and stores it where the flags say. name is the argument SNAPSHOT, and may be empty.
func (p *prepare) run(ctx context.Context, name string) error {
	node, err := p.node()
	if err != nil {
		return err
	}

	key, err := p.openKey(ctx, node, name)
	switch {
	case err != nil:
		return err

	case p.dir != "":
		return p.storeInFolder(ctx, key)

	case p.output == "-":
		_, err := fmt.Fprint(p.out.Stdout, seal.StaticKeys{key}.Encode().Reveal())
		return err

	// -output stands in for the file that the node's settings name, and gets the key in the same form: wrapped or plain.
	case p.output != "" && node.Keys.KeyFile == "" && node.Keys.Sources.Unattended():
		node.Keys.WrappedFile = p.output
	case p.output != "":
		node.Keys.KeyFile = p.output
	}
	return prepareKeys(ctx, p.out, node.Keys, p.Machine, key)
}

// storeInFolder adds the key to the key files of a new cluster. Their own keys stay, in case the folder is that of a living cluster.
func (p *prepare) storeInFolder(ctx context.Context, key *seal.StaticKey) error {
	files, err := p.keyFiles()
	if err != nil {
		return kit.Local(err, "reading -dir", "")
	}

	for _, file := range files {
		if _, _, err := keystore.Prepare(ctx, keystore.Settings{KeyFile: file}, key, p.Dialer); err != nil {
			return kit.Local(err, "storing the seal key", tryStoring(err))
		}
	}
	fmt.Fprintf(p.out.Stdout, "Success! The seal key %s is in %s.\n", key.ID(), strings.Join(files, ", "))
	return nil
}

// keyFiles returns the paths of the seal.key in -dir and in each folder directly below it. It fails if there is none, or if the
// configuration beside one of them has sources instead of a key file.
func (p *prepare) keyFiles() (files []string, err error) {
	for _, pattern := range []string{"seal.key", "*/seal.key"} {
		found, _ := fs.Glob(os.DirFS(p.dir), pattern) // fails only for a wrong pattern
		for _, name := range found {
			files = append(files, filepath.Join(p.dir, name))
		}
	}

	if len(files) == 0 {
		return nil, fmt.Errorf(`there is no seal.key in %s: name the folder that "leasehold cluster create" has made`, p.dir)
	}

	// A configuration that cannot be read is no obstacle, because the folders of containers have none.
	for _, file := range files {
		config := filepath.Join(filepath.Dir(file), filepath.Base(defaultConfig))
		if node, _ := p.ReadNode(config); node.Keys.KeyFile == "" && node.Keys.Sources.Unattended() {
			return nil, fmt.Errorf("%s has sources instead of a key file: run this command on each node, without -dir", config)
		}
	}
	return files, nil
}

// prepareKeys stores keys where a node with these settings expects them, and prints the result.
func prepareKeys(ctx context.Context, out *kit.Output, settings keystore.Settings, machine Machine, keys ...*seal.StaticKey) error {
	for _, key := range keys {
		file, skipped, err := keystore.Prepare(ctx, settings, key, machine.Dialer)
		if err != nil {
			return kit.Local(err, "storing the seal key", tryStoring(err))
		}

		// The key is stored even if some sources could not wrap it. skipped has their errors.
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

// tryStoring returns the advice for an error in storing a key; "" if there is none.
func tryStoring(err error) string {
	switch {
	case errors.Is(err, syscall.EROFS):
		return `change the file that is mounted here. "snapshot prepare -output=-" prints the key for it.`
	case errors.Is(err, fs.ErrPermission):
		return "the same command as root."
	}
	return ""
}
