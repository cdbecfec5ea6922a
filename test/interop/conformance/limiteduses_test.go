//go:build integration

package conformance

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// limitedUse is something with a limited number of uses: a secret_id, a token, or a wrapped response. It counts the outcomes of its
// calls.
type limitedUse struct {
	kind    string
	uses    int
	ask     request
	refusal int                 // status of the response when no use is left
	check   func(*reply) string // returns what is wrong with a response, or ""

	mu sync.Mutex // guards the fields below
	outcomes
	tokens []string // tokens from successful logins
}

// call makes one call through a node.
func (r *limitedUse) call(node int) {
	q := r.ask
	q.node = node
	sent := time.Now()
	response, err := q.by(briefClient)
	back := time.Now()

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(err, syscall.ECONNREFUSED),
		// The use of a token is counted before the rest of the call, which may then fail for lack of a leader.
		err == nil && response.status == 503 && r.kind != "call":
		r.noEffect++
	case err != nil, response.status >= 500:
		r.unknown++
	case response.status == r.refusal:
		r.refused++
		if r.ended.IsZero() {
			r.ended = back
		}
	case response.status == 200:
		r.had++
		r.revived = r.revived || (!r.ended.IsZero() && sent.After(r.ended))
		if token, _ := response.get("auth.client_token").(string); token != "" {
			r.tokens = append(r.tokens, token)
		}
		if wrong := r.check(response); wrong != "" {
			r.wrong = wrong
		}
	default:
		r.wrong = fmt.Sprintf("%s: %d %s", response.asked, response.status, response.body)
	}
}

// race makes two calls more than there are uses, at the same time and through all nodes.
func (r *limitedUse) race() {
	var all sync.WaitGroup
	for i := range r.uses + 2 {
		all.Go(func() { r.call(i%3 + 1) })
	}
	all.Wait()
}

// limitedUses creates the things with limited uses.
type limitedUses struct {
	method string // an approle method
	roleID string

	mu     sync.Mutex // guards the fields below
	served []*limitedUse
}

func anything(*reply) string { return "" }

// make creates one of the given kind through a node. It returns nil on failure.
func (k *limitedUses) make(kind string, node int) *limitedUse {
	post := func(path string, body any, header map[string]string) *reply {
		r, err := request{node: node, method: "POST", path: "/v1/" + path, body: body, header: header}.by(briefClient)
		if err != nil || r.status != 200 {
			return nil
		}
		return r
	}

	switch kind {
	case "login":
		r := post("auth/"+k.method+"/role/ci/secret-id", nil, nil)
		if r == nil {
			return nil
		}
		body := map[string]any{"role_id": k.roleID, "secret_id": r.get("data.secret_id")}
		return &limitedUse{kind: kind, uses: 3, refusal: 400, check: anything,
			ask: request{method: "POST", path: "/v1/auth/" + k.method + "/login", body: body, token: anonymous}}
	case "call":
		r := post("auth/token/create", map[string]any{"ttl": "1h", "num_uses": 3, "policies": []string{"default"}}, nil)
		if r == nil {
			return nil
		}
		return &limitedUse{kind: kind, uses: 3, refusal: 403, check: anything,
			ask: request{method: "GET", path: "/v1/auth/token/lookup-self", token: fmt.Sprint(r.get("auth.client_token"))}}
	}

	name := unique("wrapped")
	r := post("sys/wrapping/wrap", map[string]any{"name": name}, map[string]string{"X-Vault-Wrap-TTL": "10m"})
	if r == nil {
		return nil
	}
	return &limitedUse{kind: kind, uses: 1, refusal: 400,
		ask: request{method: "POST", path: "/v1/sys/wrapping/unwrap", body: map[string]any{"token": r.get("wrap_info.token")}},
		check: func(r *reply) string {
			if r.get("data.name") != name {
				return "another answer was wrapped: " + r.body
			}
			return ""
		}}
}

var kinds = []string{"login", "call", "unwrap"}

// compete is one worker. It creates things with limited uses and races for them until ctx ends.
func (k *limitedUses) compete(ctx context.Context, worker int) {
	for n := worker; ctx.Err() == nil; n++ {
		r := k.make(kinds[n%3], n/3%3+1)
		if r == nil {
			time.Sleep(20 * time.Millisecond) // a killed node refuses connections at once
			continue
		}
		k.mu.Lock()
		k.served = append(k.served, r)
		k.mu.Unlock()
		r.race()
	}
}

