//go:build integration

package database_test

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// remote is a mount whose servers have the name in their certificates, and so count as other machines.
type remote struct {
	*mount
	base fields // the fields of a connection that says nothing about TLS
	ca   string
}

func newRemote(t *testing.T, kind string) *remote {
	r := &remote{mount: mountBefore(t, kind, nil)}
	dialer := dialtest.New(t)
	dialer.SetHost("database.test", "127.0.0.1")
	r.engine = database.New(database.Options{Dialer: dialer})

	named := strings.NewReplacer("127.0.0.1", "database.test", "?sslmode=disable", "").Replace
	switch kind {
	case "redis", "redis without TLS":
		start := dbtest.StartRedisWithACLFile
		if kind == "redis" {
			start = dbtest.StartRedisWithTLS
		}
		node := start(t)
		dialer.SetHost("database.test", node.Host)
		r.ca = node.CA
		r.base = fields{"plugin_name": "redis-database-plugin", "nodes": strings.Replace(node.Addr, node.Host, "database.test", 1),
			"username": dbtest.RedisUser, "password": dbtest.RedisPassword}
	default:
		r.srv = server(t, kind)
		r.ca = r.srv.CA
		r.base = fields{"plugin_name": plugins[kind], "connection_url": named(r.srv.URL(r.srv.Addr)),
			"username": r.srv.User, "password": r.srv.Password}
	}
	return r
}

// try writes the connection with some more fields.
func (r *remote) try(more fields) error {
	params := maps.Clone(r.base)
	maps.Copy(params, more)
	_, err := r.do(backend.Write, "config/main", params)
	return err
}

// wantBothWaysOut checks that a connection was refused, and that the error names the CA and how to decline.
func wantBothWaysOut(t *testing.T, err error) {
	t.Helper()
	refusal, ok := errors.AsType[*lease.Error](err)
	if !ok || !strings.Contains(refusal.Message, "CA as") || !strings.Contains(refusal.Message, "decline") {
		t.Errorf("got %#v, want a refusal that names both ways out", err)
	}
}

// storedFields returns the connection as the store has it.
func (m *mount) storedFields() (stored fields) {
	m.t.Helper()
	value, _, err := m.store.Get("config/main")
	must(m.t, err)
	must(m.t, json.Unmarshal(value, &stored))
	return stored
}

// forgetStored removes fields from the stored connection, which is then as an earlier release has written it.
func (m *mount) forgetStored(names ...string) {
	m.t.Helper()
	stored := m.storedFields()
	for _, name := range names {
		delete(stored, name)
	}

	value, err := json.Marshal(stored)
	must(m.t, err)
	must(m.t, m.store.Put(m.t.Context(), "config/main", value))
}

// wantDefect checks what "operator diagnose" finds: one defect with a text in its remedy, or none for "".
func (m *mount) wantDefect(remedy string) {
	m.t.Helper()
	found := m.engine.Spec().FindDefects(m.store)
	if remedy == "" && len(found) != 0 {
		m.t.Errorf("got the defects %v, want none", found)
	}
	if remedy != "" && (len(found) != 1 || !strings.Contains(found[0].Remedy, remedy)) {
		m.t.Errorf("got the defects %v, want one whose remedy has %q", found, remedy)
	}
}

func TestANewConnectionVerifiesAnotherMachine(t *testing.T) {
	for _, kind := range []string{"postgres", "mariadb", "redis"} {
		t.Run(kind, func(t *testing.T) {
			r := newRemote(t, kind)
			wantBothWaysOut(t, r.try(nil))
			wantBothWaysOut(t, r.try(fields{"tls": ""}))

			must(t, r.try(fields{"tls_ca": r.ca}))
			r.wantDefect("")

			// Without the CA, the connection does not go back to plain text.
			wantBothWaysOut(t, r.try(fields{"tls_ca": ""}))
		})
	}
}

