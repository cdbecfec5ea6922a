package importer

import (
	"fmt"
	"testing"
)

func policyIn(t *testing.T, namespace, path, rule string) *aclPolicy {
	rules, err := parseLiterally(fmt.Sprintf("path %q { %s }", path, rule))
	if err != nil {
		t.Fatal(err)
	}
	return &aclPolicy{namespace: namespace, rules: rules, item: &Item{}}
}

func TestNarrowRulesOfGroups(t *testing.T) {
	const (
		name, other = "{{identity.entity.aliases.auth_jwt_0123abcd.name}}", "{{identity.entity.name}}"
		read, write = `capabilities = ["read"]`, `capabilities = ["read", "update"]`
		bounded     = write + "\n" + `denied_parameters = { "ttl" = [] }`
	)

	for _, test := range []struct {
		role, namespace, group, rule string
		limits                       bool
	}{
		{"kv/" + name + "/*", "", "kv/ann/locked", read, true},
		{"kv/" + name + "/*", "", "kv/" + other + "/locked/*", read, true},
		{"kv/" + name + "/*", "", "kv/" + name + "/locked", read, true},
		{"kv/app-" + name + "/*", "", "kv/app-ü/locked", read, true},
		{"kv/" + name + "/*", "", "kv/ann/*", bounded, true},
		{"kv/ann/*", "", "kv/" + name + "/locked", read, true},
		{"kv/app-*", "", "kv/" + name + "*", read, true},
		{"kv/+/keys/*", "", "kv/pay/*", read, true},
		{"team/kv/*", "team/", "kv/pay/*", read, true},
		{"kv/*", "team/", "kv/pay/*", read, false},
		{"kv/" + name + "/*", "", "kv/ann/locked", write, false},
		{"kv/" + name + "/*", "", "kv/shared/*", read, false},
		{"kv/" + name + "/*", "", "kv/*", bounded, false},
		{"kv/" + name + "*", "", "kv/" + name + "*", read, false},
		{"kv/app-" + name + "/*", "", "kv/web-ann/locked", read, false},
		{"kv/" + name + "/a/*", "", "kv/ann/b/a/locked", read, false},
	} {
		l := &login{policies: []*aclPolicy{policyIn(t, "", test.role, write)}}
		if got := l.restriction(policyIn(t, test.namespace, test.group, test.rule)); (got != "") != test.limits {
			t.Errorf("%+v: got %q", test, got)
		}
	}

	lists := &login{policies: []*aclPolicy{policyIn(t, "", "kv/shop/+", `capabilities = ["list"]`)}}
	if lists.restriction(policyIn(t, "", "kv/shop/", read)) == "" {
		t.Error("a folder that a final + matches: got no restriction")
	}

	hidden := &login{policies: []*aclPolicy{policyIn(t, "", "kv/*", write), policyIn(t, "", "kv/pay/+", write)}}
	if hidden.restriction(policyIn(t, "", "kv/pay/*", read)) == "" {
		t.Error("a glob that applies only below a +: got no restriction")
	}

	group := policyIn(t, "", "kv/pay/*", read)
	group.rules.Rules = append(group.rules.Rules, policyIn(t, "", "kv/pay/+", write).rules.Rules...)
	if l := (&login{policies: []*aclPolicy{policyIn(t, "", "kv/*", write)}}); l.restriction(group) == "" {
		t.Error("a glob that applies only below a + of its own policy: got no restriction")
	}

	role := policyIn(t, "", "kv/"+name+"/a/*", write)
	role.item.old = values{slashesField: true}
	if l := (&login{policies: []*aclPolicy{role}}); l.restriction(policyIn(t, "", "kv/ann/b/a/locked", read)) == "" {
		t.Error("with slashes in values: got no restriction")
	}
}

func TestAccountsInURLs(t *testing.T) {
	const account = "{{username}}:{{password}}"
	for address, want := range map[string][2]string{
		"boss:p@ss@tcp(db:3306)/app":                  {account + "@tcp(db:3306)/app", "boss"},
		"boss@azure:p/s:s@@unix(/run/db.sock)/?a=b@c": {account + "@unix(/run/db.sock)/?a=b@c", "boss@azure"},
		"postgresql://boss%40azure:p@ss@db/app?x=a@b": {"postgresql://" + account + "@db/app?x=a@b", "boss@azure"},
		"postgresql://{{username}}:xxxxx@db":          {"postgresql://" + account + "@db", ""},
		account + "@tcp(db:3306)/":                    {},
		"postgresql://db:5432/app?user=a@b":           {},
		"host=::1 user=a@b sslrootcert=/etc/ca.pem":   {},
	} {
		if want[0] == "" {
			want[0] = address
		}
		v := values{"connection_details": map[string]any{"connection_url": address}}
		flattenConnection(v)
		if got := [2]string{v.text("connection_url"), v.text("username")}; got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}
