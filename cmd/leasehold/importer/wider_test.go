package importer

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/internal/policy"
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
		if (warned == "") != (test.gains == "") || !strings.Contains(warned, test.gains) {
			t.Errorf("%+v: warning = %q, want one only of %q", test, warned, test.gains)
		}
		if (lost == "") != (test.loses == "") || !strings.Contains(lost, test.loses) {
			t.Errorf("%+v: loss = %q, want one only of %q", test, lost, test.loses)
		}
	}
}

// randomPolicy returns a few rules below m/ that are likely to overlap. first are the choices for the segment after that.
func randomPolicy(t *testing.T, r *rand.Rand, first []string, capabilities ...string) (acl *aclPolicy, text string) {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	for range 2 + r.IntN(4) {
		path := "m/" + pick(first...)
		for range r.IntN(3) {
			path += "/" + pick("a", "a", "ab", "+")
		}
		if end := pick("", "", "", "/", "/*", "*", "*"); end != "*" || !strings.HasSuffix(path, "+") {
			path += end
		}
		text += fmt.Sprintf("path %q { capabilities = [%s] }\n", path, pick(capabilities...))
	}
	rules, err := parseLiterally(text)
	if err != nil {
		t.Fatal(err)
	}
	return &aclPolicy{item: &Item{}, rules: rules}, text
}

// segments has one of each sort that the rules of randomPolicy can tell apart.
var segments = []string{"a", "ab", "ac", "abc", "c"}

// compareWithBruteForce checks that a random policy gets a warning exactly if wider finds a path for it.
func compareWithBruteForce(t *testing.T, draw func(*rand.Rand) (*aclPolicy, string), warn func(*aclPolicy), wider func(*aclPolicy) string) {
	t.Helper()
	const policies = 2000
	r, warned := rand.New(rand.NewPCG(1, 2)), 0
	for range policies {
		acl, text := draw(r)
		warn(acl)
		if path := wider(acl); (path == "") != (acl.item.Warnings == nil) {
			t.Fatalf("got the warnings %q, and more rights at %q:\n%s", acl.item.Warnings, path, text)
		} else if path != "" {
			warned++
		}
	}
	if warned < policies/100 || warned > policies*9/10 {
		t.Errorf("%d of %d policies allow more here, want many of both sorts", warned, policies)
	}
}

func TestWarningsOfListsMatchBruteForce(t *testing.T) {
	folders := []string{"m/"}
	for i := 0; strings.Count(folders[i], "/") <= 3; i++ {
		for _, segment := range segments {
			folders = append(folders, folders[i]+segment+"/")
		}
	}

	compareWithBruteForce(t, func(r *rand.Rand) (*aclPolicy, string) {
		return randomPolicy(t, r, []string{"a", "a", "+"}, `"read"`, `"list"`, `"deny"`, `"read","list"`)
	}, func(a *aclPolicy) {
		p := &Plan{namespaces: []*namespace{{}}, listings: map[string][]string{}}
		p.compareListing([]*aclPolicy{a})
	}, func(a *aclPolicy) string {
		acl, rules := policy.NewACL(a.rules), a.rooted()
		for _, folder := range folders {
			if acl.Check(policy.Request{Path: folder, Capability: policy.List}).Allowed &&
				!(meeting{}).capabilities(rules, listRuleOfVault(acl, folder)).Has(policy.List) {
				return folder
			}
		}
		return ""
	})
}

func TestWarningsOfWritesMatchBruteForce(t *testing.T) {
	rabbit, _ := API{Engines: all.Specs()}.engine(values{"type": "rabbitmq"}, false)
	for _, test := range []struct {
		mountType    string
		folders      []string
		gains, other policy.Capability
	}{
		{"token", []string{"roles"}, policy.Update, policy.Create},
		{"cert", []string{"certs", "crls"}, policy.Create, policy.Update},
		{"rabbitmq", []string{"roles"}, policy.Create, policy.Update},
	} {

		m := &mount{location: location{path: "m/", mountType: test.mountType}, spec: rabbit}
		var paths []string
		if test.mountType == "rabbitmq" { // every write counts
			for _, route := range rabbit.Routes() {
				for _, name := range segments {
					if route.Operation == backend.Write {
						paths = append(paths, strings.Replace(route.Path, "{name}", name, 1))
					}
				}
			}
		}
		for _, folder := range test.folders {
			for _, name := range segments {
				paths = append(paths, folder+"/"+name)
			}
		}

		first := append([]string{"+"}, test.folders...)
		compareWithBruteForce(t, func(r *rand.Rand) (*aclPolicy, string) {
			return randomPolicy(t, r, first, `"create"`, `"update"`, `"create","update"`, `"read"`, `"deny"`)
		}, func(a *aclPolicy) { compareWriting(a, m) }, func(a *aclPolicy) string {
			acl := policy.NewACL(a.rules)
			for _, path := range paths {
				if grants(acl, m.path+path, test.gains) && !grants(acl, m.path+path, test.other) {
					return path
				}
			}
			return ""
		})
	}
}

func TestADenyThatVaultOverridesIsALoss(t *testing.T) {
	const read, deny = `capabilities = ["read"]`, `capabilities = ["deny"]`
	for _, test := range []struct {
		granted, denied string
		lost            bool
	}{
		{"kv/*", "kv/+/private/*", true},
		{"kv/*", "kv/+/private", false},
		{"kv/*", "kv/shop/+/private/*", false},
		{"kv/shop/*", "kv/+/private/*", false},
	} {
		rules := append(policyIn(t, "", test.granted, read).rooted(), policyIn(t, "", test.denied, deny).rooted()...)
		if lost := lostToDenies(rules); (lost != nil) != test.lost {
			t.Errorf("%+v: got the losses %q", test, lost)
		}
	}
}
