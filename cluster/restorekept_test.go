package cluster_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// savedBeforeTokensChange is saved for a state with the tokens "lasting" and "revoked". It then revokes the latter, and creates "newer".
func savedBeforeTokensChange(t *testing.T, c *clustertest.Cluster) func() *fsm.State {
	t.Helper()
	leader := c.WaitLeader()
	c.Wait("the feature level", func() bool { return seen(leader, (*fsm.View).FeatureLevel) >= feature.KeptLeases })
	waitOrigins(c)

	propose := func(cmd fsm.Command) {
		if _, err := leader.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	create := func(hash string) {
		propose(&command.CreateToken{Ttl: int64(time.Hour), Token: &command.Token{Hash: hash, Accessor: "acc-" + hash,
			LeaseId: "auth/token/create/h" + hash, Path: "auth/token/create", Policies: []string{"default"}}})
	}

	create("lasting")
	create("revoked")
	state := saved(t, leader)

	propose(&command.RevokeToken{Hash: "revoked"})
	create("newer")
	return state
}

// wantTokens checks which of the tokens of savedBeforeTokensChange work at a node.
func wantTokens(t *testing.T, n *cluster.Node, want ...string) {
	t.Helper()
	got := slices.DeleteFunc([]string{"lasting", "revoked", "newer"}, func(hash string) bool {
		return !seen(n, func(v *fsm.View) bool { return v.TokenAlive(v.Token(hash), v.Now()) })
	})
	if !slices.Equal(got, want) {
		t.Errorf("the tokens %q work at %s, want %q", got, n.ID(), want)
	}
}

// The commit takes the leases from each node's own state, so a node that applies it late, or once more, must get the same result.
func TestS33_KeptLeasesReachALateFollowerAndOutlastARestart(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		state := savedBeforeTokensChange(t, c)
		check := func() {
			t.Helper()
			mustPut(t, c.WaitLeader(), "p", "after it")
			c.WaitApplied()
			for _, n := range c.Nodes() {
				wantTokens(t, n, "lasting")
				if hold := seen(n, (*fsm.View).RestoreHold); hold == nil || !hold.LeasesKept {
					t.Errorf("%s has the hold %+v, want one with kept leases", n.ID(), hold)
				}
			}
			checkHashes(t, c)
		}

		late := others(c, leader.ID())[0]
		c.Stop(late)
		if err := leader.Restore(within(t, 20*time.Second), state(), snapshot.Restore{Reason: "a test", KeepLeases: true}); err != nil {
			t.Fatal(err)
		}
		c.Restart(late)
		check()

		ids := []string{"n1", "n2", "n3"}
		for _, id := range ids {
			c.Kill(id)
		}
		for _, id := range ids {
			c.Restart(id)
		}
		check()

		// Neither the restore nor the restart makes the snapshot that of other members.
		if why, err := state().MayKeepLeases(c.WaitLeader().State()); why != "" || err != nil {
			t.Errorf("another restore of the snapshot could not keep the leases: %q, %v", why, err)
		}
	})
}

// A snapshot is the cluster's own for as long as its log goes on, whichever machines hold that.
func TestS33_ASnapshotKeepsTheLeasesAfterAllMembersWereReplaced(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{Disk: true})
		state := savedBeforeTokensChange(t, c)

		for _, old := range []string{"n1", "n2", "n3"} {
			c.Join()
			c.Wait("the new member's vote", func() bool { return voters(t, c.WaitLeader()) == 4 })
			c.Stop(old)
			c.Wait("the removal of "+old, func() bool { return c.WaitLeader().RemovePeer(within(t, 5*time.Second), old) == nil })
			c.Forget(old)
		}

		leader := c.WaitLeader()
		if why, err := state().MayKeepLeases(leader.State()); why != "" || err != nil {
			t.Fatalf("the restore could not keep the leases: %q, %v", why, err)
		}
		if err := leader.Restore(within(t, 20*time.Second), state(), snapshot.Restore{Reason: "a test", KeepLeases: true}); err != nil {
			t.Fatal(err)
		}

		c.WaitApplied()
		for _, n := range c.Nodes() {
			wantTokens(t, n, "lasting")
		}
	})
}
