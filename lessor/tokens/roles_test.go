package tokens_test

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// putRole writes a role. The test fails if that is not possible.
func putRole(t *testing.T, w *lessortest.World, name string, role tokens.Role) {
	t.Helper()
	err := w.Roles.Put(t.Context(), "", name, func(r *tokens.Role) error {
		role.Name, role.Created = r.Name, r.Created
		*r = role
		return nil
	})
	if err != nil {
		t.Fatalf("put role %s: %v", name, err)
	}
}

// storeRole puts a role into the store without any check, as an earlier release may have.
func storeRole(t *testing.T, w *lessortest.World, name string, role tokens.Role) {
	t.Helper()
	role.Name = name
	text, err := json.Marshal(role)
	if err != nil {
		t.Fatal(err)
	}

	var mount *lease.Mount
	w.State.Read(func(v *fsm.View) { mount = v.MountOf("", mounts.TokenPath) })
	if err := w.Barrier.Store(mount.ID).Put(t.Context(), "role/"+name, text); err != nil {
		t.Fatal(err)
	}
}

func TestARoleThatGrantsMoreThanItSeemsToIsRefused(t *testing.T) {
	for want, role := range map[string]tokens.Role{
		`write allowed_policies_glob="*"`:     {DisallowedPoliciesGlob: []string{"prod*"}},
		"write token_no_default_policy=false": {Params: tokenparams.Params{NoDefaultPolicy: true}},
	} {
		w := lessortest.New(t)
		putRole(t, w, "sound", tokens.Role{AllowedPoliciesGlob: []string{"*"}, DisallowedPolicies: []string{"prod"}})
		storeRole(t, w, "old", role)

		if found := w.Roles.Defects(); len(found) != 1 || found[0].Path != "auth/token/roles/old" {
			t.Errorf("defects = %+v, want one of auth/token/roles/old", found)
		}
		err := w.Roles.Put(t.Context(), "", "old", func(*tokens.Role) error { return nil })
		lessortest.WantError(t, err, lease.Invalid, want)
	}
}

func TestTokenRolesAreKept(t *testing.T) {
	w := lessortest.New(t)
	ctx := t.Context()
	if r, err := w.Roles.Get("", "none"); r != nil || err != nil {
		t.Errorf("a role that is not there: got %+v, %v; want nothing", r, err)
	}

	want := tokens.Role{
		Name: "ci", AllowedPolicies: []string{"dev", "ops"}, DisallowedPolicies: []string{"root", "x"},
		AllowedPoliciesGlob: []string{"dev-*"}, DisallowedPoliciesGlob: []string{"*-admin"}, Orphan: true, PathSuffix: "v1/a",
		Params: tokenparams.Params{Period: time.Hour, NumUses: 3, BoundCIDRs: []string{"10.0.0.0/8"}, Type: "service"},
	}
	want.PeriodSince, want.Created = w.Clock.Now(), w.Clock.Now()
	given := want
	given.AllowedPolicies, given.DisallowedPolicies = []string{" Ops", "dev", "dev", ""}, []string{"x", "ROOT"}
	putRole(t, w, "ci", given)
	if got, err := w.Roles.Get("", "ci"); err != nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("got  %+v, %v\nwant %+v", got, err, want)
	}

	putRole(t, w, "a.b-c_D", tokens.Role{})
	putRole(t, w, "z", tokens.Role{})
	names, more, err := w.Roles.List("", "", 10)
	if err != nil || !slices.Equal(names, []string{"a.b-c_D", "ci", "z"}) {
		t.Errorf("got roles %q, %v; want a.b-c_D, ci and z", names, err)
	}
	if more {
		t.Error("the whole list announces more roles")
	}

	names, more, err = w.Roles.List("", "a.b-c_D", 1)
	if err != nil || !slices.Equal(names, []string{"ci"}) {
		t.Errorf("second page: got %q, %v; want ci", names, err)
	}
	if !more {
		t.Error("the second page announces no more roles, though z follows")
	}

	if err := w.Roles.Delete(ctx, "", "ci"); err != nil {
		t.Fatal(err)
	}
	if r, err := w.Roles.Get("", "ci"); r != nil || err != nil {
		t.Errorf("a deleted role: got %+v, %v; want nothing", r, err)
	}
	if err := w.Roles.Delete(ctx, "", "ci"); err != nil {
		t.Errorf("deleting it again: %v", err)
	}

	for _, cmd := range w.Proposer.Commands() {
		c, ok := cmd.(*command.SwapEntry)
		if ok && strings.Contains(string(c.Value), "dev") {
			t.Errorf("a role is in the log in plain text: %s", c)
		}
		if ok && !strings.HasPrefix(c.Key, "role/") {
			t.Errorf("a role is stored at %q, want it below role/", c.Key)
		}
	}
}

