package httpapi_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// auditFault enables the only audit device. It returns functions that make it fail and work again.
type auditFault func(r *rig) (begin, end func())

// exhaust writes records until the device accepts no more.
func (r *rig) exhaust() {
	r.t.Helper()
	for n := 0; r.audits["n1"].Request(&audit.Request{ID: "filler", Path: "p"}, "") == nil; n++ {
		if n > 10_000 {
			r.t.Error("the device takes everything: this test shows nothing")
			return
		}
	}
}

// goneCollector is a collector whose connection is closed.
func goneCollector(r *rig) (begin, end func()) {
	r.enableCollector(`"socket_type":"tcp"`)
	return r.collector.stop, r.collector.start
}

// deafCollector is a collector that stays connected but does not read, so that writes to it hang.
func deafCollector(r *rig) (begin, end func()) {
	r.enableCollector(`"write_timeout":"1m"`)
	return func() { r.collector.stopReading(); r.exhaust() }, r.collector.resumeReading
}

// leases returns the IDs of all leases, including those of tokens. With alive it omits those that have ended.
func (r *rig) leases(alive bool) (ids []string) {
	r.State.Read(func(v *fsm.View) {
		v.Ascend("", "", func(l *lease.Lease) bool {
			if !alive || v.EffectiveStatus(l, r.Clock.Now()) == lease.Active {
				ids = append(ids, l.ID)
			}
			return true
		})
	})
	return ids
}

// TestS26_WhatALostAnswerHandsOutIsTakenBack covers an audit device that fails during a request, so that its response is
// not sent. What only that response contains is revoked at once: a wrapping token, and the new lease or token inside.
// Everything that existed before remains.
func TestS26_WhatALostAnswerHandsOutIsTakenBack(t *testing.T) {
	t.Run("gone", func(t *testing.T) { testLostAnswers(t, goneCollector) })
	t.Run("hanging", func(t *testing.T) { testLostAnswers(t, deafCollector) })
}

func testLostAnswers(t *testing.T, fault auditFault) {
	for _, c := range lostResponses {
		t.Run(c.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { lostResponse(t, fault, c.before, c.call, 0) })
		})
	}

	t.Run("with a key", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			key := func(r *rig, _ string) reply {
				return r.root("POST", "locks/a", `{"ttl":"1h"}`, wrapFor("1m"), header("Idempotency-Key", "k"))
			}
			r := lostResponse(t, fault, nil, key, 1)

			again := key(r, "")
			want(t, "the same again", again, 200)
			bearer, _ := again.object("wrap_info")["token"].(string)
			if id := r.unwrap(bearer).str("lease_id"); id == "" {
				t.Error("asked again with its key: got no lease")
			} else if !strings.Contains(fmt.Sprint(r.leases(true)), id) {
				t.Errorf("asked again with its key: got the lease %q, want one of the living %v", id, r.leases(true))
			}
		})
	})
}

// lostResponses are the requests to test. before creates what call needs.
var lostResponses = []struct {
	what   string
	before func(r *rig) string
	call   func(r *rig, given string) reply
}{
	{"issue", nil, func(r *rig, _ string) reply { return r.root("POST", "locks/a", `{"ttl":"1h"}`) }},
	{"issue, wrapped", nil, func(r *rig, _ string) reply { return r.root("POST", "locks/a", `{"ttl":"1h"}`, wrapFor("1m")) }},
	{"credential, wrapped", nil, func(r *rig, _ string) reply { return r.root("GET", "db/creds/app", "", wrapFor("1m")) }},
	{"token, wrapped", nil, func(r *rig, _ string) reply {
		return r.root("POST", "auth/token/create", `{"ttl":"1h"}`, wrapFor("1m"))
	}},
	{"read, wrapped", nil, func(r *rig, _ string) reply { return r.root("GET", "db/config", "", wrapFor("1m")) }},
	{"renewal, wrapped", nil, renewal},
	{"unwrap of a lease", wraps("POST", "locks/a", `{"ttl":"1h"}`), (*rig).opened},
	{"unwrap of a credential", wraps("GET", "db/creds/app", ""), (*rig).opened},
	{"unwrap of a token", wraps("POST", "auth/token/create", `{"ttl":"1h"}`), (*rig).opened},
	{"unwrap of a renewal", func(r *rig) string { return renewal(r, "").wrapping() }, (*rig).opened},
	{"cubbyhole with a credential", wraps("GET", "db/creds/app", ""), func(r *rig, w string) reply {
		return r.call("GET", cubbyhole, w, "")
	}},
	{"rewrap of a credential", wraps("GET", "db/creds/app", ""), (*rig).rewrapped},
	{"rewrap of a token", wraps("POST", "auth/token/create", `{"ttl":"1h"}`), (*rig).rewrapped},
	{"unwrap after a rewrap", func(r *rig) string {
		return r.rewrapped(r.wrapped("GET", "db/creds/app", lessortest.RootToken, "")).wrapping()
	}, (*rig).opened},
	{"rewrap of a renewal", func(r *rig) string { return renewal(r, "").wrapping() }, (*rig).rewrapped},
}

