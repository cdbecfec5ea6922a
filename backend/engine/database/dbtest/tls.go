package dbtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// certify creates the server's self-signed certificate and its key. It writes them to the files "cert.pem" and "key.pem" in the server's
// directory, and sets s.CA to the certificate.
func (s *Server) certify() error {
	signed := certtest.SelfSigned("database.test", "127.0.0.1")
	s.CA = signed.PEM()
	if err := s.write("cert.pem", s.CA); err != nil {
		return err
	}
	return s.write("key.pem", signed.KeyPEM())
}

// write writes a file into the server's directory that only the server's user can read.
func (s *Server) write(name, text string) error {
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil || s.credential == nil {
		return err
	}

	// The tests run as root, and the server as another user.
	return os.Chown(path, int(s.credential.Uid), int(s.credential.Gid))
}

// OtherCA returns a certificate in PEM that did not sign any server's certificate.
func OtherCA(t testing.TB) string {
	t.Helper()
	s := &Server{dir: t.TempDir()}
	if err := s.certify(); err != nil {
		t.Fatal(err)
	}
	return s.CA
}