func TestTokenRoleRefusals(t *testing.T) {
	w := lessortest.New(t)
	set := func(edit func(r *tokens.Role)) func(*tokens.Role) error {
		return func(r *tokens.Role) error { edit(r); return nil }
	}
	keep := set(func(*tokens.Role) {})

	for _, tt := range []struct {
		name, role string
		change     func(*tokens.Role) error
		text       string
	}{
		{"no name", "", keep, "role name"},
		{"a path", "a/b", keep, "role name"},
		{"a dot at the end", "a.", keep, "role name"},
		{"a long name", strings.Repeat("x", 129), keep, "role name"},
		{"a line break", "a\nb", keep, "role name"},
		{"a policy that cannot be printed", "r", set(func(r *tokens.Role) { r.AllowedPoliciesGlob = []string{"a\x00*"} }),
			"allowed_policies_glob"},
		{"a policy with a long name", "r", set(func(r *tokens.Role) { r.DisallowedPolicies = []string{strings.Repeat("x", 200)} }),
			"disallowed_policies"},
		{"many policies", "r", set(func(r *tokens.Role) {
			for i := range 2000 {
				r.AllowedPolicies = append(r.AllowedPolicies, fmt.Sprint(i))
			}
		}), "allowed_policies: 2000 names given"},
		{"a suffix with a space", "r", set(func(r *tokens.Role) { r.PathSuffix = "a b" }),
			"given role path suffix contains invalid characters"},
		{"a suffix that climbs", "r", set(func(r *tokens.Role) { r.PathSuffix = "a/../b" }),
			"given role path suffix contains invalid characters"},
		{"a long suffix", "r", set(func(r *tokens.Role) { r.PathSuffix = strings.Repeat("a", 200) }),
			"given role path suffix is 200 bytes long"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			lessortest.WantError(t, w.Roles.Put(t.Context(), "", tt.role, tt.change), lease.Invalid, tt.text)
			if r, err := w.Roles.Get("", tt.role); r != nil || err != nil {
				t.Errorf("got %+v, %v; want no role", r, err)
			}
		})
	}

	denied := lease.Errorf(lease.Denied, "no")
	if err := w.Roles.Put(t.Context(), "", "r", func(*tokens.Role) error { return denied }); err != denied {
		t.Errorf("got %v, want the refusal of the change", err)
	}
}

