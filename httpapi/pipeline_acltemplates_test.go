package httpapi

// These tests are inside the package because the cache is not visible from outside.

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
)

// templatedLogins returns a function for the tokens of logins that all have one policy with ten templates.
func (r *aclRig) templatedLogins() func(name string) *lease.Token {
	mount := &command.EnableMount{Id: "m-pods", Accessor: "auth_kubernetes_804f1655", Path: "auth/pods/", Type: "kubernetes"}
	if _, err := r.Proposer.Propose(r.t.Context(), mount); err != nil {
		r.t.Fatal(err)
	}
	var text strings.Builder
	for i := range 10 {
		fmt.Fprintln(&text, reads(fmt.Sprintf("kv-%d/{{identity.entity.aliases.%s.name}}/*", i, mount.Accessor)))
	}
	if err := r.Policies.PutTemplated(r.t.Context(), "", "pods", text.String()+reads("kv-0/*"), policy.Allow{}); err != nil {
		r.t.Fatal(err)
	}
	like := r.token("pods", "default").Token
	return func(name string) *lease.Token {
		t := *like
		t.Identity = lease.NewIdentity(mount.Id, name, nil, "")
		return &t
	}
}

func TestTheCacheDoesNotGrowWithLogins(t *testing.T) {
	r := newACLRig(t)
	login := r.templatedLogins()
	r.acl(login("first"))
	before := r.acls.memory.used
	for i := range 1000 {
		token := login(fmt.Sprint(i))
		if !r.may(token, fmt.Sprintf("kv-5/%d/x", i)) {
			t.Fatalf("login %d is denied the path of its own value", i)
		}
		if r.may(token, "kv-5/first/x") {
			t.Fatalf("login %d is allowed the path of the first login", i)
		}
	}
	if got := r.acls.memory.used; got != before {
		t.Errorf("the cache has grown from %d to %d", before, got)
	}
}

// BenchmarkAuthorizeWithTemplate is BenchmarkAuthorize for requests that each come from another login. The target is 2 µs.
func BenchmarkAuthorizeWithTemplate(b *testing.B) {
	r := newACLRig(b)
	login := r.templatedLogins()
	for name, format := range map[string]string{"value": "team-%d", "refused value": "team/%d"} {
		b.Run(name, func(b *testing.B) {
			tokens, paths := make([]*lease.Token, 10_000), make([]string, 10_000)
			for i := range tokens {
				tokens[i], paths[i] = login(fmt.Sprintf(format, i)), fmt.Sprintf("kv-0/team-%d/database/password", i)
			}
			row, c, ctx := &tableRow{Row: route.Row{Path: "<mount>"}}, new(call), b.Context()
			b.ReportAllocs()
			for i := 0; b.Loop(); i = (i + 1) % len(tokens) {
				*c = call{ctx: ctx, request: request{op: route.OpRead}, resource: resource{route: row, path: paths[i]}}
				c.caller.token = tokens[i]
				if err := r.authorize(c); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkCacheWithTemplates reports how much memory stays in use after requests of a million different logins.
func BenchmarkCacheWithTemplates(b *testing.B) {
	r := newACLRig(b)
	login := r.templatedLogins()
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	for b.Loop() {
		before := heap()
		for i := range 1_000_000 {
			r.may(login(fmt.Sprint(i)), fmt.Sprintf("kv-5/%d/x", i))
		}
		b.ReportMetric(heap()-before, "B-kept")
	}
}
