package fsm

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// The checks here ask the tables what a scan of all leases says they must answer. CheckRows finds what they keep besides.

func (c *core) checkLeases(fail *failures) {
	var claimed []string
	var irrevocable, listed []*lease.Lease
	for _, l := range c.allLeases() {
		if r := c.leases.Get(l.ID); r == nil || r.Lease != l {
			fail.add("%s is not found by its ID", l.ID)
		}
		if l.Ending != nil && l.Ending.Claim != 0 {
			claimed = append(claimed, l.ID)
		}
		if l.Status == lease.Irrevocable {
			irrevocable = append(irrevocable, l)
		}

		if (l.Status >= lease.Revoking) != (l.Ending != nil) {
			fail.add("%s of kind %v is %s with ending %v", l.ID, l.Kind, l.Status, l.Ending)
		}
		if l.Kind == lease.Plain && l.Status != lease.Active {
			fail.add("the plain lease %s is %s, want it active", l.ID, l.Status)
		}
		if uint64(l.Fence) < l.Seq {
			fail.add("%s: fence %d, want at least its seq %d", l.ID, l.Fence, l.Seq)
		}
		if l.Seq > c.seq {
			fail.add("%s: seq %d, want at most the state's %d", l.ID, l.Seq, c.seq)
		}
		if uint64(l.Fence) > c.seq {
			fail.add("%s: fence %d, want at most the state's seq %d", l.ID, l.Fence, c.seq)
		}
		if path := c.leases.RolePath(l.MountID, l.Role); l.Role != "" && !lease.Within(l.ID, path) {
			fail.add("%s is not below %q, the path of its role", l.ID, path)
		}
	}

	slices.SortFunc(irrevocable, func(a, b *lease.Lease) int {
		return cmp.Or(cmp.Compare(a.ExpireTime, b.ExpireTime), cmp.Compare(a.ID, b.ID))
	})
	if listed = slices.Collect(c.leases.Irrevocable); !slices.Equal(listed, irrevocable) {
		fail.add("%d leases are listed as irrevocable, want %d in order", len(listed), len(irrevocable))
	}

	slices.Sort(claimed)
	if !slices.Equal(c.leases.Claimed(), claimed) {
		fail.add("claimed: got %v, want %v", c.leases.Claimed(), claimed)
	}

	*fail = append(*fail, c.leases.Check(c.mounts.Thawed, func(id string) bool {
		_, ok := c.mounts.Namespace(id)
		return ok
	}))
}

// tallies counts leases by a key.
type tallies[K comparable] map[K]Tally

func (ts tallies[K]) add(key K, l *lease.Lease) {
	t := ts[key]
	t[l.Status]++
	ts[key] = t
}

func (ts tallies[K]) compare(fail *failures, what string, got func(K) Tally) {
	for key, want := range ts {
		if got(key) != want {
			fail.add("%s %v has %v leases, want %v", what, key, got(key), want)
		}
	}
}

func (c *core) checkCounts(fail *failures) {
	all, ofMount, ofOwner, ofRole := tallies[string]{"": {}}, tallies[string]{}, tallies[string]{}, tallies[[2]string]{}
	ofEndpoint, inUse := tallies[lease.Endpoint]{}, map[string]int{}
	oldest, ends := map[string]lease.Time{}, map[lease.Time]int{}
	for _, l := range c.allLeases() {
		all.add("", l)
		ofMount.add(l.MountID, l)
		if l.Role != "" {
			ofRole.add([2]string{l.MountID, l.Role}, l)
		}
		if l.Kind == lease.Target {
			ofEndpoint.add(l.Endpoint(), l)
		}
		if l.Kind != lease.OfToken {
			ofOwner.add(l.Owner, l)
		}
		oldest[l.MountID] = min(cmp.Or(oldest[l.MountID], l.IssueTime), l.IssueTime)
		hour := lease.Time(time.Hour)
		if l.Status == lease.Active && l.ExpireTime != 0 {
			ends[max(l.ExpireTime.Add(time.Hour/2)/hour*hour, 1)]++
		}
	}

	all.compare(fail, "the cluster", func(string) Tally { return c.leases.Counts() })
	ofMount.compare(fail, "mount", c.leases.MountCounts)
	ofEndpoint.compare(fail, "endpoint", c.leases.EndpointCounts)
	for e := range ofEndpoint {
		inUse[e.MountID]++
	}
	for id := range ofMount {
		if got := c.leases.EndpointsInUse(id); got != inUse[id] {
			fail.add("mount %s has leases at %d endpoints, want %d", id, got, inUse[id])
		}
	}
	ofOwner.compare(fail, "owner", c.leases.OwnerCounts)
	ofRole.compare(fail, "role", func(key [2]string) Tally { return c.leases.RoleCounts(key[0], key[1]) })

	for id, issued := range oldest {
		if got := c.leases.OldestIssue(id); got != issued-issued%lease.Time(time.Minute) {
			fail.add("the oldest lease of mount %s is of %s, want the minute of %s", id, got, issued)
		}
	}

	got := map[lease.Time]int{}
	c.leases.ExpiriesByHour(func(hour lease.Time, n int) { got[hour] = n })
	if !maps.Equal(got, ends) {
		fail.add("leases by their ends: got %v, want %v", got, ends)
	}
}

