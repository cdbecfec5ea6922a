package client_test

import (
	"context"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

func clearEnv(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "VAULT_") || strings.HasPrefix(name, "BAO_") {
			t.Setenv(name, "")
		}
	}
}

func TestConfigFromEnv(t *testing.T) {
	clearEnv(t)
	got, err := client.ConfigFromEnv()
	if want := (client.Config{}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("without variables: got %+v, %v, want %+v", got, err, want)
	}

	for name, value := range map[string]string{
		"VAULT_ADDR": "http://v:1", "BAO_ADDR": "http://b:1", "VAULT_TOKEN": "t", "VAULT_NAMESPACE": "ns",
		"BAO_WRAP_TTL": "60s", "VAULT_CACERT": "ca", "VAULT_CAPATH": "dir", "VAULT_CLIENT_CERT": "cert",
		"VAULT_CLIENT_KEY": "key", "VAULT_TLS_SERVER_NAME": "name", "VAULT_SKIP_VERIFY": "1",
		"VAULT_CLIENT_TIMEOUT": "30", "VAULT_MAX_RETRIES": "5",
	} {
		t.Setenv(name, value)
	}
	want := client.Config{
		Address: "http://b:1", Token: "t", Namespace: "ns", WrapTTL: "60s",
		TLS:     client.TLSConfig{CACert: "ca", CAPath: "dir", ClientCert: "cert", ClientKey: "key", ServerName: "name", SkipVerify: true},
		Timeout: 30 * time.Second, MaxRetries: 5,
	}
	if got, err := client.ConfigFromEnv(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}

	value, variable := client.Env("ADDR")
	if value != "http://b:1" {
		t.Errorf("Env: value = %s, want http://b:1", value)
	}
	if variable != "BAO_ADDR" {
		t.Errorf("Env: variable = %s, want BAO_ADDR", variable)
	}

	t.Setenv("VAULT_MAX_RETRIES", "0")
	if got, err := client.ConfigFromEnv(); err != nil || got.MaxRetries != client.NoRetries {
		t.Errorf("no retries: got %d, %v, want %d", got.MaxRetries, err, client.NoRetries)
	}

	for name, value := range map[string]string{
		"VAULT_SKIP_VERIFY": "maybe", "VAULT_CLIENT_TIMEOUT": "soon", "VAULT_MAX_RETRIES": "-1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, value)
			if _, err := client.ConfigFromEnv(); err == nil || !strings.Contains(err.Error(), name) {
				t.Errorf("%s=%s: got %v, want an error that names it", name, value, err)
			}
		})
	}
}

func TestNewRefuses(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, config := range map[string]client.Config{
		"want http://host:port": {Address: "127.0.0.1:8200"},
		"want http":             {Address: "http://[::1"},
		"want http://":          {Address: "unix:///run/x"},
		"no PEM certificate":    {TLS: client.TLSConfig{CACert: empty}},
		"read certificate":      {TLS: client.TLSConfig{CACert: "missing.pem"}},
		"read certificate dir":  {TLS: client.TLSConfig{CAPath: "missing"}},
		"needs its key":         {TLS: client.TLSConfig{ClientCert: empty}},
		"load client":           {TLS: client.TLSConfig{ClientCert: empty, ClientKey: empty}},
		"token contains":        {Token: "a\nb"},
	} {
		if _, err := client.New(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want an error with %q", config, err, want)
		}
	}
}

// A client trusts the configured authorities only, and does not retry after a failed verification.
// The time is virtual, because the client opens a second connection if a handshake is slow.
func TestTLS(t *testing.T) { synctest.Test(t, testTLS) }

func testTLS(t *testing.T) {
	network := simnet.New(1)
	server := unstartedServer(t, network, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "{}") })
	server.StartTLS()

	var conns atomic.Int32
	dialWith(t, func(ctx context.Context, _, address string) (net.Conn, error) {
		conns.Add(1)
		return network.Host("client").Dial(ctx, address)
	})

	dir := t.TempDir()
	authority := filepath.Join(dir, "ca.pem")
	block := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(authority, block, 0o600); err != nil {
		t.Fatal(err)
	}

	// A binary file beside it does not spoil the directory.
	if err := os.WriteFile(filepath.Join(dir, "truststore.jks"), []byte("\xfe\xed\xfe\xed\x00\x00\x00\x02"), 0o600); err != nil {
		t.Fatal(err)
	}

	for name, test := range map[string]struct {
		tls client.TLSConfig
		ok  bool
	}{
		"nobody":            {client.TLSConfig{}, false},
		"the authority":     {client.TLSConfig{CACert: authority}, true},
		"a directory of it": {client.TLSConfig{CAPath: dir}, true},
		"anyone":            {client.TLSConfig{SkipVerify: true}, true},
		"by a right name":   {client.TLSConfig{CACert: authority, ServerName: "example.com"}, true},
		"by a wrong name":   {client.TLSConfig{CACert: authority, ServerName: "other.example"}, false},
	} {
		conns.Store(0)
		c := newClient(t, client.Config{Address: server.URL, TLS: test.tls, MaxRetries: 100})
		_, err := c.Read(context.Background(), "a", nil)
		if (err == nil) != test.ok {
			t.Errorf("trusting %s: got %v, want ok %v", name, err, test.ok)
		}
		if n := conns.Load(); n != 1 {
			t.Errorf("trusting %s: got %d connections, want one and no retries", name, n)
		}
	}
}
