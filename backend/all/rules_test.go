package all_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// writablePaths are the paths that store the parameters of a write and return them, each with the required parameters.
var writablePaths = []struct{ engine, path, needs string }{
	{"userpass", "users/u", `{"password_hash": "$2a$10$leaseholdleaseholdleasleaseholdleaseholdleaseholdleas"}`},
	{"approle", "role/r", `{"secret_id_bound_cidrs": "10.0.0.0/8"}`},
	{"jwt", "config", `{"jwt_validation_pubkeys": "` + strings.ReplaceAll(publicKey, "\n", `\n`) + `"}`},
	{"jwt", "role/r", `{"user_claim": "sub", "bound_subject": "s"}`},
	{"kubernetes", "config", `{"kubernetes_host": "https://10.0.0.1"}`},
	{"kubernetes", "role/r", `{"bound_service_account_names": "a", "bound_service_account_namespaces": "b"}`},
	{"cert", "config", `{}`},
	{"cert", "certs/r", `{"allowed_names": "*", "certificate": "` + strings.ReplaceAll(authority, "\n", `\n`) + `"}`},
	{"webhook", "config", `{}`},
	{"database", "roles/r", `{"db_name": "main", "creation_statements": "CREATE ROLE \"{{name}}\""}`},
	{"aws", "roles/r", `{"credential_type": "iam_user", "policy_arns": "arn:aws:iam::aws:policy/ReadOnlyAccess"}`},
	{"aws", "config/root", `{}`},
	{"rabbitmq", "roles/r", `{"tags": "management"}`},
	{"rabbitmq", "config/lease", `{}`},
}

const publicKey = `-----BEGIN PUBLIC KEY-----
MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=
-----END PUBLIC KEY-----`

const authority = `-----BEGIN CERTIFICATE-----
MIIBMDCB46ADAgECAhRAK1DjwXKSaRJ5h3H6HtpK/X7hwjAFBgMrZXAwDTELMAkG
A1UEAwwCQ0EwIBcNMjYxMjIwMTQzMTA0WhgPMjEyNjExMjYxNDMxMDRaMA0xCzAJ
BgNVBAMMAkNBMCowBQYDK2VwAyEAKDdjFFDpbuuaI141JyaeHtbNtL4ul6AxB/eP
6hSgGoujUzBRMB0GA1UdDgQWBBQoe8mNfQTBx7TCAeCpRDF8YBCh0TAfBgNVHSME
GDAWgBQoe8mNfQTBx7TCAeCpRDF8YBCh0TAPBgNVHRMBAf8EBTADAQH/MAUGAytl
cANBAKqHNvQpNXtaqb7QuHKMfvRLWyIz8UtJNcJoYghqzk5BtZhnyOx9yl0ZNc9c
inAxlGWJv3Wjaxp1P3n0nkTRQQQ=
-----END CERTIFICATE-----`

