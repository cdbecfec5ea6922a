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
	"github.com/leasehold/leasehold/internal/textfile"
)

// peersFile is the file, below the data directory, in which an operator lists the remaining members of a cluster that has lost
// its majority for good. Consul, Nomad and Vault use the same file in the same place.
const peersFile = "raft/peers.json"

// recoverPeers sets the membership to that of peersFile, if the file exists, before raft starts. All entries of this node's log
// count as committed then, since there is no better copy. The file is renamed at the end. After a crash before that, the recovery
// is repeated with the same result.
func (n *Node) recoverPeers(rc *raft.Config) (recovered bool, err error) {
	if n.cfg.DataDir == "" {
		return false, nil
	}
	path := filepath.Join(n.cfg.DataDir, peersFile)
	id, found, err := n.stores.Identity.Load()
	if err != nil {
		return false, err
	}
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return false, n.beginLineage(id) // in case the node crashed before this step
	}
	configuration, err := readPeers(path)
	if err != nil {
		return false, fmt.Errorf("%s cannot be used: %w: write a list such as [{\"id\": %q, \"address\": %q}], or remove the file",
			path, err, n.cfg.NodeID, n.peerAddr)
	}
	in := false
	for _, s := range configuration.Servers {
		in = in || string(s.ID) == n.cfg.NodeID && s.Suffrage == raft.Voter
	}
	if !in {
		return false, fmt.Errorf("%s does not name this node, %q, as a voter: a node that is not to be a member must not be started",
			path, n.cfg.NodeID)
	}
	n.log.Warn("recovering the cluster: this node's log counts as committed", "file", path, "servers", configuration.Servers)
	var broken error
	// Raft applies the log to this temporary state and takes a snapshot of it. The node's own state is loaded from that snapshot
	// later.
	scratch := &adapter{state: fsm.New(), clock: newLogClock(n.cfg.Now), awake: n.awake.Now, fatal: func(err error) { broken = err },
		understood: n.cfg.FeatureLevel}
	err = n.stores.Recover(rc, scratch, n.transport, configuration)
	if err = errors.Join(err, broken); err != nil {
		return false, fmt.Errorf("recover the cluster by %s: %w", path, err)
	}
	if err := n.stores.SetOwner(n.cfg.NodeID); err != nil { // the operator may have given the node another name
		return false, err
	}
	// The recorded progress may be ahead of the log that is now used, even for this node's own disk. The node would then distrust
	// its disk at the next start.
	if err := n.stores.SaveProgress(disk.Progress{}, true); err != nil {
		return false, fmt.Errorf("forget what this node knew of the others: %w", err)
	}
	if err := n.stores.ForgetLostFile(); err != nil {
		return false, err
	}
	if !found {
		id = disk.NewIdentity(n.cfg.NodeID)
	}
	// Everything that the operator decided must be on disk before the file is renamed, because after a crash there is no other
	// record of it.
	id.Status, id.CatchUpTo, id.Stopped = disk.StatusMember, 0, ""
	id.Recovering = recoveryID(id.Recovery, configuration)
	if err := n.stores.Identity.Save(id); err != nil {
		return false, err
	}
	done := path + "." + n.cfg.Wall().UTC().Format("20060102T150405.000") + ".done"
	if err := errors.Join(os.Rename(path, done), disk.SyncDir(filepath.Dir(path))); err != nil { // else it may reappear
		return false, fmt.Errorf("the cluster is recovered, but the recovery file cannot be renamed: %w", err)
	}
	if err := n.beginLineage(id); err != nil {
		return false, err
	}
	n.log.Warn("the cluster is recovered", "file_is_now", done, "recovery_id", id.Recovering)
	return true, nil
}

// readPeers reads peersFile in any encoding. Raft checks the list, but reads it only from a file in UTF-8, so it gets a copy.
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

// recoveryID returns the ID of a recovery. It is the same on all nodes whose data has gone through the same recoveries before and
// that get the same members. The cluster's own ID does not change, because it is part of the names of credentials.
func recoveryID(before string, members raft.Configuration) string {
	list := []string{before}
	for _, s := range members.Servers {
		list = append(list, fmt.Sprintf("%q %v", s.ID, s.Suffrage))
	}
	slices.Sort(list[1:])
	sum := sha256.Sum256([]byte(strings.Join(list, "\n")))
	return hex.EncodeToString(sum[:8])
}

// beginLineage separates the data from that of members that have not gone through the same recovery.
func (n *Node) beginLineage(id disk.Identity) error {
	if id.Recovering == "" {
		return nil
	}
	id.Recovery, id.Recovering = id.Recovering, ""
	return n.stores.Identity.Save(id)
}
