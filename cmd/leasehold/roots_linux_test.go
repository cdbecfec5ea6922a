package main

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
)

// TestPublicCAsAreBuiltIn runs itself in a process that finds no CA certificates, as in the image. Only Linux reads
// them from files.
func TestPublicCAsAreBuiltIn(t *testing.T) {
	t.Parallel()
	if os.Getenv("SSL_CERT_FILE") == os.DevNull {
		if pool, err := x509.SystemCertPool(); err != nil || pool.Equal(x509.NewCertPool()) {
			t.Fatalf("got no CA certificates (%v)", err)
		}
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
