package cluster

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
)

// memberLimit is how long a node waits for a member's report.
const memberLimit = time.Second

// The roles of a Member.
const (
	RoleLeader   = "leader"
	RoleVoter    = "voter"
	RoleNonVoter = "non-voter"
)

// Member is the status of a member, by its own report if it answered, else by its last one.
type Member struct {
	ID, PeerAddr, APIAddr, Role string
	Version                     string
	Answered                    bool // it responded now
	Term, Applied, LastIndex    uint64
	Lag                         uint64        // entries that it has not applied, of the asking node's log or the longest one (see view)
	LastContact                 time.Duration // time since its contact with the leader or, if it did not answer, since its last response
	EverHeard                   bool          // LastContact is valid

	RoundTrip     time.Duration // how long the request for its report took
	ClockSkew     time.Duration // its wall clock minus that of the node that asked
	LogTimeOffset time.Duration // log time minus its wall clock

	StateDiffers bool     // its state differed from that of the others at the last comparison
	SealKeys     []string // the fingerprints of its seal keys
	Cleared      uint64   // the last change of the seal key for which it has cleared its disk
	Memory       Memory
	Health       Health       // its condition, if it answered
	Setup        health.Setup // its settings, if it answered
}

// memberStatus reports this node's status, and asks the other members for theirs.
type memberStatus struct {
	*peers
	state     *fsm.State
	clock     *logClock
	now, wall func() time.Time
	sealKeys  func() []string                  // returns the fingerprints of this node's seal keys; may be nil
	memory    func() Memory                    // Node.memory
	health    func() Health                    // Node.Health
	healthy   func() bool                      // Node.healthy
	audit     func(memberRequest) *auditReport // auditWatch.report
	stopping  atomic.Bool                      // this node is about to stop: see DeclineLeadership

	record  fsm.Node // this node's record as it should be in the state
	disks   *diskReports
	hashes  *stateHashes
	cleared *atomic.Uint64                 // the last change of the seal key for which clearDisk has finished
	pilot   *atomic.Pointer[autopilotView] // autopilot's view; nil while this node does not lead
	ready   func() bool                    // reports whether this node serves as the leader
	last    lastReports                    // what each member said when it last answered

	holdsLevel  bool // Config.HoldFeatureLevel
	split       *split
	targetCalls TargetCalls         // Config.TargetCalls; may be nil
	setup       func() health.Setup // Config.Setup; may be nil
}

// serve answers VerbMember with this node's report.
func (s *memberStatus) serve(ctx context.Context, body []byte) ([]byte, error) {
	request := s.processRequest(ctx, body)

	last, ok := s.lastContact(s.now())
	if !ok {
		last = unreachable
	}
	var keys []string
	if s.sealKeys != nil {
		keys = s.sealKeys()
	}

	report := memberReport{
		ID: s.self, PeerAddr: s.peerAddr, Version: s.record.Version, Term: s.raft.CurrentTerm(),
		Applied: s.state.Applied(), LastIndex: s.raft.LastIndex(),
		Contact: last, Wall: s.wall().UnixNano(), SealKeys: keys, Cleared: s.cleared.Load(),
		Disk: s.disks.report(), Seen: s.disks.seen.all(), State: s.hashes.own.Load(),
	}
	report.APIAddr, report.FeatureLevel = s.record.APIAddr, s.record.FeatureLevel
	report.HoldsLevel, report.OtherSide = s.holdsLevel, s.split.met()
	report.Health, report.Memory = s.health(), s.memory()
	report.Audit = s.audit(request)

	// The large parts are sent only if asked for. No caller needs both the settings and the leaderships.
	if request.CallsAfter != nil && s.targetCalls != nil {
		report.TargetCalls = s.targetCalls.Share(*request.CallsAfter)
	}
	if request.Setup && s.setup != nil {
		report.Setup = s.setup()
	} else if request.Leaderships && s.ready() {
		s.state.Read(func(v *fsm.View) { report.Leaderships = v.Leaderships() })
	}

	return json.Marshal(report)
}

