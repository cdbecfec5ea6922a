package operatorcmd

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile"
)

// fingerprint matches the fingerprint of a key. Any other argument may be the key itself, which must be neither sent nor shown.
var fingerprint = lazy.Regexp(`^[0-9a-f]{8}$`)

func sealKeyGenerateCommand(out *kit.Output) *cobra.Command {
	return &cobra.Command{
		Use:   "generate FILE",
		Short: "Create a file with a new seal key",
		Long: `Creates a file with a new seal key, which only you can read, and prints the key's fingerprint. If
the file exists, it keeps its key.`,
		Example: `  leasehold operator seal-key generate new.key`,
		RunE: func(_ *cobra.Command, args []string) error {
			file, err := kit.OneArg("which file?").First(args)
			if err != nil {
				return err
			}

			key, err := seal.NewStaticKey(rand.Reader)
			if err != nil {
				return err
			}
			if err := createKeyFile(out, file, seal.StaticKeys{key}.Encode().Reveal()); err != nil {
				return err
			}

			// The fingerprints are read back from the file, because one that existed has kept its key.
			keys, err := readSealKeys(file)
			if err == nil {
				fmt.Fprintln(out.Stdout, strings.Join(keys.IDs(), "\n"))
			}
			return err
		},
	}
}

// createKeyFile creates a file that contains text. It keeps an existing file, because its key may be in use already. It then prints the
// file's date, because the key may also be that of an earlier rotation.
func createKeyFile(out *kit.Output, file, text string) error {
	err := textfile.Create(file, []byte(text))
	if info, statErr := os.Stat(file); errors.Is(err, fs.ErrExist) && statErr == nil {
		fmt.Fprintf(out.Stderr, "No key was created: %s has existed since %s. For a new key, name another file.\n",
			file, info.ModTime().Format(time.DateTime))
		return nil
	}
	if err != nil {
		return kit.Local(err, "creating "+file, "")
	}
	return nil
}

func sealKeyAddCommand(out *kit.Output, machine Machine) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add FILE",
		Short: "Add a key to the seal key file of this machine",
		Long: `Adds the keys of FILE to a node's seal key file, unless they are already in it. The file keeps its
other keys, its owner and its mode. The node reads it at the next reload (SIGHUP) or start. If the
node has sources and no key file, the keys are wrapped for those.`,
		Example: `  leasehold operator seal-key add new.key`,
	}

	flags := newNodeFlags(cmd, machine)
	cmd.Flags().StringVar(&flags.keyFile, "seal-key-file", defaultSealKey, "seal key file to change")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		from, err := kit.OneArg("which file has the new key?").First(args)
		if err != nil {
			return err
		}

		// If the argument is the key itself, it must not be shown in an error about a missing file.
		if _, err := seal.ParseStaticKey(from); err == nil && strings.HasSuffix(from, "=") {
			return kit.Usagef("Give the name of a file, not the key itself.")
		}

		added, err := readSealKeys(from)
		if err != nil {
			return err
		}

		// Without -seal-key-file, the node's settings say whether it has sources instead of a file. The key file that they name, and an
		// error in reading them, count only if -config was given.
		file := flags.keyFile
		if !flags.given("seal-key-file") {
			switch node, err := flags.node(); {
			case err != nil && flags.given("config"):
				return err
			case err == nil && node.Keys.KeyFile == "" && node.Keys.Sources.Unattended():
				return prepareKeys(cmd.Context(), out, node.Keys, machine, added...)
			case flags.given("config"):
				file = cmp.Or(node.Keys.KeyFile, file)
			}
		}

		keys, err := readSealKeys(file)
		if err != nil {
			return err
		}

		more := slices.DeleteFunc(added, func(k *seal.StaticKey) bool { return keys.Find(k.ID()) != nil })
		return writeSealKeys(out, file, keys, slices.Concat(keys, more))
	}
	return cmd
}

func sealKeyRemoveCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "remove FINGERPRINT",
		Short: "Remove an unused key from the seal key file of this machine",
		Long: `Removes a key from a node's seal key file. It asks the cluster first, and refuses if the key is in
use, if a change is not finished, or if the file lacks the key in use. Snapshots taken while the key
was in use cannot be restored without it: keep a copy as long as you keep them.`,
		Example: `  leasehold operator seal-key remove 0a1b2c3d`,
	}

	cmd.Flags().StringVar(&file, "seal-key-file", defaultSealKey, "seal key file to change")

	cmd.RunE = conn.WithArg(kit.OneArg("which key?"), func(cmd *cobra.Command, c *client.Client, id string) error {
		if !fingerprint().MatchString(id) {
			return kit.Usagef("Give the fingerprint of the key, 8 hex digits as \"leasehold operator seal-key status\" shows them.")
		}

		found, err := c.SealKeyStatus(cmd.Context())
		if err != nil {
			return kit.Failed(err, "asking which seal key is in use")
		}
		keys, err := readSealKeys(file)
		if err != nil {
			return err
		}

		if err := checkRemoval(id, file, keys, found.Data); err != nil {
			return err
		}

		left := slices.DeleteFunc(slices.Clone(keys), func(k *seal.StaticKey) bool { return k.ID() == id })
		return writeSealKeys(out, file, keys, left)
	})
	return cmd
}

// checkRemoval returns an error if a node may still need the key id, or if its key file lacks the key in use. keys are those in file.
func checkRemoval(id, file string, keys seal.StaticKeys, s client.SealKeyStatus) error {
	const doing = "removing a seal key"
	switch {
	case id == s.Key:
		return kit.Local(fmt.Errorf("%s is the key in use", id), doing, `"leasehold operator seal-key status" shows the other keys.`)
	case keys.Find(s.Key) == nil:
		return kit.Local(fmt.Errorf("%s lacks the key in use, %s", file, s.Key), doing,
			`check that the address is that of this node's cluster, then "leasehold operator seal-key add".`)
	case keys.Find(id) != nil && s.State != "finished" && s.State != "unchanged":
		return kit.Local(fmt.Errorf("the change to %s is not finished, so data may still need %s", s.Key, id), doing,
			"leasehold operator seal-key finish")
	}
	return nil
}

// readSealKeys returns the keys of a key file, or a failure that is ready to be reported.
func readSealKeys(file string) (seal.StaticKeys, error) {
	keys, _, err := seal.LoadKeyFile(file)
	if err != nil {
		return nil, kit.Local(err, "reading a seal key", "")
	}
	return keys, nil
}

// writeSealKeys writes the file if keys were added or removed, and prints the fingerprints of its keys.
func writeSealKeys(out *kit.Output, file string, before, after seal.StaticKeys) error {
	ids := strings.Join(after.IDs(), ", ")
	// A command either adds keys or removes them, so it is enough to compare their number.
	if len(before) == len(after) {
		fmt.Fprintf(out.Stdout, "Nothing was changed. Keys in %s: %s\n", file, ids)
		return nil
	}

	if err := seal.UpdateKeyFile(file, after); err != nil {
		return kit.Local(err, "writing "+file, "")
	}

	fmt.Fprintf(out.Stdout, "Success! Keys in %s: %s\n", file, ids)
	fmt.Fprintln(out.Stderr, "A running node reads the file when it is reloaded or restarted.")
	return nil
}
