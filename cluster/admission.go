package cluster

import (
	"errors"
	"io"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/peer"
)

// A majority acknowledges each write, and a majority elects the next leader. So at least one voter belongs to both, and has the
// write on its disk. This is no longer true if the disk of a voter was emptied. Such a node therefore does not vote or
// acknowledge anything until the leader has removed its vote, which needs the consent of a majority of the others. Then it
// catches up, and gets its vote back like any new member. The bootstrap servers of a new cluster are exempt. In a cluster of two, where no
// leader can be elected without that node, the other member readmits it (see hasAllWrites).

var (
	// errEmptied is the error for requests that this node refuses because its disk has lost data.
	errEmptied = errors.New("that node's disk is empty or was rolled back: " +
		"it does not vote or accept entries until a leader, elected by the others, has readmitted it")
	// errStarting is the error for requests that arrive before the node knows whether its disk was set back.
	errStarting = errors.New("that node has just started, and no other member has reported its last log index yet")
	// errNoOwnVote prevents raft from voting for this node.
	errNoOwnVote = errors.New("this node has not caught up since its disk was empty, so it does not vote")
	// errNoOwnVoteYet does the same until it is known whether the disk was set back.
	errNoOwnVoteYet = errors.New("this node has just started, and votes once the other members have reported its last log index")
)

// admission decides from the state of the disk whether this node may vote and acknowledge entries. It is safe for concurrent use.
type admission struct {
	admitted chan struct{} // closed when the node may take entries
	judged   chan struct{} // closed when it is known whether the disk was set back
	asked    chan struct{} // cap 1: receives a token when waitingFor has changed

	change serial // serializes writes of the identity; guards store
	store  disk.IdentityStore

	mu         sync.Mutex    // guards the fields below
	id         disk.Identity // the disk's identity, which says what the node may do
	free       bool          // the channel admitted has been closed
	waitingFor peer.Addr     // sender of the last request that was refused
}

func newAdmission() *admission {
	return &admission{admitted: make(chan struct{}), judged: make(chan struct{}), asked: make(chan struct{}, 1)}
}

// open reads the disk's identity, or creates one, and counts this start in it. empty means that the disk has no raft data. renewed means
// that an operator has chosen this data in a recovery.
func (a *admission) open(store disk.IdentityStore, node string, empty, renewed bool) error {
	a.change.Lock()
	defer a.change.Unlock()

	id, found, err := store.Load()
	if err != nil {
		return err
	}

	// A member's identity is worth nothing without raft's data, so such a directory counts as empty.
	if !found || (empty && id.Status == disk.StatusMember) {
		id = disk.NewIdentity(node)
	}

	switch {
	case renewed:
		id.Status, id.Stopped = disk.StatusMember, ""
	// The node was catching up when it stopped. The disk may be an old image of a node that has become a voter since, so the node has to be
	// admitted again.
	case id.Status == disk.StatusJoining:
		id.Status = disk.StatusSetBack
	// The disk has raft's data, and nothing is known against it so far.
	case !empty && id.Status != disk.StatusSetBack:
		id.Status = disk.StatusMember
	}

	// Only a member's disk has to be compared with what the others saw of it (diskcheck.go), and not even that after a recovery.
	if id.Status != disk.StatusMember || renewed {
		close(a.judged)
	}

	id.Node, id.CatchUpTo, a.store = node, 0, store
	// Starts are counted anew on a new disk, after a build that did not count them, and after a recovery.
	if id.CountID == "" || renewed {
		id.NewCount()
	}

	// A full disk need not stop a member from starting. Raft's data also says that it is one, and without space the node acknowledges
	// nothing that could be lost.
	started := id
	started.CountStart()
	err = a.set(started)
	if errors.Is(err, syscall.ENOSPC) && !empty && id.Status == disk.StatusMember {
		a.hold(id)
		return nil
	}
	return err
}

// become records a new status, with the index up to which a joining node must catch up. It changes nothing if the node is a full member
// already, and only a node with an empty disk can become a bootstrap server.
func (a *admission) become(s disk.Status, since uint64) error {
	a.change.Lock()
	defer a.change.Unlock()

	id := a.now()
	if id.Status == disk.StatusMember || (s == disk.StatusBootstrap && id.Status != disk.StatusEmpty) {
		return nil
	}

	// The cluster has accepted the loss, so what the others saw of this disk's earlier starts must no longer count against it.
	if id.Status == disk.StatusSetBack {
		id.NewCount()
		id.CountStart()
	}

	id.Status, id.CatchUpTo = s, since
	return a.set(id)
}

