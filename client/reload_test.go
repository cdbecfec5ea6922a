package client_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// selfSigned makes a self-signed certificate for this machine.
func selfSigned(name string) (cert, key []byte) {
	signed := certtest.SelfSigned(name, "127.0.0.1")
	return []byte(signed.PEM()), []byte(signed.KeyPEM())
}

// renewing is a server that requires client certificates and responds with the name in them. Its own certificate can
// be replaced.
func renewing(t *testing.T) (server *httptest.Server, present func(cert, key []byte)) {
	var serving atomic.Pointer[tls.Certificate]
	present = func(cert, key []byte) {
		pair, err := tls.X509KeyPair(cert, key)
		if err != nil {
			t.Fatal(err)
		}
		serving.Store(&pair)
	}
	server = unstartedServer(t, newNetwork(t), func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"data":{"name":%q}}`, r.TLS.PeerCertificates[0].Subject.CommonName)
	})
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return &tls.Config{Certificates: []tls.Certificate{*serving.Load()}, ClientAuth: tls.RequireAnyClientCert,
				NextProtos: []string{"h2"}, SessionTicketsDisabled: true}, nil
		}}
	server.StartTLS()
	return server, present
}

// A running client uses renewed certificates, both the server's authority and its own.
func TestNewCertificatesAreTakenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, present := renewing(t)
		authority, authorityKey := selfSigned("server")
		present(authority, authorityKey)

		dir := t.TempDir()
		volume := filepath.Join(dir, "authorities") // with the layout of a Kubernetes volume
		write := func(name string, content []byte) {
			t.Helper()
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for _, err := range []error{os.MkdirAll(filepath.Join(volume, "..1"), 0o700), os.Symlink("..1", filepath.Join(volume, "..data"))} {
			if err != nil {
				t.Fatal(err)
			}
		}

		cert, key := selfSigned("one")
		write("authorities/ca.crt", authority)
		write("cert", cert)
		write("key", key)
		c := newClient(t, client.Config{Address: server.URL, MaxRetries: client.NoRetries, TLS: client.TLSConfig{
			CAPath: volume, ClientCert: filepath.Join(dir, "cert"), ClientKey: filepath.Join(dir, "key")}})

		connect := func() (any, error) {
			secret, err := c.Read(t.Context(), "a", nil)
			if err != nil {
				return nil, err
			}
			return secret.Data["name"], nil
		}
		aSecondLater := func(what string, is func(name any, err error) bool) {
			t.Helper()
			time.Sleep(time.Second) // the client checks its files that often
			if name, err := connect(); !is(name, err) {
				t.Fatalf("%s: got %v, %v", what, name, err)
			}
		}

		if name, err := connect(); err != nil || name != "one" {
			t.Fatalf("got %v, %v, want an answer to the first certificate", name, err)
		}

		cert, key = selfSigned("two")
		write("cert", cert) // its key is not written yet
		for begin := time.Now(); time.Since(begin) < 1200*time.Millisecond; time.Sleep(100 * time.Millisecond) {
			if name, err := connect(); err != nil || name != "one" {
				t.Fatalf("with half of the files: got %v, %v, want the first certificate", name, err)
			}
		}
		write("key", key)
		aSecondLater("a new certificate of the client", func(name any, err error) bool { return err == nil && name == "two" })

		authority, authorityKey = selfSigned("server")
		present(authority, authorityKey)
		server.CloseClientConnections()
		aSecondLater("an unknown authority", func(_ any, err error) bool { return err != nil })
		write("authorities/ca.crt", authority)
		aSecondLater("a new authority", func(name any, err error) bool { return err == nil && name == "two" })
	})
}
