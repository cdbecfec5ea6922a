package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/sleep"
)

// recoveryCheckLimit is how long the other members have to respond before they count as lost.
const recoveryCheckLimit = 2 * time.Second

// survivor is what a node knows about itself when it checks a request for a recovery.
type survivor struct {
	servers []raft.Server // the members, according to this node
	votes   bool          // this node's disk allows it to vote
}

// acceptRequest returns the members of the recovery that was requested for this start. It returns none if there is no request, or if it
// refuses the request. The node then starts as usual: in a pod that does not start, nobody could withdraw the request.
func (n *Node) acceptRequest(id disk.Identity) (members []raft.Server, err error) {
	r, err := readRequest(n.cfg.DataDir)
	if err != nil || !r.pendingFor(id) {
		return nil, err
	}

	servers, err := n.stores.Membership()
	if err != nil {
		return nil, err
	}

	// A recovery that has begun may have changed the data, so it is completed without another check.
	if !r.Begun {
		lost, err := n.stores.LostFile()
		if err != nil {
			return nil, err
		}

		// The check calls the other members, and each connection begins by introducing this node's identity.
		n.admission.hold(id)
		why := n.checkRequest(n.ctx, r, survivor{servers, lost == "" && mayVote(id)})
		if why != nil {
			n.refuseRequest(r, why)
			return nil, nil
		}

		// The decision is stored before the data changes, so that the next start completes the recovery after a crash.
		r.Begun = true
		if err := r.save(n.cfg.DataDir); err != nil {
			return nil, err
		}
	}

	// The named members all become voters. The others keep the addresses that are on record, and this node gets its present one.
	for _, s := range servers {
		if string(s.ID) == n.self {
			s.Address = raft.ServerAddress(n.peerAddr)
		}
		if slices.Contains(r.Members, string(s.ID)) {
			members = append(members, raft.Server{ID: s.ID, Address: s.Address, Suffrage: raft.Voter})
		}
	}
	return members, nil
}

// watchRequests regularly looks for a request while the node runs, and refuses it if it sees a reason. The check at the next start may not
// see that reason, because the other members may be restarting too.
func (n *Node) watchRequests(ctx context.Context) {
	for ; n.cfg.DataDir != "" && ctx.Err() == nil; sleep.For(ctx, requestInterval) {
		id := n.admission.now()

		// A damaged file is ignored here, because the next start reports it.
		r, _ := readRequest(n.cfg.DataDir)
		if !r.pendingFor(id) {
			continue
		}

		if leader := n.LeaderID(); leader != "" {
			n.refuseRequest(r, fmt.Errorf("the cluster has a leader, %s, and needs no recovery", leader))
		} else if why := n.checkRequest(ctx, r, survivor{n.servers(), mayVote(id)}); why != nil {
			n.refuseRequest(r, why)
		}
	}
}

// refuseRequest logs why a request is refused, and stores the reason in requestFile, where RequestRecovery finds it.
func (n *Node) refuseRequest(r *recoveryRequest, why error) {
	n.log.Error("the requested recovery is refused", "reason", why)
	r.Refused = why.Error()
	if err := r.save(n.cfg.DataDir); err != nil {
		n.log.Error("the refusal of the recovery cannot be stored", "err", err)
	}
}

// checkRequest returns why a recovery must not take place, nil if nothing is known against it.
func (n *Node) checkRequest(ctx context.Context, r *recoveryRequest, own survivor) error {
	// A request from the future, after the wall clock was set back, expires too.
	if n.cfg.Wall().Sub(r.Time).Abs() > requestTTL {
		return fmt.Errorf("the request of %s has expired: repeat it if it is still needed", r.Time.UTC().Format(time.RFC3339))
	}

	if !slices.Contains(r.Members, n.self) {
		return fmt.Errorf("the request does not name this node, %s", n.self)
	}

	for _, id := range r.Members {
		if !slices.ContainsFunc(own.servers, func(s raft.Server) bool { return string(s.ID) == id }) {
			return fmt.Errorf("%q is not a member: use the names that \"leasehold operator members\" shows", id)
		}
	}

	if err := n.checkOthers(ctx, r, own); err != nil {
		return err
	}

	// Recovering twice would separate this node from those that recover once. A request counts as a repetition if the last recovery is not
	// finished, or if the node was recovered before, may vote, and would keep all its members.
	if id := n.admission.now(); id.Recovering != "" || (id.Recovery != "" && own.votes && len(r.Members) == len(own.servers)) {
		return errors.New("this node is recovered already: recover and start the other remaining nodes")
	}
	return nil
}

// checkOthers asks the other members, and returns an error if the recovery is unnecessary, or if it leaves out a running node that still
// has its data.
func (n *Node) checkOthers(ctx context.Context, r *recoveryRequest, own survivor) error {
	var voters, present int // the number of all voters, and of those that respond and have their data
	var leftOut string      // an intact member that the request does not name
	for i, report := range n.askBeforeRecovery(ctx, own.servers) {
		s := own.servers[i]
		if report != nil && report.hasLeader(n.cfg.HeartbeatTimeout) {
			return fmt.Errorf("the cluster has a leader, according to %s, and needs no recovery", s.ID)
		}

		// Any intact member must be named, however short its log is. A shorter log may be the better one, since that of a deposed leader
		// ends in entries that were never committed.
		intact := report != nil && hasIntactDisk(report)
		if intact && !slices.Contains(r.Members, report.ID) {
			leftOut = report.ID
		}

		// There is no report for this node, so it counts by what it knows about its own disk.
		if s.Suffrage == raft.Voter {
			voters++
			if intact || (string(s.ID) == n.self && own.votes) {
				present++
			}
		}
	}

	if present > voters/2 {
		return fmt.Errorf("%d of %d voters respond and have their data, so the majority is not lost", present, voters)
	}
	if leftOut != "" {
		return fmt.Errorf("%s responds and has its data: name it too, or stop it to give that up", leftOut)
	}

	// A running node that was recovered separately also has data that the request would leave behind.
	for _, id := range n.split.met() {
		if !slices.Contains(r.Members, id) {
			return fmt.Errorf("%s continues from another recovery: let this node join it with an empty storage.path, or stop %[1]s", id)
		}
	}
	return nil
}

// hasIntactDisk reports whether a member has raft's data and is not known to have lost any. That includes a member that has just started,
// and does not vote yet because it still waits for the other members' reports about its disk.
func hasIntactDisk(r *memberReport) bool {
	noVote := func(p health.Problem) bool { return p.Kind == health.NoVote }
	return r.LastIndex > 0 && !slices.ContainsFunc(r.Health.Problems, noVote)
}

// askBeforeRecovery returns a report for each server, nil for this node and for those that do not respond. It also works before raft has
// started.
func (n *Node) askBeforeRecovery(ctx context.Context, servers []raft.Server) []*memberReport {
	// A connection begins by introducing this node's identity, which a recovery changes. So these calls use connections of their own, which
	// are closed afterwards.
	calls := peer.NewClient(n.port.Dial, n.cfg.Now)
	defer calls.Close()

	ctx, cancel := context.WithTimeout(ctx, recoveryCheckLimit)
	defer cancel()

	reports := make([]*memberReport, len(servers))
	var asked sync.WaitGroup
	for i, s := range servers {
		if string(s.ID) == n.self {
			continue
		}
		asked.Go(func() {
			if report, err := askMember(ctx, calls, addrOf(s), nil); err == nil {
				reports[i] = &report
			}
		})
	}
	asked.Wait()
	return reports
}
