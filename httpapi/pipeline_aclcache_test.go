package httpapi

// These tests are inside the package because the cache is not visible from outside.

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// aclRig is the part of a server that compiles policies.
type aclRig struct {
	*lessortest.World
	*authorizer
	t testing.TB
}

func newACLRig(t testing.TB) *aclRig { return newLimitedACLRig(t, 0) }

func newLimitedACLRig(t testing.TB, memoryLimit uint64) *aclRig {
	w := lessortest.New(t)
	return &aclRig{w, newAuthorizer(w.State, w.Core.Router, slog.New(slog.DiscardHandler), memoryLimit), t}
}

func (r *aclRig) write(ns, name, text string) {
	r.t.Helper()
	if err := r.Policies.Put(r.t.Context(), ns, name, text); err != nil {
		r.t.Fatal(err)
	}
}

func (r *aclRig) token(policies ...string) *tokens.Created {
	r.t.Helper()
	return r.NewToken(r.Root(), tokens.Request{Policies: policies, NoDefaultPolicy: true, TTL: time.Hour})
}

// acl returns the compiled policies of a token.
func (r *aclRig) acl(t *lease.Token) *policy.ACL {
	acl, err := r.acls.get(r.t.Context(), t)
	if err != nil {
		r.t.Error(err)
	}
	return acl
}

// compiled returns what the cache has of a stored policy, nil if it has not compiled it.
func (r *aclRig) compiled(ns, name string) *policy.Compiled {
	var stored *fsm.Policy
	r.State.Read(func(v *fsm.View) { stored = v.Policy(ns, name) })

	r.acls.mu.RLock()
	defer r.acls.mu.RUnlock()
	if entry := r.acls.policies[weak.Make(stored)]; entry != nil {
		return entry.compiled.Load()
	}
	return nil
}

// may reports whether a token may read a path.
func (r *aclRig) may(t *lease.Token, path string) bool {
	return r.acl(t).Check(policy.Request{Path: path, Capability: policy.Read}).Allowed
}

func reads(path string) string { return fmt.Sprintf("path %q { capabilities = [\"read\"] }", path) }

func TestPoliciesAreCompiledOnceForAllTokensThatCarryThem(t *testing.T) {
	r := newACLRig(t)
	r.write("", "a", reads("a"))
	r.write("", "b", reads("b"))
	one, two := r.token("a", "b"), r.token("b", "a")
	first := r.acl(one.Token)
	if r.acl(one.Token) != first {
		t.Error("the policies were compiled again for the same token")
	}
	if r.acl(two.Token) != first {
		t.Error("equal policies were compiled again for another token")
	}

	a := r.compiled("", "a")
	switch {
	case r.acl(r.token("a").Token) == first:
		t.Error("a token with only a has the rules of a and b")
	case a == nil:
		t.Error("the policy a was not kept in its compiled form")
	case r.compiled("", "a") != a:
		t.Error("a policy was compiled again for a token that has it beside others")
	}

	r.write("", "b", reads("c"))
	now := r.acl(two.Token)
	if now == first {
		t.Error("the rules are the same after a policy has changed")
	}
	if r.may(one.Token, "b") {
		t.Error("the changed policy still allows b")
	}
	if !r.may(one.Token, "c") {
		t.Error("the changed policy does not allow c")
	}
	if r.acl(one.Token) != now {
		t.Error("the changed policy was compiled twice")
	}
	if r.compiled("", "a") != a {
		t.Error("a policy was compiled again because another one has changed")
	}
}

