package policy_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/policy"
)

// placeOf knows versioned secrets at kv/, also in the namespace shop, an engine at db/ and an auth method at auth/people/.
func placeOf(path string) (place policy.Place) {
	if rest, ok := strings.CutPrefix(path, "shop/"); ok {
		place.Namespace, path = "shop/", rest
	}

	for mount, routes := range map[string][]string{
		"kv/": {"config", "data/{path}", "metadata", "metadata/{path}"}, "db/": {"creds/{name}"}, "auth/people/": {"users/{name}"},
	} {
		if strings.HasPrefix(path+"/", mount) {
			place.Mount, place.Routes = mount, routes
		}
	}
	return place
}

func flawsOf(t *testing.T, rules ...string) []policy.Flaw {
	p := rulesOf(t, rules...)
	return append(p.Flaws(), p.FlawsAt(placeOf)...)
}

func TestADeadDenyIsAFlawWithoutItsRightSpelling(t *testing.T) {
	for dead, right := range map[string]string{
		"s/*/private/*":          "s/+/private/*",
		"s/*-prod/key":           "s/+/key",
		"s/**":                   "s/*",
		"s/*prod*":               "s/*",
		"pki_+/*":                "pki_*",
		"s/team-*/key":           "s/team-*",
		"kv/private/":            "kv/data/private/*",
		"s//key":                 "s/key",
		"sys/policies/acl/Admin": "sys/policies/acl/admin",
		"sys/policy/Admin*":      "sys/policy/admin*",
		"v1/db/creds/admin":      "db/creds/admin",
		"v1/sys/*":               "sys/*",
		"auth/people/users/Ann":  "auth/people/users/ann",
		"kv/private/*":           "kv/data/private/*",
		"kv/prod*":               "kv/data/prod*",
		"kv/config/db":           "kv/data/config/db",
		"kv/data/private/":       "kv/data/private/*",
		"shop/kv/private":        "shop/kv/data/private",
		"kv/" + loginName + "/*": "kv/data/{{…}}/*",
	} {
		// A deny of everything is no right spelling, because any grant takes precedence.
		flaws := flawsOf(t, dead+" deny", "* deny")
		if len(flaws) != 1 || !strings.HasPrefix(flaws[0].Remedy, `write "`+right+`"`) {
			t.Errorf("%s: got %+v, want one flaw that suggests %s", dead, flaws, right)
		}

		right = strings.Replace(right, "{{…}}", loginName, 1)
		if flaws := flawsOf(t, dead+" deny", right+" deny"); flaws != nil {
			t.Errorf("%s beside %s: got %+v, want no flaw", dead, right, flaws)
		}
		if flaws := flawsOf(t, dead+" read"); flaws != nil {
			t.Errorf("a grant on %s: got %+v, want no flaw", dead, flaws)
		}
	}
}

func TestOrdinaryDeniesAreNoFlaws(t *testing.T) {
	for _, pattern := range []string{
		"*", "sys/*", "v1/*", "later/private/*", "+/private/*", "db/library/*", "auth/token/root", "identity/*", "db/creds/Admin",
		"kv", "kv/", "kv*", "kv/*", "kv/meta*", "kv/config", "kv/+/private/*", "kv/metadata/private/", "kv/detailed-metadata/*",
		"kv/data/c++/*", "kv/data/+4930", "auth/people/users/ann+test@example.com", "kv/data/" + loginName + "-*",
		"auth/people/users/{{identity.entity.aliases.m.metadata.Team*}}",
	} {
		if flaws := flawsOf(t, pattern+" deny"); flaws != nil {
			t.Errorf("%s: got %+v, want no flaw", pattern, flaws)
		}
	}

	if flaws := flawsOf(t, "kv/private deny", "kv/+/private* deny"); flaws != nil {
		t.Errorf("beside a wider deny: got %+v, want no flaw", flaws)
	}
	if flaws := flawsOf(t, "kv/private/* deny", "kv/data/private/ deny", "kv/data/private/+ deny"); len(flaws) != 2 {
		t.Errorf("beside a narrower deny: got %+v, want two flaws", flaws)
	}
}

func TestADenyForEveryRouteIsAFlawBesideAGrantForOne(t *testing.T) {
	const deny = "kv/+/private/* deny"

	for grant, right := range map[string]string{"kv/data/* read": "kv/data/private/*", "kv/metadata/* list": "kv/metadata/private/*"} {
		if flaws := flawsOf(t, grant, deny); len(flaws) != 1 || !strings.Contains(flaws[0].Remedy, right) {
			t.Errorf("beside %s: got %+v, want one flaw that suggests %s", grant, flaws, right)
		}
		if flaws := flawsOf(t, grant, deny, right+" deny"); flaws != nil {
			t.Errorf("beside %s, with %s: got %+v, want no flaw", grant, right, flaws)
		}
	}

	for _, grant := range []string{"kv/* read", "kv/+/* read", "kv/data/shop/* read", "kv/data/private/* read", "kv/data/private/mine read"} {
		if flaws := flawsOf(t, grant, deny); flaws != nil {
			t.Errorf("beside %s: got %+v, want no flaw", grant, flaws)
		}
	}
	if flaws := flawsOf(t, "s/data/* read", "s/+/private/* deny"); flaws != nil {
		t.Errorf("at another engine: got %+v, want no flaw", flaws)
	}
}

func TestADeadRestrictionIsAFlawBesideAWiderGrant(t *testing.T) {
	for _, limit := range []string{" update denied_parameters = { x = [] }", ` update lease_scope = "own"`, " ,"} {
		if flaws := flawsOf(t, "s/* update", "s/*/config"+limit); len(flaws) != 1 {
			t.Errorf("%s: got %+v, want one flaw", limit, flaws)
		}
		if flaws := flawsOf(t, "s/*/config"+limit); flaws != nil {
			t.Errorf("%s alone: got %+v, want no flaw", limit, flaws)
		}
		if flaws := flawsOf(t, "s/* update", "s/*/config"+limit, "s/+/config"+limit); flaws != nil {
			t.Errorf("%s with the right spelling: got %+v, want no flaw", limit, flaws)
		}
	}
}

func TestAGrantThatReachesLongerValuesIsAFlaw(t *testing.T) {
	const namespace = "{{identity.entity.aliases.m.metadata.service_account_namespace}}"
	for end, want := range map[string]bool{
		loginName + "*": true, loginName + "-*": true, loginName + "_*": true, loginName + "-db-*": true, namespace + "-*": true,
		loginName: false, loginName + "-ro": false, loginName + "/*": false, loginName + "/a*": false, loginName + "--*": false,
		namespace + "_*": false,
	} {
		if flaws := flawsOf(t, "db/creds/"+end+" read"); (flaws != nil) != want {
			t.Errorf("%s: got %+v, want a flaw: %v", end, flaws, want)
		}
	}
}

func TestADoubleDashGivesEachNameToOneValue(t *testing.T) {
	p := rulesOf(t, "creds/"+loginName+"--* read")

	for path, owner := range map[string]string{"creds/a--ro": "a", "creds/a-b--ro": "a-b", "creds/a--b--ro": "a", "creds/a---ro": "a"} {
		for _, name := range []string{"a", "a-", "a-b", "a--b"} {
			d := policy.NewACL(p).For(loginAs(name)).Check(policy.Request{Path: path, Capability: policy.Read})
			if d.Allowed != (name == owner) {
				t.Errorf("%s reads %s: got %+v, want only %s allowed", name, path, d, owner)
			}
		}
	}
}
