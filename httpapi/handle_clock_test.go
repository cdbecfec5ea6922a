package httpapi_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// behind is how far log time of the test's node is behind wall time.
const behind = 72 * time.Hour

func (n *node) ClockStatus(context.Context) (client.ClockStatus, error) {
	return client.ClockStatus{LogTime: n.Now().Std(), Agreed: true, UnconfirmedMillis: behind.Milliseconds(), Members: []client.ClockMember{
		{NodeID: "n1", Voter: true, Answered: true, AheadMillis: behind.Milliseconds()}}}, nil
}

func (n *node) ConfirmClock(_ context.Context, from lease.Time, by time.Duration) error {
	n.change(func(n *node) { n.confirmed = append(n.confirmed, fmt.Sprintf("%d by %s", from.Std().UnixMilli(), by)) })
	return nil
}

// TestClockRequests checks that log time advances by the amount authenticated with the seal key in use, and that a root
// token is not sufficient.
func TestClockRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.root("POST", "sys/mounts/slots", `{"type":"lease"}`)
		for _, ttl := range []string{"1h", "80h"} {
			if got := r.root("POST", "slots/a", `{"ttl":"`+ttl+`"}`); got.status != 200 {
				t.Fatal(got.text)
			}
		}

		for query, want := range map[string]string{"": "1", "?by=30m": "0", "?by=100h": "2"} {
			if got := r.root("GET", "sys/storage/raft/clock"+query, ""); got.status != 200 {
				t.Errorf("%q: got %d %s, want 200", query, got.status, got.text)
			} else if fmt.Sprint(got.data()["ending"]) != want {
				t.Errorf("%q: got %s, want %v that end", query, got.text, want)
			}
		}

		body := func(r seal.ClockRequest, by int64) string {
			return fmt.Sprintf(`{"log_time_ms":%d,"by_ms":%d,"proof":%q}`, r.LogTime, by, base64.StdEncoding.EncodeToString(r.Proof))
		}
		request := r.SealKey.NewClockRequest(1_700_000_000_000, 5000)
		foreign, err := seal.NewStaticKey(strings.NewReader(strings.Repeat("x", 100)))
		if err != nil {
			t.Fatal(err)
		}

		for _, tt := range []struct {
			name, body, want string
			status           int
		}{
			{"no proof", `{"log_time_ms":1,"by_ms":5000}`, "leasehold operator clock confirm", 400},
			{"an amount of 0", body(r.SealKey.NewClockRequest(1_700_000_000_000, 0), 0), "above 0", 400},
			{"an amount beyond all time", `{"log_time_ms":1,"by_ms":9223372036854775807,"proof":"eA=="}`, "above 0", 400},
			{"another amount than was signed", body(request, 6000), "not made with the seal key", 403},
			{"another key", body(foreign.NewClockRequest(1_700_000_000_000, 5000), 5000), "not made with the seal key", 403},
		} {
			if got := r.root("POST", "sys/storage/raft/clock", tt.body); got.status != tt.status {
				t.Errorf("%s: got %d %s, want %d", tt.name, got.status, got.text, tt.status)
			} else if !strings.Contains(got.text, tt.want) {
				t.Errorf("%s: got %s, want %q", tt.name, got.text, tt.want)
			}
		}

		got := r.call("POST", "sys/storage/raft/clock", "", body(request, 5000))
		if got.status != 200 {
			t.Errorf("without a token: got %d %s, want 200", got.status, got.text)
		} else if fmt.Sprint(got.data()["ending"]) != "1" {
			t.Errorf("without a token: got %s, want 1 that ends", got.text)
		}
		r.node.change(func(n *node) {
			if len(n.confirmed) != 1 || n.confirmed[0] != "1700000000000 by 5s" {
				t.Errorf("confirmed: got %q, want 5s once", n.confirmed)
			}
		})
	})
}
