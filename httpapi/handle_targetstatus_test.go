package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestMountsShowTheLastCallToTheirTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		r.Enable("target/", "fake", lease.MountConfig{})
		metrics := func() string { return r.call("GET", "sys/metrics?format=prometheus", "", "").text }

		wantStatus := func(call string, down bool) {
			t.Helper()
			shown := []map[string]any{
				r.root("GET", "sys/mounts/target", "").data(), r.root("GET", "sys/mounts", "").data()["target/"].(map[string]any),
			}
			for _, m := range r.root("GET", "sys/leases/stats?mounts=true", "").data()["mounts"].([]any) {
				if m := m.(map[string]any); m["path"] == "target/" {
					shown = append(shown, m)
				}
			}

			for _, m := range shown {
				got := "none"
				if last, ok := m["target"].(map[string]any)["last_call"].(map[string]any); ok {
					got = fmt.Sprint(last["kind"], " ", last["result"])
				}
				if got != call {
					t.Errorf("got %v, want the last call %q", m["target"], call)
				}
				if (m["target_down"] != nil) != down {
					t.Errorf("after the call %q: got target_down %v, want down: %v", call, m["target_down"], down)
				}
			}

			wantLines(t, metrics(), `leasehold_backend_up{mount="target/"} `+map[bool]string{true: "0", false: "1"}[down])
			_, result, known := strings.Cut(call, " ")
			series := `leasehold_backend_last_call_timestamp_seconds{mount="target/",result="` + result
			if strings.Contains(metrics(), series) != known {
				t.Errorf("after the call %q, the series %s exists: %v", call, series, !known)
			}
		}

		wantStatus("none", false)
		id := fmt.Sprintf(`{"lease_id":%q,"increment":7200}`, r.root("GET", "target/creds/ci", "").str("lease_id"))
		wantStatus("issue ok", false)

		r.Fake.Inject(fake.Fault{Action: fake.Renew, Times: 1})
		r.root("PUT", "sys/leases/renew", id)
		wantStatus("renew failed", false)
		r.Fake.Inject(fake.Fault{Action: fake.Create, Err: backend.NothingCreated(fake.ErrDown)})
		for range 4 {
			r.root("GET", "target/creds/ci", "")
		}
		wantStatus("issue failed", true)
		r.root("GET", "target/no/such/path", "")
		wantStatus("issue failed", true)

		r.Fake.Heal()
		r.Fake.Inject(fake.Fault{Action: fake.Create, Err: backend.NothingCreated(lease.Errorf(lease.Invalid, "no such group"))})
		for range 10 {
			r.root("GET", "target/creds/ci", "")
		}
		wantStatus("issue refused", false)

		if m := r.root("GET", "sys/mounts/locks", "").data(); m["target"] != nil {
			t.Errorf("a mount without a target has the status %v, want none", m["target"])
		}
		if strings.Contains(metrics(), `leasehold_backend_up{mount="locks/"}`) {
			t.Error("a mount without a target has a series of leasehold_backend_up")
		}
	})
}

func TestARollbackDoesNotHideFailedIssuances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		r.Enable("target/", "fake", lease.MountConfig{})
		wantStatus := func(call string, down bool) {
			t.Helper()
			m := r.root("GET", "sys/mounts/target", "").data()
			last := m["target"].(map[string]any)["last_call"].(map[string]any)
			if fmt.Sprint(last["kind"], " ", last["result"]) != call {
				t.Errorf("got %v, want the last call %q", last, call)
			}
			if (m["target_down"] != nil) != down {
				t.Errorf("after the call %q: got target_down %v, want down: %v", call, m["target_down"], down)
			}
		}
		r.root("GET", "target/creds/ci", "")
		r.Fake.Inject(fake.Fault{Action: fake.Create, Stage: fake.Half})
		for range 5 {
			r.root("GET", "target/creds/ci", "")
			r.Settle()
		}
		wantStatus("issue failed", true)

		r.root("PUT", "sys/leases/revoke-prefix/target", `{"sync":false}`)
		r.Settle()
		wantStatus("revoke ok", false)
	})
}

func TestAConnectionKeepsItsMountDownUntilItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := measured(t, true)
		m := r.Enable("target/", "fake", lease.MountConfig{})
		store := r.Barrier.Store(m.ID)
		if err := store.Put(t.Context(), "config/b", []byte("{}")); err != nil {
			t.Fatal(err)
		}

		for range 5 {
			_ = r.Calls.Observe(t.Context(), m.ID, backend.CallIssue, func(ctx context.Context) error {
				backend.NoteContactAt(ctx, "config/b")
				return fake.ErrDown
			})
			r.root("GET", "target/creds/ci", "")
		}

		want := func(connections, up string) {
			t.Helper()
			target, _ := r.root("GET", "sys/mounts/target", "").data()["target"].(map[string]any)
			if fmt.Sprint(target["down_connections"]) != connections {
				t.Errorf("got the target %v, want the connections %s down", target, connections)
			}
			wantLines(t, r.call("GET", "sys/metrics?format=prometheus", "", "").text, `leasehold_backend_up{mount="target/"} `+up)
		}

		want("[config/b]", "0")

		if err := store.Delete(t.Context(), "config/b"); err != nil {
			t.Fatal(err)
		}
		want("<nil>", "1")
	})
}
