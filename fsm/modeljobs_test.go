package fsm_test

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

func (m *model) claim(c *command.Claim, r fsm.Result) error {
	if want := m.mayNotEnd(c.Epoch); want != "" {
		return wantErr(r, want)
	}

	granted := map[string]bool{}
	for _, l := range r.Leases {
		granted[l.ID] = true
		if l.Ending.Claim != r.Seq {
			return fmt.Errorf("%s: claim %d, want %d (S14)", l.ID, l.Ending.Claim, r.Seq)
		}
		if uint64(l.Fence) != r.Seq {
			return fmt.Errorf("%s: fence %d, want %d (S14)", l.ID, l.Fence, r.Seq)
		}
	}

	for _, id := range c.Ids {
		l := m.leases[id]
		possible := l != nil && l.kind == lease.Target && (l.dead || l.ending) && !m.mounts[l.mount].isFrozen(m.now) && !m.awaitsCreator(l)
		if possible && l.nextKnown {
			possible = l.next <= m.now
		}
		certain := possible && l.ending && l.nextKnown
		if granted[id] && !possible {
			return fmt.Errorf("%s is claimed, and must not be; model: %+v", id, l)
		}
		if !granted[id] && certain {
			return fmt.Errorf("%s is not claimed, and must be; model: %+v", id, l)
		}

		if granted[id] {
			l.ending, l.dead, l.tried = true, true, true
			m.forgetDone(l)
			l.claim, l.next, l.nextKnown = r.Seq, m.now.Add(time.Duration(c.Timeout)), true
		}
	}
	return nil
}

func (m *model) outcome(id string, claim uint64, then func(*mLease)) string {
	l := m.leases[id]
	if l == nil || claim == 0 || l.claim != claim {
		return "changed meanwhile"
	}
	then(l)
	return ""
}

func (m *model) fail(l *mLease, c *command.Fail, r fsm.Result) {
	if l.force || (r.Count > 0 && m.maybeForced(l)) {
		m.gone(l)
		return
	}
	l.attempts++
	l.claim = 0
	l.next, l.nextKnown = m.now.Add(time.Duration(c.RetryAfter)), true
	quick := 6
	if mt := m.mounts[l.mount]; mt != nil && mt.attempts != 0 {
		quick = mt.attempts
	}
	if c.Permanent || l.attempts >= quick || l.irrevocable {
		l.irrevocable = true
		l.next = m.now.Add(time.Hour)
	}
	m.settleNext(l)
}

// maybeForced reports whether a job with force that is still marking may have reached the lease.
func (m *model) maybeForced(l *mLease) bool {
	if l.maybeForce {
		return true
	}
	for _, job := range l.jobs {
		if m.jobs[job] {
			return true
		}
	}
	return false
}

func (m *model) sweep(c *command.Sweep, r fsm.Result) error {
	if want := m.mayNotEnd(c.Epoch); want != "" {
		return wantErr(r, want)
	}
	if _, marking := m.jobs[c.Job]; !marking {
		return wantErr(r, "changed meanwhile")
	}
	if err := wantErr(r, ""); err != nil || c.Job != m.tidying {
		return err
	}
	return m.tidy(c, r)
}

func (m *model) openEpoch(c *command.Epoch) string {
	if c.Term < m.epoch {
		return "newer leader"
	}
	m.epoch = c.Term
	for _, l := range m.leases {
		if l.claim != 0 {
			l.claim, l.next, l.nextKnown = 0, m.now, true
			m.settleNext(l)
		}
	}
	return ""
}

// tidy ends the leases that the last step of a tidy job has reached: active ones without a valid owner.
func (m *model) tidy(c *command.Sweep, r fsm.Result) error {
	looked, ended := 0, 0
	for _, id := range sortedNames(m.leases) {
		l := m.leases[id]
		if l.namespace != r.Job.Selector.Namespace || id <= m.tidied || id > r.Job.Cursor {
			continue
		}
		looked++
		if l.kind == lease.OfToken || l.pending || l.ending || l.irrevocable || l.seq >= c.Job || m.alive(l.owner) {
			continue
		}
		ended++
		if l.kind == lease.Plain {
			delete(m.leases, id)
			continue
		}
		// An earlier sweep may have reached the lease before. Then the time of its next attempt is not known.
		l.next, l.nextKnown = m.now, !l.dead
		l.dead, l.ending = true, true
		m.settleNext(l)
	}

	m.tidied = r.Job.Cursor
	if looked > int(c.Limit) {
		return fmt.Errorf("a step looked at %d leases, want at most %d", looked, c.Limit)
	}
	if r.Count > ended {
		return fmt.Errorf("a step of %d ended %d leases, want at most %d", c.Limit, r.Count, ended)
	}
	return nil
}

// compareJobs checks that all leases of finished prefix jobs are gone (S15), and that each prefix has at most one open job (L15).
func (m *model) compareJobs(v *fsm.View) (err error) {
	open := map[string]uint64{}
	v.Jobs(func(j *lease.Job) bool {
		if j.Selector.Kind != lease.SelectPrefix {
			return true
		}

		if j.State != lease.JobFinished {
			key := fmt.Sprint(j.Selector, j.Force)
			if other := open[key]; other != 0 && m.oneJob {
				err = fmt.Errorf("jobs %d and %d are open for %s", j.ID, other, key)
			}
			open[key] = j.ID
			return err == nil
		}

		for id, l := range m.leases {
			if l.namespace == j.Selector.Namespace && below(j.Selector.Value, id) && l.seq < j.Covers() {
				err = fmt.Errorf("job %+v is finished and %s is there", *j, id)
			}
		}
		return err == nil
	})
	return err
}
