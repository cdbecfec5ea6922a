package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/server"
)

// newNode has the options of "cluster add".
type newNode struct {
	dir, from, out string
	ca, caKey      string
	names          []string
	days           int
}

func clusterAddCommand() *cobra.Command {
	var n newNode
	cmd := &cobra.Command{
		Use:   "add NODE=HOST",
		Short: "Create the folder of a node that joins an existing cluster",
		Long: `Creates the folder of one more node beside those of "cluster create": a configuration with which it
joins, a certificate, and copies of the other nodes' keys and of the settings that nodes share, such
as the snapshot schedule. It does not call the cluster. The node also needs a join token, in the
file join-token of its folder.

If you have changed settings, keys or the CA since, the folder must have the current ones.`,
		Example: `  leasehold cluster add n4=n4.example.com
  leasehold cluster add n3=10.0.0.9 -dir=production -out=production/n3-new`,
		Args: kit.OneArg(`name one node, as in "n4=n4.example.com".`).Validate,
		RunE: func(cmd *cobra.Command, args []string) error { return n.add(cmd, args[0]) },
	}
	f := cmd.Flags()
	f.StringVar(&n.dir, "dir", "cluster", `folder created by "cluster create"`)
	f.StringVar(&n.from, "from", "", "node whose keys and settings are copied (default: all, if they have the same keys)")
	f.StringVar(&n.out, "out", "", "folder to create (default NODE in -dir)")
	f.StringVar(&n.ca, "ca", "", "certificate of the CA (default ca.pem in -dir)")
	f.StringVar(&n.caKey, "ca-key", "", "key of the CA (default ca-key.pem in -dir)")
	f.StringArrayVar(&n.names, "name", nil, "DNS name or IP address of the API, besides those that the other nodes share; may be repeated")
	f.IntVar(&n.days, "days", certDays, "validity of the node's certificate in days")
	return cmd
}

func (n newNode) add(cmd *cobra.Command, arg string) error {
	folders, err := readNodeFolders(n.dir)
	if err != nil {
		return err
	}
	c, err := n.clusterOf(folders)
	if err != nil {
		return err
	}
	parsed, err := parseMembers([]string{arg}, c.Name)
	if err != nil {
		return err
	}
	m := parsed[0]
	out := cmp.Or(n.out, filepath.Join(n.dir, m.ID))
	if _, err := os.Lstat(out); !errors.Is(err, fs.ErrNotExist) {
		if f, err := readNodeFolder(out); err != nil || f.member != m || f.config.BootstrapExpect > 0 {
			return fmt.Errorf("%s exists, and is not overwritten: choose another name for the node, or another folder with -out", out)
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s exists already: nothing was changed.\n", out)
		return err
	}
	for _, f := range folders {
		if f.ID != m.ID && !strings.EqualFold(f.Host, m.Host) { // else it is the machine that is being replaced
			c.Members = append(c.Members, f.member)
		}
	}
	if len(c.Members) == 0 {
		return fmt.Errorf("%s has no other node through which %s could join", n.dir, arg)
	}
	warnings, err := n.write(c, m, out, folders)
	if err != nil {
		return err
	}
	for _, warning := range warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+warning)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%-30s becomes %s on %s\n\n%sJust before you copy the folder, add a join token:\n"+
		"  leasehold operator raft join-token -field=token %s > %s\n",
		out, c.Dir, m.Host, c.describeSchedule(), m.ID, filepath.Join(out, "join-token"))
	return err
}

// write creates the folder of the node, with the settings that it shares with the others.
func (n newNode) write(c *newCluster, m member, out string, folders []nodeFolder) (warnings []string, err error) {
	sources := folders
	if n.from != "" {
		model, err := n.model(folders)
		if err != nil {
			return nil, err
		}
		sources = []nodeFolder{model}
	}
	c.Shared, warnings = settingsOf(sources, folders)
	files, err := c.nodeFiles(m)
	if err != nil {
		return nil, err
	}
	const clientCA = "listener.tls_client_ca_file"
	if path, _ := c.Shared[clientCA].(string); path != "" && !c.copyFile(path, sources, files) {
		warnings = append(warnings, fmt.Sprintf("%s is %s, which is in no folder: put it on the new node, which does not start without it",
			clientCA, path))
	}
	return warnings, writeFolder(out, files)
}

