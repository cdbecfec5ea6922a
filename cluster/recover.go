package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/durable"
	"github.com/leasehold/leasehold/internal/textfile"
)

// peersFile is the file, below the data directory, in which an operator lists the remaining members of a cluster that has lost its majority
// for good. Consul, Nomad and Vault use such a file too.
const peersFile = "raft/peers.json"

// recovery is an operator's decision to continue the cluster with other members, after its majority was lost.
type recovery struct {
	file    string             // the path of the file that asks for it
	members raft.Configuration // the members after the recovery
}

// recoverPeers carries out the recovery that peersFile or requestFile asks for, before raft starts. All entries of this node's log
// count as committed then, since there is no better copy. The file is renamed at the end. After a crash before that, the recovery
// is repeated with the same result.
func (n *Node) recoverPeers(rc *raft.Config) (recovered bool, err error) {
	if n.cfg.DataDir == "" {
		return false, nil
	}

	id, found, err := n.stores.Identity.Load()
	if err != nil {
		return false, err
	}
	if !found {
		id = disk.NewIdentity(n.cfg.NodeID)
	}

	r, err := n.findRecovery(id)
	if err != nil {
		return false, err
	}

	// No recovery is asked for, but the node may have crashed before the last step of an earlier one.
	if r == nil {
		return false, n.beginLineage(id)
	}

	n.log.Warn("recovering the cluster: this node's log counts as committed", "file", r.file, "servers", r.members.Servers)
	id.Recovering = r.id(id.Recovery)
	if err := n.recoverState(rc, r, id.Recovering); err != nil {
		return false, fmt.Errorf("recover the cluster by %s: %w", r.file, err)
	}
	return true, n.finishRecovery(r, id)
}

// findRecovery returns the recovery that is to take place at this start, nil if there is none. If peersFile exists, it decides, and
// requestFile is not read.
func (n *Node) findRecovery(id disk.Identity) (*recovery, error) {
	path := filepath.Join(n.cfg.DataDir, peersFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		servers, err := n.acceptRequest(id)
		if len(servers) == 0 {
			return nil, err
		}
		return &recovery{file: filepath.Join(n.cfg.DataDir, requestFile), members: raft.Configuration{Servers: servers}}, nil
	}

	members, err := readPeers(path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w: write a list such as [{\"id\": %q, \"address\": %q}], or remove the file",
			path, err, n.cfg.NodeID, n.peerAddr)
	}

	if !slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return string(s.ID) == n.self && s.Suffrage == raft.Voter }) {
		return nil, fmt.Errorf("%s does not name this node, %q, as a voter: a node that is not to be a member must not be started",
			path, n.cfg.NodeID)
	}
	return &recovery{file: path, members: members}, nil
}

// CheckRecoveryFiles returns an error if a file in a data directory would make the next start fail, or make the node leave its cluster. A
// valid requestFile does neither, because the node refuses the request while its cluster works.
func CheckRecoveryFiles(dir string) error {
	path := filepath.Join(dir, peersFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s would make it leave this cluster and form another", path)
	}

	_, err := readRequest(dir)
	return err
}

// recoverState has raft apply the log to a temporary state and replace the log by a snapshot of it. The node's own state is loaded
// from that snapshot later.
func (n *Node) recoverState(rc *raft.Config, r *recovery, id string) error {
	// Raft ignores the results of the entries that it applies here, so the adapter's fatal error has to be collected separately.
	var broken error
	scratch := &adapter{state: fsm.New(), clock: newLogClock(n.cfg.Now), awake: n.awake.Now, fatal: func(err error) { broken = err },
		understood: n.cfg.FeatureLevel}

	err := n.stores.Recover(rc, heldState{scratch, id}, n.transport, r.members)
	return errors.Join(err, broken)
}