// TestTokenRolesAreChangedOneAfterTheOther checks that no change is lost when many callers change a role at once.
func TestTokenRolesAreChangedOneAfterTheOther(t *testing.T) {
	w := lessortest.New(t)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			err := w.Roles.Put(context.Background(), "", "r", func(r *tokens.Role) error {
				r.AllowedPolicies = append(r.AllowedPolicies, fmt.Sprint("p", i))
				return nil
			})
			if err != nil {
				t.Errorf("change %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	if r, err := w.Roles.Get("", "r"); err != nil || !slices.Equal(r.AllowedPolicies, []string{"p0", "p1", "p2", "p3"}) {
		t.Errorf("got %+v, %v; want all four policies", r, err)
	}
}

func TestTokenRolesDecidePolicies(t *testing.T) {
	type role = tokens.Role
	const disallowed = "is disallowed by this role"
	tests := []struct {
		name      string
		role      role
		parent    []string // policies of the caller; nil for root
		asked     []string
		noDefault bool
		want      []string // nil if the request is refused with text
		text      string
	}{
		{"a role that says nothing: as without", role{}, []string{"a", "default"}, []string{"a"}, false, []string{"a", "default"}, ""},
		{"a role that says nothing: still a subset", role{}, []string{"a"}, []string{"b"}, false, nil,
			"child policies must be subset of parent"},
		{"all that is allowed", role{AllowedPolicies: []string{"b", "c"}}, []string{"a"}, nil, false, []string{"b", "c", "default"}, ""},
		{"some of it, which the caller has not", role{AllowedPolicies: []string{"b", "c"}}, []string{"a"}, []string{"B"}, false,
			[]string{"b", "default"}, ""},
		{"what is not allowed", role{AllowedPolicies: []string{"b"}}, []string{"a"}, []string{"a"}, false, nil,
			`token policies (["a" "default"]) must be subset of the role's allowed policies (["b" "default"]) or glob policies ([])`},
		{"not even to root", role{AllowedPolicies: []string{"b"}}, nil, []string{"a"}, false, nil,
			"must be subset of the role's allowed policies"},
		{"allowed by pattern", role{AllowedPoliciesGlob: []string{"dev-*"}}, []string{"a"}, []string{"dev-1", "dev-"}, false,
			[]string{"default", "dev-", "dev-1"}, ""},
		{"by none", role{AllowedPoliciesGlob: []string{"dev-*"}}, []string{"a"}, []string{"dev"}, false, nil,
			`or glob policies (["dev-*"])`},
		{"by name or pattern", role{AllowedPolicies: []string{"x"}, AllowedPoliciesGlob: []string{"*-y-*z"}}, []string{"a"},
			[]string{"x", "1-y-2z"}, false, []string{"1-y-2z", "default", "x"}, ""},
		{"a pattern alone allows nothing by itself", role{AllowedPoliciesGlob: []string{"dev-*"}}, []string{"a"}, nil, false,
			[]string{"default"}, ""},
		{"without default", role{AllowedPolicies: []string{"b"}}, []string{"a"}, nil, true, []string{"b"}, ""},
		{"a role without default", role{AllowedPolicies: []string{"b"}, Params: tokenparams.Params{NoDefaultPolicy: true}}, []string{"a"},
			nil, false, []string{"b"}, ""},
		{"default is asked of a role without",
			role{AllowedPolicies: []string{"b"}, Params: tokenparams.Params{NoDefaultPolicy: true}}, []string{"a"},
			[]string{"default"}, false, nil, "must be subset"},
		{"default is disallowed", role{AllowedPolicies: []string{"b"}, DisallowedPolicies: []string{"default"}}, []string{"a"}, nil, false,
			[]string{"b"}, ""},
		{"default is disallowed by a pattern", role{AllowedPolicies: []string{"b"}, DisallowedPoliciesGlob: []string{"def*"}},
			[]string{"a"}, nil, false, []string{"b"}, ""},
		{"allowed and disallowed", role{AllowedPolicies: []string{"b", "c"}, DisallowedPolicies: []string{"c"}}, []string{"a"}, nil, false,
			nil, `token policy "c" ` + disallowed},
		{"anything but what is disallowed", role{DisallowedPolicies: []string{"c"}}, []string{"a"}, []string{"b"}, false,
			[]string{"b", "default"}, ""},
		{"disallowed", role{DisallowedPolicies: []string{"c"}}, []string{"a"}, []string{"b", "C"}, false, nil,
			`token policy "c" ` + disallowed},
		{"disallowed by a pattern", role{DisallowedPoliciesGlob: []string{"*admin*"}}, []string{"a"}, []string{"x-admin-y"}, false,
			nil, disallowed},
		{"what the caller has, by a role that only disallows", role{DisallowedPolicies: []string{"c"}}, []string{"a"}, nil, false,
			[]string{"a", "default"}, ""},
		{"what the caller has is disallowed", role{DisallowedPolicies: []string{"a"}}, []string{"a"}, nil, false, nil, disallowed},
		{"root through a role", role{AllowedPolicies: []string{"root"}}, []string{"a"}, nil, false, nil,
			"root tokens may not be created without parent token being root"},
		{"root by a pattern", role{AllowedPoliciesGlob: []string{"*"}}, []string{"a"}, []string{"root"}, false, nil,
			"root tokens may not be created without parent token being root"},
		{"root by a role that only disallows", role{DisallowedPolicies: []string{"c"}}, []string{"a"}, []string{"root"}, false, nil,
			"root tokens may not be created"},
		{"root to root", role{AllowedPolicies: []string{"root"}}, nil, []string{"root"}, false, []string{"root"}, ""},
		{"what wrapping tokens carry", role{AllowedPoliciesGlob: []string{"*"}}, []string{"a"}, []string{"response-wrapping"}, false, nil,
			"belongs to wrapping tokens"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := lessortest.New(t)
			storeRole(t, w, "r", tt.role)
			caller := w.Root()
			if tt.parent != nil {
				caller = w.NewToken(caller, tokens.Request{Policies: tt.parent, NoDefaultPolicy: !slices.Contains(tt.parent, "default")}).
					Token
			}

			got, err := w.Tokens.Create(t.Context(), caller, tokens.Request{
				Path: "auth/token/create/r", Role: "r", Policies: tt.asked, NoDefaultPolicy: tt.noDefault,
			})
			if tt.want == nil {
				lessortest.WantError(t, err, lease.Invalid, tt.text)
				return
			}
			if err != nil {
				t.Fatalf("got %v, want a token with the policies %v", err, tt.want)
			}
			if !slices.Equal(got.Token.Policies, tt.want) {
				t.Errorf("policies = %v, want %v", got.Token.Policies, tt.want)
			}
			if got.Token.Role != "r" {
				t.Errorf("role = %q, want r", got.Token.Role)
			}
		})
	}
}