// copyFile adds the file that the nodes have at path to files, and reports whether one of their folders contains it.
func (c *newCluster) copyFile(path string, sources []nodeFolder, files map[string][]byte) bool {
	name, err := filepath.Rel(c.Dir, path)
	if err != nil || !filepath.IsLocal(name) {
		return false
	}
	for _, f := range sources {
		if text, err := os.ReadFile(filepath.Join(f.path, name)); err == nil && files[name] == nil {
			files[name] = text
		}
	}
	return files[name] != nil
}

// clusterOf returns what a new node has in common with the existing ones.
func (n newNode) clusterOf(folders []nodeFolder) (c *newCluster, err error) {
	model, err := n.model(folders)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(cmp.Or(model.config.Seal.KeyFile, filepath.Dir(model.config.Gossip.KeyFile)))
	c = &newCluster{
		Name: model.config.ClusterName, Dir: dir, Data: model.config.Storage.Path,
		Joins: true, seal: model.seal, gossip: model.gossip,
	}
	if c.certLife, err = lifetimeOf(n.days); err != nil {
		return nil, err
	}
	ca := cmp.Or(n.ca, filepath.Join(n.dir, "ca.pem"))
	if c.authority, err = readAuthority(ca, cmp.Or(n.caKey, filepath.Join(n.dir, "ca-key.pem"))); err != nil {
		return nil, err
	}
	if c.caPEM, err = cert.ReadPEM(ca); err != nil {
		return nil, err
	}
	c.names = slices.DeleteFunc(slices.Clone(model.names), func(name string) bool {
		return name == model.Host || slices.ContainsFunc(folders, func(f nodeFolder) bool { return !slices.Contains(f.names, name) })
	})
	c.names = append(c.names, n.names...)
	return c, nil
}

// model returns the folder whose keys are copied. It does not guess among different keys, because one may be a replaced key.
func (n newNode) model(folders []nodeFolder) (nodeFolder, error) {
	if n.from != "" {
		return readNodeFolder(filepath.Join(n.dir, n.from))
	}
	first := folders[0]
	for _, f := range folders {
		if !bytes.Equal(f.seal, first.seal) || !bytes.Equal(f.gossip, first.gossip) {
			return first, fmt.Errorf("%s and %s have different keys: name the node with the current ones with -from", first.path, f.path)
		}
	}
	return first, nil
}

// nodeFolder is the content of a node's folder.
type nodeFolder struct {
	member
	path         string
	config       config.Config
	sets         func(key string) bool // reports whether its file sets a key
	seal, gossip []byte                // the text of the key files
	names        []string              // in its certificate
}

// readNodeFolders returns at least one folder.
func readNodeFolders(dir string) (folders []nodeFolder, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("-dir: %w: name the folder that \"leasehold cluster create\" created", err)
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if _, err := os.Stat(filepath.Join(path, "leasehold.hcl")); err != nil || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		f, err := readNodeFolder(path)
		if err != nil {
			return nil, err
		}
		folders = append(folders, f)
	}
	if len(folders) == 0 {
		return nil, fmt.Errorf("-dir: %s contains no node folder: name the folder that \"leasehold cluster create\" created", dir)
	}
	return folders, nil
}

func readNodeFolder(path string) (f nodeFolder, err error) {
	l, err := config.Load(config.Default(), filepath.Join(path, "leasehold.hcl"), nil, nil)
	if err != nil {
		return f, err
	}
	host, _ := config.SplitAddr(l.Config.ClusterAddr)
	f = nodeFolder{member: member{ID: l.Config.NodeID, Host: host}, path: path, config: l.Config, sets: l.Sets}
	if l.Config.Seal.KeyFile != "" {
		sealKeys, _, err := seal.LoadKeyFile(filepath.Join(path, "seal.key"))
		if err != nil {
			return f, err
		}
		f.seal = []byte(sealKeys.Encode().Reveal())
	}
	gossipKeys, err := server.LoadGossipKeys(filepath.Join(path, "gossip", "gossip.key"))
	if err != nil {
		return f, err
	}
	chain, err := cert.ReadBundle(filepath.Join(path, "tls", "node.pem"))
	if err != nil {
		return f, err
	}
	f.gossip, f.names = server.EncodeGossipKeys(gossipKeys), cert.ExtraNames(chain[0])
	return f, nil
}
