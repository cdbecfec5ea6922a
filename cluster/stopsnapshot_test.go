package cluster_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// stopping is a cluster on disk whose log is long enough for a snapshot at a stop.
type stopping struct {
	*clustertest.Cluster
	t           *testing.T
	beforeWrite atomic.Pointer[func() error] // called before each part of a snapshot is written
	memoryUsed  atomic.Uint64                // percent
}

func startStopping(t *testing.T, size int, level uint32) *stopping {
	s := &stopping{t: t}
	s.Cluster = clustertest.Start(t, size, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
		stores, err := disk.Open(cfg.DataDir, cfg.Log)
		if err != nil {
			t.Error(err)
			return
		}
		stores.Snapshots = hookedSnapshots{stores.Snapshots, s}
		cfg.Stores, cfg.FeatureLevel = stores, level
		cfg.Memory = func() cluster.Memory { return cluster.Memory{Used: s.memoryUsed.Load() << 30, Limit: 100 << 30} }
	}})

	leader := s.WaitLeader()
	for i := range 32 { // a snapshot takes a dozen writes
		mustPut(t, leader, fmt.Sprint("large", i), strings.Repeat("#", 24<<10))
	}
	for _, r := range leader.ProposeAll(t.Context(), slices.Repeat([]fsm.Command{&command.Tick{}}, 1024)) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	mustPut(t, leader, "p", "last")
	s.WaitApplied()

	return s
}

// stop stops a node in order, and checks how many snapshots it leaves, finished or not.
func (s *stopping) stop(ctx context.Context, id string, wantSnapshots int) {
	s.t.Helper()
	if err := s.Node(id).CloseWithSnapshot(ctx); err != nil {
		s.t.Fatal(err)
	}
	s.Stop(id)
	if got, err := os.ReadDir(filepath.Join(s.Dir(), id, "snapshots")); err != nil || len(got) != wantSnapshots {
		s.t.Fatalf("%s has the snapshots %v, %v, want %d", id, got, err, wantSnapshots)
	}
}

type hookedSnapshots struct {
	raft.SnapshotStore
	of *stopping
}

func (s hookedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, at, t)
	return hookedSink{sink, s.of}, err
}

type hookedSink struct {
	raft.SnapshotSink
	of *stopping
}

func (s hookedSink) Write(b []byte) (int, error) {
	if hook := s.of.beforeWrite.Load(); hook != nil {
		if err := (*hook)(); err != nil {
			return 0, err
		}
	}
	return s.SnapshotSink.Write(b)
}

// The last nodes stop without a majority. A node that starts alone cannot replay, so its state is that of its snapshot.
func TestStopSnapshotHasTheWholeState(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startStopping(t, 3, feature.Current)
		last := s.Node("n3").State()
		for _, id := range []string{"n1", "n2", "n3"} {
			s.stop(t.Context(), id, 1)
		}
		_, want := last.Hash()
		if _, got := s.Restart("n3").State().Hash(); got != want {
			t.Errorf("got the state %s, want %s", got, want)
		}
		s.Restart("n1")
		mustGet(t, s.WaitLeader(), "p", "last")
		s.stop(t.Context(), "n3", 1) // too little has happened for another one
	})
}

func TestStopSnapshotComesAfterTheHandOver(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startStopping(t, 3, feature.Current)
		old := s.WaitLeader()
		s.beforeWrite.Store(new(func() error {
			if old.IsLeader() {
				t.Error("the node writes its snapshot while it leads")
			}
			return nil
		}))
		s.stop(t.Context(), old.ID(), 1)
	})
}

func TestStopSnapshotIsLeftOutWithoutHarm(t *testing.T) {
	t.Parallel()
	slow := func() error {
		time.Sleep(time.Second)
		return nil
	}

	for name, tt := range map[string]struct {
		level    uint32
		deadline time.Duration
		memory   uint64
		write    func() error
	}{
		"the deadline is near":     {level: feature.Current, deadline: 4 * time.Second, write: slow},
		"raft would stop too late": {level: feature.Current, deadline: time.Hour, write: slow},
		"the disk runs full":       {level: feature.Current, deadline: time.Hour, write: func() error { return syscall.ENOSPC }},
		"memory is low":            {level: feature.Current, deadline: time.Hour, memory: 90},
		"the level is early":       {level: feature.Floor - 1, deadline: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			clustertest.Bubble(t, func(t *testing.T) {
				s := startStopping(t, 1, tt.level)
				s.memoryUsed.Store(tt.memory)
				if tt.write != nil {
					s.beforeWrite.Store(&tt.write)
				}

				ctx := within(t, tt.deadline)
				s.stop(ctx, "n1", 0)
				if ctx.Err() != nil {
					t.Error("the stop has missed its deadline")
				}

				s.Restart("n1")
				mustGet(t, s.WaitLeader(), "p", "last")
			})
		})
	}
}

// A copy of the directory is what a kill leaves.
func TestStopSnapshotSurvivesAKill(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		s := startStopping(t, 1, feature.Current)
		dir, killed := filepath.Join(s.Dir(), "n1"), filepath.Join(s.Dir(), "killed")
		writes := 0
		s.beforeWrite.Store(new(func() error {
			if writes++; writes != 3 {
				return nil
			}
			time.Sleep(time.Second) // until nothing else writes
			return os.CopyFS(killed, os.DirFS(dir))
		}))
		s.stop(t.Context(), "n1", 1)

		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(killed, dir); err != nil {
			t.Fatal(err)
		}

		s.Restart("n1")
		mustGet(t, s.WaitLeader(), "p", "last")
		s.stop(t.Context(), "n1", 1)
	})
}

// The snapshot of a recovery has the index and the term of that of the stop before it. Their names differ by the wall clock alone.
func TestRecoveryAfterAStopSnapshotAndACorrectedClock(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	clustertest.Bubble(t, func(t *testing.T) {
		time.Sleep(time.Hour) // each bubble begins at the same time
		s := startStopping(t, 3, feature.Current)
		s.Kill("n2")
		s.Kill("n3")
		s.stop(t.Context(), "n1", 1)
		if err := os.CopyFS(dir, os.DirFS(filepath.Join(s.Dir(), "n1"))); err != nil {
			t.Fatal(err)
		}
	})
	clustertest.Bubble(t, func(t *testing.T) {
		writePeers(t, dir, `[{"id": "n1", "address": "n1:8201"}]`)
		c := clustertest.Start(t, 1, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) { cfg.DataDir = dir }})
		mustGet(t, c.WaitLeader(), "p", "last")
	})
}