func TestTokenRolesDecideTheRest(t *testing.T) {
	w := lessortest.New(t)
	putRole(t, w, "full", tokens.Role{
		Orphan: true, PathSuffix: "v1", Renewable: false,
		Params: tokenparams.Params{
			Period: 30 * time.Minute, ExplicitMaxTTL: 2 * time.Hour, NumUses: 5, BoundCIDRs: []string{"10.0.0.0/8"}, Type: "service",
		},
	})
	putRole(t, w, "empty", tokens.Role{Renewable: true})
	plain := w.NewToken(w.Root(), tokens.Request{Policies: []string{"a"}, TTL: 24 * time.Hour}).Token
	by := func(role string, req tokens.Request) *tokens.Created {
		t.Helper()
		req.Path, req.Role = "auth/token/create/"+role, role
		return w.NewToken(plain, req)
	}

	got := by("full", tokens.Request{Type: "batch", Renewable: new(bool)})
	tok := got.Token
	if tok.Parent != "" {
		t.Errorf("by role: parent = %q, want none", tok.Parent)
	}
	if tok.Path != "auth/token/create/full/v1" {
		t.Errorf("by role: path = %q, want auth/token/create/full/v1", tok.Path)
	}
	if tok.Renewable {
		t.Error("by role: the token is renewable")
	}
	if tok.Period != 30*time.Minute {
		t.Errorf("by role: period = %v, want 30m", tok.Period)
	}
	if tok.ExplicitMaxTTL != 2*time.Hour {
		t.Errorf("by role: explicit max TTL = %v, want 2h", tok.ExplicitMaxTTL)
	}
	if tok.NumUses != 5 {
		t.Errorf("by role: uses = %d, want 5", tok.NumUses)
	}
	if !slices.Equal(tok.BoundCIDRs, []string{"10.0.0.0/8"}) {
		t.Errorf("by role: bound networks = %q, want 10.0.0.0/8", tok.BoundCIDRs)
	}
	if tok.TTL != 30*time.Minute {
		t.Errorf("by role: TTL = %v, want 30m", tok.TTL)
	}
	if got.Lease.ID != "auth/token/create/full/v1/h"+tok.Hash {
		t.Errorf("by role: lease = %s, want auth/token/create/full/v1/h%s", got.Lease.ID, tok.Hash)
	}

	tests := []struct {
		name     string
		req      tokens.Request
		uses     int
		max      time.Duration
		warnings int // one is that the policy a does not exist
	}{
		{"less is asked", tokens.Request{NumUses: 2, ExplicitMaxTTL: time.Hour}, 2, time.Hour, 2},
		{"more is asked", tokens.Request{NumUses: 9, ExplicitMaxTTL: 3 * time.Hour}, 5, 2 * time.Hour, 2},
	}

	for _, tt := range tests {
		got := by("full", tt.req)
		if got.Token.NumUses != tt.uses {
			t.Errorf("%s: uses = %d, want %d", tt.name, got.Token.NumUses, tt.uses)
		}
		if got.Token.ExplicitMaxTTL != tt.max {
			t.Errorf("%s: explicit max TTL = %v, want %v", tt.name, got.Token.ExplicitMaxTTL, tt.max)
		}
		text := fmt.Sprintf("Explicit max TTL specified both during creation call and in role; using the lesser value of %d seconds",
			int64(tt.max.Seconds()))
		if !slices.Contains(got.Warnings, text) {
			t.Errorf("%s: got warnings %q, want %q", tt.name, got.Warnings, text)
		}
		if len(got.Warnings) != tt.warnings {
			t.Errorf("%s: got warnings %q, want %d", tt.name, got.Warnings, tt.warnings)
		}
	}

	// Asking for a period requires sudo, and a role does not change that. The period of the role itself requires none.
	_, err := w.Tokens.Create(t.Context(), plain, tokens.Request{Path: "auth/token/create/full", Role: "full", Period: time.Minute})
	lessortest.WantError(t, err, lease.Invalid, "root or sudo privileges required to create periodic token")
	got = by("full", tokens.Request{Sudo: true, Period: time.Hour})
	want := "Period specified both during creation call and in role; using the lesser value of 1800 seconds"
	if got.Token.Period != 30*time.Minute {
		t.Errorf("a longer period is asked: period = %v, want 30m", got.Token.Period)
	}
	if !slices.Contains(got.Warnings, want) {
		t.Errorf("a longer period is asked: got warnings %q, want %q", got.Warnings, want)
	}

	_, err = w.Tokens.Create(t.Context(), plain, tokens.Request{Path: "auth/token/create/empty", Role: "empty", NoParent: true})
	lessortest.WantError(t, err, lease.Invalid, `the role "empty" creates children`)

	got = by("empty", tokens.Request{TTL: time.Hour, NumUses: 7})
	tok = got.Token
	if tok.Parent != plain.Hash {
		t.Errorf("by a role that says nothing: parent = %q, want %q", tok.Parent, plain.Hash)
	}
	if !tok.Renewable {
		t.Error("by a role that says nothing: the token is not renewable")
	}
	if tok.NumUses != 7 {
		t.Errorf("by a role that says nothing: uses = %d, want 7", tok.NumUses)
	}
	if tok.Period != 0 {
		t.Errorf("by a role that says nothing: period = %v, want none", tok.Period)
	}
	if tok.Path != "auth/token/create/empty" {
		t.Errorf("by a role that says nothing: path = %q, want auth/token/create/empty", tok.Path)
	}

	_, err = w.Tokens.Create(t.Context(), plain, tokens.Request{Path: "auth/token/create/empty", Role: "empty", EntityAlias: "ann"})
	lessortest.WantError(t, err, lease.Invalid, "invalid 'entity_alias' value")
	_, err = w.Tokens.Create(t.Context(), plain, tokens.Request{Path: "auth/token/create/none", Role: "none"})
	lessortest.WantError(t, err, lease.Invalid, "unknown role none")
	_, err = w.Tokens.Create(t.Context(), plain, tokens.Request{Path: "auth/token/create/empty", Role: "empty", Type: "batch"})
	lessortest.WantError(t, err, lease.Invalid, "batch tokens are not supported")
}

