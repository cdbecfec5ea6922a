package cluster

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/internal/feature"
)

// startRaft starts raft, with the checks of what it stores and receives.
func (n *Node) startRaft(rc *raft.Config) (err error) {
	if err := n.checkLostFiles(); err != nil {
		return err
	}
	inspect, prepare := n.admission.inspect, n.admission.prepare
	n.admission.prepare = func(request any) {
		if req, ok := request.(*raft.AppendEntriesRequest); ok {
			n.stores.PrepareAppend(req)
		}
		prepare(request)
	}
	n.admission.inspect = func(entries []*raft.Log) error {
		if err := n.verifyReceived(entries); err != nil { // first, since a damaged entry looks like one of another history
			return err
		}
		return inspect(entries)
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
			"If there are none, read \"Damaged data\" in docs/recovery.md", "path", path)
	}
	if err := n.admission.judge(false); err != nil {
		return err
	}
	return n.stores.ForgetLostFile()
}

// verifyReceived refuses damaged entries. The leader logs the reason, and sends them again.
func (n *Node) verifyReceived(entries []*raft.Log) error {
	for _, e := range entries {
		err := disk.VerifyEntry(e)
		if err == nil || errors.Is(err, disk.ErrNoChecksum) && featureLevelOf(n.cfg.State) < feature.Checksums {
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
