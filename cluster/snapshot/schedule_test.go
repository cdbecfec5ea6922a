package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// keeper is a schedule under test.
type keeper struct {
	snapshot.ScheduleConfig
	of    atomic.Pointer[cluster]
	index atomic.Uint64
	take  atomic.Pointer[func(w io.Writer) error] // nil if every write succeeds
}

func newKeeper(t *testing.T, node, dir string) *keeper {
	k := &keeper{}
	k.of.Store(newCluster(t, "prod"))
	k.ScheduleConfig = snapshot.ScheduleConfig{Dir: dir, Every: time.Hour, Keep: 3, Cluster: "prod-1", Node: node,
		Now: func() lease.Time { return lease.At(time.Now()) }, Log: slog.New(slog.DiscardHandler),
		Origin: func() (origin fsm.Origin) {
			k.of.Load().state.Read(func(v *fsm.View) { origin = v.Origin() })
			return origin
		},
		Take: func(w io.Writer) (uint64, error) {
			if take := k.take.Load(); take != nil {
				if err := (*take)(w); err != nil {
					return 0, err
				}
			}
			_, err := w.Write(k.of.Load().archive(t))
			return k.index.Add(10), err
		}}
	return k
}

// taking sets a function that runs before an archive is written.
func (k *keeper) taking(take func(w io.Writer) error) {
	if take == nil {
		k.take.Store(nil)
		return
	}
	k.take.Store(&take)
}

func (k *keeper) schedule(t *testing.T) *snapshot.Schedule {
	t.Helper()
	s := snapshot.NewSchedule(k.ScheduleConfig)
	if err := s.Prepare(); err != nil {
		t.Fatal(err)
	}
	return s
}

// lead runs a schedule until stop is called, like one leadership.
func lead(t *testing.T, s *snapshot.Schedule) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := s.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("Run ended with %v, and the leadership with it", err)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func names(t *testing.T, dir string) (list []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		list = append(list, e.Name())
	}
	return list
}

func wantNames(t *testing.T, dir string, want ...string) {
	t.Helper()
	if got := names(t, dir); !slices.Equal(got, want) {
		t.Errorf("the directory holds %q, want %q", got, want)
	}
}

// The synthetic clock of synctest starts at midnight of 2000-01-01.
const (
	at0 = "prod-1-20000101T000000.000Z-10.snap"
	at1 = "prod-1-20000101T010000.000Z-20.snap"
	at2 = "prod-1-20000101T020000.000Z-30.snap"
	at3 = "prod-1-20000101T030000.000Z-40.snap"
	at4 = "prod-1-20000101T040000.000Z-50.snap"
)

// TestScheduleKeepsTheNewest checks that an archive is saved at once and then each period, that the oldest is removed, and
// that other files stay.
func TestScheduleKeepsTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", filepath.Join(t.TempDir(), "made", "here"))
		s := k.schedule(t)
		wantNames(t, k.Dir)

		foreign := []string{
			"notes.txt", "prod-20000101T000000.000Z-1.snap", "prod-1-20000101T000000.000Z-010.snap", "prod-1-20000101T000000Z-1.snap",
		}
		for _, name := range foreign {
			if err := os.WriteFile(filepath.Join(k.Dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		stop := lead(t, s)
		time.Sleep(4*time.Hour + time.Minute)
		synctest.Wait()
		stop()

		want := append(slices.Clone(foreign), at2, at3, at4)
		slices.Sort(want)
		wantNames(t, k.Dir, want...)

		text, err := os.ReadFile(filepath.Join(k.Dir, at4))
		switch _, invalid := k.of.Load().check(text); {
		case err != nil:
			t.Errorf("read the newest: %v", err)
		case invalid != nil:
			t.Errorf("the newest is not a valid archive: %v", invalid)
		}
		switch info, err := os.Stat(filepath.Join(k.Dir, at4)); {
		case err != nil:
			t.Errorf("stat the newest: %v", err)
		case info.Mode() != 0o600:
			t.Errorf("the mode of the newest = %v, want 0600", info.Mode())
		}
		got := s.Stats()
		if got.Taken != 5 {
			t.Errorf("%d snapshots were taken, want 5", got.Taken)
		}
		if got.Failed != 0 {
			t.Errorf("%d snapshots have failed, want 0", got.Failed)
		}
		if got.Last.Std().Hour() != 4 {
			t.Errorf("the last snapshot is of %v, want the hour 4", got.Last.Std())
		}
	})
}

