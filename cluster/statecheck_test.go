package cluster_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// flipped returns a state with a value that never was in the log, as after a memory error.
func flipped(t *testing.T) *fsm.State {
	t.Helper()
	cmd, err := fsm.EncodeCommand(&command.PutPolicy{Name: "flipped", Text: "bit"})
	if err != nil {
		t.Fatal(err)
	}
	s := fsm.New()
	if _, err := s.Apply(0, fsm.EncodeEntry(lease.Time(1), [][]byte{cmd})); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestS18_AStateThatDiffersIsFound: a node whose state differs from the others' is found and stopped, whether it is a follower or
// the leader. It returns with their state. No other node is stopped.
func TestS18_AStateThatDiffersIsFound(t *testing.T) {
	t.Parallel()
	for _, leads := range []bool{false, true} {
		t.Run(map[bool]string{false: "a follower", true: "the leader"}[leads], func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				faulty := true
				c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
					cfg.CompareInterval = 100 * time.Millisecond
					if cfg.NodeID == "n3" && faulty {
						cfg.State = flipped(t)
					}
					if leads != (cfg.NodeID == "n3") { // the others never compare states
						cfg.CompareInterval = time.Hour
					}
				}})
				mustPut(t, c.WaitLeader(), "p", "text")

				for end := time.Now().Add(clustertest.Patience); c.Fatal("n3") == nil &&
					time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
					if l := c.Leader(); l != nil && leads != (l.ID() == "n3") {
						_ = l.StepDown(within(t, time.Second))
					}
				}
				if err := c.Fatal("n3"); err == nil || !strings.Contains(err.Error(), "this node's state differs") {
					t.Fatalf("n3 ended with %v, want it to say that its state differs", err)
				}

				c.Stop("n3")
				checkStopped(t, c, "n3")

				c.Wipe("n3")
				faulty = false
				c.Restart("n3")
				c.Wait("it to vote again", func() bool { v, _ := voter(t, c.WaitLeader(), "n3"); return v })
				mustGet(t, c.Node("n3"), "p", "text")
				checkHashes(t, c)

				for _, id := range []string{"n1", "n2"} {
					if err := c.Fatal(id); err != nil {
						t.Errorf("%s ended: %v", id, err)
					}
				}
			})
		})
	}
}

// TestS18_StatesOfTwoBuildsAreNotCompared: another build may encode the same state differently, so only the states of one build are
// compared.
func TestS18_StatesOfTwoBuildsAreNotCompared(t *testing.T) {
	for _, tt := range []struct {
		name    string
		states  map[string][2]string
		differs bool // all members, since no majority has the same state
	}{
		{"one member is upgraded", map[string][2]string{"n1": {"a", "old"}, "n2": {"a", "old"}, "n3": {"b", "new"}}, false},
		{"each member has its own build", map[string][2]string{"n1": {"a", "1"}, "n2": {"b", "2"}, "n3": {"c", "3"}}, false},
		{"two of one build differ", map[string][2]string{"n1": {"a", "old"}, "n2": {"b", "old"}, "n3": {"b", "new"}}, true},
	} {
		found := cluster.CompareStates(tt.states)
		for id := range tt.states {
			if found[id] != tt.differs {
				t.Errorf("%s: the state of %s differs: %t, want %t", tt.name, id, found[id], tt.differs)
			}
		}
	}
}
