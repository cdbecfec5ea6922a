package clustercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/server/config"
)

const day = 24 * time.Hour

// Default and maximum lifetimes of certificates, in days.
const (
	authorityDays = 3650
	certDays      = 365
	maxDays       = 36500
)

// TLS returns "leasehold tls", which makes certificates without another tool.
func TLS() *cobra.Command {
	group := func(use, short, long, example string, commands ...*cobra.Command) *cobra.Command {
		cmd := &cobra.Command{Use: use, Short: short, Long: long, Example: example, RunE: kit.Group}
		cmd.AddCommand(commands...)
		return cmd
	}
	return group("tls", "Create the certificates of a cluster",
		`Creates a certificate authority (CA) and the certificates that it signs: one for each node, which
identifies it to the other nodes and to clients, and, where the API requires them, certificates for
clients. "create" never overwrites a file. Keep the CA's key off the nodes.`,
		"  leasehold tls ca create\n  leasehold tls cert create -node=n1 -name=n1.example.com",
		group("ca", "Create or replace a certificate authority",
			"Creates the CA that signs a cluster's certificates, and edits files of trusted CAs.",
			"  leasehold tls ca create", caCreateCommand(), caAddCommand(), caRemoveCommand()),
		group("cert", "Create or replace certificates", "Creates certificates signed by the CA, and puts them in place.",
			"  leasehold tls cert create -node=n1", certCreateCommand(), certInstallCommand()))
}

func caCreateCommand() *cobra.Command {
	var req cert.AuthorityRequest
	var days int
	var out string
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a certificate authority",
		Long: `Creates a CA for a cluster: ca.pem, for every node and client, and ca-key.pem, which signs
certificates and should be kept off the nodes. -allow restricts the CA to the given names and
networks, besides the cluster's nodes and localhost, so that a stolen key cannot impersonate other
servers.`,
		Example: "  leasehold tls ca create\n  leasehold tls ca create -allow=example.com -allow=10.0.0.0/8 -days=730 -out=secrets/ca",
		Args:    kit.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			lifetime, err := lifetimeOf(days)
			if err != nil {
				return err
			}
			if !config.IsName(req.Cluster) {
				return fmt.Errorf("-cluster-name %q is not a valid name: give the cluster_name of the nodes", req.Cluster)
			}

			req.Lifetime, req.Now = lifetime, time.Now()
			authority, err := cert.NewAuthority(req)
			if err != nil {
				return fmt.Errorf("-allow: %w", err)
			}
			certPEM, keyPEM, err := authority.PEM()
			if err != nil {
				return err
			}

			return writePair(cmd, out, certPEM, keyPEM)
		},
	}

	f := cmd.Flags()
	f.StringVar(&req.Cluster, "cluster-name", config.Default().ClusterName, "cluster_name of the nodes")
	f.StringArrayVar(&req.Allow, "allow", nil,
		"DNS name (including subdomains), address or network that it may certify; may be repeated; default: any")
	f.IntVar(&days, "days", authorityDays, "validity in days")
	f.StringVar(&out, "out", "ca", "output path, to which \".pem\" is added for the certificate and \"-key.pem\" for the key")
	return cmd
}

