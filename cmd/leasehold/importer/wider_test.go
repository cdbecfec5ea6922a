package importer

import (
	"strings"
	"testing"
)

// The expectations follow OpenBao's order of matching, which listRuleOfVault describes.
func TestListsThatVaultDecidesDifferently(t *testing.T) {
	const read, list, deny = `capabilities = ["read"]`, `capabilities = ["list"]`, `capabilities = ["deny"]`
	const name = "{{identity.entity.aliases.auth_jwt_0123abcd.name}}"
	for _, test := range []struct{ path, rule, other, otherRule, gains, loses string }{
		{"kv/*", list, "kv/shop", read, "kv/shop/", ""},
		{"kv/+", list, "kv/*", read, "kv/*/", ""},
		{"kv/+", list, "kv/shop", read, "kv/shop/", ""},
		{"kv/+/keys", list, "kv/*", read, "kv/*/keys/", ""},
		{"kv/" + name + "/*", list, "kv/" + name, read, "kv/*/", ""},
		{"kv/*", list, "kv/+", deny, "", "kv/*/"},
		{"kv/*", list, "kv/+", read, "", ""},
		{"kv/*", list, "kv/shop", deny, "", ""},
		{"kv/*", list, "kv/shop/", read, "", ""},
		{"kv/shop/", list, "kv/shop", read, "", ""},
		{"kv/shop", list, "kv/*", read, "", ""},
		{"kv/+", list, "kv/shop/*", read, "", ""},
		{"kv/*", list, "other/shop", read, "", ""},
	} {
		a, b := policyIn(t, "", test.path, test.rule), policyIn(t, "", test.other, test.otherRule)
		p := &Plan{namespaces: []*namespace{{}}, listings: map[string][]string{}}
		lost, warned := strings.Join(p.compareListing([]*aclPolicy{a, b}), ""), strings.Join(a.item.Warnings, "")
		if (warned == "") != (test.gains == "") || !strings.Contains(warned, test.gains) ||
			(lost == "") != (test.loses == "") || !strings.Contains(lost, test.loses) {
			t.Errorf("%+v: got the warning %q and the loss %q", test, warned, lost)
		}
	}
}