// TestBoundNetworksAreInherited checks that a child inherits its parent's bound networks, unless a role sets others or the
// child is an orphan.
func TestBoundNetworksAreInherited(t *testing.T) {
	w := lessortest.New(t)
	putRole(t, w, "bound", tokens.Role{Params: tokenparams.Params{BoundCIDRs: []string{"10.0.0.0/8"}}})
	putRole(t, w, "free", tokens.Role{})
	byRole := func(caller *lease.Token, role string, req tokens.Request) *lease.Token {
		req.Path, req.Role = "auth/token/create/"+role, role
		return w.NewToken(caller, req).Token
	}

	bound := byRole(w.Root(), "bound", tokens.Request{Policies: []string{"root"}, TTL: time.Hour})
	child := w.NewToken(bound, tokens.Request{Policies: []string{"a"}}).Token
	orphan := w.NewToken(bound, tokens.Request{Policies: []string{"a"}, NoParent: true}).Token
	endless := byRole(w.Root(), "bound", tokens.Request{Policies: []string{"root"}})

	for name, got := range map[string][]string{
		"made by the role": bound.BoundCIDRs, "its child": child.BoundCIDRs, "a root token that never ends": endless.BoundCIDRs,
	} {
		if !slices.Equal(got, []string{"10.0.0.0/8"}) {
			t.Errorf("%s: got %q", name, got)
		}
	}

	for name, got := range map[string][]string{"an orphan": orphan.BoundCIDRs,
		"by a role without": byRole(bound, "free", tokens.Request{TTL: time.Minute}).BoundCIDRs} {
		if len(got) != 0 {
			t.Errorf("%s: got %q, want none", name, got)
		}
	}
}