// askAll returns the status of all members. It works on the leader only.
func (s *memberStatus) askAll(ctx context.Context) ([]Member, error) {
	if !s.ready() {
		return nil, errNotLeader
	}
	return s.view(ctx), nil
}

// view returns the status of all members as this node sees them.
func (s *memberStatus) view(ctx context.Context) []Member {
	ctx, cancel := context.WithTimeout(ctx, memberLimit)
	defer cancel()

	servers := s.servers()
	members := make([]Member, len(servers))
	var wg sync.WaitGroup
	for i, server := range servers {
		wg.Go(func() {
			members[i] = s.askOne(ctx, server)
		})
	}
	wg.Wait()

	// Lag is measured against this node's log or, if there is no leader, against the longest one.
	head := s.raft.LastIndex()
	for _, m := range members {
		if s.LeaderID() == "" {
			head = max(head, m.LastIndex)
		}
	}

	// An index of 0 may just mean that the member has never answered, so it gives no lag.
	for i := range members {
		if m := &members[i]; m.Applied != 0 && head > m.Applied {
			m.Lag = head - m.Applied
		}
	}
	return members
}

// askOne returns the status of one member. If it does not respond, the status is what it last reported.
func (s *memberStatus) askOne(ctx context.Context, server raft.Server) Member {
	record := recordOf(s.state, string(server.ID))
	m := Member{
		ID: string(server.ID), PeerAddr: string(server.Address), APIAddr: record.APIAddr, Version: record.Version, Role: RoleNonVoter,
	}
	m.StateDiffers = s.hashes.found()[m.ID]
	switch {
	case m.ID == s.LeaderID():
		m.Role = RoleLeader
	case server.Suffrage == raft.Voter:
		m.Role = RoleVoter
	}

	asked := s.now()
	askedWall := s.wall()
	report, err := s.fetch(ctx, server, &memberRequest{Setup: true})
	if err != nil {
		s.recall(&m)
		return m
	}
	m.RoundTrip = s.now().Sub(asked)

	m.Answered = true
	m.Version = report.Version
	m.Term = report.Term
	m.Applied = report.Applied
	m.LastIndex = report.LastIndex
	m.SealKeys = report.SealKeys
	m.Cleared = report.Cleared
	m.Memory = report.Memory
	m.Health = s.judge(server, report)
	m.Setup = report.Setup
	m.LastContact = max(report.Contact, 0)
	m.EverHeard = report.Contact >= 0

	// Assume that the member read its clock halfway through the round trip.
	if m.ID != s.self {
		m.ClockSkew = time.Unix(0, report.Wall).Sub(askedWall.Add(m.RoundTrip / 2))
	}

	// Log time is compared with this node's wall clock, and the skew converts that to the member's.
	m.LogTimeOffset = s.clock.Now().Sub(lease.At(s.wall())) - m.ClockSkew
	return m
}

// judge returns a member's health. On the leader, autopilot's finding counts too, since the member's own report is not enough: a member
// that gets no entries has no failure to report.
func (s *memberStatus) judge(server raft.Server, report memberReport) Health {
	found := report.Health
	if view := s.pilot.Load(); view != nil && view.findsUnhealthy(server.ID) {
		found.Healthy = false
	}
	return found
}

// recall fills in the status of a member that did not answer from what it last said.
func (s *memberStatus) recall(m *Member) {
	if view := s.pilot.Load(); view != nil {
		m.LastContact, m.EverHeard = view.contacts.silence(raft.ServerID(m.ID))
	}

	last, known := s.last.of(m.ID, s.now())
	if !known {
		return
	}

	m.Term, m.Applied, m.LastIndex, m.Version = last.Term, last.Applied, last.LastIndex, last.Version

	// Of autopilot's last contact and the last report, the more recent one counts.
	if !m.EverHeard || last.Ago < m.LastContact {
		m.LastContact, m.EverHeard = last.Ago, true
	}
}

// lastOf returns what the given members last said, by ID, and what this node has to say now. It forgets the reports of all other nodes.
func (s *memberStatus) lastOf(servers []raft.Server) map[string]lastReport {
	now := s.now()
	own := memberReport{
		ID: s.self, Version: s.record.Version,
		Term: s.raft.CurrentTerm(), Applied: s.state.Applied(), LastIndex: s.raft.LastIndex(), Memory: s.memory(),
	}
	s.last.add(own, now)

	present := make(map[string]bool, len(servers))
	for _, server := range servers {
		present[string(server.ID)] = true
	}
	return s.last.all(present, now)
}

