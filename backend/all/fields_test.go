package all_test

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"maps"
	"math/big"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// Terraform compares what it reads with what it wrote, and plans a change for each difference. So these tests write every field of
// every path that can be written and read, with values in the form in which Vault returns them.

// notReadBack are the fields that a table does not mark as WriteOnly, and that no response has a value for.
var notReadBack = []string{
	"password", "private_key", // secrets
	"force", // about one call
	"ocsp_enabled", "ocsp_fail_open", "ocsp_query_all_servers", "ocsp_ca_certificates",
	"ocsp_servers_override", // refused unless they are empty
}

// object is a path that is written and read, with parameters that a write of it needs.
type object struct {
	engine *backend.Spec
	path   string
	fields []field.Field
	needs  []map[string]any // alternatives
}

// needs returns the required parameters of paths, in each form that allows other fields. issuer is a URL on loopback.
func needs(t *testing.T, issuer string) map[string][]map[string]any {
	type p = map[string]any
	const weekly, paused = "0 0 * * SAT", "disable_automated_rotation"
	discovery := p{"oidc_discovery_url": issuer, "skip_jwks_validation": true}
	jwtConfig := []p{{"jwt_validation_pubkeys": []any{publicKey}}, discovery, {"jwks_url": issuer, "skip_jwks_validation": true},
		{"oidc_discovery_url": issuer, "skip_jwks_validation": true, "oidc_client_id": "id", "oidc_client_secret": "secret"}}
	jwtRole := []p{{"role_type": "jwt", "user_claim": "sub", "bound_subject": "s"},
		{"role_type": "oidc", "user_claim": "sub", "allowed_redirect_uris": "https://app.example/", "groups_claim": "groups",
			"token_bound_cidrs": "10.0.0.0/8"}}
	certificate, key := clientCertificate()

	return map[string][]p{
		"jwt config": jwtConfig, "oidc config": jwtConfig, "jwt role/a": jwtRole, "oidc role/a": jwtRole,
		"kubernetes config": {{"kubernetes_host": issuer}},
		"kubernetes role/a": {{"bound_service_account_names": "a", "bound_service_account_namespaces": "b"}},
		"cert certs/a":      {{"certificate": authority, "allowed_names": "*"}, {"certificate": authority, "allowed_dns_sans": "*"}},
		"webhook config":    {{}, {"client_cert": certificate, "client_key": key}},
		"database config/a": {{"verify_connection": false},
			{"verify_connection": false, "tls_certificate": certificate, "private_key": key},
			{"verify_connection": false, "plugin_name": "redis-database-plugin", "connection_url": "", "host": "localhost", "tls": true,
				"username": "a", "password": "a", "persistence": "aclfile"},
			{"verify_connection": false, "plugin_name": "redis-database-plugin", "connection_url": "redis://boss:secret@localhost/0"},
			{"verify_connection": false, "plugin_name": "mysql-database-plugin", "connection_url": "boss:secret@tcp(localhost)/App"},
			{"verify_connection": false, "username": "a", "password": "a", "rotation_schedule": weekly, paused: true}},
		"database static-roles/b": {{"db_name": "a", "username": "b", "skip_import_rotation": true, "rotation_period": "1h"},
			{"db_name": "a", "usernames": "b,c", "overlap": "5s", "skip_import_rotation": true, "rotation_schedule": weekly, paused: true}},
		"rabbitmq config/connection": {
			{"connection_uri": issuer, "username": "leasehold", "password": "example", "verify_connection": false},
			{"connection_uri": issuer, "username": "a", "password": "a", "verify_connection": false,
				"rotation_schedule": weekly, paused: true}},
		"aws config/root": {{}, {"access_key": "AKIAIOSFODNN7EXAMPLE", "secret_key": "example"},
			{"access_key": "AKIAIOSFODNN7EXAMPLE", "secret_key": "example", "rotation_schedule": weekly, paused: true}},
		"aws config/lease": {{"lease": "1s", "lease_max": "24h"}},
		"aws roles/a": {{}, {"credential_type": "assumed_role", "role_arns": "arn:aws:iam::123456789012:role/a"},
			{"credential_type": "assumed_role", "role_arns": "arn:aws:iam::123456789012:role/a", "policy_arns": ""},
			{"credential_type": "session_token", "policy_arns": ""}},
	}
}

