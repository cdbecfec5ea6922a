package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// survivors wraps a cluster on disk whose nodes can be asked to recover.
type survivors struct {
	*clustertest.Cluster
	t    *testing.T
	dirs map[string]string
}

func startSurvivors(t *testing.T, size int) survivors {
	o := survivors{t: t, dirs: map[string]string{}}
	o.Cluster = clustertest.Start(t, size, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
		o.dirs[cfg.NodeID], cfg.FeatureLevel = cfg.DataDir, 11 // a recovery cannot wait for an upgrade
	}})
	mustPut(t, o.WaitLeader(), "p", "first")
	time.Sleep(time.Second)
	o.WaitApplied()
	return o
}

func (o survivors) lose(ids ...string) {
	for _, id := range ids {
		o.Kill(id)
	}
	time.Sleep(3 * time.Second)
}

func (o survivors) request(id string, members ...string) {
	o.t.Helper()
	if _, err := cluster.RequestRecovery(o.t.Context(), o.dirs[id], members, time.Now()); err != nil {
		o.t.Fatal(err)
	}
}

func (o survivors) refuses(want, id string, members ...string) {
	o.t.Helper()
	_, err := cluster.RequestRecovery(o.t.Context(), o.dirs[id], members, time.Now())
	if err == nil || !strings.Contains(err.Error(), want) {
		o.t.Errorf("a recovery of %s with %v: got %v, want %q", id, members, err, want)
	}
}

// restart restarts a node, and reports whether it has the hold of a recovery from the first moment.
func (o survivors) restart(id string) (held bool) {
	if o.Node(id) != nil {
		o.Stop(id)
	}
	return heldByRecovery(o.Restart(id))
}

func heldByRecovery(n *cluster.Node) (held bool) {
	n.State().Read(func(v *fsm.View) { held = v.RestoreHold().IsRecovery() })
	return held
}

func TestRequestedRecoveryOfTwoOfFive(t *testing.T) {
	for _, behind := range []bool{false, true} {
		t.Run(fmt.Sprint("one is behind: ", behind), func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				o := startSurvivors(t, 5)
				leader := o.WaitLeader()
				rest := others(o.Cluster, leader.ID())
				a, b := rest[0], rest[1]
				if behind {
					o.Kill(a)
				}
				mustPut(t, leader, "p", "last")
				o.WaitApplied()

				o.lose(rest[2], rest[3], leader.ID())
				if behind {
					o.Restart(a)
					o.refuses("name it too", a)
					o.refuses("name it too", b) // a longer log is not always the newer one
				}

				o.request(a, a, b)
				o.request(b, b, a)
				for _, id := range []string{a, b} {
					if !o.restart(id) {
						t.Fatalf("%s has started without the hold", id)
					}
					if id == a {
						o.refuses("recovered already", a, a, b)
					}
				}

				mustGet(t, o.WaitLeader(), "p", "last")
				o.Wait("equal states", func() bool {
					_, x := o.Node(a).State().Hash()
					_, y := o.Node(b).State().Hash()
					return x == y && heldByRecovery(o.Node(a))
				})
			})
		})
	}
}

func TestRequestedRecoveryBesideEmptiedDisks(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		o := startSurvivors(t, 3)
		o.lose("n2", "n3")
		for _, id := range []string{"n2", "n3"} {
			o.Wipe(id)
			o.Rejoined(id)
		}
		o.refuses("has no data", "n2")
		o.refuses("is not a member", "n1", "n1", "n9")
		o.refuses("not among", "n1", "n2")
		o.request("n1")
		o.request("n1")
		if !o.restart("n1") {
			t.Fatal("the node has started without the hold")
		}
		o.Wait("three voters", func() bool { return voters(t, o.WaitLeader()) == 3 && heldByRecovery(o.Node("n3")) })
	})
}

func TestRequestedRecoveryDoesNotSplitACluster(t *testing.T) {
	for name, before := range map[string]func(survivors){
		"the node has a leader": func(o survivors) {
			o.refuses("has a leader", "n1")
			o.lose(three...)
		},
		"the others have a leader": func(o survivors) {
			o.lose("n1")
			o.request("n1")
		},
		"it completes a majority": func(o survivors) {
			o.lose(three...)
			o.request("n1")
			o.Restart("n2")
		},
		"the majority was back meanwhile": func(o survivors) {
			o.lose("n2", "n3")
			o.request("n1")
			o.Restart("n2")
			time.Sleep(5 * time.Second)
			o.lose("n1", "n2")
		},
		"the request was forgotten": func(o survivors) {
			o.lose(three...)
			o.request("n1")
			time.Sleep(61 * time.Minute)
		},
		"another node has recovered alone": func(o survivors) {
			o.lose(three...)
			o.request("n1")
			o.request("n2")
			o.Restart("n2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				o := startSurvivors(t, 3)
				before(o)

				if o.restart("n1") {
					t.Error("the node has recovered: it starts with the hold")
				} else if got := voters(t, o.Node("n1")); got != 3 {
					t.Errorf("the node knows %d voters, want 3 still", got)
				}
			})
		})
	}
}

func TestTwoSurvivorsDoNotEachRecoverAlone(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		o := startSurvivors(t, 5)
		leader := o.WaitLeader().ID()
		rest := others(o.Cluster, leader)
		o.lose(leader, rest[2], rest[3])
		_, first := cluster.RequestRecovery(t.Context(), o.dirs[rest[0]], nil, time.Now())
		_, second := cluster.RequestRecovery(t.Context(), o.dirs[rest[1]], nil, time.Now())
		if first == nil && second == nil {
			t.Error("both requests were accepted")
		}
	})
}
