package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
)

// memberReport is a member's response to VerbMember. Durations are in nanoseconds.
type memberReport struct {
	ID       string `json:"id"`
	PeerAddr string `json:"peer_addr"`
	Version  string `json:"version"`

	Term      uint64        `json:"term"`
	Applied   uint64        `json:"applied"`    // the index of its state
	LastIndex uint64        `json:"last_index"` // the last index of its log
	Contact   time.Duration `json:"contact"`    // time since it heard from the leader or granted a vote; negative if it never has
	Wall      int64         `json:"wall"`       // its wall clock, in nanoseconds since 1970

	// SealKeys are the fingerprints of its seal keys, and Cleared is the last change of the seal key for which it has cleared its disk.
	SealKeys []string     `json:"seal_keys,omitempty"`
	Cleared  uint64       `json:"cleared,omitempty"`
	Memory   Memory       `json:"memory,omitzero"`
	Health   Health       `json:"health"`          // its condition
	Audit    *auditReport `json:"audit,omitempty"` // its audit log; nil without one

	// The rest of its record: the address of its API, and the highest level that its build supports.
	APIAddr      string `json:"api_addr,omitempty"`
	FeatureLevel uint32 `json:"feature_level,omitempty"`

	HoldsLevel bool     `json:"holds_level,omitempty"` // it has Config.HoldFeatureLevel set
	OtherSide  []string `json:"other_side,omitempty"`  // the nodes of a second cluster that it has met recently

	TargetCalls []byte       `json:"target_calls,omitempty"` // its latest calls to targets, if asked
	Setup       health.Setup `json:"setup,omitzero"`         // the settings that members compare, if asked

	Disk disk.Report            `json:"disk"`           // its own disk
	Seen map[string]disk.Report `json:"seen,omitempty"` // what it knows about the members' disks, by member ID

	State *stateReport `json:"state,omitempty"` // the hash of its state at the last comparison; nil before the first

	Leaderships []fsm.Leadership `json:"leaderships,omitempty"` // those in its state; only a ready leader sends them, if asked
}

// hasLeader reports whether the member leads, or has heard from a leader or given its vote within a heartbeat timeout.
func (r memberReport) hasLeader(heartbeat time.Duration) bool {
	return r.Contact >= 0 && r.Contact < heartbeat
}

// memberRequest is an optional body of VerbMember.
type memberRequest struct {
	// Seen is what the leader knows about the members' disks, by member ID.
	Seen map[string]disk.Report `json:"seen,omitempty"`
	// Last is what the members said when they last answered the leader, by member ID.
	Last map[string]lastReport `json:"last,omitempty"`
	// State is the hash of the majority's state. It is sent to a member whose state differs, which then stops.
	State *stateReport `json:"state,omitempty"`
	// Leaderships asks the leader for the leaderships in its state.
	Leaderships bool `json:"leaderships,omitempty"`
	// CallsAfter asks for the calls to targets that ended after this time.
	CallsAfter *lease.Time `json:"calls_after,omitempty"`
	// Setup asks for the settings that the members compare.
	Setup bool `json:"setup,omitempty"`
	// TestAudit asks whether the member would take over from a leader whose audit devices fail.
	TestAudit bool `json:"test_audit,omitempty"`
}

// encode returns the body of the call, which is empty for a nil request.
func (r *memberRequest) encode() []byte {
	if r == nil {
		return nil
	}

	// Strings, integers and flags always encode.
	body, _ := json.Marshal(r)
	return body
}

// errOtherNode means that a member's address belongs to a node with another ID.
var errOtherNode = errors.New("another node responds there")

// askMember asks another node for its report. request may be nil. It adds no timeout to that of ctx; only connecting and sending have their
// own, in package peer.
//
// It fails if the call fails, if the report cannot be decoded, or, with errOtherNode, if the report is not that of to.ID. In the last
// case it returns that report too.
func askMember(ctx context.Context, calls *peer.Client, to peer.Addr, request *memberRequest) (memberReport, error) {
	body, err := callMember(ctx, calls, to, request)
	if err != nil {
		return memberReport{}, err
	}
	return decodeReport(body, to.ID)
}

// callMember asks another node for its report, and returns it undecoded. That is enough for a caller to which any response is a sign of
// life.
func callMember(ctx context.Context, calls *peer.Client, to peer.Addr, request *memberRequest) ([]byte, error) {
	return calls.Call(ctx, to, peer.VerbMember, request.encode())
}

// decodeReport decodes a report, and checks that it comes from the node with the given ID.
func decodeReport(body []byte, id string) (memberReport, error) {
	var report memberReport
	if err := json.Unmarshal(body, &report); err != nil {
		return report, err
	}
	if report.ID != id {
		return report, errOtherNode
	}
	return report, nil
}
