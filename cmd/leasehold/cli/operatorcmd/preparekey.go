package operatorcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
)

// openingKey is what the command was doing, as error messages say it.
const openingKey = "opening the seal key"

// openKey returns the seal key that -hash names or, without -hash, the key in -seal-key-file that the backup needs. name is the argument: a
// backup, a node's file of wrapped keys, a directory with either, or "" for this node's own.
func (p *prepare) openKey(ctx context.Context, node Node, name string) (*seal.StaticKey, error) {
	if p.keyFile != "" {
		return p.keyOfBackup(ctx, name, p.chooseFromKeyFile)
	}

	sources, err := p.sources(node, name)
	if err != nil {
		return nil, kit.Local(err, "reading -identity", "")
	}
	unwrap := func(from string, wrapped seal.WrappedKey) (*seal.StaticKey, error) {
		return p.unwrap(ctx, sources, from, wrapped)
	}

	// The argument may be a file of wrapped keys, or a directory that has one. Any other argument, and -cluster, mean a backup.
	disk := node.Keys.WrappedFile
	switch inDir := filepath.Join(name, filepath.Base(disk)); {
	case filepath.Ext(name) == ".json":
		return p.keyOfDisk(name, unwrap)
	case name != "" && isFile(inDir):
		return p.keyOfDisk(inDir, unwrap)
	case name != "" || p.cluster != "" || !isFile(disk):
		return p.keyOfBackup(ctx, name, unwrap)
	}

	// Without an argument, the node's own disk comes first, and its newest backup second.
	key, err := p.keyOfDisk(disk, unwrap)
	if err == nil || (node.Bucket.Bucket == "" && node.SnapshotDir == "") {
		return key, err
	}
	fmt.Fprintf(p.out.Stderr, "Trying the newest backup, since the node's disk does not give the key: %s\n", charset.Escape(err.Error()))
	return p.keyOfBackup(ctx, name, unwrap)
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// sources returns the sources that may unwrap the key: the offline key in -identity, or else those in the node's settings. The offline key
// replaces the others, because a drill would otherwise succeed even with a wrong one.
func (p *prepare) sources(node Node, name string) (_ []keysource.Source, err error) {
	var offline keysource.Source
	switch {
	case p.identity == "":
		return node.Keys.Sources.Sources(p.Dialer), nil
	case p.identity != "-":
		offline, err = keysource.ReadIdentity(p.identity)
	case name != "-":
		offline, err = keysource.ParseIdentity(p.in.Stdin, "standard input")
	default:
		// Standard input has the key and then the snapshot. The snapshot is later read from the same buffer, which has its first bytes.
		both := bufio.NewReader(p.in.Stdin)
		p.in = &kit.Input{Stdin: both}
		offline, err = keysource.ParseIdentity(beforeSnapshot{both}, "standard input before the snapshot")
	}
	return []keysource.Source{offline}, err
}

// beforeSnapshot is a reader that ends where a snapshot begins. Standard input may be the only way into a container, for both the key and
// the snapshot.
type beforeSnapshot struct{ r *bufio.Reader }

// Read implements io.Reader.
func (b beforeSnapshot) Read(p []byte) (int, error) {
	if backup.Begins(b.r) {
		return 0, io.EOF
	}

	// The snapshot may begin at any byte, so only one is read at a time.
	return b.r.Read(p[:min(len(p), 1)])
}

// keyOpener returns the plain key for a wrapped one. from names the file or backup that it came from, for messages.
type keyOpener func(from string, wrapped seal.WrappedKey) (*seal.StaticKey, error)

// keyOfDisk opens the key that -hash names in a node's file of wrapped keys.
func (p *prepare) keyOfDisk(file string, open keyOpener) (*seal.StaticKey, error) {
	// keystore.ReadFile does not treat a missing file as an error.
	if _, err := os.Stat(file); err != nil {
		return nil, kit.Local(err, openingKey, "")
	}
	stored, err := keystore.ReadFile(file)
	if err != nil {
		return nil, kit.Local(err, openingKey, "")
	}

	// A key's fingerprint is the first 8 digits of its hash.
	var others []string
	for _, wrapped := range stored {
		if wrapped.Fingerprint == p.hash[:8] {
			fmt.Fprintln(p.out.Stderr, file)
			return open(file, wrapped)
		}
		others = append(others, wrapped.Fingerprint)
	}

	return nil, kit.Local(fmt.Errorf("%s has the seal keys %q, but the hash is that of %s", file, others, p.hash[:8]), openingKey,
		"the hash that you kept for one of those, or the name of a backup.")
}

// keyOfBackup opens the seal key of a backup, and prints which backup that was.
func (p *prepare) keyOfBackup(ctx context.Context, name string, open keyOpener) (*seal.StaticKey, error) {
	at, err := p.locate(ctx, p.in, name)
	if err != nil {
		return nil, err
	}
	h, object, err := at.describe()
	if err != nil {
		return nil, err
	}

	// The rest of standard input is read, or the sender would fail with a broken pipe.
	if name == "-" {
		_, _ = io.Copy(io.Discard, p.in.Stdin)
	}

	// A backup that names another key is refused before any source is asked.
	if needed := h.SealKey.Fingerprint; needed != "" && p.hash != "" && needed != p.hash[:8] {
		return nil, kit.Local(fmt.Errorf("%s needs the seal key %s, but the hash is that of %s",
			at.name, charset.Escape(needed), p.hash[:8]), openingKey,
			"the hash that you kept for that key. If you never had such a key, the backup is not yours: choose another one.")
	}

	key, err := open(at.name, h.SealKey)
	if err != nil {
		return nil, err
	}

	// The header of an encrypted backup is checked with the key. A plain archive has no such header.
	if object != nil {
		if _, err := object.Authenticate(seal.StaticKeys{key}); err != nil {
			return nil, errUnreadable(err)
		}
	}

	fmt.Fprint(p.out.Stderr, at.name+"\n"+summary(h))
	return key, nil
}

// chooseFromKeyFile is the keyOpener for -seal-key-file. It returns the key of that file that -hash names, or else the one that the backup
// names. The hash is optional here, since the key does not come from the backup.
func (p *prepare) chooseFromKeyFile(from string, wrapped seal.WrappedKey) (*seal.StaticKey, error) {
	keys, err := readSealKeys(p.keyFile)
	if err != nil {
		return nil, err
	}

	// Snapshots of early releases do not name their key. Without -hash, wanted is then empty, and the file's first key is taken.
	wanted := cmp.Or(p.hash, wrapped.Fingerprint)
	i := slices.IndexFunc(keys, func(key *seal.StaticKey) bool { return strings.HasPrefix(key.Hash(), wanted) })
	if i < 0 {
		return nil, kit.Local(fmt.Errorf("%s does not have the seal key %s, only %s", p.keyFile, charset.Escape(wanted),
			strings.Join(keys.IDs(), ", ")), openingKey, "check the hash, and use the key file from the time of "+from+".")
	}
	return keys[i], nil
}

// unwrap has the sources open a wrapped key, and accepts only the key that has the hash in -hash.
func (p *prepare) unwrap(ctx context.Context, sources []keysource.Source, from string, wrapped seal.WrappedKey) (*seal.StaticKey, error) {
	if len(wrapped.Copies) == 0 {
		return nil, kit.Local(fmt.Errorf("%s has no wrapped seal key", from), openingKey, "-seal-key-file with the key file of its cluster.")
	}

	switch key, err := keysource.Open(ctx, sources, wrapped, p.hash); {
	case err == nil:
		return key, nil
	case errors.Is(err, keysource.ErrOtherKey):
		return nil, kit.Local(fmt.Errorf("the key in %s does not have this hash", from), openingKey,
			"check the hash. If it is right, the backup is forged: choose another one.")
	case p.identity != "":
		return nil, kit.Local(err, openingKey,
			`"leasehold operator raft snapshot inspect" shows for which offline keys a backup is wrapped.`)
	default:
		return nil, kit.Local(err, openingKey, "another source in -config, -identity with the offline key, or -seal-key-file.")
	}
}
