package disk

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// BenchmarkAppend measures a synced append of one entry with 30 renewals, in the database and in the journal.
func BenchmarkAppend(b *testing.B) {
	for _, journal := range []bool{false, true} {
		b.Run(map[bool]string{false: "database", true: "journal"}[journal], func(b *testing.B) {
			stores, err := Open(b.TempDir(), slog.New(slog.DiscardHandler))
			if err != nil {
				b.Fatal(err)
			}
			defer stores.Close()

			data := make([]byte, 30*70)
			store := func(index uint64) {
				if err := stores.Log.StoreLogs([]*raft.Log{{Index: index, Term: 1, Data: data}}); err != nil {
					b.Fatal(err)
				}
			}

			store(1)
			if journal {
				if err := stores.journaled.renew(); err != nil {
					b.Fatal(err)
				}
				go stores.KeepJournal(b.Context(), slog.New(slog.DiscardHandler))
			}

			index := uint64(1)
			for b.Loop() {
				index++
				store(index)
			}
		})
	}
}

// BenchmarkSaveProgress measures what a node with three members does after commits, with a pause after each save.
func BenchmarkSaveProgress(b *testing.B) {
	stores := &Stores{Progress: newNotesFile(b.TempDir())}
	p := Progress{Seen: make(map[string]Report)}
	for i := range 3 {
		id := strings.Repeat(strconv.Itoa(i), 32)
		p.Seen["node-"+id[:1]] = Report{Disk: id, CountID: id, StartID: id, Starts: 7, Term: 12, Index: 1_000_000}
	}
	var took []time.Duration
	for b.Loop() {
		p.Committed++
		began := time.Now()
		if err := stores.SaveProgress(p, false); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
		time.Sleep(20 * time.Millisecond)
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "µs/median-save")
}
