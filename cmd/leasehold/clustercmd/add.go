package clustercmd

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
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/server/config"
)

// newNode has the flags and the state of one run of "cluster add".
type newNode struct {
	signer
	from, out string // the flags -from and -out
	cmd       *cobra.Command
	conn      *kit.Connection
	dialer    dial.Dialer

	api     *client.Client    // nil if the members could not be asked: no address, an unreachable or wrong cluster, or a refusal
	members []liveMember      // the current members; taken from the directory if api is nil
	running map[string]string // the settings that the members report, by key

	folders       []nodeFolder // all folders of nodes in the directory, sorted by name
	memberFolders []nodeFolder // the folders of the current members; all folders if no member has one
	sources       []nodeFolder // the folders whose settings are copied; at least one
}

func clusterAddCommand(conn *kit.Connection, dialer dial.Dialer) *cobra.Command {
	n := newNode{conn: conn, dialer: dialer}
	n.cmd = &cobra.Command{
		Use:   "add NODE=HOST",
		Short: "Create the folder of a node that joins an existing cluster",
		Long: `Creates the folder of one more node beside those of "cluster create": a configuration with which it
joins, a certificate, and copies of the other nodes' keys, of the settings that nodes share, and of
the files that these name. The node also needs a join token, in the file join-token of its folder.

With VAULT_ADDR and a token, it compares all this with the running members. It takes over what they
reveal, and says what else to fix. Otherwise the folder must have the current settings, keys and CA.`,
		Example: `  leasehold cluster add n4=n4.example.com
  leasehold cluster add n3=10.0.0.9 -dir=production -out=production/n3-new`,
		Args: kit.OneArg(`name one node, as in "n4=n4.example.com".`).Validate,
		RunE: func(_ *cobra.Command, args []string) error { return n.add(args[0]) },
	}

	n.register(n.cmd)
	f := n.cmd.Flags()
	f.StringVar(&n.from, "from", "", "node whose keys and settings are copied (default: all members, if they have the same keys)")
	f.StringVar(&n.out, "out", "", "folder to create (default NODE in -dir)")
	return n.cmd
}

// add creates the folder of the node that arg names as NODE=HOST, and prints what to do next.
func (n *newNode) add(arg string) error {
	if err := n.survey(); err != nil {
		return err
	}

	parsed, err := parseMembers([]string{arg}, n.sources[0].config.ClusterName)
	if err != nil {
		return err
	}
	m := parsed[0]
	n.out = cmp.Or(n.out, n.path(m.ID))

	c, err := n.clusterFor(m)
	if err != nil {
		return err
	}
	files, err := c.nodeFiles(m)
	if err != nil {
		return err
	}
	n.copyNamedFiles(c, files)

	// The files are built first, because they decide whether a folder that exists already is up to date.
	if free, err := n.makeRoom(c, m, files); err != nil || !free {
		return err
	}

	// Inside the cluster's directory, the .gitignore at its top already keeps the keys out of git.
	if !config.Inside(n.path(""), n.out) {
		files[textfile.GitIgnoreName] = []byte(textfile.GitIgnoreText)
	}
	if err := writeFolder(n.out, files); err != nil {
		return err
	}

	n.warnOfDifferences(n.out, c.Shared.config())
	_, err = fmt.Fprintf(n.cmd.OutOrStdout(), "%-30s becomes %s on %s\n\n%sIts certificate expires on %s.\n"+
		"Just before you copy the folder, add a join token:\n  leasehold operator raft join-token -field=token %s > %s\n",
		n.out, c.Dir, m.Host, c.describeSchedule(), endDate(c.certLife), m.ID, filepath.Join(n.out, "join-token"))
	return err
}

