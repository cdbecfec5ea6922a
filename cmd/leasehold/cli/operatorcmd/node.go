package operatorcmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/keystore"
	"github.com/leasehold/leasehold/internal/seal"
)

// These are the paths in the Debian package.
const (
	defaultConfig  = "/etc/leasehold/leasehold.hcl"
	defaultSealKey = "/etc/leasehold/seal.key"
)

// Node has the settings of a node that commands need.
type Node struct {
	// Keys says where the node gets its seal keys.
	Keys keystore.Settings
	// Bucket is where it uploads its backups; the bucket's name is empty if it does not.
	Bucket bucket.Config
	// SnapshotDir is the directory of its scheduled snapshots; empty if it has none.
	SnapshotDir string
	// DataDir is the directory of its Raft data; empty if it stores nothing on disk.
	DataDir string
}

// Machine gives commands access to the files, the key sources and the bucket of the node on this machine.
type Machine struct {
	// ReadNode returns the settings from a configuration file and from the LEASEHOLD_ variables. With "" it reads no file.
	ReadNode func(file string) (Node, error)
	// Dialer opens the connections to key sources and buckets.
	Dialer dial.Dialer
	// RequestRecovery asks the node whose data is in dir to continue with these members at its next start, and returns the members. It is
	// cluster.RequestRecovery.
	RequestRecovery func(ctx context.Context, dir string, members []string, now time.Time) ([]string, error)
}

// nodeFlags say where a command finds the settings and the seal key of a node.
type nodeFlags struct {
	Machine
	cmd *cobra.Command
	// config and keyFile are the values of -config and -seal-key-file.
	config, keyFile string
}

// newNodeFlags adds -config to cmd.
func newNodeFlags(cmd *cobra.Command, m Machine) *nodeFlags {
	f := &nodeFlags{Machine: m, cmd: cmd}
	cmd.Flags().StringVar(&f.config, "config", defaultConfig, "configuration file of a node, for its seal key and its bucket")
	return f
}

// withKeyFile adds -seal-key-file to the command, and returns f.
func (f *nodeFlags) withKeyFile() *nodeFlags {
	f.cmd.Flags().StringVar(&f.keyFile, "seal-key-file", defaultSealKey, "file that contains the nodes' seal key")
	return f
}

// given reports whether any of the named flags is on the command line.
func (f *nodeFlags) given(names ...string) bool {
	return slices.ContainsFunc(names, f.cmd.Flags().Changed)
}

// node reads the node's settings. The configuration file may be missing, unless -config has named it.
func (f *nodeFlags) node() (Node, error) {
	file := f.config
	if _, err := os.Stat(file); !f.given("config") && errors.Is(err, fs.ErrNotExist) {
		file = ""
	}

	node, err := f.ReadNode(file)
	if err != nil {
		return node, kit.Local(err, "reading the node's settings", "")
	}
	return node, nil
}

// keys returns the seal keys: those in the file of -seal-key-file if that is given, or else those of the node in -config. Without either
// flag, it returns the keys of this machine's node and then those of the default key file. It fails only if it finds no key.
func (f *nodeFlags) keys(ctx context.Context) (keys seal.StaticKeys, err error) {
	if f.given("seal-key-file") || !f.given("config") {
		keys, _, err = seal.LoadKeyFile(f.keyFile)
	}

	// The node's error replaces that of the default key file, unless it only says that the default settings name no key.
	if !f.given("seal-key-file") {
		own, ownErr := f.nodeKeys(ctx)
		if keys = append(own, keys...); !errors.Is(ownErr, errNoKeySettings) || f.given("config") {
			err = ownErr
		}
	}

	if len(keys) == 0 {
		return nil, kit.Local(err, "reading the seal key", "-config or -seal-key-file, on a node, as root or as the user leasehold.")
	}
	return keys, nil
}

var errNoKeySettings = errors.New("the settings name neither a key file nor a source of the seal key")

// nodeKeys returns the keys that the node's settings lead to: those in its key file, and those that its sources unwrap.
func (f *nodeFlags) nodeKeys(ctx context.Context) (seal.StaticKeys, error) {
	// The error is stripped of its Failure, because the caller adds one of its own.
	node, err := f.node()
	if failure, ok := errors.AsType[*kit.Failure](err); ok {
		return nil, failure.Err
	}

	if node.Keys.KeyFile == "" && !node.Keys.Sources.Unattended() {
		return nil, errNoKeySettings
	}
	return keystore.Load(ctx, node.Keys, f.Dialer)
}

// isDenied reports whether the server has refused the key with which a request was made.
func isDenied(err error) bool {
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && refusal.Code == client.Denied
}
