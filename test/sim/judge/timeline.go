package judge

import (
	"slices"
	"sort"
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
)

// sampleInterval is the longest time between two looks at an account that does not change.
const sampleInterval = 500 * time.Millisecond

// accountAt identifies an account at one node of a target.
type accountAt struct{ node, name string }

// timeline is the changes of one account at one node, oldest first.
type timeline []target.Change

// since converts a time of the ledger to the time since the start of the run.
func (j *judge) since(t time.Time) Time { return t.Sub(j.Start) }

// until returns the changes of an account up to and including a time.
func (j *judge) until(node, name string, t Time) timeline {
	all := j.timelines[accountAt{node, name}]
	return all[:sort.Search(len(all), func(i int) bool { return j.since(all[i].At) > t })]
}

// state returns an account as it was at a time.
func (j *judge) state(node, name string, t Time) target.Change {
	if past := j.until(node, name, t); len(past) > 0 {
		return past[len(past)-1]
	}
	return target.Change{Gone: true}
}

// works reports whether a password logs in to an account at a node at a time.
func (j *judge) works(node, name, hash string, t Time) bool {
	return j.state(node, name, t).Accepts(hash, j.Start.Add(t))
}

// usable reports whether a password logs in, or its account has sessions.
func (j *judge) usable(node, name, hash string, t Time) bool {
	return j.works(node, name, hash, t) || j.state(node, name, t).Sessions > 0
}

// turn returns the last change up to t that gave an account this password or took it away, and false if the account never had it.
func (j *judge) turn(node, name, hash string, t Time) (target.Change, bool) {
	past := j.until(node, name, t)
	for i := len(past) - 1; i >= 0; i-- {
		if had := i > 0 && slices.Contains(past[i-1].Secrets, hash); had != slices.Contains(past[i].Secrets, hash) {
			return past[i], true
		}
	}
	return target.Change{}, false
}

// byLeasehold reports whether a change was made by a call over the network. Only Leasehold makes such calls.
func byLeasehold(c target.Change) bool { return c.By.From != "" }

// running returns the nodes of a mount's target that ran at a time.
func (j *judge) running(m *Mount, t Time) []string {
	return slices.DeleteFunc(slices.Clone(m.Nodes), func(node string) bool {
		return slices.ContainsFunc(j.Outages, func(o target.Outage) bool {
			return o.Node == node && j.since(o.From) <= t && (o.Until.IsZero() || t < j.since(o.Until))
		})
	})
}

// samples returns the times at which accounts are judged, sorted: from, each change of one of them, and every sampleInterval. They end
// before until, and before the end of the run.
func (j *judge) samples(m *Mount, from, until Time, names ...string) (times []Time) {
	until = min(until, j.End)
	for t := from; t < until; t += sampleInterval {
		times = append(times, t)
	}

	for _, node := range m.Nodes {
		for _, name := range names {
			for _, c := range j.timelines[accountAt{node, name}] {
				if t := j.since(c.At); from <= t && t < until {
					times = append(times, t)
				}
			}
		}
	}

	slices.Sort(times)
	return slices.Compact(times)
}

// suspended reports whether a hold or a freeze may have kept Leasehold from working at a mount shortly before a time.
func (j *judge) suspended(m *Mount, t Time) bool {
	return j.maybeOn(HoldKey, t-promptly, t) || j.maybeOn(FrozenKey(m.Name), t-promptly, t)
}

// calm reports whether Leasehold has had the time and the means to bring a mount's target into the promised state.
func (j *judge) calm(m *Mount, t Time) bool {
	return !j.troubled(m, t, t) && !j.suspended(m, t)
}

// canPutBack reports whether Leasehold has had the time and the means to put back what a node lacks. Unlike calm it ignores freezes,
// because such repairs go on in them.
func (j *judge) canPutBack(m *Mount, node string, t Time) bool {
	return !j.delayedAt(m, node, roundPause, t) && !j.maybeOn(HoldKey, t-promptly, t)
}

// did reports whether an action on a mount's role may have taken effect between from and until.
func (j *judge) did(a Action, m *Mount, role string, from, until Time) bool {
	return slices.ContainsFunc(j.Events, func(e Event) bool {
		return e.concerns(a, m, role) && e.Outcome != Refused && e.Sent <= until && from <= e.Settled
	})
}

// concerns reports whether the event is this action on a mount's role. A nil mount matches only events without one.
func (e Event) concerns(a Action, m *Mount, role string) bool {
	return e.Action == a && (e.Mount == "" || (m != nil && e.Mount == m.Name)) && (e.Role == "" || e.Role == role)
}

// mayBeLost reports whether a rewind may have undone a call by a time, because its snapshot may have been saved before the call ended.
func (j *judge) mayBeLost(c Call, t Time) bool {
	return slices.ContainsFunc(j.rewound(c.Sent, t), func(r Restore) bool { return r.Snapshot.Sent < c.Got })
}

// sessionCuts returns the times between from and until at which Leasehold ended sessions of an account while this password still worked.
func (j *judge) sessionCuts(node, name, hash string, from, until Time) (times []Time) {
	past := j.until(node, name, until-1)
	for i := 1; i < len(past); i++ {
		c, t := past[i], j.since(past[i].At)
		if t > from && byLeasehold(c) && c.Sessions < past[i-1].Sessions && c.Accepts(hash, c.At) {
			times = append(times, t)
		}
	}
	return times
}
