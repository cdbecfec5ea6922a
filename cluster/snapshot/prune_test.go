package snapshot_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

func (c *cluster) apply(t *testing.T, cmd fsm.Command) {
	t.Helper()
	framed, err := fsm.EncodeCommand(cmd)
	if err != nil {
		t.Fatal(err)
	}
	results, err := c.state.Apply(c.state.Applied()+1, fsm.EncodeEntry(1e18, [][]byte{framed}))
	if err != nil {
		t.Fatalf("apply %T: %v", cmd, err)
	}
	if results[0].Err != nil {
		t.Fatalf("%T is refused: %v", cmd, results[0].Err)
	}
}

// restore replaces the state of c by that of from, and leaves it held.
func (c *cluster) restore(t *testing.T, from *cluster, commit *command.CommitRestore) {
	t.Helper()
	var packed bytes.Buffer
	if err := from.state.Snapshot().Pack(&packed); err != nil {
		t.Fatal(err)
	}
	c.apply(t, &command.SetFeatureLevel{Level: feature.Current})
	c.apply(t, &command.StageRestore{Restore: commit.Restore, Data: packed.Bytes()})
	commit.Parts = 1
	c.apply(t, commit)
	c.id = from.id
}

// leadFor runs one leadership of a new process.
func (k *keeper) leadFor(t *testing.T, d time.Duration) {
	stop := lead(t, k.schedule(t))
	time.Sleep(d)
	synctest.Wait()
	stop()
}

func put(t *testing.T, dir, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestARebuiltClusterKeepsTheBackupsOfTheLostOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := newKeeper(t, "n1", t.TempDir())
		lost.leadFor(t, 2*time.Hour+10*time.Minute)
		k := newKeeper(t, "n1", lost.Dir)
		k.of.Store(newCluster(t, "rebuilt"))
		k.leadFor(t, 4*time.Hour+10*time.Minute) // it does not wait for the lost cluster's period to end
		want := []string{at0, at1, at2,
			"prod-1-20000101T041000.000Z-30.snap", "prod-1-20000101T051000.000Z-40.snap", "prod-1-20000101T061000.000Z-50.snap"}
		wantNames(t, k.Dir, want...)

		t.Log("during the hold, snapshots are saved and none is removed")
		k.of.Load().restore(t, lost.of.Load(), &command.CommitRestore{Restore: "r1"})
		defer lead(t, k.schedule(t))()
		time.Sleep(2*time.Hour + 10*time.Minute)
		held := []string{
			"prod-1-20000101T062000.000Z-60.snap", "prod-1-20000101T072000.000Z-70.snap", "prod-1-20000101T082000.000Z-80.snap",
		}
		wantNames(t, k.Dir, slices.Concat(want, held)...)

		t.Log("the release saves one; the lost cluster's are now its own, and those of the hold go first")
		time.Sleep(time.Second / 2)
		k.of.Load().apply(t, &command.ReleaseHold{})
		time.Sleep(10 * time.Minute)
		wantNames(t, k.Dir, append(want[1:], "prod-1-20000101T083001.000Z-90.snap")...)
	})
}

// The leader that released the hold may be gone before it has saved anything.
func TestTheNextLeaderSavesAfterARelease(t *testing.T) {
	for name, heldFor := range map[string]time.Duration{
		"the newest is from before the restore": 0, "the newest is from the hold": time.Hour,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := newKeeper(t, "n1", t.TempDir())
				k.Keep = 10
				k.leadFor(t, time.Minute)

				c := k.of.Load()
				c.restore(t, c, &command.CommitRestore{Restore: "r1"})
				k.leadFor(t, heldFor)
				before := len(names(t, k.Dir))

				c.apply(t, &command.ReleaseHold{})
				k.leadFor(t, time.Minute)
				k.leadFor(t, time.Minute)
				if got := names(t, k.Dir); len(got) != before+1 {
					t.Errorf("the directory holds %q, want one more than %d", got, before)
				}
			})
		})
	}
}

func TestScheduleKeepsWhatIsNotItsBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		k.Keep = 1
		own := k.of.Load().archive(t)
		drill := newCluster(t, "trial")
		drill.restore(t, k.of.Load(), &command.CommitRestore{Restore: "r1", Drill: true})
		flipped := bytes.Clone(own)
		flipped[len(own)/2]++

		want := []string{at1}
		for name, content := range map[string][]byte{
			"prod-1-19991231T235900.000Z-1.snap": nil,
			"prod-1-19991231T235900.000Z-2.snap": own[:len(own)-4],
			"prod-1-19991231T235900.000Z-3.snap": flipped,
			"prod-1-19991231T235900.000Z-4.snap": drill.archive(t),
			"prod-1-20300101T000000.000Z-5.snap": own,
		} {
			put(t, k.Dir, name, content)
			want = append(want, name)
		}
		put(t, k.Dir, "prod-1-19991231T000000.000Z-6.snap", own)

		k.leadFor(t, time.Hour+time.Minute)
		slices.Sort(want)
		wantNames(t, k.Dir, want...)
	})
}

// The schedule may notice a restore before its duty is ended.
func TestADrillSavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		defer lead(t, k.schedule(t))()
		time.Sleep(time.Minute)
		k.taking(func(io.Writer) error {
			t.Error("the drill saves an archive")
			return errors.New("refused")
		})
		k.of.Load().restore(t, newCluster(t, "other"), &command.CommitRestore{Restore: "r1", Drill: true})
		time.Sleep(time.Minute)
	})
}

func TestAnArchiveThatCannotBeReadBackReplacesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		k.Keep = 1
		k.leadFor(t, time.Minute)
		k.taking(func(w io.Writer) error {
			_, err := io.WriteString(w, "garbage")
			return err
		})
		k.leadFor(t, time.Hour)
		wantNames(t, k.Dir, at0)
	})
}

func TestAFollowerKnowsTheNewestOfItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n2", t.TempDir())
		prod, start := k.of.Load(), lease.At(time.Now())
		time.Sleep(2 * time.Hour)
		put(t, k.Dir, at0, prod.archive(t))
		put(t, k.Dir, at1, newCluster(t, "other").archive(t))
		k.of.Store(newCluster(t, "rebuilt"))
		s := k.schedule(t)
		go s.Survey(t.Context())
		wantNewest := func(when string, after time.Duration, want lease.Time) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := s.Newest(k.Origin()); got != want {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}
		wantNewest("in a rebuilt cluster", time.Second, 0)
		k.of.Load().restore(t, prod, &command.CommitRestore{Restore: "r1"})
		wantNewest("after the restore", time.Second, start)

		// The same size and time, so only reading the file again would show that it is gone.
		path := filepath.Join(k.Dir, at0)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(os.WriteFile(path, make([]byte, info.Size()), 0o600),
			os.Chtimes(path, time.Time{}, info.ModTime())); err != nil {
			t.Fatal(err)
		}
		wantNewest("a file is read only once", time.Hour, start)
		put(t, k.Dir, at0, nil)
		wantNewest("after the file was truncated", time.Minute, 0)
		put(t, k.Dir, at0, prod.archive(t))
		wantNewest("after it was copied back", time.Minute, start)

		drill := newCluster(t, "trial")
		drill.restore(t, prod, &command.CommitRestore{Restore: "r2", Drill: true})
		k.of.Store(drill)
		wantNewest("in a drill", time.Second, 0)
		k.of.Store(prod)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		wantNewest("after the file was removed", time.Minute, 0)
	})
}

func TestLargeArchivesAreKeptForLessLong(t *testing.T) {
	for budget, want := range map[int64]int{1: 30, 1 << 30: 32} {
		synctest.Test(t, func(t *testing.T) {
			k := newKeeper(t, "n1", t.TempDir())
			k.Keep, k.Budget = 32, budget
			defer lead(t, k.schedule(t))()
			time.Sleep(34*time.Hour + time.Minute)
			if got := len(names(t, k.Dir)); got != want {
				t.Errorf("with %d bytes: got %d archives, want %d", budget, got, want)
			}
		})
	}
}
