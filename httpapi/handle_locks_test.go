package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// lockRig returns a leader with a lock mount at mutex/, and a follower.
func lockRig(t *testing.T) (*rig, http.Handler) {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{lock.New()}})
	n := r.newFollower(r.State, r.server.PeerHandler())
	follower := newServer(n)
	t.Cleanup(func() { follower.Close(context.Background()) })
	want(t, "mount", r.root("POST", "sys/mounts/mutex", `{"type":"lock"}`), 204)
	return r, follower.Handler()
}

func (r *rig) awaitWaiters(n int) {
	r.t.Helper()
	synctest.Wait()
	var got int
	r.State.Read(func(v *fsm.View) { _, _, got = v.LockCounts() })
	if got != n {
		r.t.Fatalf("%d wait, want %d", got, n)
	}
}

func later(do func() reply) <-chan reply {
	resp := make(chan reply, 1)
	go func() { resp <- do() }()
	return resp
}

func TestALockIsHandedOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, follower := lockRig(t)
		holder := r.policyToken("holder", `path "mutex/*" { capabilities = ["update"] }
		path "sys/leases/renew" { capabilities = ["update"] }
		path "sys/leases/revoke" { capabilities = ["update"] }`)
		first := r.issue("mutex/a", holder, `{"data":{"host":"one"}}`)
		if got := r.root("POST", "mutex/a", ""); got.status != 409 {
			t.Errorf("a held name: got %d %s, want 409", got.status, got.text)
		} else if !strings.Contains(got.text, "is held by") {
			t.Errorf("a held name: got %s, want to be told who holds it", got.text)
		}
		seen := r.root("GET", "mutex/a", "")
		if !strings.Contains(seen.text, `"host":"one"`) {
			t.Errorf("got %s, want the holder's data", seen.text)
		}
		if strings.Contains(seen.text, first) {
			t.Errorf("got %s, want no lease ID", seen.text)
		}
		change := later(func() reply {
			return ask(t, follower, "GET", fmt.Sprint("mutex/a?wait=50s&index=", seen.data()["index"]), lessortest.RootToken, "")
		})

		ctx, leave := context.WithCancel(t.Context())
		gone := httptest.NewRequestWithContext(ctx, "POST", "/v1/mutex/a", strings.NewReader(`{"wait":"50s"}`))
		gone.Header.Set("X-Vault-Token", holder)
		left := later(func() reply { follower.ServeHTTP(httptest.NewRecorder(), gone); return reply{} })
		r.awaitWaiters(1)
		next := later(func() reply {
			return ask(t, follower, "POST", "mutex/a", holder, `{"wait":"50s","data":{"host":"two"}}`)
		})
		r.awaitWaiters(2)
		leave()
		<-left
		r.awaitWaiters(1)
		if got := r.root("GET", "sys/locks?prefix=mutex/", ""); !strings.Contains(got.text, `"waiters":1,"queue"`) {
			t.Errorf("the list is %s, want a waiter", got.text)
		}

		r.Clock.Advance(10 * time.Second)
		// A holder that has restarted needs only the ID (etcd-io/etcd#7166).
		if got := r.call("PUT", "sys/leases/renew", holder, `{"lease_id":"`+first+`"}`); fmt.Sprint(got.data()["ttl_ms"]) != "15000" {
			t.Errorf("renewal: got %s", got.text)
		}
		if got := r.call("PUT", "sys/leases/revoke", holder, `{"lease_id":"`+first+`"}`); got.status/100 != 2 {
			t.Fatalf("release: got %d %s", got.status, got.text)
		}
		if got := <-next; fmt.Sprint(got.data()["waited_ms"], " ", got.data()["ttl_ms"]) != "9900 15000" {
			t.Errorf("the waiter got %s", got.text)
		}
		if got := <-change; !strings.Contains(got.text, `"host":"two"`) {
			t.Errorf("the observer got %s", got.text)
		}
		if got := r.root("POST", "sys/locks/break/mutex/a", ""); fmt.Sprint(got.data()["broken"]) != "1" {
			t.Errorf("break: got %s", got.text)
		}
		r.issue("mutex/a", holder, "")
	})
}

func TestARepeatKeepsItsPlaceAfterItsWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		first, key := r.issue("mutex/a", lessortest.RootToken, ""), header("Idempotency-Key", "k")

		early := later(func() reply { return r.root("POST", "mutex/a", `{"wait":"5s"}`, key) })
		r.awaitWaiters(1)
		late := later(func() reply { return r.root("POST", "mutex/a", `{"wait":"50s"}`) })
		r.awaitWaiters(2)

		r.Clock.Advance(5 * time.Second)
		r.Settle()
		want(t, "the end of the wait", <-early, 409, "lock is held")

		early = later(func() reply { return r.root("POST", "mutex/a", `{"wait":"50s"}`, key) })
		r.awaitWaiters(2)
		var list client.Envelope[client.LockList]
		if err := json.Unmarshal([]byte(r.root("GET", "sys/locks", "").text), &list); err != nil {
			t.Fatal(err)
		}
		w := list.Data.Locks[0].Queue[0]
		if w.Since.Sub(w.WaitingSince) != 5*time.Second {
			t.Errorf("the waiter's first call was %v before its last, want 5s: %+v", w.Since.Sub(w.WaitingSince), w)
		}
		if w.Requester.Auth != "auth/token/" {
			t.Errorf("the waiter's requester = %+v, want the login auth/token/", w.Requester)
		}

		r.root("PUT", "sys/leases/revoke/"+first, "")
		r.root("PUT", "sys/leases/revoke/"+(<-early).str("lease_id"), "")
		want(t, "the later one", <-late, 200)
	})
}

func TestLocksRefuseWhatIsPastTheirLimits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := lockRig(t)
		r.issue("mutex/a", lessortest.RootToken, "")
		for _, body := range []string{
			`{"limit":2}`, `{"limit":0}`, `{"wait":"51s"}`, `{"data":{"a":"` + strings.Repeat("x", 4096) + `"}}`,
		} {
			want(t, body[:11], r.root("POST", "mutex/a", body), 400)
		}
		want(t, "a high maximum", r.root("POST", "sys/mounts/mutex/tune", `{"max_lease_ttl":"11m"}`), 400)
		want(t, "an empty safeguard", r.root("POST", "sys/locks/break/mutex/a", `{"fencing_token":""}`), 400)
	})
}