func clientCertificate() (certificate, key string) {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	signed := certtest.SignKey(x509.Certificate{SerialNumber: big.NewInt(1)}, private, nil)
	return signed.PEM(), signed.KeyPEM()
}

// values returns the values to write to a field. It takes some of them.
func values(f field.Field, issuer string, needs []map[string]any) []any {
	if f.ShownAs == field.Text && strings.HasPrefix(f.Name, "max_connection_") { // Vault keeps their text
		return []any{"90s", "1h"}
	}
	if f.Name == "oidc_discovery_url" || f.Name == "jwks_url" { // they are fetched
		return []any{issuer + "/Keys/"}
	}
	switch f.Name {
	case "client_url":
		return []any{"postgresql://DB.example:5432/App?sslmode=require"}
	case "group_policies":
		return []any{map[string]any{"Team": []any{"b", "Admin"}}}
	case "credential_config":
		return []any{map[string]any{"password_policy": "Mixed-Case"}}
	case "rotation_statements":
		return []any{[]any{`ALTER ROLE "{{name}}" PASSWORD '{{password}}'`}}
	case "vhosts":
		return []any{map[string]any{"/": map[string]any{"configure": "", "write": "^A", "read": ".*"}}}
	case "vhost_topics":
		return []any{map[string]any{"/": map[string]any{"amq.topic": map[string]any{"write": "^A", "read": ""}}}}
	}

	list := func(texts ...any) any { return texts }
	texts := []any{"a", "Mixed-Case", issuer, issuer + "/", "http://localhost/Hook/", authority, authority + "\n", "/leased/", "eu-west-1",
		"service", "default", "jwt", "oidc", "glob", "query", "serviceaccount_name", "password", "scram-sha-256", "iam_user",
		"postgresql-database-plugin", "postgresql://{{username}}:{{password}}@localhost:5432/App?sslmode=disable", `{"Statement":[]}`,
		"postgresql://boss:{{password}}@localhost/App", "postgres://boss@localhost/App", "boss:{{password}}@tcp(localhost)/App",
		"{{random 20}}-{{.Mark}}", "v-{{random 20}}", "arn:aws:iam::aws:policy/Boundary", "arn:aws:iam::123456789012:mfa/a"}
	for _, params := range needs {
		for _, name := range slices.Sorted(maps.Keys(params)) {
			if text, ok := params[name].(string); ok && text != "" && !strings.Contains(text, "PRIVATE KEY") &&
				!strings.Contains(text, ":secret@") {
				texts = append(texts, text)
			}
		}
	}

	lists := []any{list("b", "Admin", "a"), list("10.1.2.3/8", "192.0.2.7"), list("localhost", "Example.org:443"), list("RS256", "EdDSA"),
		list("code"), list("https://app.example/Back/"), list("1.2.3.4"), list("1.2.3.4:*"), list("arn:aws:iam::aws:policy/B"),
		list("arn:aws:iam::123456789012:role/B"), list("DB2.example:5432", "db1:5432")}
	return map[field.Kind][]any{
		field.Text: texts, field.Strings: lists, field.Set: lists,
		field.Texts:    {list(publicKey), list(publicKey + "\n"), list(`CREATE ROLE "{{name}}"`, "SELECT 1, 2")},
		field.Bool:     {true, false},
		field.Int:      {json.Number("3"), json.Number("4096"), json.Number("-1")},
		field.Duration: {json.Number("90"), json.Number("3600")},
		field.Leeway:   {json.Number("90"), json.Number("-1"), json.Number("-300")},
		field.Map:      {map[string]any{"Team": "Ops", "b": "x"}},
		field.Object:   {map[string]any{"Team": "Ops", "b": []any{"y", "x"}}},
	}[f.Kind]
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

func objects(t *testing.T) (list []object, issuer string) {
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)

	var engines []*backend.Spec
	for _, b := range all.List(dialtest.InMemory()) {
		engine := b.Spec()
		engines = append(append(engines, engine), engine.Variants...)
	}

	needed := needs(t, server.URL)
	for _, engine := range engines {
		for _, w := range engine.Routes() {
			o := object{engine: engine, path: placeholder.ReplaceAllString(w.Path, "a")}
			if o.path == "static-roles/a" { // a role of the other kind has that name
				o.path = "static-roles/b"
			}

			readable := slices.ContainsFunc(engine.Routes(), func(r backend.Route) bool {
				return r.Path == w.Path && r.Operation == backend.Read && r.Class == backend.Query
			})
			// A secret's data is no field, and of a revocation list Vault returns only the serial numbers.
			if w.Operation != backend.Write || w.Class == backend.Issue || !readable || o.path == "data/a" || o.path == "crls/a" {
				continue
			}

			for _, f := range w.Input.Fields() {
				if !f.InPath && !f.WriteOnly && f.OldFormOf == nil && !slices.Contains(notReadBack, f.Name) {
					o.fields = append(o.fields, f)
				}
			}
			if o.needs = needed[engine.Type+" "+o.path]; o.needs == nil {
				o.needs = []map[string]any{{}}
			}
			if len(o.fields) > 0 {
				list = append(list, o)
			}
		}
	}

	return list, server.URL
}