// heldState is an adapter that puts the hold into the snapshot of a recovery, so that no leader sees the state without it. Nodes with equal
// logs write equal snapshots. A node with a shorter log gets the leader's snapshot, since the recovery deletes the entries.
type heldState struct {
	*adapter
	recovery string // the ID of the recovery, which the hold gets as its own
}

// Snapshot implements raft.FSM.
func (s heldState) Snapshot() (raft.FSMSnapshot, error) {
	s.state.HoldForRecovery(s.recovery)
	return s.adapter.Snapshot()
}

// finishRecovery makes the node trust its disk as it is now, and renames the file that asked for the recovery.
func (n *Node) finishRecovery(r *recovery, id disk.Identity) error {
	// The operator may have given the node another ID for the recovery.
	if err := n.stores.SetOwner(n.cfg.NodeID); err != nil {
		return err
	}

	// The recorded progress may be ahead of the log that is now used, even for this node's own disk. The node would then distrust
	// its disk at the next start.
	if err := n.stores.SaveProgress(disk.Progress{}, true); err != nil {
		return fmt.Errorf("forget what this node knew of the others: %w", err)
	}

	// By asking for the recovery, the operator has also accepted the loss of a journal, if one is missing.
	if err := n.stores.ForgetLostFile(); err != nil {
		return err
	}

	// Everything that the operator decided must be on disk before the file is renamed, because after a crash there is no other
	// record of it.
	id.Status, id.CatchUpTo, id.Stopped = disk.StatusMember, 0, ""
	if err := n.stores.Identity.Save(id); err != nil {
		return err
	}

	// The new name keeps the next start from repeating the recovery. The directory is synced too, or the old name could reappear after a
	// crash.
	done := r.file + "." + n.cfg.Wall().UTC().Format("20060102T150405.000") + ".done"
	if err := errors.Join(os.Rename(r.file, done), durable.SyncDir(filepath.Dir(r.file))); err != nil {
		return fmt.Errorf("the cluster is recovered, but the recovery file cannot be renamed: %w", err)
	}

	if err := n.beginLineage(id); err != nil {
		return err
	}
	n.log.Warn("the cluster is recovered", "file_is_now", done, "recovery_id", id.Recovering)
	return nil
}

// readPeers reads peersFile in any encoding that textfile.Read knows. Raft parses and checks the list, but only from a file in UTF-8, so it
// gets a decoded copy.
func readPeers(path string) (raft.Configuration, error) {
	const maxPeersFile = 1 << 20 // bytes
	text, err := textfile.Read(path, maxPeersFile)
	if err != nil {
		return raft.Configuration{}, err
	}

	decoded := path + ".utf8"
	defer os.Remove(decoded)
	if err := os.WriteFile(decoded, text, 0o600); err != nil {
		return raft.Configuration{}, err
	}
	return raft.ReadConfigJSON(decoded)
}

// id returns the ID of a recovery. before is the ID of the previous recovery of this node's data, if any. The result is the same on all
// nodes whose data has gone through the same recoveries, and that get the same members. The cluster's own ID does not change in a
// recovery, because it is part of the names of credentials.
func (r *recovery) id(before string) string {
	// A node of release 0.9.0 or earlier recovers by peersFile without a hold, and leaves that word out. It has another state at the same
	// index, so it must be refused.
	list := []string{before, "hold"}

	for _, s := range r.members.Servers {
		list = append(list, fmt.Sprintf("%q %v", s.ID, s.Suffrage))
	}

	// The order in which the operator has listed the members must not matter.
	slices.Sort(list[1:])
	sum := sha256.Sum256([]byte(strings.Join(list, "\n")))
	return hex.EncodeToString(sum[:8])
}

// beginLineage is the last step of a recovery: it makes the recovery's ID that of the node's data. From then on, the node refuses members
// that have not gone through the same recovery. It does nothing if no recovery is under way.
func (n *Node) beginLineage(id disk.Identity) error {
	if id.Recovering == "" {
		return nil
	}
	id.Recovery, id.Recovering = id.Recovering, ""
	return n.stores.Identity.Save(id)
}
