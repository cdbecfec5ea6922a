package operatorcmd

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

const (
	gossipKeySize    = 32      // the length of a gossip key, in bytes
	maxGossipKeyFile = 4 << 10 // the largest key file that is read, in bytes
)

func gossipGenerateCommand(out *kit.Output) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "generate [FILE]",
		Short: "Create a new gossip key",
		Long: `Writes a new gossip key in base64 to FILE, which only you can read, or prints it. If the file
exists, it keeps its key. The key is not sent anywhere; "install" does that.`,
		Example: `  leasehold operator gossip generate new-gossip.key`,
	}

	cmd.RunE = func(_ *cobra.Command, args []string) error {
		key := make([]byte, gossipKeySize)
		rand.Read(key)
		line := base64.StdEncoding.EncodeToString(key) + "\n"

		if len(args) == 0 {
			fmt.Fprint(out.Stdout, line)
			return nil
		}

		file, err := kit.OneArg("which file?").First(args)
		if err != nil {
			return err
		}
		if err := createKeyFile(out, file, line); err != nil {
			return err
		}

		// The fingerprints are read back from the file, because one that existed has kept its key.
		keys, err := readGossipKeys(file)
		for id := range keys {
			fmt.Fprintln(out.Stdout, id)
		}
		return err
	}
	return cmd
}

func gossipSaveCommand(conn *kit.Connection, out *kit.Output) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "save [FILE...]",
		Short: "Save the members' gossip keys to a key file that nodes cannot write",
		Long: `Writes the members' current keys to a key file, with the primary key first. Use it for files that
are mounted read-only, and for your copies. Members reveal only fingerprints, so each key must be in
the key file already or in a FILE. The key file keeps its owner and mode.`,
		Example: `  leasehold operator gossip save -gossip-key-file=cluster/n1/gossip/gossip.key new-gossip.key`,
	}

	cmd.Flags().StringVar(&file, "gossip-key-file", "/etc/leasehold/gossip/gossip.key", "key file to change")

	cmd.RunE = conn.Run(func(cmd *cobra.Command, c *client.Client, args []string) error {
		// The members reveal only fingerprints, so the keys themselves have to come from the files.
		known, err := readGossipKeys(append(args, file)...)
		if err != nil {
			return err
		}

		found, err := c.GossipKeyring(cmd.Context())
		if err != nil {
			return kit.Failed(err, "listing the gossip keys")
		}

		const doing = "saving the gossip keys"
		var text strings.Builder
		var ids []string
		reported := 0

		// The server lists the key that most members encrypt with first. That order matters, since a node encrypts with the first key of
		// its file.
		for _, k := range found.Data.Keys {
			if known[k.Fingerprint] == "" {
				return kit.Local(fmt.Errorf("the members have the key %s, which is in none of the files", k.Fingerprint), doing,
					"name the file that has it.")
			}
			text.WriteString(known[k.Fingerprint] + "\n")
			ids, reported = append(ids, k.Fingerprint), reported+k.PrimaryMembers
		}

		// Each member that has reported its keys encrypts with exactly one of them. One that has not reported may have a key that is
		// missing here.
		if reported == 0 || reported < found.Data.Members {
			return kit.Local(fmt.Errorf("only %d of %d members have reported their keys", reported, found.Data.Members), doing,
				`"leasehold operator gossip list" names the others.`)
		}

		if err := textfile.Update(file, []byte(text.String())); err != nil {
			return kit.Local(err, "writing "+file, "")
		}
		fmt.Fprintf(out.Stdout, "Keys in %s: %s\n", file, strings.Join(ids, ", "))
		return nil
	})
	return cmd
}

// readGossipKeys returns the keys of files, in base64, by their fingerprints.
func readGossipKeys(files ...string) (map[string]string, error) {
	keys := make(map[string]string)
	for _, file := range files {
		text, err := rawfile.ReadASCII(file, maxGossipKeyFile)
		if err != nil {
			return nil, kit.Local(err, "reading a gossip key", "")
		}

		lines := strings.Fields(string(text))
		if len(lines) == 0 {
			return nil, kit.Local(fmt.Errorf("%s is empty", file), "reading a gossip key", "")
		}

		for _, line := range lines {
			key, err := base64.StdEncoding.DecodeString(line)
			if err != nil || len(key) != gossipKeySize {
				return nil, kit.Local(fmt.Errorf("%s has a line that is not %d bytes in base64", file, gossipKeySize),
					"reading a gossip key", "")
			}

			// A fingerprint is the first 8 hex digits of the key's SHA-256.
			sum := sha256.Sum256(key)
			keys[fmt.Sprintf("%x", sum[:4])] = line
		}
	}
	return keys, nil
}