func TestDeletedPoliciesGrantNothingAndBrokenOnesTakeAll(t *testing.T) {
	r := newACLRig(t)
	r.write("", "a", reads("a"))
	r.write("", "b", reads("b"))
	token := r.token("a", "b").Token
	if !r.may(token, "a") {
		t.Fatal("a is denied, want it allowed")
	}
	if !r.may(token, "b") {
		t.Fatal("b is denied, want it allowed")
	}

	if err := r.Policies.Delete(t.Context(), "", "a"); err != nil {
		t.Fatal(err)
	}
	if r.may(token, "a") {
		t.Error("the deleted policy a still counts")
	}
	if !r.may(token, "b") {
		t.Error("the policy b does not count after a was deleted")
	}

	r.write("", "a", `path "x" { of_a_newer_version = true }`)
	if r.may(token, "b") {
		t.Error("a policy that cannot be read is passed over: it might deny what the other grants")
	}
	if err := r.acls.checkPolicies(); fmt.Sprint(err) != "a" {
		t.Errorf("unreadable policies: got %v, want a", err)
	}

	r.write("", "a", reads("a"))
	if err := r.acls.checkPolicies(); err != nil {
		t.Errorf("unreadable policies after the fix: %v", err)
	}
	if !r.may(token, "a") {
		t.Error("the mended policy a does not count")
	}
	if !r.may(token, "b") {
		t.Error("the policy b does not count after a was mended")
	}

	if r.acl(&lease.Token{}) != nil {
		t.Error("no policies: got something")
	}
}

// TestPoliciesOfNamespacesAreKeptApart checks that equal names in two namespaces are different policies.
func TestPoliciesOfNamespacesAreKeptApart(t *testing.T) {
	r := newACLRig(t)
	if _, err := r.Namespaces.Put(t.Context(), "", "team", nil); err != nil {
		t.Fatal(err)
	}
	var id string
	r.State.Read(func(v *fsm.View) { id = v.NamespaceByPath("team").ID })
	r.write("", "a", reads("root"))
	r.write(id, "a", reads("team"))

	names := []string{"a"} // one shared list, as in the state
	root, team := &lease.Token{Policies: names}, &lease.Token{Namespace: id, Policies: names}
	if !r.may(root, "root") {
		t.Error("the root namespace's policy does not count there")
	}
	if r.may(root, "team") {
		t.Error("the team's policy counts in the root namespace")
	}
	if !r.may(team, "team") {
		t.Error("the team's policy does not count there")
	}
	if r.may(team, "root") {
		t.Error("the root namespace's policy counts in the team")
	}

	r.write(id, "a", `path "x" { of_a_newer_version = true }`)
	if r.may(team, "team") {
		t.Error("the team's policy still allows after it became unreadable")
	}
	if fmt.Sprint(r.acls.checkPolicies()) != "a in the namespace team/" {
		t.Errorf("unreadable policies: got %v, want the one of team/", r.acls.checkPolicies())
	}

	if !r.may(&lease.Token{Policies: []string{"default"}}, "auth/token/lookup-self") {
		t.Error("the built-in default policy does not count where none was written")
	}

	wrapping := r.acl(&lease.Token{Policies: []string{policy.WrappingName}})
	if !wrapping.Check(policy.Request{Path: "sys/wrapping/unwrap", Capability: policy.Update}).Allowed {
		t.Error("the built-in policy of wrapping tokens does not count")
	}
}

// TestARestoredStateIsNotMistakenForTheOldOne checks the case that equal sequence numbers mean other policies after a restore.
func TestARestoredStateIsNotMistakenForTheOldOne(t *testing.T) {
	r := newACLRig(t)
	made := r.token("a")
	var snapshot bytes.Buffer
	if err := r.State.Snapshot().Write(&snapshot); err != nil {
		t.Fatal(err)
	}

	r.write("", "a", reads("old"))
	if token := r.Token(made.Bearer); !r.may(token, "old") {
		t.Fatal("got denied, want allowed")
	}

	var before, after uint64
	r.State.Read(func(v *fsm.View) { before = v.PolicyVersion("") })
	if err := r.State.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	r.write("", "a", reads("new"))
	r.State.Read(func(v *fsm.View) { after = v.PolicyVersion("") })
	if before != after {
		t.Fatalf("the policies' versions differ, %d and %d: the test shows nothing", before, after)
	}

	token := r.Token(made.Bearer)
	if r.may(token, "old") {
		t.Error("the policy of before the restore counts")
	}
	if !r.may(token, "new") {
		t.Error("the policy of after the restore does not count")
	}
}

