package clustercmd

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/server/config"
)

// storedCert is a node's certificate in the directory of "cluster create". A node may have several copies.
type storedCert struct {
	cert.Files
	node, api      string      // the node's ID, and its api_addr if the folder has its configuration
	chain, trusted cert.Bundle // the certificate with its intermediates, and the CAs in the ca.pem beside it
}

// readStoredCerts finds the certificates in the nodes' folders, and those named NODE.pem in a secret's folder or beside the CA.
func readStoredCerts(dir string) (stored []storedCert, err error) {
	if _, err := os.ReadDir(dir); err != nil {
		return nil, fmt.Errorf("-dir: %w: name the folder that \"leasehold cluster create\" created", err)
	}

	for _, pattern := range []string{"[^.]*/tls/node.pem", "[^.]*/node.pem", secretFolder + "/*.pem", "*.pem"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a malformed pattern
		for _, name := range names {
			s := storedCert{Files: filesAt(filepath.Join(dir, name)), node: strings.TrimSuffix(filepath.Base(name), ".pem")}

			// In a node's folder, the configuration names the node. A folder that has only certificates is named after its node. The
			// folders of the Compose setup have node.pem at their top, without a folder tls.
			if folder, _, _ := strings.Cut(name, "/"); strings.HasSuffix(name, "/node.pem") {
				s.node = folder
				if c, err := config.ReadFile(filepath.Join(dir, folder, "leasehold.hcl")); err == nil {
					s.node, s.api = c.NodeID, c.APIAddr
				}
			}

			// Files that are not a certificate of that node, such as keys and CAs, are skipped.
			if s.chain, err = cert.ReadBundle(s.Cert); err != nil || cert.ClusterOf(s.chain[0].DNSNames, s.node) == "" {
				continue
			}

			// Without a readable ca.pem, the node counts as trusting no CA.
			s.trusted, _ = cert.ReadBundle(s.CA)
			stored = append(stored, s)
		}
	}
	return stored, nil
}

// filesAt returns a certificate's file with the key and the trusted CAs beside it.
func filesAt(path string) cert.Files {
	files := pairOf(path)
	files.CA = filepath.Join(filepath.Dir(path), "ca.pem")
	return files
}

// certsOf returns the copies of one node's certificate.
func certsOf(stored []storedCert, node string) []storedCert {
	return slices.DeleteFunc(slices.Clone(stored), func(s storedCert) bool { return s.node != node })
}

// trustedBy returns the CAs that are stored beside any of the certificates.
func trustedBy(stored []storedCert) (all cert.Bundle) {
	for _, s := range stored {
		all = all.With(s.trusted...)
	}
	return all
}

// namesIn returns the DNS names and addresses in all the certificates, with duplicates.
func namesIn(stored []storedCert) (names []string) {
	for _, s := range stored {
		names = append(names, cert.Names(s.chain[0])...)
	}
	return names
}

// storedMembers returns the nodes that have a certificate in the directory. A node whose certificate no current CA has signed was left
// behind by a change of the CA, and is taken for a former member. If no certificate is signed by one, all nodes count.
func storedMembers(stored []storedCert, current cert.Bundle) (members []liveMember) {
	signed := func(s storedCert) bool { return current.Signed(s.chain) }
	anySigned := slices.ContainsFunc(stored, signed)
	for _, s := range stored {
		if (signed(s) || !anySigned) && !hasMember(members, s.node) {
			members = append(members, liveMember{member: member{ID: s.node, Host: hostOf(s.api)}, api: s.api})
		}
	}
	return members
}

func hasMember(members []liveMember, id string) bool {
	return slices.ContainsFunc(members, func(m liveMember) bool { return m.ID == id })
}
