package events

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxTimeline is the maximum number of events that are returned for one lease. These are the latest ones.
const maxTimeline = 200

// LeaseHistory is what is known of one lease.
type LeaseHistory struct {
	Lease  *lease.Lease     // the lease; nil if it is gone
	Record journal.Record   // describes the lease as it is now, or as it was when it was removed
	Status lease.Status     // the effective status; 0 if the lease is gone
	Events []journal.Record // the latest events and renewals that are still known, oldest first
}

// Lease returns what is known of a lease, whether it exists or is gone. If nothing is known, the error is lease.ErrLeaseNotFound.
func (f *Feed) Lease(namespace, id string, now lease.Time) (*LeaseHistory, error) {
	a := new(LeaseHistory)
	var parts [3][]journal.Part // by fsm.Journal
	f.state.Read(func(v *fsm.View) {
		for j := range parts {
			parts[j], _ = v.Journal(fsm.Journal(j), 0)
		}
		if l := v.Lease(id); l != nil && l.Namespace == namespace {
			a.Lease, a.Record, a.Status = l, v.Describe(l), v.EffectiveStatus(l, now)
			a.Record.Username = l.ExternalName()
		}
	})

	// A lease that is gone has one record in the history, until that is dropped.
	if a.Lease == nil {
		gone, err := latestOf(parts[fsm.History], namespace, id, 1)
		if err != nil {
			return nil, err
		}
		if len(gone) == 0 {
			return nil, lease.ErrLeaseNotFound
		}
		a.Record = gone[0]
	}

	// The events of a lease are in two journals. They are merged in the order of their commands, and the latest ones are kept.
	for _, of := range [...]fsm.Journal{fsm.Events, fsm.Renewals} {
		found, err := latestOf(parts[of], namespace, id, maxTimeline)
		if err != nil {
			return nil, err
		}

		// The sort is stable, so the events of one command must be in their order before it.
		slices.Reverse(found)
		a.Events = append(a.Events, found...)
	}
	slices.SortStableFunc(a.Events, func(x, y journal.Record) int { return cmp.Compare(x.Seq, y.Seq) })
	a.Events = a.Events[max(len(a.Events)-maxTimeline, 0):]

	return a, nil
}

// latestOf returns the latest records of a lease, newest first.
func latestOf(parts []journal.Part, namespace, id string, limit int) (found []journal.Record, err error) {
	for _, p := range slices.Backward(parts) {
		if !p.MayContain(id) {
			continue
		}

		begin := len(found)
		if err := p.Each(func(r journal.Record) bool {
			if r.ID == id && r.Namespace == namespace && r.Kind.IsOfLease() {
				found = append(found, r)
			}
			return true
		}); err != nil {
			return nil, err
		}

		// The parts are visited newest first, but the records of a part can only be read oldest first.
		slices.Reverse(found[begin:])
		if len(found) >= limit {
			return found[:limit], nil
		}
	}
	return found, nil
}

// historyBudget is the maximum number of parts of the journal that one call of History decodes: about 4 MiB of packed records.
const historyBudget = 64

// History returns up to limit leases that are gone, the latest first. filters has the filter for each namespace to search, by its ID.
// before is 0 for the first page, and otherwise the next of the previous page. next is 0 if there are no more. A page can be short or empty
// although there are more, because one call decodes at most historyBudget parts.
func (f *Feed) History(filters map[string]*Filter, before uint64, limit int) (found []journal.Record, next uint64, err error) {
	var parts []journal.Part
	f.state.Read(func(v *fsm.View) { parts, _ = v.Journal(fsm.History, 0) })

	// Most namespaces spell a filter alike, so a part is compared with each spelling only once.
	distinct := make(map[Filter]bool)
	for _, want := range filters {
		distinct[*want] = true
	}

	budget := historyBudget
	for _, p := range slices.Backward(parts) {
		if (before != 0 && p.First >= before) || !mayMatchAny(p, distinct) {
			continue
		}

		// Once the budget is used up, the next call begins with this part.
		if budget--; budget < 0 {
			return found, p.First + p.Records, nil
		}

		var here []journal.Record
		err := p.Each(func(r journal.Record) bool {
			if before != 0 && r.Number >= before {
				return false
			}
			if want := filters[r.Namespace]; want != nil && want.Matches(&r) {
				here = append(here, r)
			}
			return true
		})
		if err != nil {
			return nil, 0, err
		}

		// The part was read oldest first, and the result is newest first.
		for _, r := range slices.Backward(here) {
			if len(found) == limit {
				return found, found[limit-1].Number, nil
			}
			found = append(found, r)
		}
	}
	return found, 0, nil
}

// CheckHistoryAt returns an error unless the history has all leases that have gone since a time. It cannot know what it has dropped, except
// that those records were no later than the oldest one that is left.
func (f *Feed) CheckHistoryAt(at, now lease.Time) error {
	var parts []journal.Part
	var first uint64
	f.state.Read(func(v *fsm.View) { parts, first = v.Journal(fsm.History, 0) })

	oldest := now
	if len(parts) > 0 {
		first = parts[0].First
		err := parts[0].Each(func(r journal.Record) bool {
			oldest = r.Time
			return false
		})
		if err != nil {
			return err
		}
	}

	if first == 1 || oldest <= at {
		return nil
	}
	return lease.Invalidf("existed_at: the history has dropped its records before %s, so the list would be incomplete: "+
		"ask for a later time, or see the audit log", oldest.Std().Add(time.Second-1).UTC().Format(time.RFC3339))
}

func mayMatchAny(p journal.Part, filters map[Filter]bool) bool {
	for want := range filters {
		if mayMatch(p, &want) {
			return true
		}
	}
	return false
}

// mayMatch reports whether a filter may select records of a part. It is much faster than reading them.
func mayMatch(p journal.Part, want *Filter) bool {
	// The prefix is either the path above a lease or the ID of one.
	if want.Prefix != "" && !bytes.Contains(p.Data, []byte(want.Prefix+"/")) && !p.MayContain(want.Prefix) {
		return false
	}

	// A part contains its texts as they are, so a search in its bytes finds them. A name may be stored in lower case, and the empty text is
	// found in every part.
	for _, text := range []string{want.Role, want.Accessor, want.AuthRole} {
		if !bytes.Contains(p.Data, []byte(text)) && !bytes.Contains(p.Data, []byte(lease.FoldName(text))) {
			return false
		}
	}
	for name := range lease.Spellings(want.DisplayName) {
		if bytes.Contains(p.Data, []byte(name)) {
			return true
		}
	}
	return false
}
