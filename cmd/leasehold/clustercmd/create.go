package clustercmd

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/server/config"
)

// Cluster returns "leasehold cluster", which makes the files that nodes need before their first start. conn reaches the cluster's API,
// and dialer reaches single members to read their certificates.
func Cluster(conn *kit.Connection, dialer dial.Dialer) *cobra.Command {
	group := &cobra.Command{
		Use: "cluster", Short: "Create the files of a cluster's nodes", RunE: kit.Group,
		Long: `Creates the files that nodes need before their first start, and renews their certificates.
To manage a running cluster, use "leasehold operator".`,
		Example: "  leasehold cluster create n1=n1.example.com n2=n2.example.com n3=n3.example.com",
	}
	group.AddCommand(clusterCreateCommand(), clusterAddCommand(conn, dialer), clusterRenewCommand(conn, dialer))
	return group
}

// member is a node of the cluster, as NODE=HOST names it.
type member struct {
	ID   string
	Host string // at which other nodes and clients reach it: a DNS name or an IP address
}

// newCluster has the options and the secrets from which the folders of nodes are written, by "cluster create" and by "cluster add". The
// exported fields are those that the template nodeConfig uses.
type newCluster struct {
	Members   []member
	Joins     bool           // the node is added to a running cluster of Members
	Name      string         // cluster_name
	names     []string       // additional names for the API's certificates
	out       string         // the folder that "cluster create" writes
	namespace string         // the Kubernetes namespace of the pods; empty if the nodes are machines
	Dir       string         // the path of a node's folder on that node
	Data      string         // storage.path
	Shared    sharedSettings // the settings beyond those of the template

	// The lifetimes of the CA and of the nodes' certificates.
	caLife   time.Duration
	certLife time.Duration

	seal       []byte          // the content of seal.key; nil if the nodes get the key from key sources
	gossip     []byte          // the content of gossip.key
	authority  *cert.Authority // signs the nodes' certificates
	caPEM, key []byte          // the content of ca.pem and of ca-key.pem
}

func clusterCreateCommand() *cobra.Command {
	var c newCluster
	var days int
	var snapshotDir string
	cmd := &cobra.Command{
		Use:   "create NODE=HOST...",
		Short: "Create a folder with certificates, keys and configuration for each node",
		Long: `Creates a folder for each node of a new cluster: configuration, certificates, the gossip key and
the seal key. Copy each to its node as /etc/leasehold and start the nodes; nothing has to be edited.
NODE is the node's name, which never changes, and HOST the DNS name or IP address at which the other
nodes and clients reach it.

The leader saves a snapshot every hour in -snapshot-dir. Its default is the directory of the Debian
package, and applies only if -config-dir and -data-dir have their defaults too.

With -pod-namespace, name no nodes: they are the three pods of the Helm chart, and the folder
"secret" has their files. Unless the output is a terminal, it is the namespace and the secret, keys
included, for "kubectl create -f -". Unlike "kubectl apply", that never replaces a secret.

Keep the whole folder in a safe place off the nodes: it also holds the key of the certificate
authority, and a copy of the seal key, without which no backup can be restored.`,
		Example: `  leasehold cluster create n1=n1.example.com n2=n2.example.com n3=n3.example.com
  leasehold cluster create n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3 -name=leasehold.example.com -out=production
  leasehold cluster create -pod-namespace=leasehold -out=keys | kubectl create -f -`,
		Args: c.checkArgs,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if c.certLife, err = lifetimeOf(days); err != nil {
				return err
			}

			// The CA must not end before the certificates that it signs, and those are created a moment after it.
			c.caLife = max(authorityDays*day, c.certLife+day)

			// The default directory for snapshots is made by the Debian package, so it cannot be assumed with another layout.
			if !cmd.Flags().Changed("snapshot-dir") && !c.hasPackagePaths() {
				snapshotDir = noSnapshots
			}
			if err := errors.Join(checkNodeDir(c.Dir), checkNodeDir(c.Data), c.scheduleSnapshots(snapshotDir)); err != nil {
				return err
			}

			if err := c.setMembers(args); err != nil {
				return err
			}
			if err := c.create(); err != nil {
				return err
			}

			if c.namespace != "" {
				return c.printForPods(cmd)
			}
			return c.printSummary(cmd)
		},
	}

	f := cmd.Flags()
	f.StringVar(&c.out, "out", "cluster", "folder to create")
	f.StringVar(&c.Name, "cluster-name", config.Default().ClusterName, "cluster_name of the nodes")
	f.StringArrayVar(&c.names, "name", nil, "additional DNS name or IP address of the API, such as that of a load balancer; "+
		"may be repeated")
	f.StringVar(&c.namespace, "pod-namespace", "", "Kubernetes namespace whose pods are the nodes")
	f.IntVar(&days, "days", certDays, "validity of the nodes' certificates in days")
	f.StringVar(&c.Dir, "config-dir", packageConfigDir, "where the folder will be on the node")
	f.StringVar(&c.Data, "data-dir", config.Default().Storage.Path, "where the node keeps its data")
	f.StringVar(&snapshotDir, "snapshot-dir", config.PackageSnapshotDir, "where the leader saves scheduled snapshots, or "+noSnapshots)
	kit.InsteadOfEmpty(f, "snapshot-dir", "For no scheduled snapshots, write -snapshot-dir="+noSnapshots+".")
	return cmd
}

