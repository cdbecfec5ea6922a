package rabbitmq_test

import (
	"encoding/json"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// offline returns the parameters of a connection that is not tested, with some of them replaced.
func offline(with params) params {
	p := params{"connection_uri": "https://broker.invalid", "username": "u", "password": "p", "verify_connection": false}
	maps.Copy(p, with)
	return p
}

func TestWrongInputIsRefused(t *testing.T) {
	const conn, role = "config/connection", "roles/a"
	many := params{}
	for i := range 65 {
		many[strings.Repeat("v", i+1)] = params{}
	}

	for _, test := range []struct {
		path string
		p    params
		want string
	}{
		{conn, offline(params{"connection_uri": ""}), "missing connection_uri"},
		{conn, offline(params{"username": ""}), "missing username"},
		{conn, offline(params{"password": nil}), "missing password"},
		{conn, offline(params{"connection_uri": "amqps://broker.invalid"}), "address for AMQP"},
		{conn, offline(params{"connection_uri": "broker.invalid:15672"}), "not the URL of a server"},
		{conn, offline(params{"connection_uri": "http://u:p@broker.invalid"}), "contains an account"},
		{conn, offline(params{"connection_uri": "http://u.invalid:12/p@ss@broker.invalid"}), "contains an account"},
		{conn, offline(params{"connection_uri": "http://broker.invalid/#/queues"}), "fragment"},
		{conn, offline(params{"connection_uri": "http://240.0.0.1"}), "calls to it are blocked"},
		{conn, offline(params{"username": "a:b"}), "colon"},
		{conn, offline(params{"ca_cert": "ca.pem"}), "ca_cert: no certificate"},
		{conn, offline(params{"username_template": "{{.Nothing}}"}), "username_template:"},
		{conn, offline(params{"password_policy": "length = 20\n"}), "not its text"},
		{"config/rotate-root", nil, "config/connection is missing"},
		{"config/lease", params{"ttl": "2h", "max_ttl": "1h"}, "longer than max_ttl"},
		{role, params{"tags": " ,", "vhosts": "{}"}, "both tags and vhosts not specified"},
		{role, params{"tags": "management,protected"}, "remove that tag"},
		{role, params{"vhosts": "{"}, "vhosts"},
		{role, params{"vhosts": `{"/": ".*"}`}, "send an object"},
		{role, params{"vhosts": `{"..": {}}`}, "cannot be the name"},
		{role, params{"vhosts": `{"/": {"raed": ".*"}}`}, `"raed" is not known`},
		{role, params{"vhosts": `{"/": {"read": ".*", "Read": ""}}`}, "twice"},
		{role, params{"vhosts": `{"/": {"read": true}}`}, "as a string"},
		{role, params{"vhosts": `{"/": {"read": "*"}}`}, `".*" matches everything`},
		{role, params{"vhosts": many}, "at most 64"},
		{role, params{"tags": "a", "vhost_topics": `{"/": {"read": ".*"}}`}, "send an object"},
		{role, params{"tags": "a", "vhost_topics": `{"/": {"x": {"configure": ".*"}}}`}, "use write, read"},
	} {
		_, err := newMount(t).try(test.path, test.p)
		wantError(t, err, lease.Invalid, test.want)
	}

	m := newMount(t)
	_, err := m.engine.Prepare(t.Context(), m.request(backend.Read, "creds/none", nil))
	wantError(t, err, lease.Invalid, "unknown role: none")
}

func TestAStoredRoleWithTheTagProtectedIsADefect(t *testing.T) {
	m := newMount(t)
	m.write("config/connection", offline(nil))
	m.write("roles/fine", params{"tags": "management"})
	must(t, m.store.Put(t.Context(), "role/old", []byte(`{"tags": "management,protected"}`)))

	if got := m.engine.FindDefects(m.store); len(got) != 1 || got[0].Path != "roles/old" {
		t.Errorf("got the defects %v, want one of roles/old", got)
	}
	_, err := m.engine.Prepare(t.Context(), m.request(backend.Read, "creds/old", nil))
	wantError(t, err, lease.Invalid, "remove that tag")

	m.write("roles/old", params{"tags": "management"})
	if got := m.engine.FindDefects(m.store); len(got) != 0 {
		t.Errorf("after a write without the tag: got the defects %v, want none", got)
	}
}

func TestAdvice(t *testing.T) {
	m := newMount(t)
	for want, got := range map[string]string{
		"users that outlive":      m.write("roles/a", params{"tags": "management,administrator"}),
		"shovels":                 m.write("roles/b", params{"tags": "policymaker"}),
		`"shop" is not in vhosts`: m.write("roles/c", params{"tags": "management", "vhost_topics": `{"shop": {}}`}),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestARoleIsReadAsInVault(t *testing.T) {
	m := newMount(t)
	m.write("roles/a", params{"tags": "management", "vhosts": `{"/": {"read": ".*"}}`})
	m.write("roles/a", params{"ttl": "1m", "vhost_topics": `{"/": {"x": {"write": "a"}}}`})
	resp, err := m.engine.Handle(t.Context(), m.request(backend.Read, "roles/a", nil))
	must(t, err)
	const want = `{"default_ttl":60,"max_ttl":0,"tags":"management","vhost_topics":{"/":{"x":{"read":"","write":"a"}}},` +
		`"vhosts":{"/":{"configure":"","read":".*","write":""}}}`
	if got, _ := json.Marshal(resp.Data); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTTLsOfARoleAndOfConfigLease(t *testing.T) {
	const h = time.Hour
	for _, test := range []struct {
		all, role params
		want      backend.RoleLimits
	}{
		{nil, params{}, backend.RoleLimits{DefaultSince: 1}},
		{params{"ttl": "1h", "max_ttl": "4h"}, params{}, backend.RoleLimits{DefaultTTL: h, MaxTTL: 4 * h, DefaultSince: 2}},
		{params{"ttl": "1h", "max_ttl": "4h"}, params{"ttl": "2h", "max_ttl": "3h"},
			backend.RoleLimits{DefaultTTL: 2 * h, MaxTTL: 3 * h, DefaultSince: 1}},
		{params{"max_ttl": "4h"}, params{"max_ttl": "9h"}, backend.RoleLimits{MaxTTL: 4 * h, DefaultSince: 1}},
		{params{"ttl": "1h"}, params{"max_ttl": "9h"}, backend.RoleLimits{DefaultTTL: h, MaxTTL: 9 * h, DefaultSince: 2}},
	} {
		m := newMount(t)
		m.write("config/connection", offline(nil))
		test.role["tags"] = "management"
		m.write("roles/a", test.role)
		m.now++
		m.write("config/lease", test.all)

		got, err := m.engine.Limits(m.store, "a")
		must(t, err)
		plan := m.plan("a")
		if *got != test.want {
			t.Errorf("%v within %v: limits = %+v, want %+v", test.role, test.all, *got, test.want)
		}
		if plan.DefaultTTL != got.DefaultTTL {
			t.Errorf("%v within %v: the plan's default TTL = %v, want %v", test.role, test.all, plan.DefaultTTL, got.DefaultTTL)
		}
		if plan.MaxTTL != got.MaxTTL {
			t.Errorf("%v within %v: the plan's maximum TTL = %v, want %v", test.role, test.all, plan.MaxTTL, got.MaxTTL)
		}

		ttls, _ := m.engine.WrittenRole(t.Context(), m.request(backend.Write, "roles/a", nil))
		if ttls.Any != (test.all != nil) {
			t.Errorf("%v within %v: Any of the TTLs = %v, want %v", test.role, test.all, ttls.Any, test.all != nil)
		}
		if ttls.Max != test.want.MaxTTL {
			t.Errorf("%v within %v: Max of the TTLs = %v, want %v", test.role, test.all, ttls.Max, test.want.MaxTTL)
		}
	}
}

func TestNames(t *testing.T) {
	for _, test := range []struct{ template, display, want string }{
		{"", "oidc-ann@example.com", `oidc-ann_example\.com-a-lh-0123abcd-RANDOM`},
		{"", "", `a-lh-0123abcd-RANDOM`},
		{"", "lh-99999999", `lh_99999999-a-lh-0123abcd-RANDOM`},
		{"", "lh-0123abcd", `lh_0123abcd-a-lh-0123abcd-RANDOM`},
		{`{{ printf "%s-%s" (.DisplayName) (uuid) }}`, "token", `token-[0-9a-f-]{36}-lh-0123abcd-RANDOM`},
		{"{{.Mark}}.{{.Random}}:{{.RoleName}}", "", `lh-0123abcd\.RANDOM_a`},
		{"x{{.Mark}}{{.Random}}", "", `xlh_0123abcdRANDOM-lh-0123abcd-RANDOM`},
		{"{{.DisplayName}}", strings.Repeat("x", 200), `x{109}-lh-0123abcd-RANDOM`},
	} {
		m := newMount(t)
		m.write("config/connection", offline(params{"username_template": test.template}))
		m.write("roles/a", params{"tags": "management"})

		req := m.request(backend.Read, "creds/a", nil)
		req.Token.DisplayName = test.display
		plan, err := m.engine.Prepare(t.Context(), req)
		must(t, err)

		if got := plan.ExternalName("lh-0123abcd", "RANDOM"); !regexp.MustCompile("^" + test.want + "$").MatchString(got) {
			t.Errorf("%q for %q: got %s, want %s", test.template, test.display, got, test.want)
		}
	}
}

func TestAnotherAddressIsRefusedWhileThereAreLeases(t *testing.T) {
	m := newMount(t)
	m.write("config/connection", offline(nil))
	m.live = 3
	m.write("config/connection", offline(params{"connection_uri": " https://broker.invalid/api/\n"}))
	_, err := m.try("config/connection", offline(params{"connection_uri": "https://other.invalid"}))
	wantError(t, err, lease.Conflict, "leases (3)")
	got := m.write("config/connection", offline(params{"connection_uri": "https://other.invalid", "force": true}))
	if !strings.Contains(got, "stay there") {
		t.Errorf("got the warning %q", got)
	}
}
