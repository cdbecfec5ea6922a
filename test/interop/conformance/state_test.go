//go:build integration

package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestExpiryAtItsSecondOnEveryNode: on every node a lease is active until its end and not a moment longer, and then it is removed.
func TestExpiryAtItsSecondOnEveryNode(t *testing.T) {
	path := mount(t, "lease", nil)
	earliest := logTime(t).Add(2 * time.Second)
	id := issue(t, path+"/a", map[string]any{"ttl": "2s"})
	latest := logTime(t).Add(2 * time.Second)

	eventually(t, "the lease is gone on every node", func() bool {
		all := true
		for node := 1; node <= 3; node++ {
			asked := logTime(t)
			r := send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/lookup", body: map[string]any{"lease_id": id}})
			responded := logTime(t)

			active := r.status != 400 && r.want(200).get("data.status") == "active"
			if active && asked.After(latest) {
				t.Fatalf("node %d: still active %v after its end", node, asked.Sub(latest))
			}
			if !active && responded.Before(earliest) {
				t.Fatalf("node %d: ended %v before its end", node, earliest.Sub(responded))
			}
			all = all && r.status == 400
		}
		return all
	})
}

// TestRevokePrefixOfTenThousand: one call ends ten thousand leases on every node at once, and a job shows the progress.
func TestRevokePrefixOfTenThousand(t *testing.T) {
	const n = 10000
	path := mount(t, "lease", nil)
	ids := issueMany(t, n, func(i int) map[string]any {
		return map[string]any{"path": fmt.Sprintf("%s/jobs/%d", path, i%10), "ttl": "1h"}
	})

	r := call(t, "PUT", "sys/leases/revoke-prefix/"+path+"/jobs", nil).want(202)
	job := r.header.Get("X-Leasehold-Job")
	if job == "" {
		t.Fatalf("no X-Leasehold-Job in %v", r.header)
	}
	if r.body != "" {
		t.Fatalf("the body is %q, want none", r.body)
	}

	for node := 1; node <= 3; node++ { // at once: this does not depend on the revocation job
		for _, id := range []string{ids[0], ids[n/2], ids[n-1]} {
			send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/renew", body: map[string]any{"lease_id": id}}).want(400)
			r := send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/lookup", body: map[string]any{"lease_id": id}})
			if r.status == 200 {
				r.wantGet("data.status", "revoking").wantGet("data.renewable", false)
			}
		}
	}

	eventually(t, "the job is finished", func() bool {
		r := call(t, "GET", "sys/leases/jobs/"+job, nil).want(200)
		done, left := r.number("data.done"), r.number("data.left")
		if done > n || done < 0 {
			t.Fatalf("the job has done %d, want 0 to %d: %s", done, n, r.body)
		}
		if left > n || left < 0 {
			t.Fatalf("the job has %d left, want 0 to %d: %s", left, n, r.body)
		}
		return r.get("data.finished") != nil
	})
	call(t, "GET", "sys/leases/jobs/"+job, nil).want(200).wantGet("data.total", n).wantGet("data.done", n).wantGet("data.left", 0).
		wantGet("data.failed", 0)
	onEachNode(t, func(t *testing.T, node int) {
		send(t, request{node: node, method: "LIST", path: "/v1/sys/leases/lookup/" + path}).wantError(404, "")
	})
}

// BenchmarkRevokePrefixOfTenThousand measures the call, which does not wait for the job.
func BenchmarkRevokePrefixOfTenThousand(b *testing.B) {
	path := mount(b, "lease", nil)
	for b.Loop() {
		b.StopTimer()
		issueMany(b, 10000, func(int) map[string]any { return map[string]any{"path": path + "/jobs", "ttl": "1h"} })
		b.StartTimer()
		call(b, "PUT", "sys/leases/revoke-prefix/"+path+"/jobs", nil).want(202)
	}
}

// TestATreeOfTokens: revoking the root of a tree of tokens ends all its descendants and their leases, in one step and on every
// node.
func TestATreeOfTokens(t *testing.T) {
	path := mount(t, "lease", nil)
	root := newToken(t, map[string]any{"ttl": "1h"}).text("auth.client_token")
	tokens, level := []string{root}, []string{root}
	for range 4 {
		var next []string
		for _, parent := range level {
			for range 3 {
				next = append(next, newTokenBy(t, parent, map[string]any{"ttl": "1h"}).text("auth.client_token"))
			}
		}
		tokens, level = append(tokens, next...), next
	}

	var ids []string
	for _, token := range tokens {
		ids = append(ids, send(t, request{method: "POST", path: "/v1/" + path + "/of/tree", token: token}).want(200).text("lease_id"))
	}

	r := call(t, "PUT", "auth/token/revoke", map[string]any{"token": root}).want(204)
	if r.header.Get("X-Leasehold-Job") == "" {
		t.Error("no X-Leasehold-Job")
	}
	for node := 1; node <= 3; node++ {
		for i := 0; i < len(tokens); i += 7 {
			send(t, request{node: node, method: "GET", path: "/v1/auth/token/lookup-self", token: tokens[i]}).wantError(403,
				badToken)
			send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/renew", body: map[string]any{"lease_id": ids[i]}}).want(400)
		}
	}

	eventually(t, "all leases are gone", func() bool { return call(t, "LIST", "sys/leases/lookup/"+path, nil).status == 404 })
}

