// Package composekeys creates the keys, certificates and passwords that docker-compose.yml mounts from the directory .compose of a
// clone. It runs as root in the compose service "keys", and as the calling user in "make image".
//
// It guarantees:
//
//   - A file that exists is never changed.
//   - A file appears complete, with its final owner and mode. A later run finishes an interrupted one, and runs at the same time
//     take turns where the file system has locks.
//   - What it creates belongs to the owner of the clone. The containers can read their secrets, and other users of the machine
//     cannot.
package composekeys

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/textfile"
)

// The cluster name and the lifetimes are the defaults of "leasehold tls".
const (
	cluster      = "leasehold"
	caLifetime   = 3650 * 24 * time.Hour
	certLifetime = 365 * 24 * time.Hour
)

// nodes are the node services of docker-compose.yml.
var nodes = []string{"n1", "n2", "n3", "n4", "n5"}

// Create creates the files that are missing in the directory .compose of a clone, and returns their names.
func Create(clone string, now time.Time) ([]string, error) {
	d, err := openDirectory(clone)
	if err != nil {
		return nil, err
	}
	defer d.close()

	if err := d.create(textfile.GitIgnoreName, ownerOnly, []byte(textfile.GitIgnoreText)); err != nil {
		return nil, err
	}

	// Each of these containers mounts a directory of its own.
	for _, name := range append([]string{"postgres"}, nodes...) {
		if err := d.mkdir(name); err != nil {
			return nil, err
		}
	}

	if err := createSecrets(d); err != nil {
		return nil, err
	}

	if err := d.createPair("ca", ownerOnly, func() ([]byte, []byte, error) { return newCA(d, now) }); err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if err := createCertificate(d, node, now); err != nil {
			return nil, err
		}
	}
	return d.created, nil
}

// PrintExports prints the shell commands that point a client in the clone at the node that is published on port.
func PrintExports(w io.Writer, port string) {
	fmt.Fprintf(w, "export VAULT_ADDR=https://127.0.0.1:%s\n", port)
	fmt.Fprintln(w, "export VAULT_CACERT=.compose/ca.pem")
	fmt.Fprintln(w, "export VAULT_TOKEN=$(cat .compose/root-token)")
}

// createSecrets creates the keys, the root token and the passwords that are missing.
func createSecrets(d *directory) error {
	for _, secret := range []struct{ name, text string }{
		{"seal.key", base64.StdEncoding.EncodeToString(random(32)) + "\n"},
		{"gossip.key", base64.StdEncoding.EncodeToString(random(32)) + "\n"},
		{"root-token", "root-" + hex.EncodeToString(random(12)) + "\n"},
		// Hexadecimal digits need no escaping in URLs and SQL.
		{"postgres/superuser-password", hex.EncodeToString(random(18))},
		{"postgres/leasehold-password", hex.EncodeToString(random(18))},
	} {
		if err := d.create(secret.name, containers, []byte(secret.text)); err != nil {
			return err
		}
	}
	return nil
}

// random returns n random bytes.
func random(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// newCA returns a new authority for the nodes.
func newCA(d *directory, now time.Time) (certPEM, keyPEM []byte, err error) {
	// The files that a node has from an earlier CA are never changed, and would not match the new one.
	for _, node := range nodes {
		for _, name := range []string{filepath.Join(node, "node.pem"), filepath.Join(node, "ca.pem")} {
			if found, err := d.has(name); err != nil {
				return nil, nil, err
			} else if found {
				return nil, nil, fmt.Errorf(
					"%s is missing, and a new CA would not match %s: restore it, or delete all .pem files in %s and below",
					shown("ca.pem"), shown(name), dirName)
			}
		}
	}

	ca, err := cert.NewAuthority(cert.AuthorityRequest{Cluster: cluster, Lifetime: caLifetime, Allow: nodes, Now: now})
	if err != nil {
		return nil, nil, err
	}
	return ca.PEM()
}

// createCertificate fills the directory of a node. The CA's key is read only if the node has no certificate, so it may be kept
// elsewhere.
func createCertificate(d *directory, node string, now time.Time) error {
	caPEM, err := cert.ReadPEM(d.path("ca.pem"))
	if err != nil {
		return err
	}
	if err := d.create(filepath.Join(node, "ca.pem"), everyone, caPEM); err != nil {
		return err
	}

	return d.createPair(filepath.Join(node, "node"), containers, func() ([]byte, []byte, error) {
		caKeyPEM, err := cert.ReadPEM(d.path("ca-key.pem"))
		if err != nil {
			return nil, nil, fmt.Errorf("sign the certificate of %s: %w", node, err)
		}
		ca, err := cert.ParseAuthority(caPEM, caKeyPEM)
		if err != nil {
			return nil, nil, fmt.Errorf("%s with %s: %w", shown("ca.pem"), shown("ca-key.pem"), err)
		}
		return ca.Issue(cert.Request{Node: node, Cluster: cluster, Names: []string{node}, Lifetime: certLifetime, Now: now})
	})
}
