package webhook_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// authority is a certificate authority for the tests.
type authority struct {
	t *testing.T
	*certtest.Signed
}

func newAuthority(t *testing.T) *authority { return &authority{t, certtest.SelfSigned("authority")} }

// pair returns a certificate for a name and its key, both in PEM. It is valid for servers and clients.
func (a *authority) pair(name string) (cert, key string) {
	signed := certtest.Sign(x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		DNSNames:    []string{name},
		NotAfter:    time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.Signed)
	return signed.PEM(), signed.KeyPEM()
}

// mutual starts a service with a certificate for a name, which accepts only clients with a certificate of the authority.
func (a *authority) mutual(name string, h http.Handler) *httptest.Server {
	a.t.Helper()
	cert, key := a.pair(name)
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil {
		a.t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(a.Certificate)
	srv := httptest.NewUnstartedServer(h)
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
	srv.StartTLS()
	a.t.Cleanup(srv.Close)
	return srv
}

// Both sides authenticate: the service's certificate is for another name than the one in its URL, and the service accepts only
// our client certificate.
func TestMutualTLS(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	var caller atomic.Value
	srv := ours.mutual("hooks.internal", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		caller.Store(r.TLS.PeerCertificates[0].Subject.CommonName + " for " + r.TLS.ServerName)
	}))

	m := newMount(t, webhook.Options{})
	m.write("config", map[string]any{"allowed_hosts": "127.0.0.1", "ca_cert": ours.PEM()})
	m.write("roles/ci", roleAt(srv.URL))
	internal := m.prepare("ci", nil).Internal
	goodCert, goodKey := ours.pair("leasehold")
	foreignCert, foreignKey := theirs.pair("leasehold")

	for _, step := range []struct {
		config map[string]any
		want   string // expected in the error; "": no error
	}{
		{nil, "doesn't contain any IP SANs"},
		{map[string]any{"tls_server_name": "other.internal"}, "not other.internal"},
		{map[string]any{"tls_server_name": "hooks.internal"}, "certificate required"},
		{map[string]any{"client_cert": foreignCert, "client_key": foreignKey}, "unknown certificate authority"},
		{map[string]any{"client_cert": goodCert, "client_key": goodKey}, ""},
		{map[string]any{"ca_cert": theirs.PEM()}, "signed by unknown authority"},
		{map[string]any{"ca_cert": ""}, "signed by unknown authority"},
		{map[string]any{"ca_cert": ours.PEM()}, ""},
		{map[string]any{"client_cert": "", "client_key": ""}, "certificate required"},
	} {
		m.write("config", step.config)
		err := m.engine.Destroy(t.Context(), m.destruction(internal))
		if (err == nil) != (step.want == "") || (err != nil && !strings.Contains(err.Error(), step.want)) {
			t.Errorf("%.60v: got %v, want %q", step.config, err, step.want)
		}
		if backend.IsPermanent(err) {
			t.Errorf("%.60v: got the permanent error %v, want one that is tried again", step.config, err)
		}
		if text := fmt.Sprint(err); strings.Contains(text, "PRIVATE") {
			t.Errorf("an error shows a key: %s", text)
		}
	}

	if got := caller.Load(); got != "leasehold for hooks.internal" {
		t.Errorf("the service was called by %v", got)
	}
}

func TestT12_TheClientKeyIsNeverShown(t *testing.T) {
	m := newMount(t, webhook.Options{})
	a := newAuthority(t)
	cert, key := a.pair("leasehold")
	m.write("config", map[string]any{"client_cert": cert, "client_key": key})

	resp, err := m.handle(backend.Read, "config", nil)
	if err != nil {
		t.Fatalf("read the config: %v", err)
	}
	if resp.Data["client_cert"] != cert {
		t.Errorf("client_cert = %v, want %s", resp.Data["client_cert"], cert)
	}
	if strings.Contains(fmt.Sprint(resp.Data), key) {
		t.Errorf("the config shows the key: %v", resp.Data)
	}

	// With only the certificate or only the key, the mount could not call any service.
	other, otherKey := a.pair("leasehold")
	for _, change := range []map[string]any{
		{"client_cert": other}, {"client_key": otherKey}, {"client_key": ""}, {"client_cert": key, "client_key": cert},
	} {
		if _, err := m.handle(backend.Write, "config", change); err == nil || strings.Contains(err.Error(), key[40:80]) {
			t.Errorf("%.40v: got %v, want a refusal without the key", change, err)
		}
	}

	if resp, err := m.handle(backend.Read, "config", nil); err != nil || resp.Data["client_cert"] != cert {
		t.Errorf("after refused changes: got %v, %v; want the first certificate", resp, err)
	}
}
