package httpapi_test

import (
	"bytes"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi"
)

// askAcrossHandOver makes a wrapped issuance that a hand-over holds up, and runs meanwhile during that wait.
func (f *failover) askAcrossHandOver(token string, meanwhile func()) reply {
	f.t.Helper()
	running, release := f.hangWrapped()
	f.handOver()

	held := later(func() reply { return f.ask("POST", "plain/a", token, "", wrappedForAMinute) })
	time.Sleep(3 * time.Second)
	meanwhile()
	if len(held) > 0 {
		f.t.Error("the call has not waited")
	}
	if f.struck.Load() {
		f.t.Error("the hand-over has not waited")
	}

	release()
	want(f.t, "the running call", <-running, 200)
	return <-held
}

func TestACallWhoseTokenEndsDuringAHandOverIsRefused(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		token := f.tokenIn(f.must("POST", "auth/token/create", `{"ttl":"5s"}`))
		got := f.askAcrossHandOver(token, func() { f.Clock.Advance(10 * time.Second) })
		want(t, "the held call", got, 403)
		f.wantCount("plain/", 0)
	})
}

// A follower offers such a call to its leader several times a second.
func TestACallThatWaitsForAHandOverIsCountedAndAuditedOnce(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		file := f.auditFile()
		f.must("POST", "sys/quotas/rate-limit/two", `{"path":"plain/","rate":2,"interval":"1h"}`)
		token := f.newToken(`"num_uses":3`)
		got := f.askAcrossHandOver(token, func() {})
		wantShed(t, "the held call", got, 200, false)
		f.wantCount("plain/", 1)
		records, err := os.ReadFile(file)
		if n := bytes.Count(records, []byte(`"id":"`+got.header.Get(client.RequestIDHeader)+`"`)); err != nil || n != 2 {
			t.Errorf("got %d records and %v, want a request and a response:\n%s", n, err, records)
		}
		want(t, "the second call and use", f.ask("POST", "plain/a", token, ""), 200)
		want(t, "the third call", f.ask("POST", "plain/a", "root", ""), 429)
		want(t, "the third use", f.ask("GET", "auth/token/lookup-self", token, ""), 200)
	})
}

func TestOnlyTheRemovalOfTheLeaderWaitsForCalls(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		running, release := f.hangWrapped()
		for member, waits := range map[string]bool{"n1": true, "n2": false} {
			begin := time.Now()
			f.must("POST", "sys/storage/raft/remove-peer", `{"server_id":"`+member+`"}`)
			if took := time.Since(begin); (took >= httpapi.HandOverWait) != waits {
				t.Errorf("the removal of %s took %v, want a wait: %t", member, took, waits)
			}
		}
		release()
		<-running
	})
}

// The rig's StepDown leaves the leader in place, as when no other voter responds.
func TestHeldCallsAreServedIfNobodyTakesOver(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		running, release := f.hangWrapped()
		stepDown := later(func() reply { return f.ask("PUT", "sys/step-down", "root", "") })
		time.Sleep(time.Second)
		wantShed(t, "a held call", f.ask("POST", "plain/a", "root", "", wrappedForAMinute), 200, false)
		<-stepDown
		release()
		want(t, "the running call", <-running, 200)
	})
}

func TestAReadThatReachesNoLeaderEndsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n1")
		f.nodes["n2"].change(func(n *node) { n.alone = true })
		wantShed(t, "a read", f.ask("GET", "auth/token/lookup-self", "root", ""), 503, true)
	})
}
