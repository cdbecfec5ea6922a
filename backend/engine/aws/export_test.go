package aws

import (
	"crypto/x509"
	"io"
	"time"

	"github.com/leasehold/leasehold/backend"
)

// Failure is the error of a call to AWS.
type Failure = failure

// Hurry sets all pauses between retries.
func (b *Backend) Hurry(d time.Duration) { b.pace = pace{d, d, d} }

// Trust makes the engine accept only the server with this certificate.
func (b *Backend) Trust(certificate *x509.Certificate) {
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	b.clients.transport.TLSClientConfig.RootCAs = roots
}

// Name returns the name that a template gives; token: for a federated user.
func Name(template, display, role string, token bool, mark, random string, rand io.Reader) string {
	n := namer{template: template, kind: typeUser, display: display, role: role, now: time.Unix(1_800_000_000, 0), random: rand}
	if token {
		n.kind = typeToken
	}
	return n.name(mark, random)
}

// CheckNameTemplate checks a username_template as config/root does.
func CheckNameTemplate(text string) error { return checkNameTemplate(text) }

// Bears reports whether a name contains the mark of a cluster.
func Bears(name, mark string) bool { return backend.HasMark(name, mark) }

// ReadPolicy returns a policy document as a role stores it.
func ReadPolicy(text string) (string, error) {
	in := roleFields.Read(map[string]any{"policy_document": text})
	return readPolicy(in, "policy_document"), in.Err()
}

// Merge combines several policies into one.
func Merge(documents []string) (string, error) { return merge(documents) }
