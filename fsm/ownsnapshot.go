package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// A restore can keep the running state's leases only if the snapshot is an earlier point of that state's own history. Then a lease that is
// older than the snapshot has its mount there, one that is missing now has ended, and the present keyring has all of the snapshot's keys.

// lackingShown is the maximum number of mounts and connections that a refusal names.
const lackingShown = 20

// lastRewind returns the ID of the last restore that has replaced the leases, "" if there was none.
func (c *core) lastRewind() string {
	if c.provenance.keptLeases {
		return c.provenance.lastRewind
	}
	return c.lineage
}

// whyRewinds returns why a restore of this state, from a snapshot, cannot keep the leases of live; "" if it can. It reads only the header,
// which must not be rebased yet.
func (c *core) whyRewinds(live *core) string {
	switch {
	case live.provenance.drill:
		return "this cluster is a drill"

	// A cluster takes over the ID of a snapshot that it restores, so only the identity tells whose members have taken this one.
	case c.cluster.ID != live.cluster.ID || c.identity.Cluster != live.identity.Cluster:
		return "the snapshot was not taken by the members of this cluster"

	case c.identity.Recovery != live.identity.Recovery:
		return "the cluster was recovered from a lost majority since the snapshot"
	case c.lastRewind() != live.lastRewind():
		return "an earlier restore has rewound the cluster since the snapshot"
	case !c.precedes(live):
		return "the snapshot has changes that the cluster's disks have lost"
	case live.level < feature.KeptLeases:
		return fmt.Sprintf("the cluster's feature level is below %d", feature.KeptLeases)
	}
	return ""
}

// precedes reports whether the log that led to live has passed through this state. It has not if all members were set back to images of
// their disks from before it, which nothing else records.
func (c *core) precedes(live *core) bool {
	if c.index > live.index || c.seq > live.seq {
		return false
	}

	// Both must agree on who led at the snapshot's index, unless live no longer remembers that.
	for _, l := range slices.Backward(live.leaderships) {
		if l.Recorded <= c.index {
			return len(c.leaderships) > 0 && c.leaderships[len(c.leaderships)-1] == l
		}
	}
	return true
}

// lacks returns the name of what this state, from a snapshot, lacks to destroy the credentials that live has at an endpoint; "" if it lacks
// nothing.
func (c *core) lacks(live *core, e lease.Endpoint) string {
	m, ok := live.mounts.Get(e.MountID)
	if !ok {
		return ""
	}
	name := (&View{c: live}).NamespacePath(m.Namespace) + m.Path

	// A mount that has been moved does not count, because jobs find the leases of a mount by its path.
	if was, ok := c.mounts.Get(m.ID); !ok || was.Path != m.Path {
		return "the mount " + name
	}

	// A connection that live lacks too is no loss.
	for _, key := range e.SettingsKeys() {
		_, _, needed := live.entries.Get(m.ID, key, live.now)
		if _, _, there := c.entries.Get(m.ID, key, live.now); needed && !there {
			return "the connection " + name + key
		}
	}
	return ""
}

// checkDestroyable returns an error if live has credentials that nobody could destroy with the mounts of this state, from a snapshot.
func (c *core) checkDestroyable(live *core) *lease.Error {
	counts := map[string]int{}
	live.leases.EachEndpoint(func(e lease.Endpoint, leases int) {
		// Credentials that can only expire need nothing of their target.
		if n := leases - live.leases.StillValid(e); n > 0 {
			if name := c.lacks(live, e); name != "" {
				counts[name] += n
			}
		}
	})
	if len(counts) == 0 {
		return nil
	}

	var lacking []string
	for name, n := range counts {
		lacking = append(lacking, fmt.Sprintf("%s (leases: %d)", name, n))
	}
	slices.Sort(lacking)
	if more := len(lacking) - lackingShown; more > 0 {
		lacking = append(lacking[:lackingShown], fmt.Sprintf("and %d more", more))
	}

	return lease.Errorf(lease.Conflict, "credentials that were issued since the snapshot could never be destroyed, because it lacks %s: "+
		"revoke those leases first, or restore with -rewind and destroy the credentials by hand", strings.Join(lacking, ", "))
}

// checkCorrection returns an error if live is held after the restore of an older snapshot, which has ended leases that this state, from a
// snapshot, still has. Whoever corrects a restore of the wrong file expects those back, and the release would destroy their credentials.
func (c *core) checkCorrection(live *core) *lease.Error {
	hold := live.restoreHold
	if hold == nil || !hold.LeasesKept || c.index <= hold.SnapshotIndex || c.lineage == live.lineage {
		return nil
	}

	return lease.Errorf(lease.Conflict, "the restore that is still held has ended all leases and tokens that are newer than its snapshot, "+
		"and this one would not bring them back. To get them back, restore with -rewind: tokens that were revoked since this snapshot "+
		"then work again. To give them up, release the hold first")
}

// MayKeepLeases says whether a restore of this snapshot's state can keep the leases of current. If it has to rewind them, whyNot is the
// reason. If it could keep them but must be refused, err is.
func (s *State) MayKeepLeases(current *State) (whyNot string, err error) {
	current.mu.RLock()
	defer current.mu.RUnlock()
	s.mu.RLock()
	defer s.mu.RUnlock()

	if whyNot := s.core.whyRewinds(current.core); whyNot != "" {
		return whyNot, nil
	}

	// A nil *lease.Error must not be returned as an error, which would not be nil.
	if err := cmp.Or(s.core.checkCorrection(current.core), s.core.checkDestroyable(current.core)); err != nil {
		return "", err
	}
	return "", nil
}

// LastRewind returns the ID of the last restore that has replaced the leases by those of its snapshot, "" if there was none.
func (v *View) LastRewind() string { return v.c.lastRewind() }