// TestScheduleSurvivesFailover checks that the next leader continues from the newest file in its directory: with a shared
// directory nothing is saved twice, with its own one it starts at once. A file from the future is ignored.
func TestScheduleSurvivesFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := t.TempDir()
		a, b := newKeeper(t, "n1", shared), newKeeper(t, "n2", shared)
		b.index.Store(10)
		stop := lead(t, a.schedule(t))
		time.Sleep(20 * time.Minute)
		stop()
		wantNames(t, shared, at0)
		stop = lead(t, b.schedule(t))
		time.Sleep(39 * time.Minute)
		synctest.Wait()
		wantNames(t, shared, at0)
		time.Sleep(2 * time.Minute)
		stop()
		wantNames(t, shared, at0, at1)

		own := newKeeper(t, "n3", t.TempDir())
		stop = lead(t, own.schedule(t))
		time.Sleep(time.Second)
		stop()
		wantNames(t, own.Dir, "prod-1-20000101T010100.000Z-10.snap")

		future := newKeeper(t, "n4", t.TempDir())
		err := os.WriteFile(filepath.Join(future.Dir, "prod-1-20300101T000000.000Z-1.snap"), future.of.Load().archive(t), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		stop = lead(t, future.schedule(t))
		time.Sleep(time.Minute)
		stop()
		if got := names(t, future.Dir); len(got) != 2 {
			t.Errorf("beside a file from the future there is %q", got)
		}
	})
}

// TestScheduleFailsAndGoesOn checks that a failure is counted, leaves no files and is retried within a minute, and that
// older archives stay.
func TestScheduleFailsAndGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		s := k.schedule(t)
		metrics := prometheus.NewRegistry()
		if err := s.Register(metrics); err != nil {
			t.Fatal(err)
		}

		stop := lead(t, s)
		time.Sleep(time.Minute)
		synctest.Wait()

		k.taking(func(w io.Writer) error {
			_, err := io.WriteString(w, "half")
			return errors.Join(err, errors.New("no space left"))
		})
		time.Sleep(62 * time.Minute)
		synctest.Wait()
		wantNames(t, k.Dir, at0)
		switch got := s.Stats(); {
		case got.Failed != 4:
			t.Errorf("on a full disk %d snapshots have failed, want 4", got.Failed)
		case got.Taken != 1:
			t.Errorf("on a full disk %d snapshots were taken, want 1", got.Taken)
		case !strings.Contains(got.LastError, "no space left"):
			t.Errorf("on a full disk the last error = %q, want no space left", got.LastError)
		}

		k.taking(nil)
		time.Sleep(time.Minute)
		synctest.Wait()
		stop()
		switch got := s.Stats(); {
		case got.Taken != 2:
			t.Errorf("with space again %d snapshots were taken, want 2", got.Taken)
		case got.LastError != "":
			t.Errorf("with space again the last error = %q, want none", got.LastError)
		}

		shown, err := metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, family := range shown {
			for _, m := range family.GetMetric() {
				lines = append(lines, fmt.Sprint(family.GetName(), m.GetCounter().GetValue(), m.GetGauge().GetValue()))
			}
		}
		if len(lines) != 4 {
			t.Errorf("the metrics are %q, want 4", lines)
		}
		if !slices.Contains(lines, "leasehold_scheduled_snapshots_total4 0") {
			t.Errorf("the metrics are %q, want a count of 4 snapshots that failed", lines)
		}
		if !slices.Contains(lines, "leasehold_scheduled_snapshots_total2 0") {
			t.Errorf("the metrics are %q, want a count of 2 snapshots that went well", lines)
		}
	})
}

// TestScheduleWaitsForTheCluster checks that a cluster that is not initialized has nothing to save, which is not a failure.
func TestScheduleWaitsForTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		initialized := k.of.Swap(&cluster{state: fsm.New()})
		s := k.schedule(t)

		stop := lead(t, s)
		time.Sleep(time.Minute)
		k.of.Store(initialized)
		time.Sleep(6 * time.Second)
		stop()

		got := s.Stats()
		if got.Failed != 0 {
			t.Errorf("%d snapshots have failed, want 0", got.Failed)
		}
		if got.Taken != 1 {
			t.Errorf("%d snapshots were taken, want 1", got.Taken)
		}
		if len(names(t, k.Dir)) != 1 {
			t.Errorf("the directory holds %q, want one file", names(t, k.Dir))
		}
	})
}

