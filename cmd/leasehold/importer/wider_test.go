package importer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/policy"
)

// The expectations follow OpenBao's order of matching, which listRuleOfVault describes.
func TestListsThatVaultDecidesDifferently(t *testing.T) {
	const read, list, deny = `capabilities = ["read"]`, `capabilities = ["list"]`, `capabilities = ["deny"]`
	const name = "{{identity.entity.aliases.auth_jwt_0123abcd.name}}"
	for _, test := range []struct{ path, rule, other, otherRule, gains, loses string }{
		{"kv/*", list, "kv/shop", read, "kv/shop/", ""},
		{"kv/+", list, "kv/*", read, "kv/*/", ""},
		{"kv/+", list, "kv/shop", read, "kv/shop/", ""},
		{"kv/shop/+", list, "kv/shop", read, "kv/shop/", ""},
		{"kv/" + name + "/+", list, "kv/" + name, read, "kv/*/", ""},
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

// randomPolicy returns a few rules that are likely to overlap.
func randomPolicy(t *testing.T, r *rand.Rand) (acl *aclPolicy, text string) {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	for range 2 + r.IntN(3) {
		path := "kv"
		for range r.IntN(3) {
			path += "/" + pick("a", "b", "+")
		}
		if end := pick("", "", "/", "/*", "*"); end != "*" || !strings.HasSuffix(path, "+") {
			path += end
		}
		text += fmt.Sprintf("path %q { capabilities = [%s] }\n", path, pick(`"read"`, `"list"`, `"deny"`, `"read","list"`))
	}
	rules, err := parseLiterally(text)
	if err != nil {
		t.Fatal(err)
	}
	return &aclPolicy{item: &Item{}, rules: rules}, text
}

func TestEveryWiderListGetsAWarning(t *testing.T) {
	var lists []string
	for _, x := range []string{"a", "b", "c", "ab"} {
		lists = append(lists, "kv/"+x+"/")
		for _, y := range []string{"a", "b", "c", "ab"} {
			lists = append(lists, "kv/"+x+"/"+y+"/", "kv/"+x+"/"+y+"/a/", "kv/"+x+"/"+y+"/c/")
		}
	}
	r, wider := rand.New(rand.NewPCG(1, 2)), 0
	for range 4000 {
		a, text := randomPolicy(t, r)
		acl, rules := policy.NewACL(a.rules), a.placed()
		i := slices.IndexFunc(lists, func(folder string) bool {
			return acl.Check(policy.Request{Path: folder, Capability: policy.List}).Allowed &&
				!meeting{}.capabilities(rules, listRuleOfVault(acl, folder)).Has(policy.List)
		})
		if i < 0 {
			continue
		}
		wider++
		p := &Plan{namespaces: []*namespace{{}}, listings: map[string][]string{}}
		if p.compareListing([]*aclPolicy{a}); a.item.Warnings == nil {
			t.Fatalf("got no warning for LIST %s:\n%s", lists[i], text)
		}
	}
	if wider == 0 {
		t.Error("no policy allows more here")
	}
}
