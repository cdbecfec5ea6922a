package clusterapi

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/health"
)

// apiVersion is the version of Vault's API that Leasehold implements. Clients parse it and disable features for older
// servers: below 1.18, Terraform's provider silently drops the TLS settings of PostgreSQL connections.
const apiVersion = "1.18.0"

// clusterIn returns the cluster's name and ID, and whether it is initialized.
func clusterIn(state *fsm.State) fsm.Cluster {
	var cluster fsm.Cluster
	state.Read(func(v *fsm.View) { cluster = v.Cluster() })
	return cluster
}

// StatusNode reports the status of a node.
type StatusNode interface {
	IsLeader() bool // this node considers itself the leader
	Ready() bool    // it is the leader and may serve requests
	Term() uint64
	LeaderID() string
	LeaderAPIAddr() string
	CommitIndex() uint64
	AppliedIndex() uint64
	health.AgingNode
}

// statusHandlers report the status of this node. They only use local memory.
type statusHandlers struct {
	node         StatusNode
	state        *fsm.State
	now          func() time.Time
	version      string                                     // the version of Leasehold
	leadingSince func(term uint64, now time.Time) time.Time // returns when this node's leadership in a term was first noticed
	draining     func() bool                                // reports whether the node has begun to shut down
	holdsCalls   func() bool                                // reports whether a node without a leader still expects the next one
	condition    func() *client.NodeHealth                  // returns this node's health, nil if it is unknown
}

// health serves sys/health.
func (h *statusHandlers) health(c route.Call) (route.Response, error) {
	codes, err := readHealthCodes(c.Query())
	if err != nil {
		return route.Response{}, err
	}
	voter, err := route.QueryFlag(c.Query(), "voter")
	if err != nil {
		return route.Response{}, err
	}

	cluster := clusterIn(h.state)
	leads, own := h.node.Ready(), h.condition()

	// The first case that applies decides. The status stays 503 if that case is empty, or if none applies.
	status := http.StatusServiceUnavailable
	switch {
	case h.draining():
	case own != nil && voter && !(own.Healthy && own.Votes):
	case sealed(own):
		status = codes.sealed
	// A leader with a full disk still serves reads, and may be the last node to do so. So only other nodes fail here.
	case own != nil && !own.Healthy && !leads:
	// A node that is behind cannot know whether the cluster is initialized.
	case !cluster.Initialized && h.behind():
	case !cluster.Initialized:
		status = codes.uninit
	case health.TooOld(h.node):
	case leads:
		status = codes.active
	case h.node.LeaderID() != "" && !h.node.IsLeader():
		status = codes.standby
	// For a caller that accepts standbys, the node counts as one during an election, or a balancer would lose all nodes each time.
	case codes.standbyOK && !voter && h.holdsCalls():
		status = codes.standby
	}

	return route.Response{Status: status, Unenveloped: client.Health{
		Initialized: cluster.Initialized, Sealed: sealed(own), Standby: !leads, PerformanceStandby: false,
		ReplicationPerformanceMode: "disabled", ReplicationDRMode: "disabled",
		ServerTimeUTC: h.now().Unix(), Version: apiVersion, LeaseholdVersion: h.version,
		ClusterName: cluster.Name, ClusterID: cluster.ID,
		Hold: describeHold(restoreHoldIn(h.state)), Drill: h.state.IsDrill(), StorageID: storageIn(h.state), Health: own,
	}}, nil
}

// sealed reports whether a node lacks the seal key that the cluster uses.
func sealed(own *client.NodeHealth) bool {
	return own != nil && slices.ContainsFunc(own.Problems, func(p client.Problem) bool { return p.Kind == string(health.NoSealKey) })
}

// behind reports whether this node's state may lack committed entries, so that something may exist although the state does
// not have it. That is the case after a restart until the log is replayed, and while the node joins. A node that was never
// in a cluster, whose term is 0, is not behind.
func (h *statusHandlers) behind() bool {
	if h.node.Term() == 0 || h.node.Ready() {
		return false
	}
	return h.node.LeaderID() == "" || h.node.IsLeader() || health.TooOld(h.node)
}