// TestNoPolicyIsServedThatIsOlderThanTheQuestion checks that a request after a completed write uses the written policy,
// also with many concurrent requests.
func TestNoPolicyIsServedThatIsOlderThanTheQuestion(t *testing.T) {
	r := newACLRig(t)
	r.write("", "a", reads("x"))
	token := r.token("a").Token

	var allowed atomic.Bool // result of the last completed write, valid while odd is even
	var turn atomic.Int64
	allowed.Store(true)

	stop := make(chan struct{})
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				before := turn.Load()
				want := allowed.Load()
				got := r.may(token, "x")
				if before%2 == 0 && turn.Load() == before && got != want {
					t.Errorf("after write %d: allowed is %v, want %v", before/2, got, want)
					return
				}
			}
		})
	}

	for i := range 300 {
		turn.Add(1)
		r.write("", "a", reads(map[bool]string{true: "x", false: "y"}[i%2 == 1]))
		allowed.Store(i%2 == 1)
		turn.Add(1)
		r.write("", fmt.Sprint("other-", i%7), reads("z"))
	}

	close(stop)
	wg.Wait()
}

// TestAChangedPolicyIsCompiledByOne checks that concurrent requests compile a changed policy only once.
func TestAChangedPolicyIsCompiledByOne(t *testing.T) {
	r := newACLRig(t)
	r.write("", "a", reads("x"))
	token := r.token("a").Token
	r.acl(token)
	for i := range 20 {
		r.write("", "a", reads(fmt.Sprint("x", i)))
		var wg sync.WaitGroup
		seen := make([]*policy.ACL, 16)
		for j := range seen {
			wg.Go(func() { seen[j] = r.acl(token) })
		}
		wg.Wait()
		for _, acl := range seen {
			if acl != seen[0] {
				t.Fatal("one policy was compiled twice at once")
			}
		}
	}
}

// thousandPolicies writes 1,000 policies of 100 rules and returns tokens with the given numbers of them.
func (r *aclRig) thousandPolicies(carried ...int) []*lease.Token {
	r.t.Helper()
	names := make([]string, 1000)
	for i := range names {
		names[i] = fmt.Sprintf("team-%03d", i)
		var b bytes.Buffer
		for j := range 100 {
			switch {
			case j < 50:
				fmt.Fprintf(&b, "path \"db-%d/creds/role-%d\" { capabilities = [\"read\", \"update\"] }\n", i, j)
			case j < 80:
				fmt.Fprintf(&b, "path \"kv-%d/app-%d/*\" { capabilities = [\"create\", \"read\", \"update\", \"list\"] }\n", i, j)
			default:
				fmt.Fprintf(&b, "path \"kv-%d/+/service-%d/+\" { capabilities = [\"read\"] }\n", i, j)
			}
		}
		r.write("", names[i], b.String())
	}

	var tokens []*lease.Token
	for _, n := range carried {
		tokens = append(tokens, r.token(append(names[:n:n], "default")...).Token)
	}
	return tokens
}

// BenchmarkAuthorize measures the whole cost of access control for a request with a known token: finding the compiled
// policies and checking them. The target is 10 µs.
func BenchmarkAuthorize(b *testing.B) {
	r := newACLRig(b)
	carried := []int{1, 10, 1000}

	for i, token := range r.thousandPolicies(carried...) {
		for name, path := range map[string]string{
			"exact": "db-0/creds/role-25", "prefix": "kv-0/app-60/x/y", "plus": "kv-0/x/service-90/y",
		} {
			b.Run(fmt.Sprintf("%d of 1000 policies/%s", carried[i], name), func(b *testing.B) {
				row, ctx := &tableRow{Row: route.Row{Path: "<mount>"}}, b.Context()
				r.acl(token)   // the first request after a change compiles: see BenchmarkCompile
				c := new(call) // every request has one, regardless of its policies

				b.ReportAllocs()
				for b.Loop() {
					*c = call{ctx: ctx, request: request{op: route.OpRead}, resource: resource{route: row, path: path}}
					c.caller.token = token
					if err := r.authorize(c); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// BenchmarkCompile measures the additional cost of the first request after a change of policies.
func BenchmarkCompile(b *testing.B) {
	r := newACLRig(b)
	token := r.thousandPolicies(1000)[0]
	for name, ours := range map[string]string{"own policy changed": "team-000", "another policy changed": "elsewhere"} {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				b.StopTimer()
				r.write("", ours, reads(fmt.Sprint(i)))
				b.StartTimer()
				r.acl(token)
			}
		})
	}
}