func TestTLSCanBeDeclined(t *testing.T) {
	for _, c := range []struct {
		kind, option string
		more         fields
	}{
		{kind: "postgres", option: "?sslmode=disable"},
		{kind: "postgres", option: "?sslmode=prefer"},
		{kind: "postgres", option: "?sslmode=require"},
		{kind: "postgres", more: fields{"tls": false}},
		{kind: "mariadb", option: "?tls=false"},
		{kind: "mariadb", option: "?tls=skip-verify"},
		{kind: "mariadb", more: fields{"tls": "false"}},
		{kind: "redis without TLS", more: fields{"tls": false}},
		{kind: "redis without TLS", more: fields{"insecure_tls": true, "ca_cert": "0"}},
	} {
		t.Run(c.kind+c.option, func(t *testing.T) {
			r := newRemote(t, c.kind)
			if c.option != "" {
				r.base["connection_url"] = r.base["connection_url"].(string) + c.option
			}

			must(t, r.try(c.more))
			must(t, r.try(nil))
			r.wantDefect("")
		})
	}
}

func TestTheDefaultUsesTheCAFileOfTheURL(t *testing.T) {
	r := newRemote(t, "postgres")
	file := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(file, []byte(dbtest.OtherCA(t)), 0o600))
	r.base["connection_url"] = r.base["connection_url"].(string) + "?sslrootcert=" + file
	wantBothWaysOut(t, r.try(nil))

	must(t, os.WriteFile(file, []byte(r.ca), 0o600))
	must(t, r.try(nil))
}

func TestTheFieldTLSOutranksTheURL(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		r := newRemote(t, kind)
		r.base["connection_url"] = r.srv.URL(r.srv.Addr)
		must(t, r.try(nil))
		wantBothWaysOut(t, r.try(fields{"tls": true}))
	})
}

func TestAStoredConnectionKeepsItsMode(t *testing.T) {
	for _, kind := range []string{"postgres", "mariadb", "redis without TLS"} {
		t.Run(kind, func(t *testing.T) {
			r := newRemote(t, kind)
			must(t, r.try(fields{"verify_connection": false}))
			r.forgetStored("tls_demand")

			// The write has the address and the password.
			must(t, r.try(nil))
			r.wantDefect("tls=false")

			must(t, r.try(fields{"tls": false}))
			r.wantDefect("")
		})
	}
}

func TestAStoredConnectionThatVerifiesGoesOnVerifying(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		r := newRemote(t, kind)
		must(t, r.try(fields{"tls_ca": r.ca}))
		r.forgetStored("tls_demand")
		r.wantDefect("")

		wantBothWaysOut(t, r.try(fields{"tls_ca": ""}))
	})
}

func TestWritingBackARedisConnectionKeepsTheDefault(t *testing.T) {
	r := newRemote(t, "redis")
	must(t, r.try(fields{"ca_cert": r.ca}))

	read, err := r.do(backend.Read, "config/main", nil)
	must(t, err)
	must(t, r.try(read.Data["connection_details"].(map[string]any)))
}

func TestAnUnverifiedWriteExplainsItselfAtTheFirstLease(t *testing.T) {
	for _, kind := range []string{"postgres", "mariadb", "redis"} {
		t.Run(kind, func(t *testing.T) {
			r := newRemote(t, kind)
			must(t, r.try(fields{"verify_connection": false, "allowed_roles": "*"}))
			statements := map[string]string{"redis": `["~app:*", "+@read"]`}
			maps.Copy(statements, creation)
			r.role("app", fields{"creation_statements": statements[kind]})

			l, err := r.prepare("app")
			must(t, err)
			wantBothWaysOut(t, l.create(t.Context()))
		})
	}
}

func TestAStoredTLSThatHadNoEffectStaysWithoutOne(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		r := newRemote(t, kind)
		must(t, r.try(fields{"tls": true, "verify_connection": false}))
		r.forgetStored("tls_demand")

		must(t, r.try(nil))
		r.wantDefect("tls=true")
		wantBothWaysOut(t, r.try(fields{"tls": true}))
	})
}

func TestTurningTLSOnEndsAnEarlierDecline(t *testing.T) {
	r := newRemote(t, "redis")
	must(t, r.try(fields{"insecure_tls": true, "verify_connection": false}))

	wantError(t, r.try(fields{"tls": true, "ca_cert": dbtest.OtherCA(t)}), lease.Invalid, "not trusted")
	must(t, r.try(fields{"tls": true, "insecure_tls": true}))
	must(t, r.try(fields{"tls": true, "ca_cert": r.ca}))

	read, err := r.do(backend.Read, "config/main", nil)
	must(t, err)
	if got := read.Data["connection_details"].(map[string]any)["insecure_tls"]; got != false {
		t.Errorf("insecure_tls reads as %v, want false", got)
	}
}
