package cluster_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/internal/lease"
)

// refusedConfirm checks that log time cannot be moved, for a reason that contains want, and has not changed.
func refusedConfirm(t *testing.T, n *cluster.Node, from lease.Time, by time.Duration, want string) {
	t.Helper()
	before := n.Now()
	err := n.ConfirmClock(within(t, 5*time.Second), from, by)

	var refusal *lease.Error
	switch {
	case !errors.As(err, &refusal):
		t.Errorf("by %v from %s: got %v, want a refusal with %q", by, from, err, want)
	case !strings.Contains(refusal.Message, want):
		t.Errorf("by %v from %s: message = %q, want %q in it", by, from, refusal.Message, want)
	case refusal.Code == lease.Uncertain:
		t.Errorf("by %v from %s: code = %v, want a certain refusal: %v", by, from, refusal.Code, err)
	}

	if went := n.Now().Sub(before); went > 30*time.Second {
		t.Errorf("by %v from %s: refused, and log time advanced by %v", by, from, went)
	}
}

func mustClock(t *testing.T, n *cluster.Node) cluster.ClockState {
	t.Helper()
	state, err := n.Clock(within(t, 5*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// TestS2_AnOperatorConfirmsALongOutage: 15 days passed while all nodes were down, and one of them did not return. Only an
// operator can confirm that it was so long. The confirmed time applies on all nodes, and survives further leaderships and
// restarts.
func TestS2_AnOperatorConfirmsALongOutage(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		const outage = 15 * 24 * time.Hour
		var (
			w    wallClocks
			said lockedBuffer
		)
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			w.configure(cfg)
			cfg.Log = slog.New(slog.NewTextHandler(&said, nil))
		}})
		mustPut(t, c.WaitLeader(), "p", "kept")
		c.WaitApplied()
		before := logTime(c.WaitLeader())

		for _, id := range three {
			c.Stop(id)
		}
		w.set(outage, three...)
		c.Restart("n1")
		c.Restart("n2")
		leader := c.WaitLeader()
		if went := logTime(leader).Sub(before); went > time.Minute {
			t.Fatalf("log time advanced by %v, and a voter was away", went)
		}

		mustStepDown(t, leader) // the doubt does not depend on one leader
		c.Wait("another leader", func() bool { l := c.Leader(); return l != nil && l != leader })
		leader = c.WaitLeader()
		state := mustClock(t, leader)
		c.Wait("15 days to be confirmed, and n3 away", func() bool {
			state = mustClock(t, leader)
			return state.Agreed && (state.Unconfirmed-outage).Abs() < time.Minute && len(state.Members) == 3 && !state.Members[2].Answered
		})

		refusedConfirm(t, leader, state.LogTime, outage+time.Hour, "a majority of the voters' clocks is only")
		refusedConfirm(t, leader, state.LogTime, -time.Hour, "only move forward")
		refusedConfirm(t, leader, state.LogTime.Add(-10*time.Minute), outage, "older than 5 minutes")
		refusedConfirm(t, leader, state.LogTime.Add(time.Hour), outage, "not for this cluster")

		if err := leader.ConfirmClock(within(t, 5*time.Second), state.LogTime, 24*time.Hour); err != nil {
			t.Fatal(err)
		}
		if err := leader.ConfirmClock(within(t, 5*time.Second), state.LogTime, 24*time.Hour); err != nil {
			t.Errorf("the same again: %v", err)
		}
		if went := logTime(leader).Sub(before); (went - 24*time.Hour).Abs() > time.Minute {
			t.Fatalf("log time advanced by %v, want the 24h that were confirmed twice", went)
		}

		c.Wait("log time to follow the clocks again", func() bool { return mustClock(t, leader).Unconfirmed > 0 })
		state = mustClock(t, leader)
		if err := leader.ConfirmClock(within(t, 5*time.Second), state.LogTime, state.Unconfirmed); err != nil {
			t.Fatal(err)
		}
		refusedConfirm(t, leader, leader.Now(), time.Hour, "nothing to confirm")

		c.Restart("n3")
		restartAll(c, func() {})
		leader = c.WaitLeader()
		mustPut(t, leader, "p", "kept too")
		if went := logTime(leader).Sub(before); (went - outage).Abs() > time.Minute {
			t.Errorf("after a restart of all, log time has gone on by %v, want %v", went, outage)
		}

		if !strings.Contains(said.String(), "leasehold operator clock confirm") {
			t.Error("the log does not say how an operator confirms the time")
		}
		if strings.Contains(said.String(), "log time jumped ahead") {
			t.Error("a leadership ended over the time that was confirmed")
		}
	})
}

// TestS2_ClocksThatDisagreeConfirmNothing: clocks that do not agree cannot be used for a confirmation.
func TestS2_ClocksThatDisagreeConfirmNothing(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var w wallClocks
		c := clustertest.Start(t, 3, clustertest.Options{Configure: w.configure})
		leader := c.WaitLeader()
		w.set(10*time.Hour, "n1")
		w.set(20*time.Hour, "n2")
		refusedConfirm(t, leader, leader.Now(), 10*time.Hour, "no majority of the voters' clocks agree")
		w.set(0, "n1")
		refusedConfirm(t, leader, leader.Now(), 20*time.Hour, "nothing to confirm")
		w.set(20*time.Hour, "n1")
		w.set(10*time.Hour, "n3")
		if state := mustClock(t, leader); (state.Unconfirmed - 20*time.Hour).Abs() > time.Minute {
			t.Errorf("got %+v, want the 20h of two clocks", state)
		}
	})
}
