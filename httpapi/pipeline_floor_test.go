package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// newRigBelowFloor returns a rig whose node has the state of an initialized cluster at a level, and a function that raises that state to
// the floor.
func newRigBelowFloor(t *testing.T, level uint32) (r *rig, raise func()) {
	r = newRigWith(t, lessortest.Options{})
	old := fsm.New()
	apply := func(cmd fsm.Command) {
		t.Helper()
		framed, err := fsm.EncodeCommand(cmd)
		if err != nil {
			t.Fatal(err)
		}
		if results, err := old.Apply(old.Applied()+1, fsm.EncodeEntry(r.Clock.Now(), [][]byte{framed})); err != nil {
			t.Fatal(err)
		} else if results[0].Err != nil {
			t.Fatal(results[0].Err)
		}
	}

	if level > 0 {
		apply(&command.SetFeatureLevel{Level: level})
	}
	apply(&command.Init{
		ClusterId: "c1", ClusterName: "old", Keyring: []byte("wrapped"),
		TokenMount: &command.EnableMount{Id: "m0", Accessor: "token_1", Path: "auth/token/", Type: "token"},
		Root: fsm.TokenRecord(&lease.Token{
			Hash: "root", Accessor: "a", LeaseID: "auth/token/root/hroot", Path: "auth/token/root", Policies: []string{"root"},
		}),
	})

	r.node.state = old
	r.server = r.serverOf(r.node, r.Core)
	return r, func() { apply(&command.SetFeatureLevel{Level: feature.Floor}) }
}

func TestBelowTheFloorOnlyTheStatusIsServed(t *testing.T) {
	t.Parallel()
	situations := map[string]func(*node){
		"with a leader of an earlier release": func(n *node) { n.leader, n.ready = "n2", false },
		"without a leader":                    func(n *node) { n.leader, n.ready, n.alone = "", false, true },
	}
	for name, situation := range situations {
		for _, level := range []uint32{0, feature.Floor - 1} {
			synctest.Test(t, func(t *testing.T) {
				r, _ := newRigBelowFloor(t, level)
				r.node.change(situation)

				for _, call := range []string{
					"GET sys/mounts", "GET sys/mounts?consistency=stale", "PUT sys/leases/revoke-prefix/db", "GET sys/ha-status",
					"POST auth/userpass/login/alice", "GET no/such/path",
				} {
					method, path, _ := strings.Cut(call, " ")
					if a := r.root(method, path, ""); a.status != 503 || !strings.Contains(a.text, "start a majority with this one") {
						t.Errorf("level %d, %s: %s got %d %s, want 503 and what to do", level, name, call, a.status, a.text)
					}
				}

				for _, path := range []string{"sys/seal-status", "sys/leader", "sys/init"} {
					if a := r.call("GET", path, "", ""); a.status != 200 {
						t.Errorf("level %d, %s: %s got %d %s, want 200", level, name, path, a.status, a.text)
					}
				}
			})
		}
	}
}

// A node that starts from an old snapshot is below the floor until it has applied its log. That must fail no call.
func TestACallWaitsForTheEntryThatReachedTheFloor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, raise := newRigBelowFloor(t, feature.Floor-1)
		r.node.change(func(n *node) { n.onReading = raise })

		// The state has no such token, which only a call that is served can find out.
		if a := r.call("GET", "sys/mounts", "", ""); a.status != 403 {
			t.Errorf("got %d %s, want 403", a.status, a.text)
		}
	})
}