// TestTokenRolesOfNamespacesAreKeptApart checks that a namespace has its own roles, and that their tokens get the policies
// of that namespace.
func TestTokenRolesOfNamespacesAreKeptApart(t *testing.T) {
	w := lessortest.New(t)
	team, err := w.Namespaces.Put(t.Context(), "", "team", nil)
	if err != nil {
		t.Fatal(err)
	}

	putRole(t, w, "r", tokens.Role{AllowedPolicies: []string{"of-root"}})
	if r, err := w.Roles.Get(team.ID, "r"); r != nil || err != nil {
		t.Errorf("a role of the root in a child: got %+v, %v; want nothing", r, err)
	}

	if err := w.Roles.Put(t.Context(), team.ID, "r", func(r *tokens.Role) error {
		r.AllowedPoliciesGlob, r.DisallowedPolicies = []string{"*"}, []string{"of-root"}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if r, err := w.Roles.Get("", "r"); err != nil || !slices.Equal(r.AllowedPolicies, []string{"of-root"}) {
		t.Errorf("the root's role after a change in the child: got %+v, %v; want it to allow of-root still", r, err)
	}

	admin := w.NewToken(w.Root(), tokens.Request{Policies: []string{"a", "b"}, TTL: time.Hour}).Token
	ask := func(role string, sudo bool) (*tokens.Created, error) {
		return w.Tokens.Create(t.Context(), admin, tokens.Request{Namespace: team.ID, Path: "auth/token/create", Role: role, Sudo: sudo})
	}
	_, err = ask("", false)
	lessortest.WantError(t, err, lease.Invalid, "root or sudo privileges required to directly generate a token in a child namespace")
	_, err = ask("r", false)
	lessortest.WantError(t, err, lease.Invalid, "root or sudo privileges required to directly generate a token in a child namespace")

	// The caller's policies belong to another namespace, where the same names mean other policies. So they are not inherited.
	for _, role := range []string{"", "r"} {
		got, err := ask(role, true)
		switch {
		case err != nil:
			t.Errorf("role %q: %v", role, err)
		case !slices.Equal(got.Token.Policies, []string{"default"}):
			t.Errorf("role %q: policies = %q, want default alone", role, got.Token.Policies)
		case got.Token.Parent != admin.Hash:
			t.Errorf("role %q: parent = %q, want the caller, %q", role, got.Token.Parent, admin.Hash)
		}
	}

	if got := w.NewToken(w.Root(), tokens.Request{Namespace: team.ID, Path: "auth/token/create", TTL: time.Hour}); got.Token.Root() {
		t.Error("root handed its policy on to another namespace without being asked")
	}
}

// TestTokenRolesOfANamespaceWithoutATokenMount checks that a namespace that is older than token mounts keeps its roles.
func TestTokenRolesOfANamespaceWithoutATokenMount(t *testing.T) {
	w := lessortest.New(t)
	if _, err := w.Proposer.Propose(t.Context(), &command.PutNamespace{Id: "old1", Path: "old/"}); err != nil {
		t.Fatal(err)
	}
	putRole(t, w, "of-root", tokens.Role{})
	if err := w.Roles.Put(t.Context(), "old1", "r", func(*tokens.Role) error { return nil }); err != nil {
		t.Fatal(err)
	}

	for ns, want := range map[string][]string{"": {"of-root"}, "old1": {"r"}, "old": nil} {
		names, more, err := w.Roles.List(ns, "", 10)
		if err != nil || !slices.Equal(names, want) {
			t.Errorf("namespace %q: got %q, %v; want %q", ns, names, err, want)
		}
		if more {
			t.Errorf("namespace %q: more roles are announced, want none", ns)
		}
	}
}
