package client

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// RestoreOptions say what a restore may replace.
type RestoreOptions struct {
	Force bool // the snapshot may come from another cluster, whose seal key the leader must have

	// Drill makes the cluster a copy of another one that never calls a target. This cannot be undone. Drill implies Force.
	Drill bool

	// Rewind takes leases and tokens back to the snapshot too, so that those which were revoked since are valid again. Force does not imply
	// it.
	Rewind bool
}

// Restore replaces the cluster's state with a snapshot. The restored state is on hold: nothing is destroyed until Release. If the
// snapshot is the cluster's own, leases and tokens keep their renewals and revocations, and those that are newer than the snapshot end. The
// warnings say whether that was so, and where the state from before was saved. The request is not retried, and goes to another node only if
// nothing has been read from the reader yet. Config.Timeout does not apply, but Config.AttemptTimeout does.
func (c *Client) Restore(ctx context.Context, from io.Reader, o RestoreOptions) (warnings []string, err error) {
	path := "sys/storage/raft/snapshot"
	switch {
	case o.Drill:
		path += "-drill"
	case o.Force:
		path += "-force"
	}

	// A drill always rewinds.
	var query url.Values
	if o.Rewind && !o.Drill {
		query = url.Values{"rewind": {"true"}}
	}
	return c.sendSnapshot(ctx, path, query, from)
}

// Recovery allows one empty cluster to restore one snapshot. "leasehold operator raft snapshot recover" creates it with the seal key.
type Recovery struct {
	SHA256 string   // the SHA-256 of the archive, in hex
	Drill  bool     // restore it as a drill; see RestoreOptions.Drill
	Time   int64    // when the proofs were made, in Unix seconds
	Proofs [][]byte // a proof for each seal key that the cluster may use

	// AuditFile is a file on each node, or "stdout", that replaces the snapshot's audit devices; "" keeps them.
	AuditFile string
}

// Recover restores a snapshot, like Restore, into a cluster that holds no data and need not be initialized. It needs no token.
func (c *Client) Recover(ctx context.Context, from io.Reader, r Recovery) (warnings []string, err error) {
	proofs := make([]string, len(r.Proofs))
	for i, proof := range r.Proofs {
		proofs[i] = hex.EncodeToString(proof)
	}

	query := url.Values{"sha256": {r.SHA256},
		"drill": {strconv.FormatBool(r.Drill)}, "time": {strconv.FormatInt(r.Time, 10)}, "proof": {strings.Join(proofs, ",")}}
	if r.AuditFile != "" {
		query.Set("audit_file", r.AuditFile)
	}
	return c.sendSnapshot(ctx, "sys/storage/raft/snapshot-recover", query, from)
}

// sendSnapshot streams a snapshot to a path, and returns the warnings in the headers of the response.
func (c *Client) sendSnapshot(ctx context.Context, path string, query url.Values, from io.Reader) (warnings []string, err error) {
	if from == nil {
		return nil, errors.New("restore: there is no snapshot: the reader is nil")
	}

	r := request{method: http.MethodPost, path: path, query: query, stream: &stream{from: from}}
	err = c.streamed(ctx, r, func(response *http.Response) error {
		warnings = response.Header.Values(WarningHeader)
		return nil
	})
	return warnings, err
}

// RestoreSnapshot restores a snapshot like Restore, but cannot begin a drill, and drops the warnings.
func (c *Client) RestoreSnapshot(ctx context.Context, from io.Reader, force bool) error {
	_, err := c.Restore(ctx, from, RestoreOptions{Force: force})
	return err
}

// Hold returns whether the cluster is on hold after a restore or a recovery, so that it destroys nothing.
func (c *Client) Hold(ctx context.Context) (*Envelope[HoldStatus], error) {
	return call[HoldStatus](ctx, c, request{method: http.MethodGet, path: "sys/storage/raft/hold"})
}

// PreviewRelease returns what Release would end, and whether it would be refused.
func (c *Client) PreviewRelease(ctx context.Context) (*Envelope[ReleasePreview], error) {
	return call[ReleasePreview](ctx, c, request{method: http.MethodGet, path: "sys/storage/raft/hold/preview"})
}

// ExtendLeases extends the leases of a held state to make up for the time since its snapshot, within their maximum TTLs. Repeating it adds
// only the time that has passed since. After a restore that has kept the leases, it extends none. restore is the ID of the restore; ""
// means the current one.
func (c *Client) ExtendLeases(ctx context.Context, restore string) (*Envelope[LeaseExtension], error) {
	return call[LeaseExtension](ctx, c, request{method: http.MethodPost, path: "sys/storage/raft/hold/extend",
		body: map[string]string{"restore": restore}})
}

// ReleaseOptions say which hold to release.
type ReleaseOptions struct {
	Restore string // the ID of the restore; "" means the current one
	Force   bool   // release it although the cluster that the snapshot came from still answers
}

// Release ends the hold after a restore or a recovery.
func (c *Client) Release(ctx context.Context, o ReleaseOptions) error {
	query := url.Values{}
	if o.Restore != "" {
		query.Set("restore", o.Restore)
	}
	if o.Force {
		query.Set("force", "true")
	}

	_, err := c.do(ctx, request{method: http.MethodDelete, path: "sys/storage/raft/hold", query: query})
	return err
}

// ReleaseHold ends the hold of a restore like Release, without force.
func (c *Client) ReleaseHold(ctx context.Context, restore string) error {
	return c.Release(ctx, ReleaseOptions{Restore: restore})
}

// ReleasePreview says what the release of a hold would do.
type ReleasePreview struct {
	Hold   *Hold           `json:"hold"`  // the hold; nil if there is none
	Drill  bool            `json:"drill"` // the cluster is a copy that never calls a target
	Mounts []ReleasedMount `json:"mounts"`

	// RunningMembers are the members of the cluster that the snapshot came from that still answer. If there are any, Refusal is the error
	// that a release without force would get.
	RunningMembers []SourceMember `json:"running_members"`
	Refusal        string         `json:"refusal,omitempty"`
}

// ReleasedMount is a mount at which the release of a hold would end something.
type ReleasedMount struct {
	Namespace string `json:"namespace"` // its path, "" for the root namespace
	Path      string `json:"path"`

	Leases           int  `json:"leases"`             // the number of its leases that have expired or were revoked
	LeasesIfExtended int  `json:"leases_if_extended"` // the same after ExtendLeases
	Destroys         bool `json:"destroys"`           // their credentials are destroyed at a target

	// DestroysOrphans means that the next scheduled comparison destroys the credentials that were issued after the snapshot.
	DestroysOrphans bool `json:"destroys_orphans"`
}

// SourceMember is a member of the cluster that a restored snapshot came from.
type SourceMember struct {
	NodeID  string `json:"node_id"`
	Address string `json:"address"`
	Answer  string `json:"answer"` // how it has answered, in words
}

// LeaseExtension is the result of ExtendLeases.
type LeaseExtension struct {
	Leases int `json:"leases"` // the number of leases that now end later
}