// recordOf returns a member's record in the state.
func recordOf(state *fsm.State, id string) (node fsm.Node) {
	state.Read(func(v *fsm.View) { node, _ = v.Node(id) })
	return node
}

// ask asks a member, which may be this node, for its report, and waits for memberLimit at most. request may be nil.
func (s *memberStatus) ask(ctx context.Context, server raft.Server, request *memberRequest) (memberReport, error) {
	ctx, cancel := context.WithTimeout(ctx, memberLimit)
	defer cancel()
	return s.fetch(ctx, server, request)
}

// fetch asks a member, which may be this node, for its report, and waits as long as ctx allows. It remembers the report for when the member
// no longer responds.
func (s *memberStatus) fetch(ctx context.Context, server raft.Server, request *memberRequest) (report memberReport, err error) {
	if string(server.ID) == s.self {
		report, err = s.askSelf(ctx, request)
	} else {
		report, err = askMember(ctx, s.calls, addrOf(server), request)
	}
	if err != nil {
		return report, err
	}

	s.last.add(report, s.now())
	return report, nil
}

// askSelf returns the report that this node would send to another.
func (s *memberStatus) askSelf(ctx context.Context, request *memberRequest) (memberReport, error) {
	body, err := s.serve(ctx, request.encode())
	if err != nil {
		return memberReport{}, err
	}
	return decodeReport(body, s.self)
}

// askEach asks members at the same time, and returns the reports of those that answer.
func (s *memberStatus) askEach(ctx context.Context, servers []raft.Server) []memberReport {
	reports := make([]memberReport, len(servers))
	var asked sync.WaitGroup
	for i, server := range servers {
		asked.Go(func() {
			if report, err := s.ask(ctx, server, nil); err == nil {
				reports[i] = report
			}
		})
	}
	asked.Wait()
	return slices.DeleteFunc(reports, func(r memberReport) bool { return r.ID == "" })
}

// processRequest decodes a request, takes over what a leader has sent in it, and returns it. A request that cannot be decoded, or whose
// sender is known not to be a member, counts as empty.
func (s *memberStatus) processRequest(ctx context.Context, body []byte) (request memberRequest) {
	if len(body) == 0 || json.Unmarshal(body, &request) != nil {
		return memberRequest{}
	}
	if caller, known := peer.Caller(ctx); known && !s.isMember(caller) {
		return memberRequest{}
	}

	s.hashes.checkAgainst(request.State)
	s.last.merge(request.Last, s.now())
	if request.Seen != nil {
		s.disks.seen.keep(s.servers())
		s.disks.seen.add(request.Seen)
	}
	return request
}

// serveStats answers VerbStats with three big-endian 64-bit numbers: the time since the last contact with the leader, and the term and the
// index of the last entry.
func (s *memberStatus) serveStats(context.Context, []byte) ([]byte, error) {
	last, ok := s.lastContact(s.now())
	// The response has no other way to tell the leader that this node cannot be counted on. A voter that may not vote
	// yet would only weaken the majority.
	if !ok || !s.healthy() || !s.disks.admission.votes() || s.stopping.Load() {
		last = unreachable
	}

	term, err := lastTerm(s.raft)
	if err != nil {
		return nil, err
	}

	body := binary.BigEndian.AppendUint64(nil, uint64(last))
	body = binary.BigEndian.AppendUint64(body, term)
	return binary.BigEndian.AppendUint64(body, s.raft.LastIndex()), nil
}

// lastTerm returns the term that belongs to raft's last index. After a received snapshot, the log is behind until the next write.
func lastTerm(r *raft.Raft) (uint64, error) {
	stats := r.Stats()
	ofLog, logErr := strconv.ParseUint(stats["last_log_term"], 10, 64)
	ofSnapshot, snapshotErr := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(ofLog, ofSnapshot), errors.Join(logErr, snapshotErr)
}
