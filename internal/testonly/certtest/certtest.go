// Package certtest makes certificates for tests.
package certtest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
)

const day = 24 * time.Hour

// PKI is a certificate authority with the certificates that it has issued, in a directory.
type PKI struct {
	t   *testing.T
	dir string
	*cert.Authority
}

// New returns an authority for the cluster "leasehold" that is valid for five days before and after now. It writes ca.pem and ca-key.pem to
// a temporary directory.
func New(t *testing.T) PKI {
	t.Helper()
	a, err := cert.NewAuthority(cert.AuthorityRequest{Cluster: "leasehold", Lifetime: 10 * day, Now: time.Now().Add(-5 * day)})
	if err != nil {
		t.Fatal(err)
	}

	p := PKI{t, t.TempDir(), a}
	certPEM, keyPEM, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	p.WriteFile("ca.pem", certPEM)
	p.WriteFile("ca-key.pem", keyPEM)
	return p
}

// Path returns the path of a file in the directory.
func (p PKI) Path(name string) string { return filepath.Join(p.dir, name) }

// WriteFile writes a file to the directory.
func (p PKI) WriteFile(name string, text []byte) {
	p.t.Helper()
	if err := os.WriteFile(p.Path(name), text, 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// Write issues a certificate, and writes name.pem and name-key.pem. Unless req has a time, the certificate lasts for a day from now.
func (p PKI) Write(name string, req cert.Request) {
	p.t.Helper()

	req.Cluster = "leasehold"
	if req.Now.IsZero() {
		req.Now, req.Lifetime = time.Now(), day
	}

	certPEM, keyPEM, err := p.Issue(req)
	if err != nil {
		p.t.Fatal(err)
	}

	p.WriteFile(name+".pem", certPEM)
	p.WriteFile(name+"-key.pem", keyPEM)
}