func certCreateCommand() *cobra.Command {
	var req cert.Request
	var days int
	var ca, caKey, out string
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a certificate for a node or a client",
		Long: `Creates a certificate signed by the CA of "leasehold tls ca create". With -node it is for a node:
the other nodes check the node's ID in it, and clients the names and addresses of -name or
localhost. With -client it is for a client of the API, which needs one if
listener.tls_client_ca_file is set.`,
		Example: "  leasehold tls cert create -node=n1 -name=n1.example.com -name=10.0.0.1\n" +
			"  leasehold tls cert create -client=ann -days=30",
		Args: kit.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			lifetime, err := lifetimeOf(days)
			switch {
			case err != nil:
				return err
			case (req.Node == "") == (req.Client == ""):
				return kit.Usagef("Missing -node or -client! Give the node_id of a node with -node, or a name with -client.")
			case req.Client != "" && len(req.Names) > 0:
				return kit.Usagef("-name is an address of a node, and does not apply to a client: leave it out.")

			// Exactly one of the two is set by now, so their concatenation is the name.
			case !config.IsName(req.Node + req.Client):
				return fmt.Errorf("%q is not a valid name: use letters, digits, dots, dashes and underscores", req.Node+req.Client)
			}

			authority, err := readAuthority(ca, caKey)
			if err != nil {
				return err
			}
			req.Lifetime, req.Now = lifetime, time.Now()
			certPEM, keyPEM, err := authority.Issue(req)
			if err != nil {
				return err
			}

			if out == "" {
				out = req.Node + req.Client
			}
			return writePair(cmd, out, certPEM, keyPEM)
		},
	}

	f := cmd.Flags()
	f.StringVar(&req.Node, "node", "", "node_id of the node, for a node's certificate")
	f.StringVar(&req.Cluster, "cluster-name", config.Default().ClusterName, "cluster_name of the node")
	f.StringArrayVar(&req.Names, "name", nil, "DNS name or IP address at which clients reach the node; may be repeated")
	f.StringVar(&req.Client, "client", "", "name of the client, for a client's certificate")
	f.StringVar(&ca, "ca", "ca.pem", "certificate of the authority")
	f.StringVar(&caKey, "ca-key", "ca-key.pem", "key of the authority")
	f.IntVar(&days, "days", certDays, "validity in days")
	f.StringVar(&out, "out", "",
		"output path, to which \".pem\" is added for the certificate and \"-key.pem\" for the key (default: the name)")
	return cmd
}

// lifetimeOf checks the value of -days, and returns it as a duration.
func lifetimeOf(days int) (time.Duration, error) {
	if days < 1 || days > maxDays {
		return 0, fmt.Errorf("-days %d is out of range: use 1 to %d", days, maxDays)
	}
	return time.Duration(days) * day, nil
}

// readAuthority reads a CA from the files of its certificate and its key. Its errors name the flags -ca and -ca-key.
func readAuthority(ca, caKey string) (*cert.Authority, error) {
	certPEM, err := cert.ReadPEM(ca)
	if err != nil {
		return nil, fmt.Errorf("-ca: %w: name the CA that the nodes trust with -ca and -ca-key; "+
			"\"leasehold cluster create\" puts it into the folder cluster", err)
	}

	keyPEM, err := cert.ReadPEM(caKey)
	if err != nil {
		return nil, fmt.Errorf("-ca-key: %w", err)
	}

	authority, err := cert.ParseAuthority(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("-ca %s with -ca-key %s: %w", ca, caKey, err)
	}
	return authority, nil
}

// writePair writes a certificate to out.pem and its key to out-key.pem. It overwrites no file, and removes the key again if the certificate
// cannot be written.
func writePair(cmd *cobra.Command, out string, certPEM, keyPEM []byte) error {
	certFile, keyFile := out+".pem", out+"-key.pem"
	if err := makeKeyFolder(filepath.Dir(out)); err != nil {
		return err
	}

	if err := writeNew(keyFile, keyPEM); err != nil {
		return err
	}
	if err := writeNew(certFile, certPEM); err != nil {
		return errors.Join(err, os.Remove(keyFile))
	}

	_, err := fmt.Fprintf(cmd.OutOrStdout(), "certificate  %s\nkey          %s\n", certFile, keyFile)
	return err
}

// makeKeyFolder creates a folder that git ignores. An existing one is the user's, and stays as it is.
func makeKeyFolder(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return textfile.Create(filepath.Join(dir, textfile.GitIgnoreName), []byte(textfile.GitIgnoreText))
}

// writeNew writes a new file that only its owner can read. It fails if the file exists.
func writeNew(name string, text []byte) error {
	err := textfile.Create(name, text)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s already exists, and is not overwritten: move it away, or choose another name with -out", name)
	}
	return err
}
