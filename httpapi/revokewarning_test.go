package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lease"
)

func TestARevocationTellsWhatTheTargetCouldNotConfirm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Lead()
		m := r.Enable("db", "fake", lease.MountConfig{})
		for _, c := range []struct {
			warning lease.Warning
			status  int
		}{{lease.Warning{Text: "a session is left"}, 200}, {lease.Warning{Text: "a session is left", Minor: true}, 204}, {lease.Warning{}, 204}} {
			r.Fake.Warn(c.warning)
			for _, route := range []string{"revoke", "revoke-prefix"} {
				id := r.Issue(m, "creds/a", r.Root(), nil).Lease.ID
				what, text := fmt.Sprintf("%s with %+v", route, c.warning), ""
				if c.warning.Text != "" {
					text = "lease " + id + " is revoked, but a session is left"
				}
				got := ask(t, r.server.Handler(), "PUT", "sys/leases/"+route+"/"+id, "root", `{"sync": true}`)
				want(t, what, got, c.status)
				if header := got.header.Get(client.WarningHeader); header != text || c.status == 200 && !strings.Contains(got.text, text) {
					t.Errorf("%s: got the header %q and the body %s, want the warning %q", what, header, got.text, text)
				}
				history := ask(t, r.server.Handler(), "GET", "sys/leases/history/"+id, "root", "")
				if strings.Contains(history.text, `"reason":"a session is left"`) != (text != "") || strings.Contains(history.text, "revoke_error") {
					t.Errorf("%s: the history is %s", what, history.text)
				}
			}
		}
	})
}