// set stores id as the disk's identity, and then makes it the one in memory. The caller holds a.change.
func (a *admission) set(id disk.Identity) error {
	if a.now() == id {
		return nil
	}

	if err := a.store.Save(id); err != nil {
		return err
	}
	a.hold(id)
	return nil
}

// hold makes id the identity in memory, without storing it.
func (a *admission) hold(id disk.Identity) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.id = id
	a.release()
}

// release closes admitted if the node may take entries. The caller holds mu.
func (a *admission) release() {
	if !a.free && a.isJudged() && !a.id.MustRejoin() {
		a.free = true
		close(a.admitted)
	}
}

// judge records whether the disk still holds everything that the other members saw of it. It has no effect once that is decided, by an
// earlier call or by open.
func (a *admission) judge(same bool) error {
	a.change.Lock()
	defer a.change.Unlock()

	if a.isJudged() {
		return nil
	}

	if !same {
		id := a.now()
		id.Status = disk.StatusSetBack
		if err := a.set(id); err != nil {
			return err
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.judged)
	a.release()
	return nil
}

// isJudged reports whether it is known yet whether the disk was set back.
func (a *admission) isJudged() bool {
	select {
	case <-a.judged:
		return true
	default:
		return false
	}
}

// stop records why the node must not continue with its data. From then on it neither votes nor takes entries.
func (a *admission) stop(why string) error {
	a.change.Lock()
	defer a.change.Unlock()

	// The stop takes effect in memory first, so that it holds even if it cannot be stored.
	a.mu.Lock()
	a.id.Stopped = why
	id := a.id
	a.mu.Unlock()

	return a.store.Save(id)
}

// now returns the disk's identity.
func (a *admission) now() disk.Identity {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.id
}

// votes reports whether the node may vote and confirm terms.
func (a *admission) votes() bool {
	id := a.now()
	return a.isJudged() && mayVote(id)
}

// mayVote reports whether an identity allows its node to vote, provided that the disk was not set back unnoticed.
func mayVote(id disk.Identity) bool {
	return id.Stopped == "" && (id.Status == disk.StatusMember || id.Status == disk.StatusBootstrap)
}

// takesEntries reports whether the node may acknowledge entries.
func (a *admission) takesEntries() bool {
	id := a.now()
	return a.isJudged() && id.Stopped == "" && !id.MustRejoin()
}

// askedBy returns the sender of the last request that was refused.
func (a *admission) askedBy() peer.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.waitingFor
}

// refuse answers a raft message with an error if this node may not process it, and reports whether it did.
func (a *admission) refuse(rpc raft.RPC) bool {
	// A node that is catching up may take entries and snapshots. All other messages belong to elections, and need its right to vote.
	switch rpc.Command.(type) {
	case *raft.AppendEntriesRequest, *raft.InstallSnapshotRequest:
		if a.takesEntries() {
			return false
		}
	default:
		if a.votes() {
			return false
		}
	}

	why := errEmptied
	if !a.isJudged() {
		why = errStarting
	} else if id := a.now(); id.Stopped != "" {
		why = errors.New(id.Stopped)
	}

	// The sender may be a leader that this node does not know yet, and so the one to ask about the disk and for admission.
	if from, ok := rpc.Command.(raft.WithRPCHeader); ok {
		a.noteCaller(from.GetRPCHeader())
	}

	refuseRPC(rpc, why)
	return true
}

// refuseRPC responds to a raft message with an error. It does not wait for that, since the message may bring a whole snapshot.
func refuseRPC(rpc raft.RPC, why error) {
	go func() {
		// The next message on the connection comes after this request's data, so the data has to be read first.
		if rpc.Reader != nil {
			_, _ = io.Copy(io.Discard, rpc.Reader)
		}
		rpc.Respond(nil, why)
	}()
}

// noteCaller records the sender of a refused request. If it differs from the last one, the loop that asks to join is woken.
func (a *admission) noteCaller(header raft.RPCHeader) {
	by := peer.Addr{ID: string(header.ID), Addr: string(header.Addr)}

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waitingFor == by {
		return
	}

	a.waitingFor = by
	select {
	case a.asked <- struct{}{}:
	default:
	}
}