// totals returns the sums of the outcomes so far, by kind.
func (k *limitedUses) totals() map[string]outcomes {
	k.mu.Lock()
	defer k.mu.Unlock()
	totals := make(map[string]outcomes)
	for _, r := range k.served {
		sum := totals[r.kind]
		r.mu.Lock()
		sum.had += r.had
		sum.refused += r.refused
		sum.unknown += r.unknown
		sum.noEffect += r.noEffect
		r.mu.Unlock()
		totals[r.kind] = sum
	}
	return totals
}

// awaitMore waits for more successes of each kind, for the given number of refusals of each, and for that of calls that a fault
// has disturbed.
func (k *limitedUses) awaitMore(t *testing.T, refused, disturbed int) {
	t.Helper()
	before := k.totals()
	eventually(t, "the races go on", func() bool {
		now, failed := k.totals(), 0
		for _, kind := range kinds {
			a, b := before[kind], now[kind]
			if b.had < a.had+10 || b.refused < a.refused+refused {
				return false
			}
			failed += b.unknown + b.noEffect - a.unknown - a.noEffect
		}
		return failed >= disturbed
	})
}

// TestFailoverOfUses kills the leader, and later lets leaders step down, while clients on all nodes compete for limited uses. No
// use is granted twice, even by different leaders. A use is lost only with a call of unknown outcome. Tokens from successful
// logins stay valid. (S1, S18, S25)
func TestFailoverOfUses(t *testing.T) {
	useDefaultTimeouts(t)
	k := &limitedUses{method: authMethod(t, "approle", nil)}
	k.roleID = fmt.Sprint(machine(t, k.method, "ci", map[string]any{"secret_id_num_uses": 3, "token_ttl": "1h"}).params["role_id"])

	var old []*limitedUse // created under the first leader, and used after it was killed
	for i := range 30 {
		var r *limitedUse
		eventually(t, "a "+kinds[i%3]+" is made", func() bool {
			r = k.make(kinds[i%3], 0)
			return r != nil
		})
		old = append(old, r)
	}
	k.served = append(k.served, old...)

	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	stop := func() {
		cancel()
		load.Wait()
	}
	defer stop()
	for w := range 6 {
		load.Go(func() { k.compete(ctx, w) })
	}
	k.awaitMore(t, 3, 0)

	lead := leader(t)
	script(t, "kill", strconv.Itoa(lead))
	for _, r := range old {
		load.Go(r.race)
	}
	k.awaitMore(t, 0, 10) // with a node down, too few calls of a race arrive for a refusal

	script(t, "start", strconv.Itoa(lead))
	for range 3 { // also without a kill: the new leader may finish calls that the old one has begun
		if r := send(t, request{node: lead%3 + 1, method: "PUT", path: "/v1/sys/step-down"}); r.status != 204 && r.status != 503 {
			t.Errorf("step-down: got %d %s", r.status, r.body)
		}
		k.awaitMore(t, 3, 0)
	}

	stop()
	waitAll(t)
	auditLimitedUses(t, k.served)
	if hashes := stateHashes(t); diverged(hashes) {
		t.Errorf("the nodes hold different states: %v", hashes)
	}
}

// auditLimitedUses uses each until it refuses, and checks the outcomes.
func auditLimitedUses(t *testing.T, all []*limitedUse) {
	t.Helper()
	var tokens []string
	for _, r := range all {
		tokens = append(tokens, r.tokens...)
	}

	inParallel(t, 12, len(all), func(i int) error {
		r := all[i]
		harness.Poll(func() bool {
			if r.ended.IsZero() {
				r.call(i%3 + 1)
			}
			return !r.ended.IsZero() || r.had > r.uses || r.wrong != ""
		})
		if verdict := r.verdict(r.uses); verdict != "" {
			t.Errorf("a %s: %s; its account is %+v", r.kind, verdict, r.outcomes)
		}
		return nil
	})

	inParallel(t, 12, min(len(tokens), 150), func(i int) error {
		token := tokens[len(tokens)-1-i]
		r, err := request{node: i%3 + 1, method: "GET", path: "/v1/auth/token/lookup-self", token: token}.acrossElections()
		if err == nil && r.status != 200 {
			err = fmt.Errorf("a login was acknowledged and its token is gone: %d %s", r.status, r.body)
		}
		return err
	})
}