func (c *newCluster) checkArgs(cmd *cobra.Command, args []string) error {
	if c.namespace != "" {
		return checkPodArgs(cmd, args, c.namespace)
	}
	return kit.Args{Min: 1, Max: kit.Unlimited,
		Missing: `Name the nodes, as in "n1=n1.example.com n2=n2.example.com n3=n3.example.com".`}.Validate(cmd, args)
}

// setMembers sets c.Members from the arguments. For pods, it takes the names from the chart, and adds those of its service to c.names.
func (c *newCluster) setMembers(args []string) (err error) {
	if c.namespace != "" {
		args = podArgs(c.namespace)
		c.names = append(c.names, withClusterDomain("leasehold."+c.namespace+".svc")...)
	}
	c.Members, err = parseMembers(args, c.Name)
	return err
}

// packageConfigDir is where the Debian package expects a node's folder.
const packageConfigDir = "/etc/leasehold"

// hasPackagePaths reports whether the nodes are laid out as by the Debian package, which also makes config.PackageSnapshotDir.
func (c *newCluster) hasPackagePaths() bool {
	return filepath.Clean(c.Dir) == packageConfigDir && filepath.Clean(c.Data) == config.Default().Storage.Path
}

// checkNodeDir returns an error unless dir is an absolute path that can be written into a string of HCL without escapes.
func checkNodeDir(dir string) error {
	if !filepath.IsAbs(dir) || strings.ContainsAny(dir, "\"\\$%\n") {
		return fmt.Errorf("%q cannot be a folder on the nodes: give an absolute path without quotes, backslashes, $ and %%", dir)
	}
	return nil
}

// noSnapshots is the value of -snapshot-dir for a cluster without scheduled snapshots.
const noSnapshots = "none"

// scheduleSnapshots sets storage.snapshot_dir, unless dir is noSnapshots.
func (c *newCluster) scheduleSnapshots(dir string) error {
	if dir == noSnapshots {
		return nil
	}

	switch err := checkNodeDir(dir); {
	case err != nil:
		return fmt.Errorf("-snapshot-dir: %w, or %s for no scheduled snapshots", err, noSnapshots)
	case config.Inside(c.Data, dir):
		return fmt.Errorf("-snapshot-dir %q is inside -data-dir, and would be lost together with it: name a directory elsewhere", dir)
	case config.Inside(dir, c.Dir):
		return fmt.Errorf("-snapshot-dir %q would contain the seal key, which is in -config-dir: name a directory elsewhere", dir)
	}

	c.Shared = sharedSettings{"storage.snapshot_dir": dir}
	return nil
}

// describeSchedule returns a line that says whether the nodes save snapshots.
func (c *newCluster) describeSchedule() string {
	if dir, _ := c.Shared["storage.snapshot_dir"].(string); dir != "" {
		return fmt.Sprintf("The leader saves snapshots in %s.\n", dir)
	}
	return "No snapshots are scheduled: to have backups, set storage.snapshot_dir on every node.\n"
}

// parseMembers parses arguments of the form NODE=HOST, and checks that they and the cluster's name are valid together.
func parseMembers(args []string, clusterName string) ([]member, error) {
	if len(args) > config.MaxVoters {
		return nil, fmt.Errorf("%d nodes are too many: a cluster has 1 to %d voters, preferably 3 or 5", len(args), config.MaxVoters)
	}
	if !config.IsName(clusterName) {
		return nil, fmt.Errorf("-cluster-name %q is not a valid name: use letters, digits, dots, dashes and underscores", clusterName)
	}

	var members []member
	for _, arg := range args {
		id, host, given := strings.Cut(arg, "=")

		// An IPv6 address may be written in brackets.
		m := member{ID: id, Host: strings.Trim(host, "[]")}
		switch ip := net.ParseIP(m.Host); {
		case !given || id == "" || host == "":
			return nil, kit.Usagef("%q is not NODE=HOST: write the node's name and its address, as in \"n1=n1.example.com\".", arg)
		case !config.IsName(id):
			return nil, fmt.Errorf("%q cannot be the name of a node: use letters, digits, dots, dashes and underscores", id)
		case ip == nil && !config.IsName(m.Host):
			return nil, fmt.Errorf("%q is neither a DNS name nor an IP address: "+
				"leave out scheme and port, which are always 8200, 8201 and 8301", host)
		case ip != nil && ip.IsUnspecified():
			return nil, fmt.Errorf("%q cannot be reached by others: give the address of node %s", host, id)
		}

		if err := cert.CheckNodeName(id, clusterName); err != nil {
			return nil, err
		}

		for _, other := range members {
			if other.ID == m.ID || strings.EqualFold(other.Host, m.Host) {
				return nil, fmt.Errorf("%q and %q are the same node: each needs its own name and address", other.ID+"="+other.Host, arg)
			}
		}

		members = append(members, m)
	}
	return members, nil
}

