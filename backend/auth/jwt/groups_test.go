package jwt_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

func newGroupsRig(t *testing.T) *rig {
	r := newRig(t)
	r.Must(backend.Write, "role/staff", params{
		"user_claim": "sub", "bound_audiences": "leasehold", "groups_claim": "groups", "token_policies": "base", "token_ttl": "1h",
		"group_policies": `{"shop": "Read, deploy", "billing": ["read", "invoices"], "guests": []}`,
	})
	return r
}

func (r *rig) tokenIn(groups any) string {
	return r.issuer.Token(r, jwttest.Claims{"sub": "ann", "aud": "leasehold", "groups": groups})
}

func TestGroupsGrantPolicies(t *testing.T) {
	r := newGroupsRig(t)
	for _, c := range []struct {
		groups           any
		policies, stored string
	}{
		{[]string{"shop", "choir", "billing", "shop"}, "[base deploy invoices read]", "[billing shop]"},
		{"billing", "[base invoices read]", "[billing]"},
		{[]string{"guests"}, "[base]", "[guests]"},
	} {
		plan := r.enter("staff", r.tokenIn(c.groups))
		if fmt.Sprint(plan.Policies) != c.policies {
			t.Errorf("%v: policies = %v, want %s", c.groups, plan.Policies, c.policies)
		}
		if fmt.Sprint(plan.Groups.Names) != c.stored {
			t.Errorf("%v: groups = %v, want %s", c.groups, plan.Groups.Names, c.stored)
		}

		explained := r.Must(backend.Write, "explain", params{"role": "staff", "jwt": r.tokenIn(c.groups)}).Data
		if fmt.Sprint(explained["token_policies"]) != c.policies {
			t.Errorf("%v: explain gives the policies %v, want %s", c.groups, explained["token_policies"], c.policies)
		}
		if fmt.Sprint(explained["groups"]) != c.stored {
			t.Errorf("%v: explain gives the groups %v, want %s", c.groups, explained["groups"], c.stored)
		}
	}
}

func TestSomebodyInNoMappedGroupIsRefused(t *testing.T) {
	r := newGroupsRig(t)
	for _, groups := range []any{[]string{"choir", "Shop"}, []string{}, nil} {
		if _, err := r.login("staff", r.tokenIn(groups)); lease.CodeOf(err) != lease.Invalid {
			t.Errorf("%v: got %v, want a refusal", groups, err)
		}
	}
	reason := r.Must(backend.Write, "explain", params{"role": "staff", "jwt": r.tokenIn("choir")}).Data["reason"]
	if !strings.Contains(fmt.Sprint(reason), `group_policies has none of the groups in the claim "groups": ["choir"]`) {
		t.Errorf("explain says %v", reason)
	}

	r.Must(backend.Write, "role/staff", params{"group_policies": params{}, "groups_claim": "", "bound_claims": params{"groups": "choir"}})
	plan := r.enter("staff", r.tokenIn("choir"))
	if plan.Groups != nil {
		t.Errorf("without a map: groups = %v, want none", plan.Groups)
	}
	if !slices.Equal(plan.Policies, []string{"base"}) {
		t.Errorf("without a map: policies = %v, want base", plan.Policies)
	}
}

func TestRemovingTheLastGroupDoesNotOpenARole(t *testing.T) {
	r := newGroupsRig(t)
	refusal := regexp.MustCompile(`to close it, delete the role.* both group_policies and groups_claim admits everybody`)
	for _, empty := range []any{params{}, "{}", "", nil} {
		for _, change := range []params{{}, {"groups_claim": "groups"}, {"groups_claim": "teams"}} {
			change["group_policies"] = empty
			if _, err := r.Handle(backend.Write, "role/staff", change); err == nil || !refusal.MatchString(err.Error()) {
				t.Errorf("%v: got %v, want %q", change, err, refusal)
			}
		}
	}
	if _, err := r.login("staff", r.tokenIn("choir")); err == nil {
		t.Error("an outsider can log in after the refused writes")
	}

	// The refusal's advice closes the role, for its members and their tokens too.
	plan := r.enter("staff", r.tokenIn("shop"))
	r.Must(backend.Delete, "role/staff", nil)
	if _, err := r.login("staff", r.tokenIn("shop")); err == nil {
		t.Error("a member can log in at the deleted role")
	}
	token := &lease.Token{Role: "staff", Policies: plan.Policies, Groups: plan.Groups}
	if role, _ := r.Spec.Auth.Renew(t.Context(), &backend.LoginRenewal{Token: token, Store: r.Store}); role != nil {
		t.Error("a token of the deleted role is renewed")
	}
}