func wraps(method, path, body string) func(*rig) string {
	return func(r *rig) string { return r.wrapped(method, path, lessortest.RootToken, body) }
}

// renewal renews the only lease.
func renewal(r *rig, _ string) reply {
	for _, id := range r.leases(true) {
		if strings.HasPrefix(id, "locks/old/") {
			return r.root("PUT", "sys/leases/renew", `{"lease_id":"`+id+`","increment":77}`, wrapFor("1m"))
		}
	}
	r.t.Fatal("no lease to be renewed")
	return reply{}
}

func (a reply) wrapping() string {
	bearer, _ := a.object("wrap_info")["token"].(string)
	return bearer
}

func (r *rig) opened(bearer string) reply { return r.unwrap(bearer) }

func (r *rig) rewrapped(bearer string) reply {
	return r.root("POST", "sys/wrapping/rewrap", `{"token":"`+bearer+`"}`)
}

// lostResponse makes a request during which the audit device fails, and checks the number of new leases that remain.
func lostResponse(t *testing.T, fault auditFault, before func(*rig) string, call func(*rig, string) reply, stay int) *rig {
	r := newRig(t)
	r.Enable("locks/", "lease", lease.MountConfig{})
	r.Enable("db/", "fake", lease.MountConfig{})
	want(t, "config", r.root("POST", "db/config", `{"value":"canary"}`), 204)
	r.issue("locks/old", lessortest.RootToken, `{"ttl":"1h"}`)
	begin, end := fault(r)

	base, given := r.leases(false), ""
	if before != nil {
		given = before(r)
		if given == "" {
			t.Fatal("nothing was wrapped: this test shows nothing")
		}
		if len(r.leases(true)) <= len(base) {
			t.Fatalf("got the leases %v, want more than %v: this test shows nothing", r.leases(true), base)
		}
	}

	failures := r.audits["n1"].Stats().ResponseFailures
	var once sync.Once
	r.Proposer.Fault(func(fsm.Command) lessortest.Outcome { once.Do(begin); return lessortest.Commit })
	got := call(r, given)
	want(t, "the answer", got, 500, multi("internal error"))
	for _, secret := range []string{"lease_id", "token", "password", "canary"} {
		if strings.Contains(got.text, secret) {
			t.Errorf("it says %s", got.text)
		}
	}
	if n := r.audits["n1"].Stats().ResponseFailures - failures; n != 1 {
		t.Errorf("%d answers were not recorded, want that of the call: this test shows nothing", n)
	}

	r.Proposer.Fault(nil)
	if alive := r.leases(true); len(alive) != len(base)+stay {
		t.Errorf("alive: %v, want %v and %d more", alive, base, stay)
	}

	r.Settle()
	if left := r.leases(false); len(left) != len(base)+stay {
		t.Errorf("left: %v, want %v and %d more", left, base, stay)
	}
	if living := r.Fake.Living(); len(living) > 0 {
		t.Errorf("credentials live on: %v", living)
	}

	end()
	time.Sleep(time.Second) // longer than the device's pause after a failure
	want(t, "when the device is back", r.root("GET", "sys/mounts", ""), 200)
	return r
}
