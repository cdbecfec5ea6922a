package httpapi_test

import (
	"bufio"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func wantShed(t *testing.T, what string, got reply, status int, shed bool) {
	t.Helper()
	want(t, what, got, status)
	if closes := got.header.Get("Connection") == "close"; closes != shed {
		t.Errorf("%s: got an end of the connection: %t, want %t", what, closes, shed)
	}
}

func TestADrainingNodeServesAndSendsClientsAway(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		wantShed(t, "health before", f.ask("GET", "sys/health?standbyok=true", "", ""), 200, false)
		release := f.Fake.Hang(fake.Create)
		running := later(func() reply { return f.ask("GET", "db/creds/r", "root", "") })
		time.Sleep(time.Second)
		f.servers[f.entry].Drain()
		wantShed(t, "health", f.ask("GET", "sys/health?standbyok=true", "", ""), 503, true)
		wantShed(t, "a new call", f.ask("POST", "plain/a", "root", ""), 200, true)
		release()
		wantShed(t, "a call from before", <-running, 200, true)
	})
}

func TestOnlyANodeThatCannotServeShedsItsConnections(t *testing.T) {
	for name, test := range map[string]struct {
		fault  func(f *failover, entry *node)
		status int
		shed   bool
	}{
		"it has no leader":           {func(_ *failover, n *node) { n.leader = "" }, 503, true},
		"it cannot reach its leader": {func(_ *failover, n *node) { n.peers = map[string]string{"n1": "server:1"} }, 503, true},
		"its state is too old":       {func(_ *failover, n *node) { n.age = time.Minute }, 200, true},
		"an election ends in time":   {func(f *failover, _ *node) { f.depose() }, 200, false},
		"the leader drains":          {func(f *failover, _ *node) { f.servers["n1"].Drain() }, 200, false},
		"the leader refuses this request": {func(f *failover, _ *node) {
			f.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Busy })
		}, 503, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, "n2", "n1")
				test.fault(f, f.nodes["n2"])
				wantShed(t, "a write", f.ask("POST", "plain/a", "root", ""), test.status, test.shed)
			})
		})
	}
}

func TestAConnectionThatWasAcceptedBeforeTheStopIsServed(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		api := f.listen()
		f.servers[f.entry].Open(api, nil)
		conn, err := f.network.Host("client").Dial(t.Context(), api.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		time.Sleep(100 * time.Millisecond)

		closed := make(chan error, 1)
		go func() { closed <- f.servers[f.entry].Close(t.Context()) }()
		time.Sleep(2 * time.Second)

		fmt.Fprint(conn, "POST /v1/plain/a HTTP/1.1\r\nHost: a\r\nX-Vault-Token: root\r\n\r\n")
		switch resp, err := http.ReadResponse(bufio.NewReader(conn), nil); {
		case err != nil:
			t.Errorf("read the response: %v", err)
		case resp.StatusCode != 200:
			t.Errorf("got status %d, want 200", resp.StatusCode)
		case !resp.Close:
			t.Errorf("got the headers %v, want the end of the connection", resp.Header)
		}

		if err := <-closed; err != nil {
			t.Error(err)
		}
	})
}

func TestANodeWithoutAWorkingAuditDeviceShedsItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n2")
		f.auditFile()
		wantShed(t, "before", f.ask("GET", "sys/mounts", "root", ""), 200, false)
		f.audits["n2"].Close()
		wantShed(t, "afterwards", f.ask("GET", "sys/mounts", "root", ""), 500, true)
	})
}
