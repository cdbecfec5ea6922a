package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// batchOf returns the body of a batch with n times each of the items.
func batchOf(n int, items ...string) string {
	return `{"items":[` + strings.TrimSuffix(strings.Repeat(strings.Join(items, ",")+",", n), ",") + `]}`
}

// itemStatuses returns how often each status occurs among the results of a batch.
func itemStatuses(t *testing.T, a reply) string {
	t.Helper()
	want(t, "the batch", a, 200)
	count := make(map[string]int)
	results, _ := a.data()["results"].([]any)
	for _, result := range results {
		count[fmt.Sprint(result.(map[string]any)["status"])]++
	}
	return fmt.Sprint(count)
}

func TestRateLimitsCountItemsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const issue = `{"operation":"issue","path":"locks/a"}`
		p := newPair(t)
		p.namespace("ns1", "team/")
		want(t, "mount", p.root("POST", "team/sys/mounts/locks", `{"type":"lease"}`), 204)
		for name, rule := range map[string]string{
			"mount": `"path":"locks","rate":20`, "team": `"path":"team","rate":2`, "all": `"rate":5`,
		} {
			want(t, name, p.root("POST", "sys/quotas/rate-limit/"+name, `{`+rule+`,"interval":"1h"}`), 204)
		}
		p.sync()

		batch := func(h http.Handler, body string, edit ...func(*http.Request)) string {
			return itemStatuses(t, ask(t, h, "POST", "sys/leases/batch", "root", body, edit...))
		}
		follower, leader, other := p.second.Handler(), p.server.Handler(), `{"operation":"issue","path":"team/locks/a"}`

		for _, c := range []struct{ what, got, want string }{
			{"at a follower", batch(follower, batchOf(30, issue, `{"operation":"lookup","lease_id":"none"}`)), "map[200:20 400:30 429:10]"},
			{"with a forged header", batch(follower, batchOf(3, issue), header("X-Leasehold-Limited-Items", "items=")), "map[429:3]"},
			{"the leader has counted none of them", batch(leader, batchOf(15, issue)), "map[200:15]"},
			{"from a node that has not counted the items", batch(p.server.PeerHandler(), batchOf(15, issue),
				header("X-Leasehold-Client-Addr", "192.0.2.1:1")), "map[200:5 429:10]"},
			{"a namespace counts a batch once", batch(follower, batchOf(9, other)), "map[200:9]"},
			{"and a second time", batch(follower, batchOf(9, other)), "map[200:9]"},
			{"and no third", batch(follower, batchOf(9, other)), "map[429:9]"},
		} {
			if c.got != c.want {
				t.Errorf("%s: got %s, want %s", c.what, c.got, c.want)
			}
		}

		want(t, "the sixth batch", p.via("POST", "sys/leases/batch", "root", batchOf(1, issue)), 429)
	})
}

// TestTheLeaderReadsTheSameNamespace: only the first "root" is a name of the root namespace, however many nodes a request passes.
func TestTheLeaderReadsTheSameNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		active := header("X-Vault-Forward", "active-node")
		for name, status := range map[string]int{"root": 200, "/root/": 200, "root/root": 404, "root/root/root": 404} {
			want(t, name, p.root("POST", "locks/a", "", inNamespace(name)), status)
			want(t, name+" at a follower", p.via("POST", "locks/a", "root", "", inNamespace(name), active), status)
		}
	})
}

func TestT13_ItemsThatCostNothingAreOnlyCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		file := r.auditFile()
		holder := func(uses int) string {
			return r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour, NumUses: uses}).Bearer
		}

		for _, c := range []struct {
			token, body, statuses string
			lines                 int
			record                string
		}{
			{holder(0), batchOf(100, `{}`, `7`, `{"operation":"issue"}`, `{"operation":"renew"}`, `{"operation":"lookup","lease_id":7}`),
				"map[400:500]", 2, "map[items:500 refused:500 unrecorded:500]"},
			{holder(2), batchOf(3000, `{"operation":"issue","path":"locks/a"}`),
				"map[403:3000]", 6, "map[items:3000 refused:3000 unrecorded:2998]"},
		} {
			before, _ := auditLines(t, file)
			got := itemStatuses(t, r.call("POST", "sys/leases/batch", c.token, c.body))
			lines, _ := auditLines(t, file)
			record := fmt.Sprint(lines[len(lines)-1].Response.Data)

			if got != c.statuses {
				t.Errorf("statuses = %s, want %s", got, c.statuses)
			}
			if len(lines)-len(before) != c.lines {
				t.Errorf("for %s: got %d audit lines, want %d", c.statuses, len(lines)-len(before), c.lines)
			}
			if record != c.record {
				t.Errorf("the batch's record = %s, want %s", record, c.record)
			}
		}

		want(t, "the items were no guesses of tokens", r.call("GET", "sys/mounts", "lhs.guess", ""), 403)
	})
}

// largeLease returns a lease whose look-up has 390,000 bytes.
func (r *rig) largeLease() string {
	r.Enable("locks/", "lease", lease.MountConfig{})
	return r.issue("locks/a", "root", `{"keep_data":true,"data":{"a":"`+strings.Repeat("<", 65_000)+`"}}`)
}

func TestT21_TheAnswersOfABatchHaveABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		id := r.largeLease()
		lookup, renew := `{"operation":"lookup","lease_id":"`+id+`"}`, `{"operation":"renew","lease_id":"`+id+`"}`
		a := quickAsk(r.server.Handler(), "POST", "sys/leases/batch", "root", batchOf(200, lookup, renew))
		served, refused := strings.Count(a.text, `{"status":200,`), strings.Count(a.text, `{"status":413,`)
		if len(a.text) > 17<<20 {
			t.Errorf("got %d bytes, want about 16 MiB", len(a.text))
		}
		if served != 200+43 {
			t.Errorf("got %d items served, want all 200 renewals and 43 look-ups", served)
		}
		if refused != 200-43 {
			t.Errorf("got %d items refused, want the other %d look-ups", refused, 200-43)
		}

		free := httpapi.FillResponseBudget(r.server, "")
		before := len(r.Proposer.Commands())
		a = r.root("POST", "sys/leases/batch", batchOf(1, lookup, lookup, `{"operation":"issue","path":"locks/b"}`, renew))
		if got := itemStatuses(t, a); got != "map[200:2 429:2]" {
			t.Errorf("on a full node: got %s, want the first look-up and the renewal served, and the others refused", got)
		}
		if len(r.Proposer.Commands()) != before+1 {
			t.Errorf("on a full node: got %d commands, want only the renewal", len(r.Proposer.Commands())-before)
		}

		free()
		if used := httpapi.ResponseBudget(r.server); used != 0 {
			t.Errorf("%d bytes were not returned", used)
		}
	})
}

func TestT21_ALargeAnswerWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		body := `{"lease_id":"` + r.largeLease() + `"}`
		whole := len(r.root("POST", "sys/leases/lookup", body).text)

		free := httpapi.FillResponseBudget(r.server, "")
		answered := make(chan reply, 1)
		go func() { answered <- quickAsk(r.server.Handler(), "POST", "sys/leases/lookup", "root", body) }()
		synctest.Wait()
		if len(answered) > 0 {
			t.Fatal("the request does not wait on a node without room")
		}

		want(t, "a small answer meanwhile", r.root("LIST", "sys/leases/lookup", ""), 200)

		free()
		if a := <-answered; a.status != 200 {
			t.Errorf("got status %d, want 200", a.status)
		} else if len(a.text) != whole {
			t.Errorf("got %d bytes, want all %d", len(a.text), whole)
		}
		if used := httpapi.ResponseBudget(r.server); used != 0 {
			t.Errorf("%d bytes were not returned", used)
		}
	})
}

// TestAWideDenyLeavesWhatClientsAskUnbidden: "vault kv" fails if it may not ask for the mount of a path.
func TestAWideDenyLeavesWhatClientsAskUnbidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		token := r.policyToken("p", `path "locks/*" { capabilities = ["update"] }`+"\n"+`path "sys/*" { capabilities = ["deny"] }`)
		want(t, "the mount of a path", r.call("GET", "sys/internal/ui/mounts/locks/a", token, ""), 200)
		want(t, "a batch", r.call("POST", "sys/leases/batch", token, `{"items":[]}`), 403)
		want(t, "the history", r.call("GET", "sys/leases/history", token, ""), 403)
	})
}

// TestItemsFollowTheStateAsItChanges: the token ends between two items, when the leader confirms its state for the look-up.
func TestItemsFollowTheStateAsItChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		token := r.policyToken("p", adminPolicy)
		r.lagsBehind(func() { want(t, "revoke", r.root("POST", "auth/token/revoke", `{"token":"`+token+`"}`), 204) })
		lookup := `{"operation":"lookup","lease_id":"` + r.issue("locks/a", "root", "") + `"}`
		body := batchOf(1, `{"operation":"revoke","lease_id":"locks/none`+goneEnd+`"}`, lookup, lookup)
		if got := itemStatuses(t, r.call("POST", "sys/leases/batch", token, body)); got != "map[202:1 403:2]" {
			t.Errorf("got %s, want the first item served and the others refused", got)
		}
	})
}

// TestATargetHoldsUpNoItemInTheTokensNamespace: the request names no namespace, so the mount of a lease is known only with the token.
func TestATargetHoldsUpNoItemInTheTokensNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("ns1", "team/")
		want(t, "mount", r.root("POST", "team/sys/mounts/db", `{"type":"fake"}`), 204)
		if err := r.Policies.Put(t.Context(), "ns1", "p", adminPolicy); err != nil {
			t.Fatal(err)
		}
		token, _ := r.root("POST", "team/auth/token/create", `{"policies":["p"]}`).object("auth")["client_token"].(string)

		renewal := func() string {
			return `{"operation":"renew","lease_id":"` + r.issue("team/db/creds/app", token, "") + `"}`
		}
		body := batchOf(1, renewal(), renewal())

		heal := r.Fake.Hang(fake.Renew)
		answered := make(chan reply)
		go func() { answered <- quickAsk(r.server.Handler(), "POST", "sys/leases/batch", token, body) }()
		if err := r.Fake.Wait(lessortest.Patient(t), func([]fake.Call) bool { return r.Fake.Running("") == 2 }); err != nil {
			t.Errorf("the second renewal waits for the first: %v", err)
		}

		heal()
		if a := <-answered; strings.Count(a.text, `{"status":200,`) != 2 {
			t.Errorf("got %s, want both renewed", a.text)
		}
	})
}