func TestATokensExpiryKillsItsLeases(t *testing.T) {
	path := mount(t, "lease", nil)
	token := newToken(t, map[string]any{"ttl": "1h"}).text("auth.client_token")
	id := send(t, request{method: "POST", path: "/v1/" + path + "/a", body: `{"ttl":"1h"}`, token: token}).want(200).text("lease_id")
	lookup(t, id).want(200)
	call(t, "PUT", "auth/token/renew", map[string]any{"token": token, "increment": 1}).want(200)
	eventually(t, "its lease is dead on every node", func() bool {
		for node := 1; node <= 3; node++ {
			r := send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/renew", body: map[string]any{"lease_id": id}})
			if r.status != 400 {
				return false
			}
		}
		return true
	})
	send(t, request{method: "GET", path: "/v1/auth/token/lookup-self", token: token}).wantError(403, badToken)
}

// TestOwnLeasesOnly: with the default policy, a token can look up and renew its own leases. It cannot even find out whether other
// leases exist.
func TestOwnLeasesOnly(t *testing.T) {
	path := mount(t, "lease", nil)
	user := policy(t, fmt.Sprintf(`path "%s/*" { capabilities = ["update"] }`, path))
	token := newToken(t, map[string]any{"ttl": "1h", "policies": []string{user}}).text("auth.client_token")
	own := send(t, request{method: "POST", path: "/v1/" + path + "/a", token: token}).want(200).text("lease_id")
	others := issue(t, path+"/a", nil)

	onEachNode(t, func(t *testing.T, node int) {
		put := func(verb, id string) *reply {
			return send(t, request{
				node: node, method: "PUT", path: "/v1/sys/leases/" + verb, body: map[string]any{"lease_id": id}, token: token,
			})
		}

		put("lookup", own).want(200)
		put("renew", own).want(200)
		for _, verb := range []string{"lookup", "renew", "revoke"} {
			there, missing := put(verb, others).want(400), put(verb, path+"/a/000000000000000000000000").want(400)
			if there.body != missing.body {
				t.Errorf("%s tells a lease that is there (%s) from one that is not (%s)", verb, there.body, missing.body)
			}
		}
	})
}

// TestWhatAWriteDidIsSeenEverywhere writes through one node and reads at once through another, a thousand times. The read never
// returns an older state.
func TestWhatAWriteDidIsSeenEverywhere(t *testing.T) {
	path := mount(t, "lease", nil)
	const clients, rounds = 5, 200
	ids := make([]string, clients)
	for i := range ids {
		ids[i] = issue(t, path+"/a", map[string]any{"ttl": "24h"})
	}

	inParallel(t, clients, clients, func(c int) error {
		for i := range rounds {
			at, from := (c+i)%3+1, (c+i+1+i/3%2)%3+1
			increment := 3600 + 60*(i%600)
			body := map[string]any{"lease_id": ids[c], "increment": increment}
			if r, err := (request{node: at, method: "PUT", path: "/v1/sys/leases/renew", body: body}).do(); err != nil || r.status != 200 {
				return fmt.Errorf("renew: %v %+v, want 200", err, r)
			}

			r, err := request{node: from, method: "PUT", path: "/v1/sys/leases/lookup", body: body}.do()
			if err != nil || r.status != 200 {
				return fmt.Errorf("lookup: %v %+v, want 200", err, r)
			}

			ttl, _ := r.get("data.ttl").(json.Number)
			n, err := ttl.Int64()
			if err != nil {
				return fmt.Errorf("round %d: node %d shows the ttl %q: %w", i, from, ttl, err)
			}
			if n > int64(increment) || n <= int64(increment)-60 { // the renewal before was 60 s shorter
				return fmt.Errorf("round %d: renewed by %d s at node %d, node %d shows %s s", i, increment, at, from, ttl)
			}
		}
		return nil
	})
}

