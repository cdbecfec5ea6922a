package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// transferAt begins a transfer of leadership at the n-th command from now on: the leader refuses commands while it is still ready.
func (f *failover) transferAt(n int) {
	f.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
		switch n--; {
		case n >= 0:
			return lessortest.Commit
		case n == -1:
			time.AfterFunc(50*time.Millisecond, f.depose)
		}
		return lessortest.Refuse
	})
}

func TestS25_ACallIsFinishedAcrossATransfer(t *testing.T) {
	for name, prepare := range finishedCalls {
		for _, entry := range []string{"n1", "n2"} {
			t.Run(name+" at "+entry, func(t *testing.T) {
				for n, struck := 0, true; struck; n++ {
					synctest.Test(t, func(t *testing.T) {
						f := newFailover(t, entry, "n2")
						do := prepare(f)
						f.transferAt(n)
						do()
						time.Sleep(time.Second)
						if struck = f.struck.Load(); t.Failed() {
							t.Fatalf("the transfer began at command %d", n)
						}
					})
				}
			})
		}
	}
}

// The call's command waits in the leader's queue behind the append that hangs, and is refused at the handover.
func TestACallThatWasQueuedBehindAHangingDiskGoesToTheSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n1", "n2")
		f.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
			f.nodes["n1"].change(func(n *node) { n.leader, n.ready, n.aside = "n2", false, true })
			time.AfterFunc(electionTime, func() {
				f.Proposer.Elect()
				term := f.Proposer.Term()
				f.nodes["n2"].change(func(n *node) { n.leader, n.ready, n.term = "n2", true, term })
			})
			return lessortest.Refuse
		})
		begin := time.Now()
		queued := f.ask("POST", "plain/a", "root", "")
		want(t, fmt.Sprint("the queued call, after ", time.Since(begin)), queued, 200)
		want(t, "a new call", f.ask("POST", "plain/a", "root", ""), 200)
	})
}

// n2 is being stopped, and waits for a client's call to a slow target. Meanwhile the leader is lost and n2 is elected.
func TestANodeThatIsElectedWhileItStopsServesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n1", "n2")
		api := f.listen()
		f.servers["n2"].Open(api, nil)

		release := f.Fake.Hang(fake.Create)
		slow := later(func() reply {
			req, _ := http.NewRequest("GET", "http://"+api.Addr().String()+"/v1/db/creds/r", nil)
			req.Header.Set("X-Vault-Token", "root")
			resp, err := f.transport().RoundTrip(req)
			if err != nil {
				return reply{text: err.Error()}
			}
			defer resp.Body.Close()
			return reply{status: resp.StatusCode}
		})
		time.Sleep(time.Second)

		go f.servers["n2"].Close(context.Background())
		synctest.Wait()
		f.depose()
		time.Sleep(2 * electionTime)

		want(t, "a write through the other node", f.ask("POST", "plain/a", "root", ""), 200)

		release()
		want(t, "the slow call", <-slow, 200)
		time.Sleep(time.Second)
	})
}
