package cli_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cmd/leasehold/cli"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// selfSigned makes a certificate for 127.0.0.1 that expires at end.
func selfSigned(end time.Time) tls.Certificate {
	return certtest.Sign(x509.Certificate{
		NotBefore:             end.Add(-time.Hour),
		NotAfter:              end,
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA:                  true,
		BasicConstraintsValid: true,
	}, nil).TLS()
}

// Each TLS error names the certificate, what is wrong with it, and what to try.
func TestCertificatesThatDoNotFit(t *testing.T) {
	for _, test := range []struct {
		name       string
		end        time.Duration // how long from now the server's certificate is valid
		trusted    bool
		clientAuth tls.ClientAuthType
		args       []string
		says, try  string
	}{
		{"an unknown authority", time.Hour, false, tls.NoClientCert, nil, "is not trusted.", "-ca-cert or VAULT_CACERT"},
		{"another name", time.Hour, true, tls.NoClientCert, []string{"-tls-server-name=n9"},
			"is for another name.", "one of its names in the address"},
		{"an old one", -time.Minute, true, tls.NoClientCert, nil, "has expired or is not valid yet.", "check this machine's clock"},
		{"none of the client", time.Hour, true, tls.RequireAnyClientCert, nil,
			"requires a client certificate.", "-client-cert and -client-key"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("HOME", t.TempDir())
			t.Setenv("VAULT_TOKEN", "hvs.test")

			pair := selfSigned(time.Now().Add(test.end))
			server := httptest.NewUnstartedServer(http.NotFoundHandler())
			server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: test.clientAuth, MinVersion: tls.VersionTLS13}
			server.Config.ErrorLog = log.New(&bytes.Buffer{}, "", 0)
			server.StartTLS()
			defer server.Close()

			args := append([]string{"read", "-address=" + server.URL, "a"}, test.args...)
			if test.trusted {
				file := filepath.Join(t.TempDir(), "ca.pem")
				text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
				if err := os.WriteFile(file, text, 0o600); err != nil {
					t.Fatal(err)
				}
				args = append(args, "-ca-cert="+file)
			}

			var out, errs bytes.Buffer
			code := cli.Run(t.Context(), args, cli.Options{Stdout: &out, Stderr: &errs, Version: "1.2.3"})
			first, rest, _ := strings.Cut(errs.String(), "\n")
			if code != 2 {
				t.Errorf("exit code = %d, want 2\n%s", code, errs.String())
			}
			if !strings.HasSuffix(first, test.says) {
				t.Errorf("first line = %q, want it to end with %q", first, test.says)
			}
			if !strings.Contains(first, server.URL+" (from the flag -address)") {
				t.Errorf("first line = %q, want the address %s and where it is from", first, server.URL)
			}
			if !strings.Contains(rest, "\nTry: "+test.try) {
				t.Errorf("the other lines are\n%s\nwant the advice %q", rest, test.try)
			}
		})
	}
}
