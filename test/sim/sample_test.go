package sim

import (
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// watch records the nodes' states until ctx ends.
func (s *sim) watch(ctx context.Context) {
	for ctx.Err() == nil {
		for _, l := range s.up() {
			s.sample(l)
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (s *sim) sample(l *life) {
	x := sample{Node: l.id, Life: l.number, At: s.since()}
	var first, second uint64
	l.state.Read(func(v *fsm.View) {
		first, x.Now = v.Seq(), s.logTime(v.Now())
		x.Followed, x.Answers, x.Untold = followed(v), answers(v), untold(v)
	})
	x.Index, x.Hash = l.state.Hash()
	l.state.Read(func(v *fsm.View) { second = v.Seq() })
	if first != second {
		return // an entry was applied meanwhile
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hist.Samples = append(s.hist.Samples, x)
}

// followed returns the open jobs for whose prefix a newer one is open.
func followed(v *fsm.View) (ids []uint64) {
	newest := make(map[lease.Selector]uint64)
	for _, j := range v.OpenJobs(1000) {
		if other := newest[j.Selector]; j.Selector.Kind == lease.SelectPrefix && other != 0 {
			ids = append(ids, min(other, j.ID))
		}
		newest[j.Selector] = max(newest[j.Selector], j.ID)
	}
	return ids
}

// answers returns what indexes and counts say. The hash does not cover these, since they are rebuilt from a snapshot.
func answers(v *fsm.View) string {
	found := v.Search(&fsm.Search{Criteria: lease.Criteria{Role: "r0"}, Order: fsm.ByEnd, Limit: 1000, Now: v.Now()})
	used := 0
	if q := v.Quota(fsm.LeaseCount, "seats"); q != nil {
		used = v.QuotaUse(q, v.Now())
	}
	held, blocked, waiting := v.LockCounts()
	return fmt.Sprintf("leases %v, jobs %v, found %d, seats %d, due %v, locks %d %d %d due %v",
		v.Counts(), v.JobCounts(), len(found.Leases), used, v.NextDue(), held, blocked, waiting, v.LocksDue())
}

// untold returns an irrevocable lease for which there is no such event, or "".
func untold(v *fsm.View) string {
	var ids []string
	v.Irrevocable(func(l *lease.Lease) bool { ids = append(ids, l.ID); return true })
	if len(ids) == 0 {
		return ""
	}
	parts, _ := v.Journal(fsm.Events, 0)
	for _, p := range parts {
		_ = p.Each(func(r journal.Record) bool { // a record that cannot be read tells nothing
			ids = slices.DeleteFunc(ids, func(id string) bool { return r.Kind == journal.Irrevocable && r.ID == id })
			return true
		})
	}
	return append(ids, "")[0]
}

// applied records the results of an entry, unless another node had the same. It also takes the time that a slow node needs.
func (l *life) applied(index uint64, results []fsm.Result) {
	if l.gone() {
		return
	}
	sum := fnv.New64a()
	for _, r := range results {
		writeResult(sum, r)
	}
	s, own := l.sim, result{Node: l.id, Sum: sum.Sum64()}
	s.mu.Lock()
	if !slices.ContainsFunc(s.hist.Results[index], func(r result) bool { return r.Sum == own.Sum }) {
		s.hist.Results[index] = append(s.hist.Results[index], own)
	}
	s.mu.Unlock()
	if l.slow.Load() {
		_ = s.pause(l.ended, 150*time.Millisecond)
	}
}

func writeResult(w io.Writer, r fsm.Result) {
	fmt.Fprint(w, r.Seq, int64(r.Now), r.Repeated, r.Count, len(r.Quotas))
	if r.Err != nil {
		fmt.Fprint(w, r.Err.Code, r.Err.Message)
	}
	if r.Slot != nil {
		fmt.Fprint(w, r.Slot.Number, r.Slot.FencingToken)
	}
	if r.Job != nil {
		fmt.Fprint(w, r.Job.ID, r.Job.State, r.Job.Total, r.Job.Done)
	}
	all := slices.Concat([]*lease.Lease{r.Lease}, r.Leases)
	for _, e := range r.Ended {
		all = append(all, e.Lease)
	}
	for _, l := range all {
		if l != nil {
			fmt.Fprint(w, l.ID, l.Status, l.Generation, int64(l.ExpireTime))
		}
	}
}
