package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
)

const (
	// unreachable is the last contact that stands for a member which did not answer, or cannot be counted on. Autopilot never finds a
	// member with a negative last contact healthy.
	unreachable = -1
	// firstCheckLimit is how long members have to answer in the first check of a leadership. Autopilot discards that check if it takes
	// a second, as it would whenever the former leader is frozen or cut off.
	firstCheckLimit = 700 * time.Millisecond
)

// autopilotDuty is the leader's duty to promote members to voters, and to remove dead ones.
type autopilotDuty struct {
	*peers
	state         *fsm.State
	stabilization time.Duration // the default for how long a new node must be healthy before it votes
	stallLimit    time.Duration // how long a healthy member may lack entries without storing any
	now           func() time.Time
	awake         func() time.Time // reads the clock that stands still while the process is paused
	ready         func() bool      // reports whether this node serves as the leader
	change        *serial          // serializes changes of the membership
	// remove removes a member, unless check, which it calls under the lock on changes, returns an error.
	remove       func(ctx context.Context, id string, check func() error) error
	stats        func(context.Context, []byte) ([]byte, error) // responds to VerbStats for this node
	log          *slog.Logger
	autopilotLog hclog.Logger

	view *atomic.Pointer[autopilotView] // the view of the present leadership; nil while this duty does not run
}

// run is the leader's duty to turn non-voters into voters once they have been healthy, up to date and in contact for long enough.
// Until then they do not count for the majority, so that it never depends on a node without data.
func (a *autopilotDuty) run(ctx context.Context) error {
	// Autopilot checks the members several times within the default stabilization time, and at least every two seconds.
	pace := min(a.stabilization/5, 2*time.Second)

	// When the duty ends, the removals that are under way are canceled, and then waited for.
	ctx, cancel := context.WithCancel(ctx)
	view := &autopilotView{duty: a, ctx: ctx, contacts: newContacts(a.awake)}
	defer view.removals.Wait()
	defer cancel()

	pilot := autopilot.New(autopilotRaft{a.raft, a}, view,
		autopilot.WithLogger(a.autopilotLog),
		autopilot.WithPromoter(stablePromoter{StablePromoter: new(autopilot.StablePromoter), now: a.now}),
		autopilot.WithUpdateInterval(pace),
		autopilot.WithReconcileInterval(pace))
	view.pilot = pilot

	// Start makes the first check before it returns, so the view is published only after that.
	pilot.Start(ctx)
	a.view.Store(view)
	defer a.view.Store(nil)

	<-ctx.Done()
	<-pilot.Stop()
	return ctx.Err()
}

// settings returns autopilot's settings from the state, with defaults for those that are not set. By default dead members are not removed,
// since that can destroy a cluster during a partition.
func (a *autopilotDuty) settings() fsm.Autopilot {
	var s fsm.Autopilot
	a.state.Read(func(v *fsm.View) { s = v.Autopilot() })

	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{
		{&s.DeadServerLastContact, defaultDeadContact},
		{&s.LastContact, defaultLastContact},
		{&s.Stabilization, a.stabilization},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}

	if s.MaxTrailingLogs == 0 {
		s.MaxTrailingLogs = defaultTrailingLogs
	}
	if s.MinQuorum == 0 {
		s.MinQuorum = defaultMinQuorum
	}
	return s
}

// report returns the result of autopilot's last check, which is at most a few seconds old. It works on the leader only.
func (a *autopilotDuty) report() (AutopilotState, error) {
	found, err := a.found()
	if err != nil {
		return AutopilotState{}, err
	}

	state := AutopilotState{Healthy: found.Healthy, FailureTolerance: found.FailureTolerance, Leader: string(found.Leader)}
	for id, s := range found.Servers {
		state.Servers = append(state.Servers, AutopilotServer{
			ID: string(id), Address: string(s.Server.Address), NodeStatus: string(s.Server.NodeStatus),
			NodeType: string(s.Server.NodeType), Role: string(s.State), Version: s.Server.Version,
			Healthy: s.Health.Healthy, StableSince: s.Health.StableSince,
			LastContact: s.Stats.LastContact, LastTerm: s.Stats.LastTerm, LastIndex: s.Stats.LastIndex,
		})
	}

	// For a member that is silent, or that responds but cannot be counted on, autopilot has only "unreachable". Report the time since its
	// last response instead, if this leader has had one.
	if view := a.view.Load(); view != nil {
		for i, s := range state.Servers {
			if silent, answered := view.contacts.silence(raft.ServerID(s.ID)); s.LastContact == unreachable && answered {
				state.Servers[i].LastContact = silent
			}
		}
	}

	slices.SortFunc(state.Servers, func(a, b AutopilotServer) int { return strings.Compare(a.ID, b.ID) })
	return state, nil
}