// spellings are the values to send, by kind of field. Many are different spellings of the same value.
var spellings = map[field.Kind][]string{
	field.Text: {`"default"`, `""`, `null`, `"service"`, `"a"`, `" a"`, `"1"`, `true`, `1`, `"eu-1 "`, `"eu-1"`, `"{}"`, `"{ }"`,
		`"DB"`, `"db"`, `"db."`},
	field.Bool:     {`true`, `"true"`, `"1"`, `1`, `"T"`, `false`, `"f"`, `0`, `""`, `null`},
	field.Int:      {`1`, `"1"`, `"01"`, `"+1"`, `2048`, `"02048"`, `0`, `""`, `null`},
	field.Duration: {`60`, `"60"`, `"1m"`, `"60s"`, `"1m0.5s"`, `"1d"`, `"24h"`, `"86400"`, `0`, `""`, `null`, `"500ms"`},
	field.Leeway:   {`60`, `"1m"`, `"60s"`, `-1`, `"-1"`, `"-5m"`, `0`, `"0s"`, `""`, `null`},
	field.Strings: {`"10.0.0.0/8"`, `"10.1.2.3/8"`, `["10.0.0.0/8 "]`, `"::1,10.0.0.1"`, `["::1", "10.0.0.1/32"]`,
		`["0::1/128", "10.0.0.1"]`, `[]`, `""`, `null`, `"Example.org"`, `"example.org."`, `"arn:aws:iam::aws:policy/a"`,
		`[" arn:aws:iam::aws:policy/a"]`},
	field.Set: {`"admin"`, `"ADMIN"`, `[" Admin"]`, `"dev,admin"`, `["Admin", "dev", "dev"]`, `[]`, `""`, `null`, `"dev,"`},
	field.Texts: {`"CREATE ROLE \"{{name}}\""`, `["CREATE ROLE \"{{name}}\""]`, `"[\"CREATE ROLE \\\"{{name}}\\\"\"]"`, `"SELECT 1, 2"`,
		`["SELECT 1, 2", " "]`},
	field.Map:    {`{"a": "1"}`, `{"a": 1}`, `"a=1"`, `["a=1"]`, `"{\"a\": \"1\"}"`, `{"a": "2"}`, `{}`, `null`, `""`},
	field.Object: {`{"a": 1}`, `"{\"a\": 1}"`, `{"a": 2}`, `{}`, `null`},
}

// policyFields is a table as the policies see it.
type policyFields struct {
	*field.Table
	params map[string]any
}

func (r policyFields) Implied() map[string]any { return r.Table.Implied(r.params) }

// logSeed logs the seed of the random cases that follow. The seed comes from -rapid.seed or RAPID_SEED.
func logSeed(t *testing.T) {
	t.Helper()
	seed := flag.Lookup("rapid.seed").Value
	if seed.String() == "0" {
		if err := seed.Set(strconv.FormatUint(rand.Uint64()|1, 10)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = seed.Set("0") })
	}
	t.Logf("the same cases again: -rapid.seed=%s", seed)
}

// comparison is a field with two values, one that a rule denies and one that is sent, each under one of the field's names.
type comparison struct {
	engine       *backend.Spec
	path, needs  string
	field        field.Field
	denied, sent any
	ruled, as    string
}

// check returns what is wrong with the decision of the rule. known: the engine stores and returns both values.
func (c comparison) check(t reporter) (problem string, known bool) {
	t.Helper()
	one, shown := keep(t, c.engine, c.path, c.needs, c.as, c.denied, c.field.Name)
	other, alsoShown := keep(t, c.engine, c.path, c.needs, c.as, c.sent, c.field.Name)
	if !shown || !alsoShown {
		return "", false
	}

	table, _ := c.engine.Fields(backend.Write, c.path)
	allowed := permits(table, policy.Rule{Denied: map[string][]any{c.ruled: {c.denied}}}, map[string]any{c.as: c.sent})
	same := reflect.DeepEqual(one, other)
	_, isList := one.([]string)
	at := c.engine.Type + " " + c.path

	switch {
	case same && allowed:
		return fmt.Sprintf("%s: %s = %#v is denied, %s = %#v is allowed, and both are kept as %#v",
			at, c.ruled, c.denied, c.as, c.sent, one), true
	case !same && !allowed && !isList && c.field.Canonical == nil:
		return fmt.Sprintf("%s: %s = %#v is kept as %#v and refused, though what is denied is kept as %#v",
			at, c.as, c.sent, other, one), true
	}
	return "", true
}

func permits(table *field.Table, rule policy.Rule, params map[string]any) bool {
	rule.Path, rule.Capabilities = "p", policy.Update
	return policy.NewACL(&policy.Policy{Rules: []policy.Rule{rule}}).Check(policy.Request{
		Path: "p", Capability: policy.Update, Params: params, Reading: policyFields{table, params}}).Allowed
}

