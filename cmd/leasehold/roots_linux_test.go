package main

import (
	"crypto/x509"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// rootsAfter is the variable with the command line after which the test's second process looks for CA certificates.
const rootsAfter = "TEST_ROOTS_AFTER"

// TestPublicCAsAreBuiltIn runs commands in processes that find no CA certificates, as in the image. Only Linux reads them from files.
func TestPublicCAsAreBuiltIn(t *testing.T) {
	t.Parallel()
	if line := os.Getenv(rootsAfter); line != "" {
		run(strings.Fields(line))
		if pool, err := x509.SystemCertPool(); err == nil && !pool.Equal(x509.NewCertPool()) {
			t.Log("has roots")
		}
		return
	}

	// None of these connects to anything.
	for line, want := range map[string]bool{
		"server -help":                  true,
		"operator snapshot -help":       true,
		"import -help":                  true,
		"read -output-curl-string kv/a": true,
		"read -output-curl-string -ca-cert=/dev/null kv/a": false,
		"version": false,
	} {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = []string{rootsAfter + "=" + line, "HOME=" + t.TempDir(), "SSL_CERT_FILE=" + os.DevNull, "SSL_CERT_DIR=" + t.TempDir()}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v:\n%s", line, err, out)
		}

		if got := strings.Contains(string(out), "has roots"); got != want {
			t.Errorf("%s: public CAs are known: got %t, want %t", line, got, want)
		}
	}
}

func TestAllBuiltInRootsCanBeParsed(t *testing.T) {
	t.Parallel()
	for root := range bundle.Roots() {
		if _, err := x509.ParseCertificate(root.Certificate); err != nil {
			t.Error(err)
		}
	}
}
