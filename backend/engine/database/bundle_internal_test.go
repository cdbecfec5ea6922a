package database

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/stored"
)

// bundleOf returns PEM of exactly this size, with a certificate at its start.
func bundleOf(t *testing.T, size int) string {
	_, pki := newTenantMount(t)
	text, err := os.ReadFile(pki.Path("node.pem"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text) + strings.Repeat("#", size-len(text))
}

func redisAt(more map[string]any) map[string]any {
	fields := map[string]any{
		"plugin_name": "redis-database-plugin", "host": "cache.invalid", "username": "keeper", "password": "p", "verify_connection": false,
	}
	maps.Copy(fields, more)
	return fields
}

// writeMain writes the connection main.
func writeMain(t *testing.T, m *backendtest.TenantMount, params map[string]any) error {
	_, err := m.Spec.Handle(t.Context(), m.Request(backend.Write, "config/main", params))
	return err
}

func readDetails(t *testing.T, m *backendtest.TenantMount) map[string]any {
	resp, err := m.Spec.Handle(t.Context(), m.Request(backend.Read, "config/main", nil))
	if err != nil {
		t.Fatal(err)
	}
	return resp.Data["connection_details"].(map[string]any)
}

// A bundle is stored in another form once it is longer than stored.MaxInline.
func TestALongBundleIsKept(t *testing.T) {
	for _, tt := range []struct {
		size int
		want string
	}{
		{stored.MaxInline, "<nil>"},
		{stored.MaxInline + 1, "<nil>"},
		{dialect.MaxCA, "<nil>"},
		{dialect.MaxCA + 1, "may have at most 229376 bytes"},
	} {
		ca := bundleOf(t, tt.size)
		for _, params := range []map[string]any{
			connectionTo(tenantURL), connectionTo("{{username}}:{{password}}@tcp(db.invalid)/"), redisAt(map[string]any{"tls": true}),
		} {
			m, _ := newTenantMount(t)
			params["tls_ca"] = ca
			err := writeMain(t, m, params)
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("%s with %d bytes: got %v, want %s", params["plugin_name"], tt.size, err, tt.want)
			}
			if err != nil {
				continue
			}

			// The bundle outlasts the writes of other fields.
			m.RootWrites("config/main", map[string]any{"allowed_roles": "*", "verify_connection": false})
			if readDetails(t, m)["tls_ca"] != ca {
				t.Errorf("%s with %d bytes: the bundle is not read back", params["plugin_name"], tt.size)
			}
		}
	}
}

func TestT30_TheCertificatesOfRedisStayWithinTheReleasedLimitTogether(t *testing.T) {
	m, _ := newTenantMount(t)
	half := bundleOf(t, 40<<10)
	err := writeMain(t, m, redisAt(map[string]any{"tls": true, "ca_cert": half, "tls_ca": half}))
	if !strings.Contains(fmt.Sprint(err), "send a longer bundle as tls_ca") {
		t.Errorf("got %v", err)
	}
}

func TestTheProvidersDefaultCAIsNotStoredAsOne(t *testing.T) {
	m, _ := newTenantMount(t)
	if err := writeMain(t, m, redisAt(map[string]any{"ca_cert": "0", "insecure_tls": true})); err != nil {
		t.Fatal(err)
	}
	if got := readDetails(t, m)["ca_cert"]; got != "0" {
		t.Errorf("it is read as %q", got)
	}

	// The stored option would be taken for a certificate.
	c, _ := core.Connections.Get(m.Store, "main")
	if c.Options["ca"] != nil {
		t.Errorf("it is stored as %s", c.Options["ca"])
	}

	// A release before 0.8.0 may have stored a real certificate, and left what was sent before.
	c.Options["ca"] = json.RawMessage(`"real"`)
	if err := core.Connections.Put(t.Context(), m.Store, "main", c); err != nil {
		t.Fatal(err)
	}
	if got := readDetails(t, m)["ca_cert"]; got != "real" {
		t.Errorf("beside a real certificate, it is read as %q", got)
	}
}

func TestCertificatesAreParsedOnce(t *testing.T) {
	settings := dialect.TLS{CA: bundleOf(t, 180_000)}
	first, _ := settings.Config("a")
	second, _ := settings.Config("b")
	if first.RootCAs != second.RootCAs {
		t.Errorf("got the pools %p and %p, want one", first.RootCAs, second.RootCAs)
	}
	if first.ServerName != "a" {
		t.Errorf("first server name = %q, want a", first.ServerName)
	}
	if second.ServerName != "b" {
		t.Errorf("second server name = %q, want b", second.ServerName)
	}
}

// countingStore counts the reads of connections.
type countingStore struct {
	backend.Store
	reads int
}

func (s *countingStore) GetVersioned(key string) ([]byte, backend.Version, error) {
	if strings.HasPrefix(key, core.Connections.Prefix) {
		s.reads++
	}
	return s.Store.GetVersioned(key)
}

func TestOffersReadAConnectionOnce(t *testing.T) {
	m, _ := newTenantMount(t)
	m.RootWrites("config/main", connectionTo(tenantURL, map[string]any{"allowed_roles": "a*"}))
	store := &countingStore{Store: m.Store}

	describe := dynamic.OfferRoles(store)
	for name, want := range map[string]bool{"a1": true, "a2": true, "b": false} {
		if err := dynamic.Roles.Put(t.Context(), store, name, &dynamic.Role{Connection: "main"}); err != nil {
			t.Fatal(err)
		}
		if _, usable, err := describe(name); usable != want || err != nil {
			t.Errorf("%s: usable = %t, %v; want %t", name, usable, err, want)
		}
	}
	if store.reads != 1 {
		t.Errorf("the connection was read %d times", store.reads)
	}
}
