package cluster

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/hclogger"
	"github.com/leasehold/leasehold/cluster/transport"
	"github.com/leasehold/leasehold/internal/feature"
)

// openRaft checks the data on the disk and starts raft. It reports whether the disk had no raft state.
func (n *Node) openRaft() (fresh bool, err error) {
	logger := hclogger.New(n.cfg.Log, "raft")
	n.transport = transport.New(transport.Config{
		NodeID: n.cfg.NodeID, Port: n.port, Admit: n.filterRPCs, Verify: n.verifySent, Log: logger.Named("net"),
		TakeoverLimit: n.cfg.HeartbeatTimeout, // no other node can be elected before this time
	})
	rc := n.cfg.raftConfig(logger)
	recovered, err := n.recoverPeers(rc)
	if err != nil {
		return false, err
	}
	if err := n.stores.CheckOwner(n.cfg.NodeID, n.cfg.DataDir); err != nil {
		return false, err
	}
	state, err := raft.HasExistingState(n.stores.Log, n.stores.Stable, n.stores.Snapshots)
	if err != nil {
		return false, fmt.Errorf("look for raft state: %w", err)
	}
	fresh = !state
	if err := n.admission.open(n.stores.Identity, n.cfg.NodeID, fresh, recovered); err != nil {
		return false, err
	}
	if err := n.openHistory(recovered); err != nil {
		return false, err
	}
	if n.admission.now().Cluster == "" {
		if n.origin.logged, err = clusterInLog(n.stores.Log); err != nil {
			return false, err
		}
	}
	if err := n.startRaft(rc); err != nil {
		return false, fmt.Errorf("start raft: %w", err)
	}
	n.history.raft.Store(n.raft)
	n.log.Debug("raft is up", "peer_addr", n.peerAddr, "fresh", fresh,
		"heartbeat", rc.HeartbeatTimeout, "election", rc.ElectionTimeout, "leader_lease", rc.LeaderLeaseTimeout,
		"commit", rc.CommitTimeout, "snapshot_interval", rc.SnapshotInterval,
		"snapshot_threshold", rc.SnapshotThreshold, "trailing_logs", rc.TrailingLogs)
	return fresh, nil
}

// startRaft starts raft, with the checks of what it stores and receives.
func (n *Node) startRaft(rc *raft.Config) (err error) {
	if err := n.checkLostFiles(); err != nil {
		return err
	}
	n.raft, err = n.stores.NewRaft(rc, disk.Parts{
		State:     n.adapter,
		Log:       historyLog{n.stores.Log, n.history},
		Stable:    votingStable{n.stores.Stable, n.admission},
		Snapshots: historySnapshots{n.stores.Snapshots, n.history, n.adapter.membership.raise},
		Transport: n.transport,
		Stop:      n.adapter.stop,
	})
	if err != nil {
		return cmp.Or(n.adapter.stopped(), err) // a snapshot of a later feature level is not damaged
	}
	return nil
}

// checkLostFiles makes the node count as set back if a file is missing that had its votes, or entries that it acknowledged.
func (n *Node) checkLostFiles() error {
	path, err := n.stores.LostFile()
	if err != nil || path == "" {
		return err
	}
	if !n.admission.isJudged() {
		n.log.Error("a file that may have contained acknowledged writes is missing: "+
			"this node does not vote until the other members have readmitted it. "+
			"If there are none, read \"Damaged data\" in docs/operate/lost-majority.md", "path", path)
	}
	if err := n.admission.judge(false); err != nil {
		return err
	}
	return n.stores.ForgetLostFile()
}

// filterRPCs forwards the messages that raft may process, until done is closed.
func (n *Node) filterRPCs(from <-chan raft.RPC, done <-chan struct{}) <-chan raft.RPC {
	to := make(chan raft.RPC)
	go func() {
		for {
			select {
			case rpc := <-from:
				if n.admission.refuse(rpc) {
					continue
				}
				if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && len(req.Entries) > 0 {
					if err := n.inspectEntries(req.Entries); err != nil {
						refuseRPC(rpc, err)
						continue
					}
				}
				n.prepareRequest(rpc.Command)
				select {
				case to <- rpc:
				case <-done:
					return
				}
			case <-done:
				return
			}
		}
	}()
	return to
}

// inspectEntries returns an error if a leader sends damaged entries, or those of another history.
func (n *Node) inspectEntries(entries []*raft.Log) error {
	if err := n.verifyReceived(entries); err != nil { // first, since a damaged entry looks like one of another history
		return err
	}
	return n.history.repeated(entries)
}

// prepareRequest may change a request before raft gets it.
func (n *Node) prepareRequest(request any) {
	if req, ok := request.(*raft.AppendEntriesRequest); ok {
		n.stores.PrepareAppend(req)
	}
	n.allowNewCandidate(request)
}

// verifyReceived refuses damaged entries. The leader logs the reason, and sends them again.
func (n *Node) verifyReceived(entries []*raft.Log) error {
	for _, e := range entries {
		err := disk.VerifyEntry(e)
		if err == nil || (errors.Is(err, disk.ErrNoChecksum) && featureLevelOf(n.cfg.State) < feature.Checksums) {
			continue
		}
		return fmt.Errorf("node %s has received a damaged entry: %w", n.cfg.NodeID, err)
	}
	return nil
}

// verifySent stops the node if it is about to send a damaged entry. Each one was verified when it was read from the disk.
func (n *Node) verifySent(e *raft.Log) error {
	err := disk.VerifyEntry(e)
	if err != nil && n.adapter.stopped() == nil {
		n.adapter.stop(fmt.Errorf("an entry has changed in this node's memory (%w): test the machine's memory", err))
	}
	return err
}