// byIssue returns the records of all leases, oldest first.
func (c *core) byIssue() (all []*leases.Record) {
	for _, l := range c.allLeases() {
		all = append(all, c.leases.Get(l.ID))
	}
	slices.SortFunc(all, func(a, b *leases.Record) int { return cmp.Compare(a.Lease.Seq, b.Lease.Seq) })
	return all
}

func (c *core) checkOwners(fail *failures) {
	want := map[string][]*leases.Record{}
	for _, r := range c.byIssue() {
		if l := r.Lease; l.Kind != lease.OfToken && l.Ending == nil {
			want[l.Owner] = append(want[l.Owner], r)
		}
	}
	for owner, list := range want {
		var got []*leases.Record
		r, count := c.leases.Secrets(owner)
		for ; r != nil; r = r.NextSecret() {
			got = append(got, r)
		}
		if count != len(got) {
			fail.add("owner %s: the count is %d, but the list has %d leases", owner, count, len(got))
		}
		if !slices.Equal(got, list) {
			fail.add("owner %s: list of %d, want %d in order of seq", owner, len(got), len(list))
		}
		if c.tokens.Get(owner) == nil {
			fail.add("%s lives and its token is gone", list[0].Lease.ID)
		}
	}
}

// checkSeries compares the leases of some principals, or of all if of is nil, in both directions.
func (c *core) checkSeries(fail *failures, of []*leases.Principal, want []*leases.Record) {
	for _, back := range []bool{false, true} {
		got := slices.Collect(func(yield func(*leases.Record) bool) { c.leases.ByIssue(of, 0, back, yield) })
		if back {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) {
			fail.add("a series has %d leases (backwards: %t), want %d in order of seq", len(got), back, len(want))
		}
	}
}

func (c *core) checkPrincipals(fail *failures) {
	all, by := c.byIssue(), map[*leases.Principal][]*leases.Record{}
	c.checkSeries(fail, nil, all)
	logins, names := tallies[[4]string]{}, tallies[[4]string]{}
	for _, r := range all {
		l, p := r.Lease, r.Principal()
		if who := c.requester(l); l.Ending == nil && (who.Login != p.Login || who.DisplayName != p.Requester().DisplayName) {
			fail.add("%s is listed with %q of %v, want %v", l.ID, p.Requester().DisplayName, p.Login, who)
		}

		// From this level on, commands select by all of a principal's names.
		listed, who := p.Requester(), c.requester(l)
		who.Accessor, who.Orphan = "", false
		if isRecorded := l.Ending == nil || l.Ending.Requester != nil; c.level >= feature.Holders && isRecorded && listed != who {
			fail.add("%s is listed with %+v, want %+v", l.ID, listed, who)
		}

		by[p] = append(by[p], r)
		holder := listed.Holder()
		logins.add([4]string{l.Namespace, p.Auth, p.Role, listed.LoginNamespace}, l)
		names.add([4]string{l.Namespace, holder.Name, holder.Auth, holder.Namespace}, l)
	}

	for p, want := range by {
		c.checkSeries(fail, []*leases.Principal{p}, want)
		found := slices.Collect(func(yield func(*leases.Principal) bool) {
			c.leases.Principals(want[0].Lease.Namespace, p.Requester().DisplayName, p.Login, yield)
		})
		if !slices.Contains(found, p) {
			fail.add("%q of %v is not found", p.Requester().DisplayName, p.Login)
		}
		if p.Len() != len(want) {
			fail.add("%q of %v has %d leases, want %d", p.Requester().DisplayName, p.Login, p.Len(), len(want))
		}
	}

	gotLogins, gotNames := tallies[[4]string]{}, tallies[[4]string]{}
	c.leases.Logins(func(ns string, login lease.Holder, n Tally) {
		gotLogins[[4]string{ns, login.Auth, login.Role, login.Namespace}] = n
	})
	for _, ns := range append(c.mounts.Namespaces(), &Namespace{}) {
		largest, _ := c.leases.LargestNames(ns.ID, len(all)+1)
		for _, n := range largest {
			gotNames[[4]string{ns.ID, n.Holder.Name, n.Holder.Auth, n.Holder.Namespace}] = n.Tally
		}
		for p := range func(yield func(*leases.Principal) bool) { c.leases.Principals(ns.ID, "", lease.Login{}, yield) } {
			if by[p] == nil {
				fail.add("%q of %v is kept without leases", p.Requester().DisplayName, p.Login)
			}
		}
	}

	if !maps.Equal(gotLogins, logins) {
		fail.add("leases by login: got %v, want %v", gotLogins, logins)
	}
	if !maps.Equal(gotNames, names) {
		fail.add("leases by name: got %v, want %v", gotNames, names)
	}
}