// prepared is an object in a mount of its own.
type prepared struct {
	object
	store backend.Store
	now   lease.Time
	level fixedLevel
}

// fixedLevel is a cluster whose feature level does not rise.
type fixedLevel uint32

func (l fixedLevel) FeatureLevel() uint32 { return uint32(l) }

func (l fixedLevel) await(_ context.Context, needs uint32) error {
	if needs > uint32(l) {
		return lease.Errorf(lease.Unavailable, "it needs feature level %d", needs)
	}
	return nil
}

func (o object) prepare(t reporter) prepared { return o.prepareAt(t, feature.Current) }

func (o object) prepareAt(t reporter, level uint32) prepared {
	p := prepared{o, backendtest.NewStore(), 1, fixedLevel(level)}
	for _, w := range fixtures[o.engine.Type] {
		if _, err := p.handle(t, backend.Write, w.Path, decode(t, w.Params).(map[string]any)); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func (p prepared) handle(t reporter, op backend.Operation, path string, params map[string]any) (*backend.Response, error) {
	return p.engine.Handle(t.Context(), &backend.Request{Mount: &lease.Mount{ID: "m", Path: "m/", Type: p.engine.Type},
		Operation: op, Path: path, Params: params, Store: p.store, Random: rand.NewChaCha8([32]byte{}), Now: p.now,
		Features: p.level, AwaitLevel: p.level.await})
}

// roundTrip writes a field and compares what is read. It returns false if the write is refused.
func (p prepared) roundTrip(t reporter, needs map[string]any, f field.Field, value any) bool {
	if f.Name == "verify_connection" && value == true {
		return false // it would connect
	}

	params := maps.Clone(needs)
	params[f.Name] = value
	if _, err := p.handle(t, backend.Write, p.path, params); err != nil {
		return false
	}

	resp, err := p.handle(t, backend.Read, p.path, nil)
	if err != nil || resp == nil {
		t.Fatalf("reading %s %s: got %v, %v; want a response", p.engine.Type, p.path, resp, err)
	}
	data := asJSON(t, resp.Data).(map[string]any)
	if details, ok := data["connection_details"].(map[string]any); ok {
		maps.Copy(data, details)
	}

	got := data[f.Name]
	for _, alias := range f.Aliases {
		if got == nil {
			got = data[alias]
		}
	}

	// a duration as Go writes it
	if text, ok := got.(string); ok && f.ShownAs == field.Text && reflect.TypeOf(value) != reflect.TypeOf(got) {
		d, _ := f.Value(text)
		if want, _ := f.Value(value); d == want {
			return true
		}
	}

	if f.Name == "policy_document" { // Vault returns it without white space
		value = strings.TrimSpace(value.(string))
	}
	if !reflect.DeepEqual(got, value) {
		t.Fatalf("%s %s: %s is read as %#v, and was written as %#v", p.engine.Type, p.path, f.Name, got, value)
	}
	return true
}

func asJSON(t reporter, v any) any {
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return decode(t, string(text))
}