// found returns autopilot's state after its last check. It fails unless this node is a ready leader and a check has finished.
func (a *autopilotDuty) found() (*autopilot.State, error) {
	view := a.view.Load()
	if view == nil || !a.ready() {
		return nil, errNotLeader
	}

	state := view.pilot.GetState()
	if state == nil || state.Leader == "" {
		return nil, errNotReady
	}
	return state, nil
}

// autopilotRaft is the part of raft that autopilot uses.
type autopilotRaft struct {
	*raft.Raft
	duty *autopilotDuty
}

// AddVoter implements autopilot.Raft. Autopilot decides by slightly old data, and raft's AddVoter would add a member again, with a vote,
// that was removed since. So only present members are promoted, and only at their present address.
func (r autopilotRaft) AddVoter(id raft.ServerID, addr raft.ServerAddress, _ uint64, timeout time.Duration) raft.IndexFuture {
	r.duty.change.Lock()
	defer r.duty.change.Unlock()

	members, err := r.duty.Members()
	if err != nil {
		return refusedChange{err}
	}

	for _, s := range members.Servers {
		if s.ID == string(id) && s.Address == string(addr) {
			change := r.Raft.AddVoter(id, addr, members.Index, timeout)
			// Wait while the lock is held, so that the next change is based on the membership after this one. Autopilot reads the error
			// itself.
			_ = r.duty.await(change)
			return change
		}
	}
	return refusedChange{fmt.Errorf("%s is no longer a member at %s", id, addr)}
}

// refusedChange is the future of a change that was not passed to raft.
type refusedChange struct{ err error }

// Error implements raft.Future.
func (c refusedChange) Error() error { return c.err }

// Index implements raft.IndexFuture.
func (c refusedChange) Index() uint64 { return 0 }

// stablePromoter is autopilot's promoter without its exception for a new leadership, by which a leader that was just elected
// promotes every healthy non-voter at once.
type stablePromoter struct {
	*autopilot.StablePromoter
	now func() time.Time
}

// CalculatePromotionsAndDemotions implements autopilot.Promoter.
func (p stablePromoter) CalculatePromotionsAndDemotions(cfg *autopilot.Config, state *autopilot.State) autopilot.RaftChanges {
	var changes autopilot.RaftChanges
	now := p.now()
	for id, s := range state.Servers {
		if s.State == autopilot.RaftNonVoter && s.Health.IsStable(now, cfg.ServerStabilizationTime) {
			changes.Promotions = append(changes.Promotions, id)
		}
	}
	return changes
}

// FilterFailedServerRemovals implements autopilot.Promoter. Autopilot itself counts all voters that would remain, including dead
// ones. This version requires that at least the minimum quorum of them is healthy, which is the case when the replacements of the
// dead voters can already vote.
func (p stablePromoter) FilterFailedServerRemovals(
	cfg *autopilot.Config, state *autopilot.State, failed *autopilot.FailedServers,
) *autopilot.FailedServers {
	if healthyVoters(state) < int(cfg.MinQuorum) {
		failed.FailedVoters = nil
	}
	return failed
}

func healthyVoters(state *autopilot.State) (count int) {
	for _, s := range state.Servers {
		if s.HasVotingRights() && s.Health.Healthy {
			count++
		}
	}
	return count
}

// autopilotView is autopilot's view of the node during one leadership.
type autopilotView struct {
	duty     *autopilotDuty
	ctx      context.Context // ends with the leadership
	pilot    *autopilot.Autopilot
	contacts *contacts      // when each member last answered
	removals sync.WaitGroup // counts the goroutines that remove members
	removing sync.Map       // has the IDs of the servers that are being removed as its keys
	checked  atomic.Bool    // the first check has begun
}

// AutopilotConfig implements autopilot.ApplicationIntegration.
func (p *autopilotView) AutopilotConfig() *autopilot.Config {
	a := p.duty.settings()
	return &autopilot.Config{
		CleanupDeadServers: a.CleanupDeadServers, LastContactThreshold: a.LastContact, MaxTrailingLogs: a.MaxTrailingLogs,
		MinQuorum: a.MinQuorum, ServerStabilizationTime: a.Stabilization,
	}
}

// findsUnhealthy reports whether autopilot's last check found a member unhealthy.
func (p *autopilotView) findsUnhealthy(id raft.ServerID) bool {
	state := p.pilot.GetState()
	return state != nil && state.Servers[id] != nil && !state.Servers[id].Health.Healthy
}

// NotifyState implements autopilot.ApplicationIntegration.
func (p *autopilotView) NotifyState(*autopilot.State) {}