// If an engine stores two values as the same, a rule that denies one also denies the other, whichever names of the field the rule
// and the request use. A rule denies no value that is stored as something else.
func TestARuleRefusesWhatWouldBeKeptAsADeniedValue(t *testing.T) {
	registry := backend.NewRegistry(all.List(dialtest.InMemory())...)
	logSeed(t)
	rapid.Check(t, func(t *rapid.T) {
		at := rapid.SampledFrom(writablePaths).Draw(t, "path")
		c := comparison{engine: registry.OfType(at.engine), path: at.path, needs: at.needs}
		c.field = rapid.SampledFrom(mustFields(c.engine, at.path)).Draw(t, "field")
		value := rapid.SampledFrom(spellings[c.field.Kind])
		name := rapid.SampledFrom(append([]string{c.field.Name}, c.field.Aliases...))
		c.denied, c.sent = decode(t, value.Draw(t, "denied")), decode(t, value.Draw(t, "sent"))
		c.as, c.ruled = name.Draw(t, "sent as"), name.Draw(t, "denied as")
		if problem, _ := c.check(t); problem != "" && !c.field.InPath {
			t.Fatal(problem)
		}
	})
}

// Each value that an engine stores is refused if a rule denies it. This also shows that the random cases have something to
// compare.
func TestARuleRefusesADeniedValue(t *testing.T) {
	for engine, want := range map[string]int{"userpass": 9, "approle": 12, "webhook": 6, "database": 8, "aws": 15} {
		found := 0
		for _, at := range writablePaths {
			if at.engine != engine {
				continue
			}

			c := comparison{engine: backend.NewRegistry(all.List(dialtest.InMemory())...).OfType(engine), path: at.path, needs: at.needs}
			for _, c.field = range mustFields(c.engine, at.path) {
				was := found
				for _, text := range spellings[c.field.Kind] {
					if c.field.InPath || found > was || c.field.Name == "password" {
						break
					}
					c.denied, c.sent, c.as, c.ruled = decode(t, text), decode(t, text), c.field.Name, c.field.Name
					problem, known := c.check(t)
					if problem != "" {
						t.Error(problem)
					}
					if known {
						found++
					}
				}
			}
		}

		if found < want {
			t.Errorf("%s: %d fields can be compared, want at least %d", engine, found, want)
		}
	}
}

// If a parameter sets the value of another field, rules for that field apply to it.
func TestARuleRefusesWhatOtherParametersSay(t *testing.T) {
	registry := backend.NewRegistry(all.List(dialtest.InMemory())...)
	type params = map[string]any
	deny := func(name string, values ...any) policy.Rule {
		return policy.Rule{Denied: map[string][]any{name: values}}
	}
	allow := func(name string, values ...any) policy.Rule {
		return policy.Rule{Allowed: map[string][]any{name: values, "*": {}}}
	}
	mysql := "mysql-database-plugin"

	for i, test := range []struct {
		engine, path string
		rule         policy.Rule
		params       params
		allowed      bool
	}{
		{"database", "config/m", deny("username", "root"), params{"connection_url": "postgresql://root:x@h:5432/db"}, false},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "postgresql://app:x@h:5432/db"}, true},
		{"database", "config/m", deny("username", "root"),
			params{"connection_url": "postgresql://{{username}}:{{password}}@h/db", "username": "app"}, true},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "postgresql://h:5432/db?user=root"}, false},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "host=h user='root' password={{password}}"}, false},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "root:x@tcp(h:3306)/"}, false},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "root:x@tcp(h:3306)/", "plugin_name": mysql}, false},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "dbname=x@tcp(h)/ user=root host=h"}, false},
		{"database", "config/m", allow("username", "app"), params{"connection_url": "app:x@tcp(h:3306)/?tls=true"}, true},
		{"database", "config/m", allow("username", "app"), params{"connection_url": "postgresql://app:x@h:5432/db?sslmode=disable"}, true},
		{"database", "config/m", allow("username", "app"),
			params{"connection_url": "postgresql://root:x@h:5432/db?sslmode=disable"}, false},
		{"database", "config/m", deny("username", "root"), params{"connection_url": "rediss://root:x@h:6379"}, false},
		{"database", "config/m", deny("allowed_roles", "admin"), params{"allowed_roles": "app,adm*"}, false},
		{"database", "config/m", deny("allowed_roles", "admin"), params{"allowed_roles": "*"}, false},
		{"database", "config/m", deny("allowed_roles", "admin"), params{"allowed_roles": "app-*"}, true},
		{"database", "config/m", allow("allowed_roles", "app-*"), params{"allowed_roles": []any{"app-x*", "app-1"}}, true},
		{"database", "config/m", allow("allowed_roles", "app-*"), params{"allowed_roles": "a*"}, false},
		{"aws", "roles/r", deny("credential_type", "iam_user"), params{"policy": "{}"}, false},
		{"aws", "roles/r", deny("credential_type", "iam_user"), params{"arn": "arn:aws:iam::aws:policy/ReadOnlyAccess"}, false},
		{"aws", "roles/r", deny("credential_type", "iam_user"), params{"arn": "arn:aws:iam::123456789012:role/app"}, true},
		{"aws", "roles/r", deny("credential_type", "iam_user"), params{"policy": "{}", "credential_type": "federation_token"}, true},
		{"aws", "roles/r", allow("credential_type", "assumed_role"), params{"arn": "arn:aws:iam::123456789012:role/app"}, true},
	} {
		table, _ := registry.OfType(test.engine).Fields(backend.Write, test.path)
		if got := permits(table, test.rule, test.params); got != test.allowed {
			t.Errorf("%d: %v with %v: allowed %v, want %v", i, test.rule, test.params, got, test.allowed)
		}
	}
}

