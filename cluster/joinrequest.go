package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// ask asks possible leaders to make this node a member, and reports whether nothing is left to do. Gossip only determines which nodes are
// asked. Their responses name the leader according to raft.
func (j *joining) ask(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, changeLimit)
	defer cancel()

	targets := j.targets()
	asked := make(map[peer.Addr]bool)
	var (
		last  error    // why the last node that failed could not be asked
		empty []string // members that do not vote because their disks were emptied
	)

	for len(targets) > 0 {
		to := targets[0]
		targets = targets[1:]
		if to.Addr == "" || to.Addr == j.peerAddr || asked[to] {
			continue
		}
		asked[to] = true

		mustRejoin := j.admission.now().MustRejoin()
		resp, err := j.request(ctx, to, mustRejoin)
		var refused *lease.Error
		switch {
		// This node was removed, or has the ID of another node. Asking again would not help.
		case errors.As(err, &refused) && refused.Code == lease.Denied:
			j.fatal(lease.Errorf(lease.Denied, "%s", refused.Message))
			return true, nil

		// The request itself is refused, for example for its join token, so no other node is asked now.
		case errors.As(err, &refused) && refused.Code == lease.Invalid:
			return false, err

		case err != nil:
			last = fmt.Errorf("ask %s who leads: %w", to.Addr, err)

		case resp.Done && mustRejoin:
			return true, j.recordAdmission(resp)

		// The disk may have been found to be set back since the request was sent. The leader has then left the node its vote without
		// knowing that, so this response admits nothing, and the node asks again.
		case resp.Done:
			return !j.admission.now().MustRejoin(), nil

		// The node knows the leader, which is asked next.
		case resp.Leader != "":
			targets = append([]peer.Addr{{ID: resp.LeaderID, Addr: resp.Leader}}, targets...)

		case resp.Empty && to.ID != "":
			empty = append(empty, to.ID)
		}
	}

	// Nobody has admitted this node. If the reason is a disk that has lost data, here or at another member, tell the operator.
	if by := j.admission.askedBy(); by.ID != "" && j.admission.now().MustRejoin() {
		empty = []string{j.self}
	}
	if len(empty) > 0 {
		last = errors.Join(fmt.Errorf("the disk of node %s is empty or was rolled back, "+
			"so it votes only after a majority without it has elected a leader: "+
			"start the members that are down", strings.Join(empty, " and that of node ")), last)
	}
	return false, last
}

// targets returns the nodes to ask, the most promising first. Addresses from gossip may be wrong; with TLS, no other node can
// answer there.
func (j *joining) targets() []peer.Addr {
	targets := []peer.Addr{j.leaderAddr(), j.admission.askedBy()}
	for _, s := range j.servers() {
		targets = append(targets, addrOf(s))
	}

	for _, addr := range j.known {
		targets = append(targets, peer.Addr{Addr: addr})
	}

	j.mu.Lock()
	for _, a := range j.named {
		if j.now().Before(a.until) {
			targets = append(targets, peer.Addr{Addr: a.addr})
		}
	}
	j.mu.Unlock()

	for _, node := range j.gossip().Nodes() {
		if node.HasState {
			targets = append(targets, peer.Addr{ID: node.ID, Addr: node.PeerAddr})
		}
	}
	return targets
}

// request sends a joinRequest to one node, and returns its response. empty is the request's field Empty.
func (j *joining) request(ctx context.Context, to peer.Addr, empty bool) (joinResponse, error) {
	j.mu.Lock()
	// Only members receive entries. So a node that has entries but is not in its own configuration was removed as well: it may
	// have been restarted after it applied the entry that removed it.
	was := j.was || j.bootstrap.hasState()
	j.mu.Unlock()

	token, err := j.ownToken(was)
	if err != nil {
		return joinResponse{}, err
	}

	self := j.record
	body, err := json.Marshal(joinRequest{
		ID: self.ID, PeerAddr: self.PeerAddr, APIAddr: self.APIAddr,
		Version: self.Version, FeatureLevel: self.FeatureLevel, WasMember: was, JoinToken: token,
		Empty: empty,
	})
	if err != nil {
		return joinResponse{}, err
	}

	reply, err := j.calls.Call(ctx, to, peer.VerbJoin, body)
	if err != nil {
		return joinResponse{}, err
	}
	var resp joinResponse
	return resp, json.Unmarshal(reply, &resp)
}

// ownToken returns the join token for this node's request. A node that is or was a member sends none: a member needs none, and a removed
// one is refused anyway.
func (j *joining) ownToken(was bool) (string, error) {
	if j.token == nil || was {
		return "", nil
	}
	token, err := j.token()
	if err != nil {
		return "", fmt.Errorf("read the join token: %w", err)
	}
	return token, nil
}

// addTarget adds a peer address to those at which this node asks to be admitted. The address is used for JoinTokenMaxTTL at most. Without
// TLS it returns an error for all addresses except loopback: the node that is asked receives the join token, and could be anybody.
func (j *joining) addTarget(peerAddr string) error {
	host, _, err := net.SplitHostPort(peerAddr)
	if err != nil {
		return lease.Errorf(lease.Invalid, "the cluster's peer address %q is not host:port", peerAddr)
	}

	if ip := net.ParseIP(host); !j.secure && host != "localhost" && !ip.IsLoopback() {
		return lease.Errorf(lease.Invalid, "this node was asked to join a cluster on another machine, "+
			"but without cluster_tls it cannot verify who would receive its join token: "+
			"set cluster_tls, or name the others in gossip.retry_join")
	}

	j.mu.Lock()
	defer j.mu.Unlock()

	// Only the latest addresses are kept, each of them once, so that callers cannot make the list grow without limit.
	const enough = 16
	j.named = slices.DeleteFunc(j.named, func(a namedPeer) bool { return a.addr == peerAddr })
	j.named = append(j.named, namedPeer{peerAddr, j.now().Add(fsm.JoinTokenMaxTTL)})
	if len(j.named) > enough {
		j.named = j.named[1:]
	}
	return nil
}

// namedPeer is a peer address that was given to AskToJoin. It expires, since the caller need not have been an operator.
type namedPeer struct {
	addr  string
	until time.Time // when the address expires
}