func TestARoleThatLosesItsGroupsMustNameSomebodyElse(t *testing.T) {
	r := newGroupsRig(t)
	_, err := r.Handle(backend.Write, "role/staff", params{"group_policies": nil, "groups_claim": ""})
	backendtest.Refused(t, err, lease.Invalid, "the role admits everybody")

	r.Must(backend.Write, "role/staff", params{"group_policies": nil, "groups_claim": "", "bound_subject": "ann"})
}

func TestExplainKnowsTheLimitOnPolicies(t *testing.T) {
	// With "base" and "default", the first 1,022 policies fill a token.
	r := newGroupsRig(t)
	byGroup := params{"extra": "one-more"}
	var groups []string
	for i := range lease.MaxTokenPolicies - 2 {
		groups = append(groups, fmt.Sprint("g", i%8))
		before, _ := byGroup[groups[i]].([]any)
		byGroup[groups[i]] = append(before, fmt.Sprint("p", i))
	}
	groups = groups[:8]
	r.Must(backend.Write, "role/staff", params{"group_policies": byGroup})

	if got := r.Must(backend.Write, "explain", params{"role": "staff", "jwt": r.tokenIn(groups)}).Data; got["accepted"] != true {
		t.Errorf("at the limit: got the reason %v", got["reason"])
	}

	got := r.Must(backend.Write, "explain", params{"role": "staff", "jwt": r.tokenIn(append(groups, "extra"))}).Data
	if got["accepted"] != false {
		t.Errorf("above the limit: accepted = %v, want false", got["accepted"])
	}
	if got["reason"] != "the login would carry 1025 policies, at most 1024 are allowed" {
		t.Errorf("above the limit: reason = %q, want that 1025 policies are more than 1024", got["reason"])
	}
}

func TestOnlyAWithdrawnPolicyRefusesARenewal(t *testing.T) {
	for _, c := range []struct {
		what    string
		change  params
		refused bool
	}{
		{"another group loses all", params{"group_policies": params{"shop": "read,deploy"}}, false},
		{"the group gains a policy", params{"group_policies": params{"shop": "read,deploy,more"}}, false},
		{"the role loses its own policy", params{"token_policies": ""}, true},
		{"a policy moves to the role", params{"group_policies": params{"shop": "read"}, "token_policies": "base,deploy"}, false},
		{"the group loses a policy", params{"group_policies": params{"shop": "read", "billing": "deploy"}}, true},
		{"the map is removed", params{"group_policies": nil, "groups_claim": "", "bound_subject": "ann"}, true},
	} {
		r := newGroupsRig(t)
		plan := r.enter("staff", r.tokenIn("shop"))
		r.Must(backend.Write, "role/staff", c.change)

		token := &lease.Token{Role: "staff", Groups: plan.Groups}
		role, err := r.Spec.Auth.Renew(t.Context(), &backend.LoginRenewal{Token: token, Store: r.Store})
		if err != nil {
			t.Fatal(err)
		}
		if withdrawn := slices.DeleteFunc(plan.Policies, role.Grants); (len(withdrawn) > 0) != c.refused {
			t.Errorf("%s: %q are withdrawn, want a refusal: %v", c.what, withdrawn, c.refused)
		}
	}
}

func TestInvalidGroupPolicies(t *testing.T) {
	r := newGroupsRig(t)
	for want, change := range map[string]params{
		"has the policy root":      {"group_policies": params{"ops": []any{" ROOT"}}},
		"needs a list of policies": {"group_policies": params{"ops": params{"a": "b"}}},
		"a group has no name":      {"group_policies": params{"": "read"}},
		"needs groups_claim":       {"groups_claim": "", "group_policies": params{"ops": "read"}},
		"send group_policies too":  {"groups_claim": "nickname"},
		`{"shop": ["db-read"]}`:    {"group_policies": "shop=db-read"},
	} {
		if _, err := r.Handle(backend.Write, "role/staff", change); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", change, err, want)
		}
	}
}