// healthCodes are the statuses that the caller has chosen.
type healthCodes struct {
	active, standby, uninit, sealed int  // for the leader, a follower, a cluster that is not initialized, and a node without the seal key
	standbyOK                       bool // the caller looks for any node that takes calls, not for the leader
}

// readHealthCodes reads from the query which statuses the caller wants. The defaults are Vault's.
func readHealthCodes(query url.Values) (healthCodes, error) {
	codes := healthCodes{
		active: http.StatusOK, standby: http.StatusTooManyRequests, uninit: http.StatusNotImplemented, sealed: http.StatusServiceUnavailable,
	}

	// Vault's client also sends codes for states that do not exist here. They are checked and ignored.
	unused := 0
	for _, code := range [...]struct {
		name string
		into *int
	}{
		{"activecode", &codes.active}, {"standbycode", &codes.standby}, {"uninitcode", &codes.uninit},
		{"sealedcode", &codes.sealed}, {"drsecondarycode", &unused}, {"performancestandbycode", &unused},
	} {
		text := query.Get(code.name)
		if text == "" {
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil || n < 100 || n > 599 {
			return healthCodes{}, route.ErrBadQuery
		}
		*code.into = n
	}

	// perfstandbyok is checked and ignored too, since there are no performance standbys.
	standbyOK, err := route.QueryFlag(query, "standbyok")
	if err != nil {
		return healthCodes{}, err
	}
	if _, err := route.QueryFlag(query, "perfstandbyok"); err != nil {
		return healthCodes{}, err
	}

	if standbyOK {
		codes.standby, codes.standbyOK = codes.active, true
	}
	return codes, nil
}

// leader serves sys/leader.
func (h *statusHandlers) leader(route.Call) (route.Response, error) {
	self := h.node.Ready()
	shown := client.Leader{
		HAEnabled: true, IsSelf: self, LeaderAddress: h.node.LeaderAPIAddr(), Health: h.condition(),
		RaftCommittedIndex: h.node.CommitIndex(), RaftAppliedIndex: h.node.AppliedIndex(),
		Hold: describeHold(restoreHoldIn(h.state)), Drill: h.state.IsDrill(),
	}

	if self {
		shown.ActiveTime = h.leadingSince(h.node.Term(), h.now()).UTC()
	}
	if id := h.node.LeaderID(); id != "" {
		h.state.Read(func(v *fsm.View) {
			node, _ := v.Node(id)
			shown.LeaderClusterAddress = node.PeerAddr
		})
	}
	return route.Response{Unenveloped: shown}, nil
}

// sealStatus serves sys/seal-status.
func (h *statusHandlers) sealStatus(route.Call) (route.Response, error) {
	cluster := clusterIn(h.state)
	return route.Response{Unenveloped: client.SealStatus{
		Type: "static", Initialized: cluster.Initialized, Sealed: sealed(h.condition()), Version: apiVersion, LeaseholdVersion: h.version,
		ClusterName: cluster.Name, ClusterID: cluster.ID, StorageType: "raft",
	}}, nil
}

// initStatus serves sys/init.
func (h *statusHandlers) initStatus(route.Call) (route.Response, error) {
	// A node that is behind cannot know that the cluster is not initialized, so it responds with an error instead.
	if !clusterIn(h.state).Initialized && h.behind() {
		return route.Response{}, route.ErrNoLeader
	}
	return route.Response{Unenveloped: client.InitStatus{Initialized: clusterIn(h.state).Initialized}}, nil
}

// storageIn returns the ID of the members' data: see fsm.Identity.
func storageIn(state *fsm.State) (id string) {
	state.Read(func(v *fsm.View) { id = v.Identity().Cluster })
	return id
}
