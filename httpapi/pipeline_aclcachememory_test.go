package httpapi

// These tests are inside the package because the cache is not visible from outside.

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/accessapi"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// smallNode is a memory limit that leaves the cache 256 KiB.
const smallNode = 2 << 20

// namespace creates a namespace below another, and returns its ID.
func (r *aclRig) namespace(parent, name string) (id string) {
	r.t.Helper()
	if _, err := r.Namespaces.Put(r.t.Context(), parent, name, nil); err != nil {
		r.t.Fatal(err)
	}
	r.State.Read(func(v *fsm.View) { id = v.NamespaceByPath(v.NamespacePath(parent) + name).ID })
	return id
}

// large writes policies that take some 20 KiB each when compiled, and returns a token with all of them. Policy i allows reading
// kv/data/i/0 to kv/data/i/199, so every check needs all of them.
func (r *aclRig) large(ns string, count int) *lease.Token {
	token := &lease.Token{Namespace: ns}
	for i := range count {
		var text strings.Builder
		for j := range 200 {
			fmt.Fprintln(&text, reads(fmt.Sprintf("kv/data/%d/%d", i, j)))
		}

		name := fmt.Sprint("large-", i)
		r.write(ns, name, text.String())
		token.Policies = append(token.Policies, name)
	}
	return token
}

// checkMemory fails the test if the cache is beyond its limit, or has miscounted.
func (r *aclRig) checkMemory() {
	r.t.Helper()
	var size int64
	for _, list := range r.acls.lists {
		size += list.size
	}
	for _, entry := range r.acls.policies {
		size += entrySize
		if compiled := entry.compiled.Load(); compiled != nil {
			size += compiled.Size()
		}
	}

	m := r.acls.memory
	if size != m.used {
		r.t.Fatalf("the cache has %d bytes and counts %d, want the same", size, m.used)
	}
	if size > m.limit {
		r.t.Fatalf("the cache has %d bytes, want at most %d", size, m.limit)
	}
}

func TestATokenCostsLittleBesideItsPolicies(t *testing.T) {
	r := newACLRig(t)
	r.acl(r.large("", 1))
	before := r.acls.memory.used

	for i := range 100 {
		if !r.may(&lease.Token{Policies: []string{"large-0", fmt.Sprint("person-", i)}}, "kv/data/0/7") {
			t.Fatal("got denied, want allowed")
		}
	}
	if each := (r.acls.memory.used - before) / 100; each > 1024 {
		t.Errorf("each list of two names takes %d bytes, want at most 1024", each)
	}
}

func TestPoliciesThatDoNotFitTheCacheStillDecide(t *testing.T) {
	r := newLimitedACLRig(t, smallNode)
	token := r.large("", 20)
	r.write("", "deny", `path "kv/data/3/3" { capabilities = ["deny"] }`)
	token.Policies = append(token.Policies, "deny")

	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() {
			if !r.may(token, fmt.Sprintf("kv/data/%d/5", 6*i)) {
				t.Errorf("kv/data/%d/5 is denied, although a policy allows it", 6*i)
			}
			if r.may(token, "kv/data/3/3") {
				t.Error("kv/data/3/3 is allowed, although a policy denies it")
			}
			if r.may(token, "kv/data/20/5") {
				t.Error("kv/data/20/5 is allowed, although no policy names it")
			}
		})
	}
	wg.Wait()
	r.checkMemory()
}

func TestPoliciesThatNearlyFitAreNotAllCompiledEachTime(t *testing.T) {
	r := newLimitedACLRig(t, smallNode)
	token := r.large("", 15)
	r.acl(token)

	kept := 0
	for range 20 {
		before := map[*policy.Compiled]bool{}
		for _, name := range token.Policies {
			before[r.compiled("", name)] = true
		}
		if !before[nil] {
			t.Fatal("all policies fit: the test shows nothing")
		}

		r.may(token, "kv/data/0/0")
		for _, name := range token.Policies {
			if c := r.compiled("", name); c != nil && before[c] {
				kept++
			}
		}
	}

	if kept < 20 {
		t.Errorf("20 checks have spared %d compilations, want several each", kept)
	}
}

// TestTheTenantThatHoldsMostMakesRoom also checks that namespaces within a tenant gain it nothing.
func TestTheTenantThatHoldsMostMakesRoom(t *testing.T) {
	r := newLimitedACLRig(t, smallNode)
	quiet, loud := r.namespace("", "quiet"), r.namespace("", "loud")
	token := r.large(quiet, 2)
	acl := r.acl(token)
	first, second := r.compiled(quiet, "large-0"), r.compiled(quiet, "large-1")

	for i := range 30 {
		r.acl(r.large(r.namespace(loud, fmt.Sprint("child-", i)), 1))
		r.checkMemory()
	}

	switch {
	case acl == nil:
		t.Error("the quiet tenant's token has no rules")
	case first == nil:
		t.Error("large-0 of the quiet tenant was not kept in its compiled form")
	case r.compiled(quiet, "large-0") != first:
		t.Error("large-0 of the tenant that holds less was evicted")
	case r.compiled(quiet, "large-1") != second:
		t.Error("large-1 of the tenant that holds less was evicted")
	}
}

