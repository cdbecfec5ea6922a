package cluster

import (
	"errors"
	"io"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/internal/lease"
)

// Snapshot takes a snapshot of this node's state and opens it. The caller must close the reader.
func (n *Node) Snapshot() (snapshot.Meta, io.ReadCloser, error) {
	future := n.raft.Snapshot()
	err := future.Error()

	// Raft takes no snapshot if it has applied nothing since the node started. The newest stored one then has the present state.
	var (
		meta *raft.SnapshotMeta
		body io.ReadCloser
	)
	switch {
	case err == nil:
		meta, body, err = future.Open()
	case errors.Is(err, raft.ErrNothingNewToSnapshot):
		meta, body, err = n.newestSnapshot()
	}
	if err != nil {
		return snapshot.Meta{}, nil, &lease.Error{Code: lease.Internal, Message: "the snapshot could not be taken", Err: err}
	}
	return snapshot.Meta{ID: meta.ID, Index: meta.Index, Term: meta.Term, Size: meta.Size}, body, nil
}

// newestSnapshot opens the newest of the stored snapshots.
func (n *Node) newestSnapshot() (*raft.SnapshotMeta, io.ReadCloser, error) {
	list, err := n.stores.Snapshots.List()
	if err != nil {
		return nil, nil, err
	}
	if len(list) == 0 {
		return nil, nil, errors.New("there is no snapshot")
	}
	return n.stores.Snapshots.Open(list[0].ID)
}
