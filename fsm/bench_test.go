package fsm_test

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// A million leases of a thousand tokens, half of them plain and half with a target. The state is built once for all benchmarks
// that only read it or leave the number of leases unchanged.
const million = 1_000_000

var (
	buildMillion sync.Once
	theMillion   *world
	perLease     float64
)

func benchID(i int) string {
	if i%2 == 0 {
		return fmt.Sprintf("locks/team%d/build/abcdefghijklmnop%08d", i%50, i)
	}
	return fmt.Sprintf("db/creds/role%d/abcdefghijklmnop%08d", i%50, i)
}

func heap() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func newMillion(b *testing.B) *world {
	buildMillion.Do(func() {
		before := heap()
		theMillion = newWorld(b)
		theMillion.must(&command.SetFeatureLevel{Level: feature.Current})
		fill(theMillion, million)
		theMillion.log = nil
		perLease = float64(heap()-before) / million
	})
	theMillion.t = b
	return theMillion
}

func fill(w *world, n int) {
	for i := range 1000 {
		w.token(fmt.Sprintf("t%d", i), rootHash, 700*time.Hour)
	}
	var cmds []fsm.Command
	for i := range n {
		g := grant(benchID(i), fmt.Sprintf("t%d", i%1000), time.Duration(1+i%600)*time.Hour)
		if i%2 == 0 {
			cmds = append(cmds, &command.Issue{Grant: g})
		} else {
			g.Role = fmt.Sprintf("role%d", i%50)
			cmds = append(cmds, &command.Reserve{Grant: g, ExternalName: fmt.Sprintf("v-role-%d", i), Internal: bytes.Repeat([]byte{1}, 60),
				Deadline: int64(time.Hour)}, &command.Activate{Id: g.Id})
		}
		if len(cmds) >= 1000 || i == n-1 {
			w.must(cmds...)
			cmds = cmds[:0]
			w.log = nil
		}
	}
}

// benchApply measures one command per operation, with a hundred commands in each entry, as the proposer packs them under load.
func benchApply(b *testing.B, w *world, make func(i int) fsm.Command) {
	b.Helper()
	const pack = 100
	entries := [][]byte{}
	for i := 0; i < b.N; i += pack {
		var cmds []fsm.Command
		for k := range min(pack, b.N-i) {
			cmds = append(cmds, make(i+k))
		}
		entries = append(entries, entry(b, w.now, cmds...))
	}

	b.ResetTimer()
	begin := processorTime()
	defer func() { b.ReportMetric(float64(processorTime()-begin)/float64(b.N), "cpu-ns/op") }()

	for _, e := range entries {
		w.index++
		res, err := w.s.Apply(w.index, e)
		if err != nil {
			b.Fatalf("entry %d: %v", w.index, err)
		}
		if res[0].Err != nil {
			b.Fatalf("the first command of entry %d: %v", w.index, res[0].Err)
		}
	}
}

// processorTime returns what this process has used, the collection of garbage included.
func processorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func BenchmarkIssue(b *testing.B) {
	w := newWorld(b)
	w.must(&command.SetFeatureLevel{Level: feature.Current})
	benchApply(b, w, func(i int) fsm.Command {
		return &command.Issue{Grant: grant(fmt.Sprintf("locks/b/%012d", i), rootHash, time.Hour)}
	})
}

func BenchmarkRenewAmongAMillion(b *testing.B) {
	w := newMillion(b)
	benchApply(b, w, func(i int) fsm.Command {
		return &command.Renew{Id: benchID(i * 7919 % million), Increment: int64(700 * time.Hour)}
	})
	b.ReportMetric(perLease, "bytes/lease")
}

func BenchmarkRevokeAmongManyPlain(b *testing.B) {
	w := newWorld(b)
	for i := 0; i < b.N; i += 500 {
		var cmds []fsm.Command
		for k := range 500 {
			cmds = append(cmds, &command.Issue{Grant: grant(fmt.Sprintf("locks/b/%012d", i+k), rootHash, time.Hour)})
		}
		w.must(cmds...)
	}
	benchApply(b, w, func(i int) fsm.Command {
		return &command.Revoke{Ids: []string{fmt.Sprintf("locks/b/%012d", i)}, Cause: "revoked"}
	})
}

// BenchmarkSweep: the largest step of a job over plain leases, which is the longest time for which one entry delays the others.
func BenchmarkSweep(b *testing.B) {
	w := newWorld(b)
	w.must(&command.SetFeatureLevel{Level: feature.Current})
	n := b.N * fsm.MaxSweep
	for i := 0; i < n; i += fsm.MaxSweep {
		var cmds []fsm.Command
		for k := range fsm.MaxSweep {
			scattered := uint64(i+k) * 0x9e3779b97f4a7c15 // as with random IDs, the sweep's order is not that of the memory
			cmds = append(cmds, &command.Issue{Grant: grant(fmt.Sprintf("locks/b/%016x", scattered), rootHash, time.Hour)})
		}
		w.must(cmds...)
	}

	job := w.must(openPrefix("locks"))[0].Job.ID
	step := entry(b, w.now, &command.Sweep{Epoch: 1, Job: job, Limit: fsm.MaxSweep})

	b.ResetTimer()
	for range b.N {
		w.index++
		switch res, err := w.s.Apply(w.index, step); {
		case err != nil:
			b.Fatalf("sweep: %v", err)
		case res[0].Count != fsm.MaxSweep:
			b.Fatalf("sweep: got %v, want a count of %d", res, fsm.MaxSweep)
		}
	}

	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/lease")
}