// clusterFor returns what the new node m has in common with the existing ones: their paths, settings, keys and CAs.
func (n *newNode) clusterFor(m member) (c *newCluster, err error) {
	model := n.sources[0]
	c = &newCluster{
		Name: model.config.ClusterName, Dir: model.nodeDir(), Data: model.config.Storage.Path, Joins: true,
		Shared: n.settings(), names: append(sharedNames(n.members), n.names...), authority: n.authority, certLife: n.lifetime,
	}

	// A member with the new node's name or host is the machine that is being replaced, so the node cannot join through it.
	for _, other := range n.members {
		if other.Host != "" && other.ID != m.ID && !strings.EqualFold(other.Host, m.Host) {
			c.Members = append(c.Members, other.member)
		}
	}
	if len(c.Members) == 0 {
		return nil, fmt.Errorf("%s has no other node through which %s could join", n.dir, m.ID)
	}

	// All three are tried, so that one run reports every problem. The context is checked too, because the key files fall back on the
	// directory when a call fails, even one that was interrupted.
	var trustErr, sealErr, gossipErr error
	c.caPEM, trustErr = n.trustFile()
	c.seal, sealErr = n.sealKeyFile(c.Shared)
	c.gossip, gossipErr = n.gossipKeyFile()
	if err := errors.Join(trustErr, sealErr, gossipErr, n.cmd.Context().Err()); err != nil {
		return nil, err
	}

	if !c.HasKeyFile() {
		n.warnOfPlainKeys()
	}

	// The new node gets a single certificate for both its peers and its API, which may not be how the others are set up.
	peerCert := model.config.ClusterTLS.CertFile
	if slices.ContainsFunc(n.members, liveMember.hasOwnAPICert) || (peerCert != "" && peerCert != model.config.Listener.TLSCertFile) {
		warnf(n.cmd, "other nodes serve their API with a separate certificate: get one for %s from its issuer, "+
			"and name it in listener.tls_cert_file and tls_key_file", m.ID)
	}
	return c, nil
}

// makeRoom reports whether the folder n.out is to be written. If it exists and is outdated, it is moved away, but only if the cluster has
// confirmed that its node is no member. Otherwise an existing folder stays as it is.
func (n *newNode) makeRoom(c *newCluster, m member, files map[string][]byte) (free bool, err error) {
	if _, err := os.Lstat(n.out); errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}

	// The command is being repeated if the folder has the same node and host, and was written for a node that joins: one from "cluster
	// create" has bootstrap_expect.
	f := readNodeFolder(n.out)
	repeated := f.err == nil && f.member == m && f.config.BootstrapExpect == 0
	replaceable := f.err == nil && f.ID == m.ID && n.api != nil && !hasMember(n.members, m.ID)
	current := repeated && n.isCurrent(f, c, files)

	switch {
	case replaceable && !current:
		retired := n.path(retiredFolder, m.ID+time.Now().UTC().Format("-20060102-150405.000"))
		if err := errors.Join(os.MkdirAll(filepath.Dir(retired), 0o700), os.Rename(n.out, retired)); err != nil {
			return false, err
		}
		warnf(n.cmd, "%s was out of date, and was moved to %s", n.out, retired)
		return true, nil
	case !repeated:
		return false, fmt.Errorf("%s exists, and is not overwritten: choose another name for the node, or another folder with -out", n.out)
	case !current:
		warnf(n.cmd, "%s is out of date: to set up a machine from it, move it away and run this command again", n.out)
	}

	// An earlier run has written this folder, so repeating the command is no error.
	n.warnOfDifferences(n.out, f.config)
	_, err = fmt.Fprintf(n.cmd.OutOrStdout(), "%s exists already: nothing was changed.\n", n.out)
	return false, err
}

// isCurrent reports whether an existing folder is as good as a new one with these files. The operator may have added settings to it.
func (n *newNode) isCurrent(f nodeFolder, c *newCluster, files map[string][]byte) bool {
	// The certificate and its key are new in every run, and the configuration may have been edited, so these are not compared as bytes.
	for name, text := range files {
		old, err := os.ReadFile(filepath.Join(f.path, name))
		if own := name == "leasehold.hcl" || strings.HasPrefix(name, "tls/node"); err != nil || (!own && !bytes.Equal(old, text)) {
			return false
		}
	}

	// The certificate must not end soon, and must be signed by the CA that would sign a new one.
	chain, err := cert.ReadBundle(filepath.Join(f.path, "tls", "node.pem"))
	if err != nil || cert.EndsSoon(chain[0], time.Now()) || !(cert.Bundle{n.authority.Certificate()}).Signed(chain) {
		return false
	}

	// It must have the names that a new one would get. If the cluster has listed its members, retry_join must have the others.
	lacksName := func(name string) bool { return chain[0].VerifyHostname(name) != nil }
	lacksMember := func(m member) bool {
		return !slices.ContainsFunc(f.config.Gossip.RetryJoin, func(address string) bool { return hostOf(address) == m.Host })
	}
	if slices.ContainsFunc(c.names, lacksName) || (n.api != nil && slices.ContainsFunc(c.Members, lacksMember)) {
		return false
	}

	// Both must get the seal key in the same way: from a key file, or from key sources.
	if (f.config.Seal.KeyFile != "") != c.HasKeyFile() {
		return false
	}

	// A folder that was corrected by hand may be closer to the members than a new one.
	closer := len(n.differences(c.Shared.config())) - len(n.differences(f.config))
	return closer > 0 || (closer == 0 && c.Shared.allIn(f.config))
}
