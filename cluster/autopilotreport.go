package cluster

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Autopilot's default settings.
const (
	// defaultLastContact is how long a healthy member may be without contact to the leader.
	defaultLastContact = 2 * time.Second
	// defaultTrailingLogs is how many entries a healthy member may be behind. Each entry is a batch of commands.
	defaultTrailingLogs = 250
	// defaultDeadContact is how long a member must be silent before it is removed, if dead servers are cleaned up.
	defaultDeadContact = 24 * time.Hour
	// defaultMinQuorum is how many voters must be healthy before a dead one is removed.
	defaultMinQuorum = 3
)

// AutopilotState is what autopilot knows about the members.
type AutopilotState struct {
	Healthy          bool              // all members are healthy
	FailureTolerance int               // number of voters that may fail
	Leader           string            // the leader's ID
	Servers          []AutopilotServer // sorted by ID
}

// AutopilotServer is what autopilot knows about one member.
type AutopilotServer struct {
	ID, Address, NodeStatus, NodeType, Role, Version string
	Healthy                                          bool
	StableSince                                      time.Time     // when Healthy last changed
	LastContact                                      time.Duration // time since its last contact; negative if it never answered this leader
	LastTerm, LastIndex                              uint64        // the term and index of its last entry; 0 if it did not answer
}

// contacts records when each member last answered this leader. For a member that never did, the time counts from the moment when this
// leader first knew of it. Otherwise a new leader would declare members dead at once, and any leader a member that has just joined.
type contacts struct {
	now func() time.Time

	mu   sync.Mutex                // guards last
	last map[raft.ServerID]contact // by member ID
}

// contact is what the leader knows from a member's last response.
type contact struct {
	at       time.Time // when it last answered or, if it never did, when this leader first knew of it
	answered bool      // it has answered this leader at least once

	stored     uint64    // the last index of its log
	behind     bool      // the leader's log was longer
	stuckSince time.Time // since when it has been behind without storing an entry
}

func newContacts(now func() time.Time) *contacts {
	return &contacts{now: now, last: make(map[raft.ServerID]contact)}
}

// expect starts the time for new members, and forgets those that were removed.
func (c *contacts) expect(servers []raft.Server) {
	c.mu.Lock()
	defer c.mu.Unlock()

	next := make(map[raft.ServerID]contact, len(servers))
	for _, s := range servers {
		last, known := c.last[s.ID]
		if !known {
			last.at = c.now()
		}
		next[s.ID] = last
	}
	c.last = next
}

// answered records that a member's log ends at stored while the leader's ends at head. It returns how long the member has lacked
// entries without storing any.
func (c *contacts) answered(id raft.ServerID, stored, head uint64) (stuck time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// Only expect adds members, so that a late response does not bring back one that was removed.
	last, known := c.last[id]
	if !known {
		return 0
	}

	last.at, last.answered = c.now(), true

	// The member is not stuck if it had everything at its last response, or has stored something since.
	if !last.behind || stored != last.stored {
		last.stuckSince = last.at
	}

	last.stored, last.behind = stored, stored < head
	c.last[id] = last
	return last.at.Sub(last.stuckSince)
}

// silence returns how long a member has not answered, and whether it ever did. It is zero for a member that is not known yet.
func (c *contacts) silence(id raft.ServerID) (silent time.Duration, answered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	last, known := c.last[id]
	if !known {
		return 0, false
	}
	return c.now().Sub(last.at), last.answered
}