// BenchmarkEndOfAJob: the revocation of a token with a child, which is a job that ends with its first step, while other jobs are
// open. Each of those has its own prefix, with a lease that cannot be destroyed.
func BenchmarkEndOfAJob(b *testing.B) {
	for _, level := range []uint32{1, 3} {
		for _, open := range []int{0, 8000} {
			b.Run(fmt.Sprintf("level=%d,open=%d", level, open), func(b *testing.B) {
				w := newWorld(b)
				w.must(&command.SetFeatureLevel{Level: level})
				for i := range open {
					id := fmt.Sprintf("db/creds/%d/1", i)
					w.target(id, rootHash, time.Hour)
					w.sweep(w.must(openPrefix(fmt.Sprintf("db/creds/%d", i)))[0].Job.ID, 10)
				}
				if open > 0 { // and one job that covers all of them
					w.sweep(w.must(openPrefix("db"))[0].Job.ID, fsm.MaxSweep)
				}

				for i := range b.N {
					w.token(fmt.Sprint("parent", i), rootHash, time.Hour)
					w.token(fmt.Sprint("child", i), fmt.Sprint("parent", i), time.Hour)
				}

				b.ResetTimer()
				for i := range b.N {
					w.sweep(w.must(&command.RevokeToken{Hash: fmt.Sprint("parent", i), Cause: "token-revoked"})[0].Job.ID, 10)
				}
			})
		}
	}
}

func BenchmarkLookupAmongAMillion(b *testing.B) {
	w := newMillion(b)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			id := benchID(i * 7919 % million)
			w.s.Read(func(v *fsm.View) {
				switch l := v.Lease(id); {
				case l == nil:
					b.Errorf("%s is not found", id)
				case v.EffectiveStatus(l, w.now) != lease.Active:
					b.Errorf("%s is not active: %v", id, l)
				}
			})
		}
	})
}

func BenchmarkCountPrefixAmongAMillion(b *testing.B) {
	w := newMillion(b)
	b.ResetTimer()
	for range b.N {
		w.s.Read(func(v *fsm.View) { v.CountPrefix("", "locks/team7") })
	}
}

func BenchmarkSnapshotOfAMillion(b *testing.B) {
	w := newMillion(b)
	b.ResetTimer()
	var size countingWriter
	for range b.N {
		size = 0
		if err := w.s.Snapshot().Write(&size); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(size)/(1<<20), "MiB")
}

type countingWriter int

func (c *countingWriter) Write(p []byte) (int, error) {
	*c += countingWriter(len(p))
	return io.Discard.Write(p)
}

func BenchmarkRestoreOfAMillion(b *testing.B) {
	data := snapshotOf(b, newMillion(b).s)
	b.ResetTimer()
	for range b.N {
		b.StopTimer()
		before := heap()
		b.StartTimer()
		s := fsm.New()
		if err := s.Restore(bytes.NewReader(data)); err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		b.ReportMetric(float64(heap()-before)/million, "bytes/lease")
		runtime.KeepAlive(s)
		b.StartTimer()
	}
}

// BenchmarkARestoreThatKeepsLeases measures the entry that commits the restore of a snapshot that lacks all leases, and of one that has them.
func BenchmarkARestoreThatKeepsLeases(b *testing.B) {
	for _, leases := range []int{million / 10, million} {
		for _, age := range []string{"newer", "older"} {
			b.Run(fmt.Sprintf("%d-%s", leases, age), func(b *testing.B) {
				for range b.N {
					b.StopTimer()
					w := newWorld(b)
					w.must(&command.SetFeatureLevel{Level: feature.Current}, &command.Identify{ClusterId: "c1"})
					snapshot := snapshotOf(b, w.s)
					fill(w, leases)
					if age == "older" {
						snapshot = snapshotOf(b, w.s)
					}
					commit := w.stageKeeping(snapshot, "r1")

					b.StartTimer()
					w.must(commit)
				}
			})
		}
	}
}

// BenchmarkStatsAmongAMillion: the counts of all leases, and of half a million leases in 25 children. In the last case, three
// jobs are still marking and cover all of those leases, some of them twice. This benchmark is the last one, since the jobs stay.
func BenchmarkStatsAmongAMillion(b *testing.B) {
	w := newMillion(b)
	ask := func(prefix string) func(b *testing.B) {
		return func(b *testing.B) {
			for range b.N {
				w.s.Read(func(v *fsm.View) { v.Stats("", prefix, w.now, "", 1000) })
			}
		}
	}
	b.Run("all", ask(""))
	b.Run("children=25", ask("db/creds"))
	for i := range 40 {
		w.must(openPrefix(fmt.Sprintf("db/creds/role%d", 1+2*(i%25))))
	}
	b.Run("children=25,jobs=40", ask("db/creds"))
}
