package clusterapi

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

var recoveryFields = field.NewTable(param.Text("sha256", "The SHA-256 of the archive, in hex."),
	param.Flag("drill", "Whether the cluster becomes a drill."),
	param.Number("time", "When the request was made, in seconds since 1970."),
	param.Text("audit_file", "A file on each node, or stdout, that replaces the audit devices of the snapshot."),
	param.Text("proof", "Proofs that the caller has the seal key, in hex and separated by commas."))

var errHoldsData = lease.Errorf(lease.Conflict,
	`this cluster holds data, so it is not recovered: check the address, or replace its data with "operator raft snapshot restore"`)

// recoverSnapshot serves sys/storage/raft/snapshot-recover, which restores a snapshot into an empty cluster for a holder of the seal key.
// It reads no byte of the body before it has checked the proof.
func (h *snapshotHandlers) recoverSnapshot(c route.Call) (route.Response, error) {
	recovery, err := h.allowedRecovery(c)
	if err == nil && !h.empty() {
		err = errHoldsData
	}
	if err != nil {
		return restoreResponse(c, nil, err)
	}

	// The snapshot is from another cluster than this new one, so its restore is a forced one or a drill.
	kind := restoreForced
	if recovery.Drill {
		kind = restoreDrill
	}

	h.log.Warn("a holder of the seal key recovers a snapshot", "request_id", c.ID(), "from", c.Addr(), "sha256", recovery.Snapshot,
		"audit_file", recovery.AuditFile)
	warnings, err := h.restore(c, restoreRequest{kind: kind, recovery: recovery})
	return restoreResponse(c, warnings, err)
}

// allowedRecovery reads the recovery that a request asks for. It returns an error unless the request has a proof for exactly that recovery,
// made with the seal key that this cluster uses or is going to use.
func (h *snapshotHandlers) allowedRecovery(c route.Call) (*seal.Recovery, error) {
	in := c.Reader()
	r := seal.Recovery{
		StorageID: storageIn(h.state), Snapshot: in.String("sha256"), Drill: in.Bool("drill", false), Time: int64(in.Int("time", 0)),
		AuditFile: in.String("audit_file"),
	}
	if r.AuditFile != "" && r.AuditFile != "stdout" && !strings.HasPrefix(r.AuditFile, "/") {
		in.Failf(`audit_file must be an absolute path on the nodes, or "stdout"`)
	}

	var proofs [][]byte
	for text := range strings.SplitSeq(in.String("proof"), ",") {
		proof, err := hex.DecodeString(text)
		if err != nil || len(proof) == 0 {
			in.Failf("proof must be hex: \"leasehold operator raft snapshot recover\" builds the request")
			break
		}
		proofs = append(proofs, proof)
	}
	if err := in.Err(); err != nil {
		return nil, err
	}

	// A cluster that is not initialized yet is going to use the node's first key.
	key, err := h.barrier.SealKeyInUse()
	if errors.Is(err, lease.ErrNotInitialized) {
		key, err = h.barrier.SealKeys()[0], nil
	}
	switch {
	case err != nil:
		return nil, err
	case r.StorageID == "":
		return nil, lease.Errorf(lease.Unavailable, "the cluster is still forming: try again")
	case !key.AllowsRecovery(r, proofs, h.now()):
		return nil, lease.Errorf(lease.Denied, "the request was not made for this cluster with its seal key, or is older than 5 minutes: "+
			`run "operator raft snapshot prepare" on each node before it starts, and compare the clocks`)
	}
	return &r, nil
}

// empty reports whether the cluster holds nothing but what its initialization creates.
func (h *snapshotHandlers) empty() (empty bool) {
	h.state.Read(func(v *fsm.View) { empty = v.Empty() })
	return empty
}

// initializeEmpty initializes an empty cluster for a restore, unless that has been done. Nobody gets the root token of this initialization,
// which the restore is about to end.
func (h *snapshotHandlers) initializeEmpty(ctx context.Context) error {
	// The cluster may have got data while the snapshot was being uploaded.
	if !h.empty() {
		return errHoldsData
	}

	// If its outcome is uncertain, the cluster is empty whether or not the initialization has happened, so the request can be repeated.
	err := h.core.EnsureInit(ctx, "", "")
	if lease.CodeOf(err) == lease.Uncertain {
		return lease.Errorf(lease.Unavailable, "the leader was lost during the initialization: try again")
	}
	return err
}

// checkPrepared returns an error if a member lacks the seal key of a snapshot, so that it would have to stop. Members that do not respond
// are not checked.
func (h *snapshotHandlers) checkPrepared(ctx context.Context, state *fsm.State) error {
	key, err := seal.WrappedBy(clusterIn(state).Keyring)
	if err != nil {
		return err
	}

	members, err := h.node.SealKeyMembers(ctx)
	for _, m := range members {
		if m.Answered && !slices.Contains(m.Keys, key) {
			return lease.Errorf(lease.Conflict, `%s lacks the seal key %s: run "operator raft snapshot prepare" there, and reload it`, m.ID, key)
		}
	}
	return err
}

// recoveryAuditPath is the path of the audit device that replaces those of a snapshot.
const recoveryAuditPath = "recovery/"

// replaceAudit replaces the audit devices in the state of a snapshot with one that writes to file, and returns a warning that says so. The
// new device takes over the key of the first old one, so that the hashes in their logs can be compared.
func replaceAudit(state *fsm.State, file string) (warning string, err error) {
	var devices []*fsm.AuditDevice
	state.Read(func(v *fsm.View) { devices = v.AuditDevices() })
	if len(devices) == 0 {
		return "the snapshot has no audit device to replace, so nothing is written to " + file, nil
	}

	var replaced []string
	for _, d := range devices {
		if err := state.Amend(&command.DeleteAudit{Path: d.Path}); err != nil {
			return "", err
		}
		replaced = append(replaced, d.Path)
	}

	names := strings.Join(replaced, ", ")
	err = state.Amend(&command.PutAudit{Id: devices[0].ID, Key: devices[0].Key, Path: recoveryAuditPath, Type: audit.TypeFile,
		Description: "replaces " + names, Options: map[string]string{"file_path": file}})
	return fmt.Sprintf("the audit device %s writes to %s, and replaces %s", recoveryAuditPath, file, names), err
}