// TestStaleReadsAndIndexes: a stale read returns the node's own state. If the request names an index, the node waits until it has
// applied that index.
func TestStaleReadsAndIndexes(t *testing.T) {
	path := mount(t, "lease", nil)
	onEachNode(t, func(t *testing.T, node int) {
		made := call(t, "POST", path+"/a", map[string]any{"ttl": "1h"}).want(200)
		id, index := made.text("lease_id"), made.header.Get("X-Vault-Index")
		body := map[string]any{"lease_id": id}
		send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/lookup", body: body,
			header: map[string]string{"X-Vault-Index": index, "X-Leasehold-Consistency": "stale"}}).want(200)
		eventually(t, "a stale read shows it", func() bool {
			return send(t, request{node: node, method: "PUT", path: "/v1/sys/leases/lookup?consistency=stale", body: body}).status == 200
		})
		send(t, request{node: node, method: "GET", path: "/v1/auth/token/lookup-self",
			header: map[string]string{"X-Vault-Index": "999999999999"}}).want(412)
	})
}

func TestListsByPages(t *testing.T) {
	path := mount(t, "lease", nil)
	var want []string
	for range 25 {
		id := issue(t, path+"/a", nil)
		want = append(want, id[strings.LastIndex(id, "/")+1:])
	}
	slices.Sort(want)

	var got []string
	after := ""
	for {
		r := call(t, "LIST", "sys/leases/lookup/"+path+"/a?limit=10&after="+after, nil)
		if r.status == 404 {
			break
		}

		keys := r.want(200).strings("data.keys")
		if len(keys) > 10 {
			t.Fatalf("a page has %d keys, want at most 10", len(keys))
		}
		got = append(got, keys...)
		after = keys[len(keys)-1]
		if len(keys) == 10 {
			r.wantGet("data.next", after)
		}
	}

	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the pages hold %v, want %v", got, want)
	}
}

// TestIdempotencyKey: a repeated issue returns the first lease.
func TestIdempotencyKey(t *testing.T) {
	path := mount(t, "lease", nil)
	post := func(body string) *reply {
		return send(t, request{
			method: "POST", path: "/v1/" + path + "/a", body: body, header: map[string]string{"Idempotency-Key": t.Name()},
		})
	}
	first := post(`{"ttl":"1h"}`).want(200).text("lease_id")
	for range 3 {
		post(`{"ttl":"1h"}`).want(200).wantGet("lease_id", first)
	}
	post(`{"ttl":"2h"}`).want(409)
	if keys := call(t, "LIST", "sys/leases/lookup/"+path+"/a", nil).want(200).strings("data.keys"); len(keys) != 1 {
		t.Errorf("%d leases, want 1", len(keys))
	}
}

// TestKeptData: a lease's data is shown again only to its owner, and only if keep_data was set.
func TestKeptData(t *testing.T) {
	path := mount(t, "lease", nil)
	for _, keep := range []bool{true, false} {
		id := issue(t, path+"/a", map[string]any{"data": map[string]any{"host": "ci-7"}, "keep_data": keep})
		shown := strings.Contains(lookup(t, id).want(200).body, "ci-7")
		if shown != keep {
			t.Errorf("keep_data %v: lookup shows the data: %v", keep, shown)
		}
	}
}

// stateHashes returns the state hash of each node at an index that all have applied.
func stateHashes(t testing.TB) []string {
	t.Helper()
	var hashes []string
	eventually(t, "all nodes have applied the same entries", func() bool {
		hashes = hashes[:0]
		indexes := make(map[json.Number]bool)
		for node := 1; node <= 3; node++ {
			r, err := request{node: node, method: "GET", path: "/v1/sys/internal/state-hash"}.do()
			if err != nil || r.status != 200 {
				return false
			}

			index, _ := r.get("applied_index").(json.Number)
			hash, _ := r.get("hash").(string)
			if index == "" {
				t.Fatalf("node %d: state-hash answers %s, want an applied_index", node, r.body)
			}
			if hash == "" {
				t.Fatalf("node %d: state-hash answers %s, want a hash", node, r.body)
			}
			indexes[index], hashes = true, append(hashes, hash)
		}
		return len(indexes) == 1
	})
	return hashes
}

func TestStateHashesAgree(t *testing.T) {
	path := mount(t, "lease", nil)
	before := stateHashes(t)
	issue(t, path+"/a", map[string]any{"ttl": "1h", "labels": map[string]any{"a": "b"}})
	newToken(t, map[string]any{"ttl": "1h"})
	after := stateHashes(t)
	for _, h := range [][]string{before, after} {
		if h[0] != h[1] || h[1] != h[2] {
			t.Errorf("hashes differ at the same index: %v", h)
		}
	}
	if before[0] == after[0] {
		t.Error("the hash does not depend on the state")
	}
}
