package httpapi_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

const watchesAll = `path "sys/leases/lookup/*" { capabilities = ["list", "sudo"] }
path "auth/token/create" { capabilities = ["update"] }
path "sys/leases/events" {
  capabilities = ["read"]
  %s
}`

// ends checks that the server ends a stream, and not the time limit of the test.
func (s *stream) ends(why string) {
	s.t.Helper()
	for s.next() != nil {
	}
	if err := s.lines.Err(); err != nil {
		s.t.Errorf("%s: the stream went on until %v", why, err)
	}
}

// TestAStreamIsAuthorizedLikeARequest: the rules for parameters mean the same at its start and later.
func TestAStreamIsAuthorizedLikeARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		token := r.policyToken("watcher",
			fmt.Sprintf(watchesAll, `allowed_parameters = { "types" = ["issued", "revoked"], "prefix" = ["locks"] }`))
		s := follow(t, at, token, "?type=issued,revoked&prefix=locks/", "")
		s.wants("issued " + r.issue("locks/a", lessortest.RootToken, ""))
		err := r.Policies.Put(t.Context(), "", "watcher", fmt.Sprintf(watchesAll, `denied_parameters = { "types" = ["revoked"] }`))
		if err != nil {
			t.Fatal(err)
		}
		r.issue("locks/b", lessortest.RootToken, "")
		s.ends("its parameter is denied")

		r.namespace("n1", "team/")
		s = follow(t, at, lessortest.RootToken, "", "", header("X-Vault-Namespace", "team"))
		if _, err := r.Proposer.Propose(t.Context(), &command.DeleteNamespace{Id: "n1"}); err != nil {
			t.Fatal(err)
		}
		r.issue("locks/c", lessortest.RootToken, "")
		s.ends("its namespace is gone")
	})
}

// TestS32_AStreamEndsWhenTheStateIsTooOld, but not during an election.
func TestS32_AStreamEndsWhenTheStateIsTooOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		s := follow(t, at, lessortest.RootToken, "", "")
		r.node.change(func(n *node) { n.age = 3 * time.Second })
		s.wants("issued " + r.issue("locks/a", lessortest.RootToken, ""))
		r.node.change(func(n *node) { n.age = time.Minute })
		s.ends("its node's state is too old")
	})
}

// TestAForwardedStream: a follower passes each event on at once, and ends the stream when it shuts down. It costs one use.
func TestAForwardedStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		at := p.serve(p.second.Handler())
		p.policyToken("watcher", fmt.Sprintf(watchesAll, ""))
		token := p.NewToken(p.Root(), tokens.Request{Policies: []string{"watcher"}, TTL: time.Hour, NumUses: 2}).Bearer

		limited := follow(t, at, token, "?prefix=locks", "")
		asked := follow(t, at, lessortest.RootToken, "?prefix=locks", "", header("X-Vault-Forward", "active-node"))
		for range 2 {
			id := p.issue("locks/a", lessortest.RootToken, "")
			limited.wants("issued " + id)
			asked.wants("issued " + id)
		}

		if got := follow(t, at, token, "", "").resp.StatusCode; got != 400 {
			t.Errorf("with the last use of the token: got %d, want 400", got)
		}
		limited.ends("its token is used up")

		if err := p.second.Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		asked.ends("the follower shuts down")
	})
}

// TestOneTokenCannotTakeAllStreams, not even with tokens that it creates.
func TestOneTokenCannotTakeAllStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		greedy := r.policyToken("watcher", fmt.Sprintf(watchesAll, ""))
		child := r.NewToken(r.Token(greedy), tokens.Request{NoDefaultPolicy: true, TTL: time.Hour}).Bearer
		other := r.policyToken("watcher", fmt.Sprintf(watchesAll, ""))
		if err := httpapi.HoldStreams(r.server, "", r.Token(greedy).Hash, httpapi.MaxStreams-httpapi.ReservedStreams-1); err != nil {
			t.Fatal(err)
		}

		opens := func(who, token string, status int) {
			t.Helper()
			if got := follow(t, at, token, "", "").resp.StatusCode; got != status {
				t.Errorf("%s: got %d, want %d", who, got, status)
			}
		}

		opens("the last one before the reserve", greedy, 200)
		opens("one more", greedy, 429)
		opens("its child", child, 429)

		for range httpapi.FewStreams {
			opens("another token", other, 200)
		}
		opens("another token, beyond its share", other, 429)

		for i := range httpapi.ReservedStreams - httpapi.FewStreams {
			if err := httpapi.HoldStreams(r.server, "", fmt.Sprint(i), 1); err != nil {
				t.Fatal(err)
			}
		}
		opens("all are taken", lessortest.RootToken, 429)
	})
}
