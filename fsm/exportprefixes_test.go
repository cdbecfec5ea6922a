package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// counted is a lease with the status that stats must count it by.
type counted struct {
	*lease.Lease
	status lease.Status
}

// naively returns all leases of a namespace, in order, with their statuses at the beginning of now's second.
func (v *View) naively(namespace string, now lease.Time) (all []counted) {
	second := now - now%lease.Time(time.Second)
	v.c.leases.Ascend(namespace, "", func(l *lease.Lease) bool {
		if l.Namespace == namespace {
			all = append(all, counted{l, v.c.naiveStatus(l, second)})
		}
		return l.Namespace == namespace
	})
	return all
}

// NaiveStats computes the result of Stats by looking at every lease whose ID begins with the prefix.
func (v *View) NaiveStats(namespace, prefix string, now lease.Time, after string, limit int) Stats {
	return pageOf(naiveStats(v.naively(namespace, now), prefix, now), after, limit)
}

// naiveStats returns the stats of a prefix with all its children.
func naiveStats(leases []counted, prefix string, now lease.Time) Stats {
	second := now - now%lease.Time(time.Second)
	prefix = strings.TrimSuffix(prefix, "/")
	out := Stats{Expiring: make([]int, len(ExpirySpans)+1), Children: []ChildStats{}}
	children := map[string]*ChildStats{}

	first, _ := slices.BinarySearchFunc(leases, prefix, func(l counted, id string) int { return strings.Compare(l.ID, id) })
	for _, l := range leases[first:] {
		rest, begins := strings.CutPrefix(l.ID, prefix)
		if !begins {
			break
		}
		below := prefix == ""
		if !below {
			rest, below = strings.CutPrefix(rest, "/")
		}
		if !below && l.ID != prefix {
			continue
		}

		l.addTo(&out.PathStats)
		at := l.ExpireTime.Sub(second)
		if l.ExpireTime != 0 && l.status == lease.Active {
			span := 0
			for span < len(ExpirySpans) && at > ExpirySpans[span] {
				span++
			}
			out.Expiring[span]++
		}

		if name, _, more := strings.Cut(rest, "/"); below && more {
			if children[name] == nil {
				children[name] = &ChildStats{Key: name + "/"}
			}
			l.addTo(&children[name].PathStats)
		}
	}

	for _, child := range children {
		out.Children = append(out.Children, *child)
	}
	slices.SortFunc(out.Children, func(a, b ChildStats) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// pageOf returns stats with the children after a key, at most limit of them.
func pageOf(s Stats, after string, limit int) Stats {
	first := len(s.Children)
	for i, child := range s.Children {
		if child.Key > after {
			first = i
			break
		}
	}
	s.Children = s.Children[first:]
	if len(s.Children) > limit {
		s.Children, s.More = s.Children[:limit], true
	}
	return s
}

func (l counted) addTo(to *PathStats) {
	to.Tally[l.status]++
	if l.status == lease.Active && l.ExpireTime != 0 {
		end := (l.ExpireTime + lease.Time(time.Second) - 1) / lease.Time(time.Second) * lease.Time(time.Second)
		if to.Next == 0 || end < to.Next {
			to.Next = end
		}
	}
}

// naiveStatus returns the effective status, but ignores revoked tokens and revoked searches.
func (c *core) naiveStatus(l *lease.Lease, now lease.Time) lease.Status {
	if l.Ending != nil {
		return l.Status
	}
	dead := l.Expired(now) || c.mounts.Closing(l.Namespace) != nil
	if m, ok := c.mounts.Get(l.MountID); ok && m.Tainted > l.Seq {
		dead = true
	}
	c.jobs.Descend(func(j *lease.Job) bool {
		sel := j.Selector
		if j.State == lease.JobSweeping && sel.Kind == lease.SelectPrefix && sel.Namespace == l.Namespace && j.Covers() > l.Seq &&
			(sel.Value == "" || l.ID == sel.Value || strings.HasPrefix(l.ID, sel.Value+"/")) {
			dead = true
		}
		return true
	})
	if dead {
		return lease.Revoking
	}
	return l.Status
}

// paths returns all paths of a namespace's leases, the IDs of the leases, and some paths without leases.
func (v *View) paths(namespace string) []string {
	paths := []string{"", "nothing", "d", "db/cred"}
	v.Ascend(namespace, "", func(l *lease.Lease) bool {
		for i := range l.ID {
			if l.ID[i] == '/' {
				paths = append(paths, l.ID[:i])
			}
		}
		paths = append(paths, l.ID, l.ID+"/x")
		return true
	})
	slices.Sort(paths)
	return slices.Compact(paths)
}

// CheckStats compares the stats of every path with those of a scan, at now and later.
func (v *View) CheckStats() error {
	var errs []error
	within := 0
	for _, ns := range append(v.Namespaces(), v.Namespace("")) {
		leases := map[lease.Time][]counted{} // by the time of their statuses
		at := func(now lease.Time) []counted {
			if leases[now] == nil {
				leases[now] = v.naively(ns.ID, now)
			}
			return leases[now]
		}

		for i, n := range naiveStats(at(v.c.now), "", v.c.now).Expiring {
			if i < len(ExpirySpans) && ExpirySpans[i] <= time.Hour {
				within += n
			}
		}

		compare := func(path string, now lease.Time, after string, limit int, all Stats) {
			if got, want := v.Stats(ns.ID, path, now, after, limit), pageOf(all, after, limit); !equalStats(got, want) {
				errs = append(errs, fmt.Errorf("stats of %q in %q after %q:\n got %+v\nwant %+v", path, ns.ID, after, got, want))
			}
		}
		for i, path := range v.paths(ns.ID) {
			all := naiveStats(at(v.c.now), path, v.c.now)
			compare(path, v.c.now, "", 1000, all)
			compare(path, v.c.now, "d", 1, all)
			for _, later := range []time.Duration{1500 * time.Millisecond, time.Hour} {
				if i%3 > 0 {
					now := v.c.now.Add(later * time.Duration(i%3))
					compare(path, now, "", 1000, naiveStats(at(now), path, now))
				}
			}
		}
	}

	if got := v.EndingWithin(v.c.now, time.Hour); got != within {
		errs = append(errs, fmt.Errorf("%d leases end within an hour, want %d", got, within))
	}
	return errors.Join(errs...)
}

// equalStats is reflect.DeepEqual for stats, in a fraction of the time.
func equalStats(a, b Stats) bool {
	return a.PathStats == b.PathStats && a.More == b.More && slices.Equal(a.Expiring, b.Expiring) && slices.Equal(a.Children, b.Children) &&
		(a.Children == nil) == (b.Children == nil)
}

// checkPrefixes compares all stats. It also checks that only revoked tokens and searches make the effective status differ.
func (c *core) checkPrefixes() error {
	v := &View{c}
	errs := []error{v.CheckStats()}
	fail := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	bySearch := func(l *lease.Lease) bool {
		return slices.ContainsFunc(slices.Collect(c.jobs.Sweeping), func(j *lease.Job) bool {
			k := j.Selector.CriteriaIn(l.Namespace)
			return k != nil && j.Covers() > l.Seq && c.matches(l, k)
		})
	}
	for _, r := range c.byIssue() {
		effective, counted := c.effectiveStatus(r.Lease, c.now), c.naiveStatus(r.Lease, c.now)
		if t := c.tokens.Get(r.Lease.Owner); effective != counted && !bySearch(r.Lease) &&
			(effective != lease.Revoking || t == nil || c.tokenAlive(t, c.now)) {
			fail("%s is %s and is counted as %s", r.Lease.ID, effective, counted)
		}
	}
	return errors.Join(errs...)
}
