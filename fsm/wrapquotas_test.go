package fsm_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// wrapInQuotas returns a command for a token of sys/wrapping/wrap that lasts an hour.
func wrapInQuotas(hash, namespace string) *command.CreateToken {
	cmd := wrapToken(hash, namespace, time.Hour, "data")
	cmd.Token.InQuotas = true
	return cmd
}

// TestQuotasCountWrappingTokensFromTheirLevel also checks after each step that a node which starts from a snapshot has the same count.
func TestQuotasCountWrappingTokensFromTheirLevel(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: feature.WrapsInQuotas - 1},
		createNamespace("n1", "team/"), createNamespace("n2", "team/sub/"), createNamespace("n3", "other/"),
		&command.PutQuota{Kind: uint32(fsm.LeaseCount), Name: "team", Namespace: "n1", Inheritable: true, MaxLeases: 2},
		&command.PutQuota{Kind: uint32(fsm.LeaseCount), Name: "tokens", Namespace: "n1", MountId: "m-token-n1", MaxLeases: 100})

	wantUse := func(when string, want int) {
		t.Helper()
		restored := fsm.New()
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
			t.Fatal(err)
		}
		for _, s := range []*fsm.State{w.s, restored} {
			s.Read(func(v *fsm.View) {
				if got := v.QuotaUse(v.Quota(fsm.LeaseCount, "team"), v.Now()); got != want {
					t.Errorf("%s: the quota counts %d, want %d", when, got, want)
				}
			})
			if err := s.CheckInvariants(); err != nil {
				t.Errorf("%s: %v", when, err)
			}
		}
	}

	w.must(wrapInQuotas("old1", "n1"), wrapInQuotas("old2", "n1"), wrapInQuotas("old3", "n1"))
	w.must(&command.SetFeatureLevel{Level: feature.WrapsInQuotas})
	wantUse("with tokens from before the level", 0)

	w.must(wrapInQuotas("a", "n1"), wrapInQuotas("b", "n2"), wrapInQuotas("c", "n3"), wrapToken("response", "n1", time.Hour, "x"))
	wantUse("with one in the namespace and one below it", 2)

	// The generous quota of the token mount does not count these tokens, so it must not decide about them.
	for _, namespace := range []string{"n1", "n2"} {
		if r := w.one(wrapInQuotas("d", namespace)); r.Err == nil || r.Err.ErrorCode != lease.CodeLeaseQuotaExceeded {
			t.Errorf("one more in %s: got %v, want it refused", namespace, r.Err)
		}
	}

	job := openPrefix(lease.WrappingPath)
	job.Selector.Namespace = "n2"
	w.must(job)
	wantUse("after the revocation of a prefix, before its sweep", 1)

	w.advance(time.Hour + time.Second)
	w.must(&command.Tick{})
	wantUse("after their end", 0)
}