// RemoveFailedServer implements autopilot.ApplicationIntegration. It starts the removal of a dead member, and does not wait for it.
func (p *autopilotView) RemoveFailedServer(s *autopilot.Server) {
	// Autopilot calls this again at every check until the member is gone.
	if _, already := p.removing.LoadOrStore(s.ID, nil); already {
		return
	}

	p.removals.Add(1)
	go func() {
		defer p.removals.Done()
		defer p.removing.Delete(s.ID)

		silent, _ := p.contacts.silence(s.ID)
		p.duty.log.Warn("removing a dead member", "id", s.ID, "silent_for", silent)
		err := p.duty.remove(p.ctx, string(s.ID), func() error { return p.removable(s.ID) })
		if err != nil && p.ctx.Err() == nil {
			p.duty.log.Warn("the dead member was not removed", "id", s.ID, "err", err)
		}
	}()
}

// removable returns an error unless a member may still be removed. Autopilot decided by slightly old data, and possibly about
// several members at once.
func (p *autopilotView) removable(id raft.ServerID) error {
	settings, state := p.duty.settings(), p.pilot.GetState()
	member, ok := p.duty.server(string(id))

	switch {
	case !ok || !p.dead(id, settings):
		return fmt.Errorf("%s is back, or is no longer a member", id)
	case member.Suffrage == raft.Voter && healthyVoters(state) < int(settings.MinQuorum):
		return fmt.Errorf("fewer than %d voters are healthy", settings.MinQuorum)
	}
	return nil
}

// dead reports whether another member has been silent for so long that it is to be removed. It is always false unless the settings ask for
// the cleanup of dead servers.
func (p *autopilotView) dead(id raft.ServerID, settings fsm.Autopilot) bool {
	silent, _ := p.contacts.silence(id)
	return settings.CleanupDeadServers && string(id) != p.duty.self && silent > settings.DeadServerLastContact
}

// KnownServers implements autopilot.ApplicationIntegration. It returns the servers in raft's configuration; FetchServerStats
// determines their health.
func (p *autopilotView) KnownServers() map[raft.ServerID]*autopilot.Server {
	known := make(map[raft.ServerID]*autopilot.Server)
	settings, servers := p.duty.settings(), p.duty.servers()
	p.contacts.expect(servers)

	for _, s := range servers {
		status := autopilot.NodeAlive
		if p.dead(s.ID, settings) {
			status = autopilot.NodeFailed
		}
		known[s.ID] = &autopilot.Server{
			ID: s.ID, Name: string(s.ID), Address: s.Address, NodeType: autopilot.NodeVoter,
			NodeStatus: status, RaftVersion: int(raft.ProtocolVersionMax),
			IsLeader: string(s.ID) == p.duty.self, Version: recordOf(p.duty.state, string(s.ID)).Version,
		}
	}
	return known
}

// FetchServerStats implements autopilot.ApplicationIntegration. It asks all servers at the same time.
func (p *autopilotView) FetchServerStats(
	ctx context.Context, servers map[raft.ServerID]*autopilot.Server,
) map[raft.ServerID]*autopilot.ServerStats {
	if !p.checked.Swap(true) {
		var cancel context.CancelFunc
		ctx, cancel = cancelAfter(ctx, firstCheckLimit)
		defer cancel()
	}

	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards stats
		stats = make(map[raft.ServerID]*autopilot.ServerStats, len(servers))
	)
	for id, s := range servers {
		wg.Go(func() {
			found := p.stats(ctx, s)
			mu.Lock()
			defer mu.Unlock()
			stats[id] = found
		})
	}

	wg.Wait()
	return stats
}

// stats asks a server, which may be this node, for its last contact with the leader and the end of its log.
func (p *autopilotView) stats(ctx context.Context, s *autopilot.Server) *autopilot.ServerStats {
	ask := func() ([]byte, error) {
		return p.duty.calls.Call(ctx, peer.Addr{ID: string(s.ID), Addr: string(s.Address)}, peer.VerbStats, nil)
	}
	if s.IsLeader {
		ask = func() ([]byte, error) { return p.duty.stats(ctx, nil) }
	}

	// The end of this node's log is read before the call, so that entries written meanwhile do not make the member look behind.
	head := p.duty.raft.LastIndex()

	// The response has three 64-bit numbers: see memberStatus.serveStats.
	body, err := ask()
	if err != nil || len(body) != 24 {
		return &autopilot.ServerStats{LastContact: unreachable}
	}

	stats := &autopilot.ServerStats{
		LastContact: time.Duration(binary.BigEndian.Uint64(body)),
		LastTerm:    binary.BigEndian.Uint64(body[8:]),
		LastIndex:   binary.BigEndian.Uint64(body[16:]),
	}

	// On a quiet cluster, a member that stores nothing would take hours to exceed the limit of trailing entries. So it counts as
	// unreachable once it has been stuck for stallLimit.
	if stuck := p.contacts.answered(s.ID, stats.LastIndex, head); stuck >= p.duty.stallLimit {
		stats.LastContact = unreachable
	}
	return stats
}
