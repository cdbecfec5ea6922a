package fsm

import (
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/hashindex"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/tokens"
	"github.com/leasehold/leasehold/internal/lease"
)

// drainLimit is the maximum number of due-index entries that are moved per log entry.
var drainLimit = 1024

// Apply executes one committed entry and returns a Result per command, in order. An error means that the node must stop: it is
// too old for the entry, or its state is not the cluster's, so continuing would make its state diverge (S19). Malformed bytes,
// which no version writes, are a no-op that every node counts in the same way.
func (s *State) Apply(index uint64, entry []byte) ([]Result, error) {
	now, cmds, err := decodeEntry(entry)
	if err != nil && !errors.Is(err, errMalformed) {
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	malformed := err != nil
	s.unpackAhead(index, now, cmds)

	s.mu.Lock()
	c := s.core
	if err := c.checkLineage(cmds); err != nil {
		s.mu.Unlock()
		return nil, fmt.Errorf("entry %d: %w", index, err)
	}
	c.index = max(c.index, index)
	epoch := c.epoch
	var results []Result
	if malformed {
		c.malformed++
		results = []Result{{Err: lease.Errorf(lease.Internal, "malformed log entry"), Index: index, Now: c.now}}
	} else {
		c.locks.Advance(c.now, now)
		c.now = max(c.now, now, 1) // never zero, since zero means "never"
		results = make([]Result, len(cmds))
		c.prefetchRenewals(cmds)
		for i := range cmds {
			c.seq++
			c.execute(&cmds[i], &results[i])
			c = s.core // a restore may have replaced it
			results[i].Index, results[i].Seq, results[i].Now = index, c.seq, c.now
			c.settleLocks()
			c.keys.Forget(c.now)
			c.entries.Forget(c.now)
			c.noteClear()
			c.journals.trim(c.now)
		}
		c.leases.Drain(c.now, drainLimit)
	}
	s.mu.Unlock()
	s.calls.record(cmds, results)
	if c.epoch != epoch {
		s.calls.begin(c.epoch)
	}
	s.reached(index)
	return results, nil
}

// execute applies one command. A step that comes after its term is refused, because its call may have been continued without it (S25).
func (c *core) execute(d *decoded, r *Result) {
	switch {
	case d.cmd == nil:
		c.malformed++
		r.Err = lease.Errorf(lease.Internal, "malformed command")
	case d.step.Call != 0 && d.step.Term != c.epoch:
		r.Err = lease.ErrNotLeader
	default:
		d.apply(c, r, d.cmd)
	}
}

// prefetchRenewals prepares for the renewals among the commands of an entry.
func (c *core) prefetchRenewals(cmds []decoded) {
	for some := range slices.Chunk(cmds, leases.PrefetchStep) {
		ids := make([]string, 0, hashindex.MaxCandidates)
		for _, d := range some {
			if m, ok := d.cmd.(*command.Renew); ok {
				ids = append(ids, m.Id)
			}
		}
		c.leases.PrefetchChanges(ids)
	}
}

func (c *core) applyInit(r *Result, m *command.Init) {
	if c.cluster.Initialized {
		r.Err = lease.ErrInitialized
		return
	}
	if root := tokens.FromRecord(m.Root); m.ClusterId == "" || !root.Root() || !nameable(root) || root.Parent != "" {
		r.Err = lease.Errorf(lease.Invalid, "a cluster needs an ID and a root token")
		return
	}
	c.applyEnableMount(r, m.TokenMount)
	if r.Err != nil {
		return
	}
	if c.identity.Cluster != "" { // two leaders proposed Init at the same time
		m.ClusterId = c.identity.Cluster
	}
	c.cluster = Cluster{ID: m.ClusterId, Name: m.ClusterName, Created: c.now, Keyring: m.Keyring,
		TokenMountID: m.TokenMount.Id, Initialized: true}
	c.applyCreateToken(r, &command.CreateToken{Token: m.Root, NeverExpires: true})
}

// applyEpoch begins a leadership. The attempts that the last leader claimed may be half done or not begun, so their leases are
// due again at once. A new claim has a higher fencing index than the old one.
func (c *core) applyEpoch(r *Result, m *command.Epoch) {
	if m.Term < c.epoch {
		r.Err = lease.ErrStaleEpoch
		return
	}
	c.epoch, c.staged = m.Term, staged{}
	c.handOverWaiters()
	for _, id := range c.leases.Claimed() {
		rec := c.leases.Get(id)
		l, e := *rec.Lease, *rec.Lease.Ending
		e.Claim, e.NextAttempt = 0, c.now
		l.Ending = &e
		c.replace(rec, &l)
	}
}
