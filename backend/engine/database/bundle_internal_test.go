package database

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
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

// writeAtLevel writes the connection main in a cluster with a feature level.
func writeAtLevel(t *testing.T, m *backendtest.TenantMount, level uint32, params map[string]any) error {
	req := m.Request(backend.Write, "config/main", params)
	req.AwaitLevel = func(_ context.Context, needs uint32) error {
		if needs > level {
			return lease.Errorf(lease.Unavailable, "it needs level %d", needs)
		}
		return nil
	}
	_, err := m.Spec.Handle(t.Context(), req)
	return err
}

func readDetails(t *testing.T, m *backendtest.TenantMount) map[string]any {
	resp, err := m.Spec.Handle(t.Context(), m.Request(backend.Read, "config/main", nil))
	if err != nil {
		t.Fatal(err)
	}
	return resp.Data["connection_details"].(map[string]any)
}

// Release 0.7.0 refuses more than 64 KiB whenever it connects, so its leader could not even revoke.
func TestT30_ALongBundleWaitsForItsLevel(t *testing.T) {
	const released = 64 << 10
	for _, tt := range []struct {
		size  int
		level uint32
		want  string
	}{
		{released, feature.LongCAs - 1, "<nil>"},
		{released + 1, feature.LongCAs - 1, "it needs level"},
		{dialect.MaxCA, feature.LongCAs, "<nil>"},
		{dialect.MaxCA + 1, feature.LongCAs, "may have at most 229376 bytes"},
	} {
		ca := bundleOf(t, tt.size)
		for _, params := range []map[string]any{
			connectionTo(tenantURL), connectionTo("{{username}}:{{password}}@tcp(db.invalid)/"), redisAt(map[string]any{"tls": true}),
		} {
			m, _ := newTenantMount(t)
			params["tls_ca"] = ca
			err := writeAtLevel(t, m, tt.level, params)
			if !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("%s with %d bytes at level %d: got %v, want %s", params["plugin_name"], tt.size, tt.level, err, tt.want)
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
	err := writeAtLevel(t, m, feature.Current, redisAt(map[string]any{"tls": true, "ca_cert": half, "tls_ca": half}))
	if !strings.Contains(fmt.Sprint(err), "send a longer bundle as tls_ca") {
		t.Errorf("got %v", err)
	}
}

func TestT30_TheProvidersDefaultCAIsNotStoredAsOne(t *testing.T) {
	m, _ := newTenantMount(t)
	if err := writeAtLevel(t, m, feature.Redis, redisAt(map[string]any{"ca_cert": "0", "insecure_tls": true})); err != nil {
		t.Fatal(err)
	}
	if got := readDetails(t, m)["ca_cert"]; got != "0" {
		t.Errorf("it is read as %q", got)
	}

	// An older leader would take the option for a certificate, and refuse to connect.
	c, _ := connections.Get(m.Store, "main")
	if c.Options["ca"] != nil {
		t.Errorf("it is stored as %s", c.Options["ca"])
	}

	// Nor does that leader know that a real certificate replaces what was sent before.
	c.Options["ca"] = json.RawMessage(`"real"`)
	if err := connections.Put(t.Context(), m.Store, "main", c); err != nil {
		t.Fatal(err)
	}
	if got := readDetails(t, m)["ca_cert"]; got != "real" {
		t.Errorf("after its write, it is read as %q", got)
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
	if strings.HasPrefix(key, connections.Prefix) {
		s.reads++
	}
	return s.Store.GetVersioned(key)
}

func TestOffersReadAConnectionOnce(t *testing.T) {
	m, _ := newTenantMount(t)
	m.RootWrites("config/main", connectionTo(tenantURL, map[string]any{"allowed_roles": "a*"}))
	store := &countingStore{Store: m.Store}

	describe := offerRoles(store)
	for name, want := range map[string]bool{"a1": true, "a2": true, "b": false} {
		if err := roles.Put(t.Context(), store, name, &role{Connection: "main"}); err != nil {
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
