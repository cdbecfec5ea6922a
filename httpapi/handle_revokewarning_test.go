package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestARevocationTellsWhatTheTargetCouldNotConfirm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Lead()
		m := r.Enable("db", "fake", lease.MountConfig{})

		for _, c := range []struct {
			warning lease.Warning
			status  int
		}{
			{lease.Warning{Text: "a session is left"}, 200},
			{lease.Warning{Text: "a session is left", Minor: true}, 204}, {lease.Warning{}, 204},
		} {
			r.Fake.Warn(c.warning)
			for _, route := range []string{"revoke", "revoke-prefix"} {
				id := r.Issue(m, "creds/a", r.Root(), nil).Lease.ID
				what, text := fmt.Sprintf("%s with %+v", route, c.warning), ""
				if c.warning.Text != "" {
					text = "lease " + id + " is revoked, but a session is left"
				}

				got := ask(t, r.server.Handler(), "PUT", "sys/leases/"+route+"/"+id, "root", `{"sync": true}`)
				want(t, what, got, c.status)
				if header := got.header.Get(client.WarningHeader); header != text {
					t.Errorf("%s: got the header %q, want the warning %q", what, header, text)
				}
				if c.status == 200 && !strings.Contains(got.text, text) {
					t.Errorf("%s: got the body %s, want the warning %q", what, got.text, text)
				}

				history := ask(t, r.server.Handler(), "GET", "sys/leases/history/"+id, "root", "")
				if strings.Contains(history.text, `"reason":"a session is left"`) != (text != "") {
					t.Errorf("%s: the history is %s, want the warning as its reason: %v", what, history.text, text != "")
				}
				if strings.Contains(history.text, "revoke_error") {
					t.Errorf("%s: the history is %s, want no revoke_error", what, history.text)
				}
			}
		}
	})
}

func TestTheWarningOfARevocationInANamespaceReachesEveryCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower := lockRig(t)
		defer r.Lead()()
		at := r.serve(r.server.Handler())
		t.Cleanup(func() { _ = r.server.Close(context.Background()) })
		r.namespace("ns1", "team/")
		team := inNamespace("team")
		want(t, "mount", r.root("POST", "sys/mounts/db", `{"type":"fake"}`, team), 204)
		events := follow(t, at, lessortest.RootToken, "?types=revoked", "", team)

		for _, minor := range []bool{false, true} {
			r.Fake.Warn(lease.Warning{Text: "a session is left", Minor: minor})
			issue := func() (id, warning string) {
				id = r.root("GET", "db/creds/a", "", team).str("lease_id")
				return id, "lease " + id + " is revoked, but a session is left"
			}
			status := 200
			if minor {
				status = 204
			}

			for _, route := range []string{"revoke", "revoke-prefix"} {
				id, warning := issue()
				got := ask(t, follower, "PUT", "sys/leases/"+route+"/"+id, lessortest.RootToken, `{"sync":true}`, team)
				want(t, route+" at a follower", got, status)
				if header := got.header.Get(client.WarningHeader); header != warning {
					t.Errorf("%s at a follower: got the header %q, want %q", route, header, warning)
				}
				if !minor && !strings.Contains(got.text, warning) {
					t.Errorf("%s at a follower: got the body %s, want %q", route, got.text, warning)
				}
			}

			first, ofFirst := issue()
			second, ofSecond := issue()
			const item = `{"operation":"revoke","sync":true,"lease_id":%q}`
			results := r.results(lessortest.RootToken, fmt.Sprintf(item+","+item, first, second), team)
			for i, warning := range []string{ofFirst, ofSecond} {
				got, want := fmt.Sprint(results[i]["status"], results[i]["warnings"]), fmt.Sprintf("%d[%s]", status, warning)
				if got != want {
					t.Errorf("item %d of a batch: got %s, want %s", i, got, want)
				}
			}

			for range 4 {
				switch e := events.next(); {
				case e == nil:
					t.Fatal("the stream has ended, want an event with the warning")
				case e.Reason != "a session is left":
					t.Fatalf("got the event %+v, want the warning as its reason", e)
				case e.RevokeError != "":
					t.Fatalf("got the event %+v, want no error of the revocation", e)
				}
			}
		}
	})
}
