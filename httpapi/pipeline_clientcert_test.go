package httpapi_test

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/clientcert"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// certRig has a cert auth method that accepts one certificate.
func certRig(t *testing.T) (r *rig, der []byte) {
	r = newRigWith(t, lessortest.Options{Backends: []backend.Backend{clientcert.New(clientcert.Options{})}})
	want(t, "enable", r.root("POST", "sys/auth/cert", `{"type":"cert"}`), 204)
	der = certtest.Sign(x509.Certificate{
		Subject:     pkix.Name{CommonName: "web"},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, nil).Raw
	body, err := json.Marshal(map[string]any{"certificate": inPEM(der), "token_ttl": 60})
	if err != nil {
		t.Fatal(err)
	}
	want(t, "role", r.root("POST", "auth/cert/certs/web", string(body)), 204)
	return r, der
}

func inPEM(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// TestACertificateThatWasNotPassedOn checks the error if a node has passed on no certificate: it must name the cause.
func TestACertificateThatWasNotPassedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, der := certRig(t)
		by := func(value string) reply {
			return ask(t, r.server.PeerHandler(), "PUT", "auth/cert/login", "",
				`{"name":"web"}`, header("X-Leasehold-Entry-Node", "n3"), func(r *http.Request) {
					if value != "" {
						r.Header.Set("X-Leasehold-Client-Cert", value)
					}
				})
		}
		want(t, "a certificate", by(base64.StdEncoding.EncodeToString(der)), 200)
		want(t, "no header", by(""), 400, "no client certificate found")
		want(t, "no certificate", by("none: because"), 400, "no client certificate found", "because")
		want(t, "nonsense", by("nonsense"), 400, "no client certificate found", "what the node n3 has forwarded is not a certificate")
	})
}

// TestCertificatesOfProxies checks that the header of a proxy is read in each encoding, and only if it comes from the proxy.
func TestCertificatesOfProxies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, der := certRig(t)
		b64 := base64.StdEncoding.EncodeToString(der)
		values := map[string]string{
			"URL": strings.ReplaceAll(url.PathEscape(inPEM(der)), "+", "%2B"), "BASE64": b64 + "," + b64, "RFC9440": ":" + b64 + ":",
		}

		for _, encoding := range httpapi.CertificateEncodings() {
			server := newServer(r.node, func(cfg *httpapi.Config) {
				cfg.ProxyCertificate = httpapi.ProxyCertificate{
					Header: "client-cert", Encoding: encoding, Proxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")},
				}
			})
			t.Cleanup(func() { server.Close(context.Background()) })
			login := func(from string, values ...string) reply {
				return ask(t, server.Handler(), "PUT", "auth/cert/login", "", "{}", func(r *http.Request) {
					r.RemoteAddr, r.Header["Client-Cert"] = from, values
				})
			}

			want(t, encoding, login("10.1.2.3:4", values[encoding]), 200)
			want(t, encoding+" from elsewhere", login("192.0.2.1:4", values[encoding]), 400,
				"no client certificate found", "the request came without TLS: log in over https")
			want(t, encoding+" twice", login("10.1.2.3:4", values[encoding], values[encoding]), 400, "no client certificate found",
				"the header client-cert was sent 2 times: configure the proxy to replace what clients send")
			want(t, encoding+" empty", login("10.1.2.3:4", ""), 400, "no client certificate found")
			want(t, encoding+" nonsense", login("10.1.2.3:4", "x%zz"), 400, "no client certificate found",
				"the value that the proxy forwarded in the header client-cert is not a certificate in the encoding "+encoding)
		}
	})
}