// TestAHeldACLKeepsNoPolicyInMemory stands for an event stream or a long wait, whose policy is replaced meanwhile.
func TestAHeldACLKeepsNoPolicyInMemory(t *testing.T) {
	r := newACLRig(t)
	r.write("", "a", reads("old"))
	held := r.acl(&lease.Token{Policies: []string{"a"}})
	compiled := weak.Make(r.compiled("", "a"))
	request := policy.Request{Path: "old", Capability: policy.Read}

	r.write("", "a", reads("new"))
	r.acls.sweep()
	runtime.GC()
	if !held.Check(request).Allowed {
		t.Error("a request that began just before a write and a sweep has lost its policy")
	}

	r.acls.sweep()
	runtime.GC()
	if compiled.Value() != nil {
		t.Error("the replaced policy is still in memory")
	}
	d := held.Check(request)
	if d.Allowed {
		t.Errorf("without the policy: got %+v, want a refusal", d)
	}
	if !d.Unavailable {
		t.Errorf("without the policy: got %+v, want it marked as unavailable", d)
	}
}

func TestSweepsFreeWhatWasDeleted(t *testing.T) {
	r := newACLRig(t)
	team := r.namespace("", "team")
	r.acl(r.large(team, 2))
	r.acl(r.large("", 2))
	stays := r.compiled("", "large-0")

	if err := r.Policies.Delete(t.Context(), "", "large-1"); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Namespaces.Delete(t.Context(), "", "team"); err != nil {
		t.Fatal(err)
	}
	r.Settle()

	r.acls.sweep()
	r.acls.sweep()
	r.checkMemory()
	if got, want := r.acls.memory.used, entrySize+stays.Size(); got != want {
		t.Errorf("the cache has %d bytes, want the %d of the one policy that is still stored", got, want)
	}
	if r.compiled("", "large-0") != stays {
		t.Error("the policy that is still stored was evicted")
	}
}

// TestCompilationsTakeTurns gives one tenant all memory for compilations.
func TestCompilationsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLimitedACLRig(t, smallNode)
		quiet, loud := r.namespace("", "quiet"), r.namespace("", "loud")
		r.write(quiet, "small", reads("a"))
		token := r.large(loud, 1)
		running := r.acls.compiling.TryAcquire(fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: "loud/"}}, smallNode)

		ctx, cancel := context.WithCancel(t.Context())
		results := make(chan error, 3)
		for _, ctx := range []context.Context{ctx, t.Context()} {
			go func() {
				_, err := r.acls.get(ctx, token)
				results <- err
			}()
		}
		go func() {
			p := &pipeline{authorize: r.authorizer}
			rows := accessapi.New(r.State, r.Core, handlerServices{pipeline: p}, nil, nil).TokenAndPolicyRoutes()
			ep, name := newRouter(rowsOf(rows)).find("sys/policies/acl/new")

			c := &call{pipeline: p, ctx: ctx}
			c.params = map[string]any{"policy": reads("a")}
			c.resource = resource{ns: route.Namespace{ID: loud, Path: "loud/"}, route: ep.rows[route.OpWrite], captured: name}
			c.caller.tokenNS = c.ns

			_, err := c.route.Serve(c.forHandler())
			results <- err
		}()
		synctest.Wait()

		if !r.may(&lease.Token{Namespace: quiet, Policies: []string{"small"}}, "a") {
			t.Error("another tenant's small policy: got denied, want allowed")
		}
		if len(results) != 0 {
			t.Fatal("a policy was parsed beyond the limit")
		}

		cancel()
		for range 2 {
			if err := <-results; !errors.Is(err, errCompileWait) {
				t.Errorf("a request that has ended: got %v, want %v", err, errCompileWait)
			}
		}

		running.Release()
		if err := <-results; err != nil {
			t.Errorf("after its turn: %v", err)
		}
		if r.acls.compiling.Used() != 0 {
			t.Errorf("after its turn: %d bytes are still taken, want none", r.acls.compiling.Used())
		}
	})
}

func TestARequestThatHasEndedCompilesNoMoreAndIsNotDenied(t *testing.T) {
	r := newLimitedACLRig(t, smallNode)
	token := r.large("", 6)
	r.acl(token)
	for _, entry := range r.acls.policies {
		r.acls.drop(entry)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := &call{ctx: ctx, request: request{op: route.OpRead},
		resource: resource{route: &tableRow{Row: route.Row{Path: "<mount>"}}, path: "kv/data/0/0"}}
	c.caller.token = token

	if err := r.authorize(c); !errors.Is(err, errCompileWait) {
		t.Errorf("got %v, want %v", err, errCompileWait)
	}
	if r.compiled("", "large-0") != nil {
		t.Error("the policy was compiled for a request that has ended")
	}
}

// TestListingAllRulesCountsAsACompilation also checks that it does not wait for itself if it has to compile a policy.
func TestListingAllRulesCountsAsACompilation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLimitedACLRig(t, smallNode)
		acl := r.acl(r.large("", 2))
		for _, entry := range r.acls.policies {
			r.acls.drop(entry)
		}

		var count int
		var taken int64
		err := r.acls.withRules(t.Context(), acl, "", func(rules []policy.Merged) { count, taken = len(rules), r.acls.compiling.Used() })
		switch {
		case err != nil:
			t.Errorf("the rules of two policies: %v", err)
		case count != 400:
			t.Errorf("got %d rules, want 400", count)
		case taken < acl.Size():
			t.Errorf("got %d bytes taken of the limit, want at least %d", taken, acl.Size())
		}

		if err := r.acls.withRules(t.Context(), r.acl(r.large("", 10)), "", nil); !errors.Is(err, errTooManyRules) {
			t.Errorf("rules that would fill the node: got %v, want %v", err, errTooManyRules)
		}
	})
}
