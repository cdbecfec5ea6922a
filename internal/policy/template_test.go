package policy_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

const (
	loginName     = "{{identity.entity.aliases.people.name}}"
	loginAccessor = "auth_userpass_0a1b2c3d"
)

func loginAs(name string) policy.Login {
	return policy.Login{Identity: lease.NewIdentity("id", name, map[string]string{"a.b": "dotted", "name": "meta"}, ""),
		Accessor: loginAccessor, Path: "auth/people/"}
}

func TestErrorsOfValidVaultPoliciesHaveKinds(t *testing.T) {
	selecting := func(selector string) string { return `path "a/{{` + selector + `}}" {}` }
	for text, want := range map[string]error{
		selecting("identity.entity.id"):                             policy.ErrNeedsIdentityStore,
		selecting("identity.entity.name"):                           policy.ErrNeedsIdentityStore,
		selecting(" identity.entity.metadata.team "):                policy.ErrNeedsIdentityStore,
		selecting("identity.groups.ids.fb036ebc.name"):              policy.ErrNeedsIdentityStore,
		selecting("identity.groups.names.ops.metadata.x"):           policy.ErrNeedsIdentityStore,
		selecting("identity.entity.aliases.m.id"):                   policy.ErrNeedsIdentityStore,
		selecting("identity.entity.aliases.m.custom_metadata.name"): policy.ErrNeedsIdentityStore,
		`{"path": {"{{identity.entity.id}}": {}}}`:                  policy.ErrNeedsIdentityStore,
		selecting("time.now"):                                       policy.ErrUnknownSelector,
		selecting(""):                                               policy.ErrUnknownSelector,
		selecting("identity.entity.aliases.m.metadata."):            policy.ErrUnknownSelector,
		`path "a" { control_group = {} }`:                           policy.ErrUnknownRestriction,
		`path "a" { future_limit = 1 }`:                             policy.ErrUnknownRestriction,
		selecting("identity.entity.aliases.a b.name"):               nil,
		selecting("identity.entity.aliases..name"):                  nil,
		`path "a/{{identity.entity.aliases.m.name" {}`:              nil,
		`path "a/` + loginName + `}}" {}`:                           nil,
		`path "a" {`:                                                nil,
	} {
		_, err := policy.Parse("p", text)
		if err == nil {
			t.Errorf("%s: it was accepted", text)
		}

		for _, kind := range []error{policy.ErrNeedsIdentityStore, policy.ErrUnknownSelector, policy.ErrUnknownRestriction} {
			if errors.Is(err, kind) != (kind == want) {
				t.Errorf("%s: got %q, want an error of the kind %v", text, err, want)
			}
		}
	}
}

func TestHowTemplatesNameMountsAndValues(t *testing.T) {
	for _, tt := range []struct{ selector, mount, want string }{
		{"people.name", "auth/people/", "ann"},
		{"people/.name", "auth/people/", "ann"},
		{"auth/people.name", "auth/people/", "ann"},
		{loginAccessor + ".name", "", "ann"},
		{"k8s/eu.example.com.name", "auth/k8s/eu.example.com/", "ann"},
		{"x.metadata/.name", "auth/x.metadata/", "ann"},
		{"x.name.metadata.a.b", "auth/x.name/", "dotted"},
		{"people.metadata.name", "auth/people/", "meta"},
		{"people.name", "auth/others/", ""},
		{"people.name", "", ""},
		{"auth_jwt_00000000.name", "auth/auth_jwt_00000000/", ""}, // a path cannot pose as an accessor
	} {
		login := loginAs("ann")
		login.Path = tt.mount
		a, got := acl(t, `path "{{ identity.entity.aliases.`+tt.selector+` }}" { policy = "read" }`).For(login), ""
		for _, r := range a.Rules() {
			got += r.Pattern
		}

		if got != tt.want {
			t.Errorf("%s for a login at %q: got %q, want %q", tt.selector, tt.mount, got, tt.want)
		}
	}
}

func TestWhatMissingValuesDo(t *testing.T) {
	const (
		own    = `path "kv/` + loginName + `/*" { capabilities = ["read", "delete"] }`
		broad  = `path "kv/*" { capabilities = ["read", "update"] }`
		deny   = `path "kv/` + loginName + `/private" { capabilities = ["deny"] } path "kv/bob/private" { policy = "read" }`
		second = `path "kv/{{identity.entity.aliases.others.name}}/*" { capabilities = ["list"] }`
	)

	for _, tt := range []struct{ why, text, name, path, want string }{
		{"a value grants", own, "ann", "kv/ann/x", "delete read"},
		{"a * is refused", own, "*", "kv/*/x", "deny"},
		{"a + is refused", own, "+", "kv/bob/x", "deny"},
		{"a slash is refused", own, "bob/x", "kv/bob/x/y", "deny"},
		{"a value is not a template", own, loginName, "kv/" + loginName + "/x", "delete read"},
		{"a value too long for a pattern is refused", own, strings.Repeat("a", policy.MaxPattern),
			"kv/" + strings.Repeat("a", policy.MaxPattern) + "/x", "deny"},
		{"a dropped rule limits a broader one", own + broad, "", "kv/bob/x", "read"},
		{"but only where it could match", own + broad, "", "kv/bob", "read update"},
		{"and not one with the same rank", own + second, "ann", "kv/ann/x", "delete read"},
		{"a deny with its value has its rank", deny + broad, "ann", "kv/bob/private", "list read"},
		{"a deny without its value has none", deny + broad, "", "kv/bob/private", "deny"},
		{"it covers the path of the refused value", deny + broad, "a/b", "kv/a/b/private", "deny"},
		{"also with a +", deny + broad, "a+b", "kv/a+b/private", "deny"},
		{"and a long path", deny + broad, "", "kv/" + strings.Repeat("a", 1<<16) + "/private", "deny"},
		{"but no other path", deny + broad, "", "kv/bob/public", "read update"},
	} {
		if got := strings.Join(acl(t, tt.text).For(loginAs(tt.name)).Capabilities(tt.path), " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.why, got, tt.want)
		}
	}

	if acl(t, `path "`+loginName+`/*" { policy = "deny" }`+broad+`path "kv/a/b" { policy = "read" }`).Reaches("kv/a") {
		t.Error("a folder is reached although a deny without its value covers all of it")
	}
}

// TestADroppedRuleLimitsTheWayAroundLeaseScope covers the wildcard pattern that decides instead of the default policy's rule.
func TestADroppedRuleLimitsTheWayAroundLeaseScope(t *testing.T) {
	byDefault, _ := policy.Parse(policy.DefaultName, policy.Default)
	a := policy.NewACL(byDefault, mustParse(t, `path "sys/*" { policy = "write" } path "sys/`+loginName+`/*" { policy = "read" }`))
	for name, want := range map[string]bool{"ann": false, "leases": true, "": true} {
		d := a.For(loginAs(name)).Check(policy.Request{Path: "sys/leases/renew", Capability: policy.Update})
		if !d.Allowed {
			t.Errorf("with the value %q: got %+v, want it allowed", name, d)
		}
		if d.OwnOnly != want {
			t.Errorf("with the value %q: OwnOnly = %v, want %v", name, d.OwnOnly, want)
		}
	}
}

func TestWarningsAboutTemplates(t *testing.T) {
	if w := mustParse(t, `path "{{identity.entity.aliases.a+b.name}}" { policy = "read" }`).Warnings; w != nil {
		t.Errorf("got the warnings %q, want none for a + in a selector", w)
	}
}
