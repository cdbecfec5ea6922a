package clusterapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/core"
)

// DefaultMaxSnapshot is the default for the maximum size of a snapshot to restore, in bytes.
const DefaultMaxSnapshot = 16 << 30

// snapshotNode saves and replaces the state of the cluster.
type snapshotNode interface {
	sealKeyNode
	// Snapshot opens a snapshot of this node's state.
	Snapshot() (snapshot.Meta, io.ReadCloser, error)
	// Restore replaces the state of the cluster by that of a snapshot, which must not be in use elsewhere, and puts the cluster on hold.
	// After an error with the code Uncertain it may have done so, after any other error it has not.
	Restore(ctx context.Context, state *fsm.State, plan snapshot.Restore) error
	// CheckRestore returns an error if a member could not serve with the settings of a snapshot.
	CheckRestore(ctx context.Context, state *fsm.State, drill bool) (warnings []string, err error)
}

// snapshotHandlers save and replace the state of the cluster, and return its hash.
type snapshotHandlers struct {
	node        snapshotNode
	state       *fsm.State
	nodeID      string
	barrier     *barrier.Barrier
	sealKey     *barrier.SealKeyChange
	keys        SealKeys
	core        *core.Core
	now         func() time.Time
	log         *slog.Logger
	sent        func()                   // called when a client has been sent a whole snapshot; may be nil
	maxSize     int64                    // maximum size of a snapshot to restore, in bytes
	checkMemory func(bytes uint64) error // see Config.CheckMemory; may be nil

	previousDir string        // see Config.PreviousDir
	restoring   chan struct{} // a semaphore that is held during a restore
}

// openSnapshot is a snapshot that has been taken, and must be closed.
type openSnapshot struct {
	io.Closer
	id    string
	write func(io.Writer) error // writes its archive
}

// take takes a snapshot.
func (h *snapshotHandlers) take() (*openSnapshot, error) {
	// If the keyring changes meanwhile, KeyringOf calls the function again, so that snapshot, seal key and keyring belong together.
	var meta snapshot.Meta
	var body io.ReadCloser
	var key seal.WrappedKey
	ring, err := h.barrier.KeyringOf(func() (_ io.Closer, err error) {
		key = h.keys.Wrapped(h.barrier.SealKeyID())
		meta, body, err = h.node.Snapshot()
		return body, err
	})
	if err != nil {
		return nil, err
	}

	write := func(w io.Writer) error {
		cluster := clusterIn(h.state)
		of := snapshot.Cluster{ID: cluster.ID, Name: cluster.Name, Drill: h.state.IsDrill(), SealKey: key}
		return snapshot.Write(w, meta, body, of, ring, h.now())
	}
	return &openSnapshot{Closer: body, id: meta.ID, write: write}, nil
}

// snapshot serves sys/storage/raft/snapshot.
func (h *snapshotHandlers) snapshot(c route.Call) (route.Response, error) {
	taken, err := h.take()
	if err != nil {
		return route.Response{}, err
	}

	// The stream never starts if the pipeline refuses this response, because it cannot be audited or is to be wrapped.
	c.AtEnd(func() { taken.Close() })

	return route.Response{Stream: func(w http.ResponseWriter) error {
		w.Header().Set("Content-Type", "application/gzip")
		w.Header().Set("Content-Disposition", `attachment; filename="raft-`+taken.id+`.snap"`)

		if err := taken.write(w); err != nil {
			h.log.Error("the snapshot was not sent completely", "err", err)
			// This breaks the connection, so that the client notices that the snapshot is incomplete.
			panic(http.ErrAbortHandler)
		}

		if h.sent != nil {
			h.sent()
		}
		return nil
	}}, nil
}

// stateHash serves sys/internal/state-hash.
func (h *snapshotHandlers) stateHash(route.Call) (route.Response, error) {
	index, hash := h.state.Hash()
	return route.Response{Unenveloped: client.StateHash{AppliedIndex: index, Hash: hash}}, nil
}