// checkJobs compares the indexes of jobs with the jobs.
func (c *core) checkJobs(fail *failures) {
	var open, sweeping, paused []*lease.Job
	ofPrefix, finished, tidy := map[[2]string][]uint64{}, 0, uint64(0)
	for _, j := range slices.Backward(slices.Collect(c.jobs.Descend)) {
		if j.State == lease.JobFinished {
			finished++
			if j.Left() != 0 {
				fail.add("job %d is finished with %d leases left", j.ID, j.Left())
			}
			if j.Finished == 0 {
				fail.add("job %d is finished, but has no time for that: %+v", j.ID, j)
			}
			if len(j.Successors) > 0 {
				fail.add("job %d is finished, but waits for %v", j.ID, j.Successors)
			}
			continue
		}

		open = append(open, j)
		if j.Paused {
			paused = append(paused, j)
		}
		if j.State == lease.JobSweeping {
			sweeping = append(sweeping, j)
			if j.Selector.Kind == lease.SelectOwnerless {
				tidy = j.ID
			}
		}

		key := [2]string{j.Selector.Namespace, j.Selector.Value}
		if j.Selector.Kind == lease.SelectPrefix {
			ofPrefix[key] = append(ofPrefix[key], j.ID)
		}
		for _, id := range j.Successors {
			if successor := c.jobs.Get(id); successor == nil || successor.State == lease.JobFinished {
				fail.add("job %d waits for %d, which has finished", j.ID, id)
			}
		}
	}

	_, _, kept := c.jobs.Counts()
	if !slices.Equal(slices.Collect(c.jobs.Open), open) {
		fail.add("the %d open jobs are listed otherwise", len(open))
	}
	if !slices.Equal(slices.Collect(c.jobs.Sweeping), sweeping) {
		fail.add("the %d sweeping jobs are listed otherwise", len(sweeping))
	}
	if !slices.Equal(slices.Collect(c.jobs.Paused), paused) {
		fail.add("the %d paused jobs are listed otherwise", len(paused))
	}
	if kept != finished {
		fail.add("%d finished jobs are counted, want %d", kept, finished)
	}
	if kept > jobs.KeepFinishedJobs {
		fail.add("%d finished jobs are kept, want at most %d", kept, jobs.KeepFinishedJobs)
	}

	if got := c.jobs.NewestTidy(); got != tidy {
		fail.add("the newest tidy job is %d, want %d", got, tidy)
	}
	for key, want := range ofPrefix {
		if got := c.jobs.OfPrefix(key[0], key[1]); !slices.Equal(got, want) {
			fail.add("open jobs of %q: got %v, want %v", key, got, want)
		}
	}
}

// checkLeasesOfJobs recounts the leases that each job has found and not ended.
func (c *core) checkLeasesOfJobs(fail *failures) {
	counted := map[uint64][]*lease.Lease{}
	for _, l := range c.allLeases() {
		if e := l.Ending; e != nil && e.Job != 0 {
			for _, id := range append([]uint64{e.Job}, e.OtherJobs...) {
				counted[id] = append(counted[id], l)
			}
		}
	}

	for j := range c.jobs.Descend {
		failed, want := 0, []string(nil)
		for _, l := range counted[j.ID] {
			failed += min(l.Ending.Attempts, 1)
			if !jobs.FindsAgain(j.Selector, l) || jobs.IsSuspended(l) {
				want = append(want, l.ID)
			}
		}
		if j.Left() != len(counted[j.ID]) {
			fail.add("job %d: %d left, want %d", j.ID, j.Left(), len(counted[j.ID]))
		}
		if j.Failed != failed {
			fail.add("job %d: %d failed, want %d", j.ID, j.Failed, failed)
		}

		got := slices.Collect(func(yield func(string) bool) { c.jobs.EachUnmatched(j.ID, "", yield) })
		slices.Sort(want)
		if !slices.Equal(got, want) {
			fail.add("job %d has the unmatched leases %v, want %v", j.ID, got, want)
		}
		if c.jobs.HasSuspended(j.ID) != slices.ContainsFunc(counted[j.ID], jobs.IsSuspended) {
			fail.add("job %d: HasSuspended = %v, want the opposite", j.ID, c.jobs.HasSuspended(j.ID))
		}
		delete(counted, j.ID)
	}

	if len(counted) != 0 {
		fail.add("leases are counted by jobs that are gone: %v", counted)
	}
}
