package harness

import (
	"slices"
	"strings"
)

// Nodes with default settings can replace a leader that stalls for 0.3 s, so on a busy machine an election can come at any moment. A test
// that is not about failover removes that cause with Steady. The others can send requests through AcrossElections.

// Steady returns settings, as environment variables, under which a stall of up to four seconds starts no election and fails no
// request. A leader that is stopped or steps down is still replaced at once, one that is killed after one to three seconds.
func Steady() []string {
	return []string{
		"LEASEHOLD_STORAGE__HEARTBEAT_TIMEOUT=5s",
		"LEASEHOLD_STORAGE__ELECTION_TIMEOUT=5s",
		"LEASEHOLD_STORAGE__LEADER_LEASE_TIMEOUT=5s",
		"LEASEHOLD_FORWARD_HOLD=30s",
	}
}

// Repeat says which attempts AcrossElections may repeat.
type Repeat int

const (
	// IfNotDone repeats only what the node says had no effect (503).
	IfNotDone Repeat = iota
	// EvenIfDone also repeats what may have had its effect (504). It is for reads, renewals, revocations, requests with an
	// Idempotency-Key, and whatever else may happen twice without changing what the test checks.
	EvenIfDone
)

// These are the messages of the errors that a change of leader causes. After those in notDone the request has had no effect; after those in
// maybeDone it may have had one.
var (
	notDone = []string{
		"the cluster has no leader",
		"this node cannot connect to the leader",
		"this node is not the leader",
		"this node does not lead",
		"the leader is not ready yet",
		"the leader is giving up leadership",
		"this node stopped leading while it served the request",
		"this node is still starting",
		"this node is too far behind the leader",
		"leadership changed while the credential was being made",
		"the leader changed while the snapshot was being sent",
	}
	maybeDone = []string{
		"leadership was lost while the write was being committed",
		"the node stopped while the write was being committed",
		"the leader was lost while it served the request",
		"this node stopped leading while it served the request: it may have happened",
		"the login was not finished",
		"the request was not finished",
	}
)

// AcrossElections calls attempt again for as long as it fails because the leader is changing, at most for WaitLimit. attempt returns the
// text of its failure (the body of a response, the error of a client, what a command printed), or "". The caller checks the result of the
// last attempt. Only a failure with a message in notDone or maybeDone is repeated, not every 503 or 504.
func AcrossElections(repeat Repeat, attempt func() (failure string)) {
	Poll(func() bool {
		failure := attempt()
		in := func(message string) bool { return strings.Contains(failure, message) }

		// Returning true ends the attempts.
		if slices.ContainsFunc(maybeDone, in) {
			return repeat == IfNotDone
		}
		return !slices.ContainsFunc(notDone, in)
	})
}
