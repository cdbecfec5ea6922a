package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestAWaiterLearnsWhyItGetsNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, path, body string
		status             int
	}{
		"its mount is disabled": {"DELETE", "sys/mounts/mutex", "", 404},
		"its mount is moved":    {"POST", "sys/remount", `{"from":"mutex","to":"moved"}`, 404},
		"its token has ended":   {"POST", "auth/token/revoke", `{"token":"TOKEN"}`, 403},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r, follower := lockRig(t)
				defer r.Lead()()
				token := r.policyToken("waiter", `path "mutex/*" { capabilities = ["update"] }`)
				held := r.issue("mutex/a", lessortest.RootToken, "")
				resp := later(func() reply { return ask(t, follower, "POST", "mutex/a", token, `{"wait":"50s"}`) })
				r.awaitWaiters(1)

				if got := r.root(c.method, c.path, strings.Replace(c.body, "TOKEN", token, 1)); got.status >= 300 {
					t.Fatalf("got %d %s", got.status, got.text)
				}
				if c.status == 403 {
					r.root("PUT", "sys/leases/revoke/"+held, "")
				}

				want(t, "the waiter", <-resp, c.status)
			})
		})
	}
}

func TestAWaiterIsAuthorizedAgain(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]struct{ method, body string }{
		"its policy is deleted": {"DELETE", ""},
		"its policy denies":     {"PUT", `{"policy":"path \"*\" { capabilities = [\"deny\"] }"}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r, follower := lockRig(t)
				defer r.Lead()()
				token := r.policyToken("waiter", `path "mutex/*" { capabilities = ["update", "read"] }`)
				held := r.issue("mutex/a", lessortest.RootToken, "")
				watch := fmt.Sprintf("mutex/a?wait=50s&index=%v", r.root("GET", "mutex/a", "").data()["index"])
				watcher := later(func() reply { return ask(t, follower, "GET", watch, token, "") })
				waiter := later(func() reply { return ask(t, follower, "POST", "mutex/a", token, `{"wait":"50s"}`) })
				r.awaitWaiters(1)
				next := later(func() reply { return r.root("POST", "mutex/a", `{"wait":"5s"}`) })
				r.awaitWaiters(2)

				want(t, "change", r.root(change.method, "sys/policies/acl/waiter", change.body), 204)
				r.root("PUT", "sys/leases/revoke/"+held, "")
				want(t, "the waiter", <-waiter, 403)
				want(t, "the watcher", <-watcher, 403)
				want(t, "the next waiter", <-next, 200)
			})
		})
	}
}

func TestAWaiterInANamespaceIsAuthorizedAgainWithItsParameters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, follower := lockRig(t)
		defer r.Lead()()
		file := r.auditFile()
		r.namespace("ns1", "team/")
		team := inNamespace("team")
		want(t, "mount", r.root("POST", "sys/mounts/mutex", `{"type":"lock"}`, team), 204)
		allow := func(ttls string) {
			text := `path "mutex/*" {
				capabilities        = ["update"]
				required_parameters = ["ttl", "wait"]
				allowed_parameters  = { "ttl" = [` + ttls + `], "wait" = [] }
			}`
			want(t, "policy", r.root("PUT", "sys/policies/acl/waiter", policyBody(text), team), 204)
		}
		allow(`"30s", "60s"`)
		token := r.root("POST", "auth/token/create", `{"policies":["waiter"]}`, team).object("auth")["client_token"].(string)
		held := r.root("POST", "mutex/a", "", team).str("lease_id")
		wait := func(ttl string) <-chan reply {
			return later(func() reply {
				return ask(t, follower, "POST", "mutex/a", token, `{"wait":"50s","ttl":"`+ttl+`"}`, team)
			})
		}
		long := wait("60s")
		r.awaitWaiters(1)
		short := wait("30s")
		r.awaitWaiters(2)

		allow(`"30s"`)
		r.root("PUT", "sys/leases/revoke/"+held, "", team)
		want(t, "the waiter whose ttl is no longer allowed", <-long, 403)
		want(t, "the waiter whose ttl is still allowed", <-short, 200)

		lines, text := auditLines(t, file)
		requests, refusals := map[string]int{}, 0
		for _, l := range lines {
			switch {
			case l.Type == "request":
				requests[l.Request.ID]++
			case l.Leasehold.Status == 403:
				refusals++
				if requests[l.Request.ID] != 1 {
					t.Errorf("the refusal %+v follows %d requests, want one", l, requests[l.Request.ID])
				}
				if l.Error == "" {
					t.Errorf("the refusal %+v has no error", l)
				}
				if l.Request.Namespace.Path != "team/" {
					t.Errorf("the refusal's namespace = %q, want team/", l.Request.Namespace.Path)
				}
				if l.Response.Secret.Lease_ID != "" {
					t.Errorf("the refusal names the lease %s, want none", l.Response.Secret.Lease_ID)
				}
			}
		}
		if refusals != 1 {
			t.Errorf("the audit log has %d refusals, want 1:\n%s", refusals, text)
		}
	})
}

func TestEverySpellingOfANameIsOneLock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		r.issue("mutex/jobs/a", lessortest.RootToken, "")
		for _, path := range []string{"mutex/jobs/a/", "mutex/jobs//a",
			"mutex//jobs/a", "mutex/jobs%2Fa", "mutex/jobs/%61", "mutex/jobs/./a",
			"mutex/jobs/b/../a", "mutex/jobs/a?limit=2"} {
			if got := r.root("POST", path, ""); got.status == 200 {
				t.Errorf("%s: got %s, want no second holder", path, got.text)
			}
		}
	})
}

func TestLocksOfNamespacesAreApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		team := header("X-Vault-Namespace", "team")
		create := func() {
			want(t, "namespace", r.root("POST", "sys/namespaces/team", ""), 200)
			want(t, "mount", r.root("POST", "sys/mounts/mutex", `{"type":"lock"}`, team), 204)
		}
		create()
		r.issue("mutex/a", lessortest.RootToken, "")
		if got := r.root("GET", "sys/locks", "", team); !strings.Contains(got.text, `"locks":[]`) {
			t.Errorf("the namespace lists %s", got.text)
		}
		r.issue("team/mutex/a", lessortest.RootToken, "")
		want(t, "by header", r.root("POST", "mutex/a", "", team), 409)
		r.root("POST", "sys/locks/break/mutex/a", "", team)
		want(t, "broken in the namespace", r.root("POST", "mutex/a", "", team), 200)
		want(t, "not broken above it", r.root("POST", "mutex/a", ""), 409)

		r.root("DELETE", "sys/namespaces/team", "")
		r.Settle()
		create()
		if got := r.root("POST", "mutex/a", "", team); !strings.Contains(got.text, "is blocked until") {
			t.Errorf("in a namespace that took the path: got %d %s, want the slot blocked", got.status, got.text)
		}
	})
}

func TestLocksInABatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		batch := func(items string) string { return r.root("POST", "sys/leases/batch", `{"items":[`+items+`]}`).text }

		const take = `{"operation":"issue","path":"mutex/a"}`
		got := batch(take + "," + take + `,{"operation":"issue","path":"mutex/b","wait":"1s"}`)
		if strings.Count(got, `"fencing_token":`) != 1 {
			t.Errorf("got %s, want one grant", got)
		}
		if !strings.Contains(got, "lock is held") {
			t.Errorf("got %s, want a refusal because the lock is held", got)
		}
		if !strings.Contains(got, "cannot wait") {
			t.Errorf("got %s, want a refusal because an item cannot wait", got)
		}

		id := r.issue("mutex/c", lessortest.RootToken, "")
		got = batch(fmt.Sprintf(`{"operation":"renew","lease_id":%q},{"operation":"revoke","lease_id":%[1]q}`, id))
		if !strings.Contains(got, `"ttl_ms":15000`) {
			t.Errorf("got %s, want the renewal's TTL", got)
		}
		want(t, "after the release", r.root("POST", "mutex/c", ""), 200)
	})
}

func TestALockWithAWrappedAnswerOrALimitedToken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		limited := func(uses int) string {
			return r.root("POST", "auth/token/create",
				fmt.Sprintf(`{"num_uses":%d}`, uses)).body["auth"].(map[string]any)["client_token"].(string)
		}
		want(t, "with the last use", r.call("POST", "mutex/a", limited(1), ""), 400)
		token := limited(2)
		r.call("PUT", "sys/leases/revoke/"+r.issue("mutex/a", token, ""), token, "")

		wrapped := r.root("POST", "mutex/a", "", header("X-Vault-Wrap-TTL", "60"))
		want(t, "released with the last use", wrapped, 200)
		grant := r.call("POST", "sys/wrapping/unwrap", wrapped.body["wrap_info"].(map[string]any)["token"].(string), "")
		holders := r.root("GET", "mutex/a", "").data()["holders"].([]any)
		if got := holders[0].(map[string]any)["fencing_token"]; got != grant.data()["fencing_token"] {
			t.Errorf("the holder has the fencing token %v, and the wrapped answer is %s", got, grant.text)
		}
	})
}

func TestWaitersDoNotHoldUpANodeThatStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		r.issue("mutex/a", lessortest.RootToken, "")
		resp := later(func() reply { return r.root("POST", "mutex/a", `{"wait":"50s"}`) })
		r.awaitWaiters(1)
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		if err := r.server.Close(ctx); err != nil {
			t.Fatal(err)
		}
		if got := <-resp; got.status < 500 {
			t.Errorf("got %d %s, want 500 or above", got.status, got.text)
		} else if !strings.Contains(got.text, "interrupted") {
			t.Errorf("got %s, want to be told that the call was interrupted", got.text)
		}
		r.awaitWaiters(0)
	})
}

// The node stops applying entries while a read of a lock waits.
func TestS32_AWaitingLockReadIsNotServedFromAStateThatIsTooOld(t *testing.T) {
	for _, query := range []string{"&consistency=stale", ""} {
		t.Run(query, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, _ := lockRig(t)
				defer r.Lead()()
				token := r.policyToken("watcher", `path "mutex/*" { capabilities = ["read"] }`)
				r.issue("mutex/a", "root", `{"ttl":"10m"}`)
				watch := fmt.Sprintf("mutex/a?wait=50s&index=%v%s", r.root("GET", "mutex/a", "").data()["index"], query)
				watcher := later(func() reply { return r.call("GET", watch, token, "") })
				time.Sleep(time.Second)
				r.node.change(func(n *node) { n.age = 49 * time.Second })
				want(t, "a new stale read", r.call("GET", "mutex/a?consistency=stale", token, ""), 503)
				want(t, "the read that waited", <-watcher, 503)
			})
		})
	}
}