// TestScheduleLeavesAHangingDisk checks that a write that hangs does not delay the end of a leadership, and that no second
// write starts beside it. The next write removes its unfinished file.
func TestScheduleLeavesAHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		release := make(chan struct{})
		k.taking(func(w io.Writer) error {
			<-release
			_, err := w.Write([]byte("x"))
			return err
		})
		s := k.schedule(t)

		stop := lead(t, s)
		time.Sleep(time.Second)
		before := time.Now()
		stop()
		if took := time.Since(before); took > 3*time.Second {
			t.Errorf("the leadership ended %v later", took)
		}

		stop = lead(t, s)
		time.Sleep(time.Hour)
		if got := names(t, k.Dir); len(got) != 1 || !strings.HasPrefix(got[0], ".prod-1~n1~") {
			t.Errorf("the directory holds %q, want one unfinished file", got)
		}

		k.taking(nil)
		close(release)
		time.Sleep(time.Second)
		stop()
		if got := names(t, k.Dir); len(got) != 1 || strings.HasPrefix(got[0], ".") {
			t.Errorf("the directory holds %q, want one archive", got)
		}
	})
}

// TestScheduleRemovesLeftovers checks that unfinished files of an earlier process are removed, and that those of other
// nodes stay.
func TestScheduleRemovesLeftovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		old := time.Now().Add(-25 * time.Hour)
		for name, at := range map[string]time.Time{
			".prod-1~n1~1": time.Now(), ".prod-1~n2~1": time.Now(), ".prod-1~n2~2": old, ".other~n1~1": old,
		} {
			path := filepath.Join(k.Dir, name)
			if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, at, at)); err != nil {
				t.Fatal(err)
			}
		}

		s := k.schedule(t)
		stop := lead(t, s)
		synctest.Wait()
		stop()

		got := names(t, k.Dir)
		switch {
		case len(got) != 3:
			t.Errorf("the directory holds %q, want three files", got)
		case got[0] != ".other~n1~1":
			t.Errorf("the directory holds %q, want the leftover of the other cluster first", got)
		case got[1] != ".prod-1~n2~1":
			t.Errorf("the directory holds %q, want the recent leftover of the other node second", got)
		case !strings.HasSuffix(got[2], ".snap"):
			t.Errorf("the directory holds %q, want an archive last", got)
		}
	})
}

// TestScheduleNeedsItsDirectory checks that a directory that is not writable is reported at once.
func TestScheduleNeedsItsDirectory(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{file, filepath.Join(file, "below"), "/proc/leasehold"} {
		err := snapshot.NewSchedule(newKeeper(t, "n1", dir).ScheduleConfig).Prepare()
		if path := (*fs.PathError)(nil); !errors.As(err, &path) {
			t.Errorf("%s: got %v, want what is wrong with the path", dir, err)
		}
	}
}

// A node that has started without a usable directory says so before it has to lead.
func TestAFollowerReportsAnUnwritableDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent := t.TempDir()
		put(t, parent, "file", nil)
		k := newKeeper(t, "n2", filepath.Join(parent, "file", "backups"))
		s := snapshot.NewSchedule(k.ScheduleConfig)
		if s.Prepare() == nil {
			t.Fatal("a directory was made below a file")
		}

		go s.Survey(t.Context())
		time.Sleep(90 * time.Second)
		if s.Failing() == nil {
			t.Error("no problem is reported")
		}

		if err := os.Remove(filepath.Join(parent, "file")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if err := s.Failing(); err != nil {
			t.Errorf("after the repair: %v", err)
		}
		wantNames(t, k.Dir)
	})
}

// After a confirmed outage the newest archive is old at once, and its alert would fire before the period is over.
func TestScheduleFollowsAJumpOfLogTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		var jump atomic.Int64
		k.Now = func() lease.Time { return lease.At(time.Now().Add(time.Duration(jump.Load()))) }
		s := k.schedule(t)
		defer lead(t, s)()
		time.Sleep(time.Minute)
		jump.Store(int64(72 * time.Hour))
		time.Sleep(time.Minute)
		if got := s.Stats().Taken; got != 2 {
			t.Errorf("%d archives were saved, want 2", got)
		}
	})
}

// Requested archives are saved at once, again after a failure, and do not displace those of earlier periods.
func TestScheduleSavesOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newKeeper(t, "n1", t.TempDir())
		s := k.schedule(t)
		defer lead(t, s)()
		time.Sleep(time.Hour)

		for range 5 {
			time.Sleep(time.Minute)
			if err := s.SaveNow(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		wantNames(t, k.Dir, at0, at1, "prod-1-20000101T010500.000Z-70.snap")

		full := errors.New("the disk is full")
		k.taking(func(io.Writer) error { return full })
		if err := s.SaveNow(t.Context()); !errors.Is(err, full) {
			t.Errorf("got %v, want %v", err, full)
		}

		k.taking(nil)
		time.Sleep(2 * time.Minute)
		wantNames(t, k.Dir, at0, at1, "prod-1-20000101T010600.000Z-80.snap")
	})
}