// reporter has the methods that testing.T and rapid.T share.
type reporter interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Context() context.Context
}

func decode(t reporter, text string) any {
	object, err := field.ParseObject([]byte(`{"v": ` + text + `}`))
	if err != nil {
		t.Fatal(err)
	}
	return object["v"]
}

// keep stores a value in a new mount of an engine and returns how the engine shows it; false if it refuses the value or does not
// show it.
func keep(t reporter, engine *backend.Spec, path, needs, name string, value any, shown string) (any, bool) {
	params, err := field.ParseObject([]byte(needs))
	if err != nil {
		t.Fatal(err)
	}
	table, _ := engine.Fields(backend.Write, path)
	for _, other := range table.Names(name) {
		delete(params, other)
	}
	params[name] = value

	req := &backend.Request{Mount: &lease.Mount{ID: "m", Path: "m/", Type: engine.Type}, Operation: backend.Write,
		Path: path, Params: params, Store: backendtest.NewStore(), Random: rand.NewChaCha8([32]byte{}), Now: 1}
	if _, err := engine.Handle(t.Context(), req); err != nil {
		return nil, false
	}

	read := *req
	read.Operation, read.Params = backend.Read, nil
	resp, err := engine.Handle(t.Context(), &read)
	if err != nil || resp == nil {
		t.Fatalf("reading %s %s: got %v, %v; want a response", engine.Type, path, resp, err)
	}

	kept, ok := resp.Data[shown]
	// it is shown as it was written, and used in its normal form
	if f := table.Find(shown); ok && (f.Normal != nil || f.Kind == field.Leeway) {
		if kept, err = f.Value(asJSON(t, kept)); err != nil {
			t.Fatal(err)
		}
	}
	return kept, ok
}

// Every engine describes the parameters of every write that it supports.
func TestEveryEngineHasTables(t *testing.T) {
	for _, at := range writablePaths {
		engine := backend.NewRegistry(all.List(dialtest.InMemory())...).OfType(at.engine)
		if table, _ := engine.Fields(backend.Write, at.path); len(table.Fields()) == 0 {
			t.Errorf("%s %s: got no fields", at.engine, at.path)
		}
		for _, f := range mustFields(engine, at.path) {
			if f.Help == "" {
				t.Errorf("%s %s: field %q has no help", at.engine, at.path, f.Name)
			}
			if f.Kind == 0 {
				t.Errorf("%s %s: field %q has no kind", at.engine, at.path, f.Name)
			}
		}
	}
}

func mustFields(engine *backend.Spec, path string) []field.Field {
	table, _ := engine.Fields(backend.Write, path)
	return table.Fields()
}