// create generates the keys and the CA of the cluster, and writes its folder.
func (c *newCluster) create() (err error) {
	if _, err := os.Lstat(c.out); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, fmt.Errorf("%s already exists, and is not overwritten: "+
			"it may hold the only copy of a cluster's keys; choose another folder with -out", c.out))
	}

	c.seal, c.gossip = newKeyLine(seal.KeySize), newKeyLine(gossip.KeySize)
	if c.authority, err = cert.NewAuthority(cert.AuthorityRequest{Cluster: c.Name, Lifetime: c.caLife, Now: time.Now()}); err != nil {
		return err
	}
	if c.caPEM, c.key, err = c.authority.PEM(); err != nil {
		return err
	}

	// Each machine gets a folder of its own. Pods share one, which becomes a Kubernetes secret.
	files := map[string][]byte{"ca.pem": c.caPEM, "ca-key.pem": c.key, textfile.GitIgnoreName: []byte(textfile.GitIgnoreText)}
	for _, m := range c.Members {
		own, err := c.nodeFiles(m)
		if err != nil {
			return err
		}

		if c.namespace != "" {
			addToSecret(files, m.ID, own)
			continue
		}
		for name, text := range own {
			files[m.ID+"/"+name] = text
		}
	}
	return writeFolder(c.out, files)
}

// writeFolder writes files into a temporary folder and then renames it to out, so that an incomplete folder is never used.
func writeFolder(out string, files map[string][]byte) error {
	parent := filepath.Dir(filepath.Clean(out))
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}

	work, err := os.MkdirTemp(parent, ".new-cluster-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)

	for name, text := range files {
		path := filepath.Join(work, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), textfile.Create(path, text)); err != nil {
			return err
		}
	}
	return os.Rename(work, out)
}

// nodeFiles returns the files of one node by their paths in its folder.
func (c *newCluster) nodeFiles(m member) (map[string][]byte, error) {
	names := append(withClusterDomain(m.Host), c.names...)
	certPEM, keyPEM, err := c.authority.Issue(cert.Request{
		Node: m.ID, Cluster: c.Name, Names: names, Lifetime: c.certLife, Now: time.Now(),
	})
	if err != nil {
		return nil, err
	}

	var config bytes.Buffer
	if err := c.writeConfig(&config, m); err != nil {
		return nil, err
	}

	files := map[string][]byte{
		"leasehold.hcl": config.Bytes(), "gossip/gossip.key": c.gossip,
		"tls/ca.pem": c.caPEM, "tls/node.pem": certPEM, "tls/node-key.pem": keyPEM,
	}
	if c.HasKeyFile() {
		files["seal.key"] = c.seal
	}
	return files, nil
}

// printSummary prints what was created and what to do next.
func (c *newCluster) printSummary(cmd *cobra.Command) error {
	var text strings.Builder
	for _, m := range c.Members {
		fmt.Fprintf(&text, "%-30s becomes %s on %s\n", filepath.Join(c.out, m.ID), c.Dir, m.Host)
	}
	fmt.Fprintf(&text, "%-30s goes to every client\n", filepath.Join(c.out, "ca.pem"))
	fmt.Fprintf(&text, "\n%sKeep %s in a safe place off the nodes: backups cannot be restored without the seal key in it.\n",
		c.describeSchedule(), c.out)
	_, err := fmt.Fprint(cmd.OutOrStdout(), text.String(), c.describeExpiry())
	return err
}

func (c *newCluster) describeExpiry() string {
	return fmt.Sprintf("The certificates of all nodes expire on %s: run \"leasehold cluster renew\" before then. The CA expires on %s.\n",
		endDate(c.certLife), endDate(c.caLife))
}

// newKeyLine returns a new key of size bytes in the format of a key file.
func newKeyLine(size int) []byte {
	key := make([]byte, size)
	rand.Read(key) // never fails
	return []byte(base64.StdEncoding.EncodeToString(key) + "\n")
}
