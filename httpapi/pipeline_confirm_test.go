package httpapi_test

import (
	"encoding/json"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// lagsBehind makes a change appear when the leader confirms its state, like an entry that is committed and not yet applied.
func (r *rig) lagsBehind(change func()) {
	r.node.change(func(n *node) { n.onReading = sync.OnceFunc(change) })
}

func TestS6_ALookUpInABatchSeesWhatIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		id := r.issue("locks/x", "root", `{"ttl":"1h"}`)
		r.lagsBehind(func() {
			if _, err := r.Proposer.Propose(t.Context(), &command.Revoke{Ids: []string{id}, Cause: "revoked"}); err != nil {
				t.Error(err)
			}
		})
		if got := r.results("root", `{"operation":"lookup","lease_id":"`+id+`"}`)[0]; got["status"] != json.Number("400") {
			t.Errorf("got %v, want the status 400", got)
		}
	})
}

// TestS6_ARefusalSeesWhatIsCommitted: neither a refusal nor "nothing to do" comes from a state that lacks a committed entry.
func TestS6_ARefusalSeesWhatIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		allow := func(name string) func() {
			return func() {
				if err := r.Policies.Put(t.Context(), "", name, `path "locks/*" { capabilities = ["update"] }`); err != nil {
					t.Error(err)
				}
			}
		}
		holder := func(policy string, uses int) string {
			return r.NewToken(r.Root(), tokens.Request{Policies: []string{policy}, TTL: time.Hour, NumUses: uses}).Bearer
		}

		r.lagsBehind(allow("a"))
		want(t, "a new policy", r.call("POST", "locks/x", holder("a", 0), ""), 200)

		r.lagsBehind(allow("b"))
		if got := r.results(holder("b", 0), `{"operation":"issue","path":"locks/x"}`)[0]; got["status"] != json.Number("200") {
			t.Errorf("a new policy, in a batch: got %v, want the status 200", got)
		}

		limited := holder("c", 5)
		r.lagsBehind(allow("c"))
		want(t, "a new policy for a token with limited uses", r.call("POST", "locks/x", limited, ""), 200)
		if got := r.Token(limited).NumUses; got != 4 {
			t.Errorf("got %d uses left, want 4", got)
		}

		r.lagsBehind(func() { r.Enable("new/", "lease", lease.MountConfig{}) })
		want(t, "a handler's refusal", r.root("POST", "sys/mounts/new/tune", `{"max_lease_ttl":"900h"}`), 204)

		r.lagsBehind(func() { r.Enable("gone/", "lease", lease.MountConfig{}) })
		r.Lead()
		want(t, "nothing to do", r.root("DELETE", "sys/mounts/gone", ""), 204)
		want(t, "the mount afterwards", r.root("GET", "sys/mounts/gone", ""), 400)
	})
}

// TestARepeatedHandlerReportsOnlyItsLastResult: the handler finds no token at first, and revokes it once the state is confirmed.
func TestARepeatedHandlerReportsOnlyItsLastResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bearer = "a-token-that-was-chosen-by-its-creator"
		r := newRig(t)
		r.lagsBehind(func() {
			r.NewToken(r.Root(), tokens.Request{ID: bearer, Sudo: true, Policies: []string{"default"}, TTL: time.Hour})
		})

		got := r.root("POST", "auth/token/revoke", `{"token":"`+bearer+`"}`)
		want(t, "the revocation", got, 204)
		want(t, "the token afterwards", r.call("GET", "auth/token/lookup-self", bearer, ""), 403)
		if count := got.header.Get(client.RevokedHeader); count != "" {
			t.Errorf("%s: got %q, want no such header", client.RevokedHeader, count)
		}
	})
}
