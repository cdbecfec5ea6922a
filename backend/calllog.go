package backend

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/leasehold/leasehold/lease"
)

const (
	// downAfter is the number of failed calls in a row from which a target counts as down. A single failure must not raise an alert
	// that lasts until the next call.
	downAfter = 5
	// maxShared limits the calls in one message to another node, so that with the longest errors they fill less than half a frame.
	maxShared = 200
	// minPrune is the size below which a CallLog does not look for mounts that are gone.
	minPrune = 64
)

// Call is the last call to the target of a mount.
type Call struct {
	MountID string     `json:"mount"`
	Kind    string     `json:"kind"`
	Result  string     `json:"result"`
	Time    lease.Time `json:"time"` // when it ended
	Error   string     `json:"error,omitempty"`

	Failures     int        `json:"failures,omitempty"` // in a row, including this call
	FailingSince lease.Time `json:"failing_since,omitempty"`
	CallerLeft   bool       `json:"caller_left,omitempty"` // before the target responded
}

// CallLog has the last call to each mount's target. It is kept in memory and not in the replicated log, where every failed request
// would cost a write. Nodes copy it from each other, so followers and new leaders know it too. It is safe for concurrent use, and a
// nil CallLog knows no calls.
type CallLog struct {
	now    func() lease.Time
	exists func(mountID string) bool

	mu      sync.Mutex // guards the fields below
	last    map[string]Call
	newest  lease.Time
	pruneAt int
}

// NewCallLog returns an empty CallLog. now returns log time, and exists reports whether there is such a mount.
func NewCallLog(now func() lease.Time, exists func(mountID string) bool) *CallLog {
	return &CallLog{now: now, exists: exists, last: make(map[string]Call), pruneAt: minPrune}
}

// Last returns the last call to a mount's target, and whether one is known.
func (l *CallLog) Last(mountID string) (Call, bool) {
	if l == nil {
		return Call{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	call, known := l.last[mountID]
	return call, known
}

// Down returns why a mount's target counts as down: its circuit breaker is open, or its last calls have all failed. Otherwise it
// returns nil.
func (l *CallLog) Down(m *lease.Mount) *lease.TargetDown {
	if call, _ := l.Last(m.ID); m.Down == nil && call.Failures >= downAfter {
		return &lease.TargetDown{Since: call.FailingSince, Error: call.Error}
	}
	return m.Down
}

func (l *CallLog) record(mountID, kind, result string, err error) {
	if l == nil || result == "" {
		return
	}
	call := Call{MountID: mountID, Kind: kind, Result: result, Time: l.now()}
	call.CallerLeft = result == CallCanceled || errors.Is(err, errUnanswered)
	if err != nil {
		call.Error = lease.ErrorText(err)
	}
	defer l.prune()
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.last[mountID]
	if result == CallCanceled && before.Result == CallFailed {
		return // it neither continues nor ends a series of failures
	}
	if kind == callRollback {
		// A rollback follows each failed issuance, so its success would hide a target that fails all of them. But if the caller
		// left, it shows that the target was only slow.
		if result != CallFailed && before.Kind == CallIssue && before.Result != CallOK && !before.CallerLeft {
			return
		}
		call.Kind = CallRevoke
	}
	call.Time = max(call.Time, l.newest+1) // Share relies on distinct times
	if result == CallFailed {
		call.Failures, call.FailingSince = before.Failures+1, cmp.Or(before.FailingSince, call.Time)
	}
	l.last[mountID], l.newest = call, call.Time
}

// Share returns the oldest calls that ended after a time, for Merge at another node.
func (l *CallLog) Share(after lease.Time) []byte {
	var calls []Call
	l.mu.Lock()
	for _, call := range l.last {
		if call.Time > after {
			calls = append(calls, call)
		}
	}
	l.mu.Unlock()
	slices.SortFunc(calls, func(a, b Call) int { return cmp.Compare(a.Time, b.Time) })
	shared, _ := json.Marshal(calls[:min(len(calls), maxShared)]) // strings and numbers always encode
	return shared
}

// Merge adds the calls that another node has shared, unless later ones are known. It returns the time of the newest; 0 if there are none.
func (l *CallLog) Merge(shared []byte) (newest lease.Time) {
	var calls []Call
	if json.Unmarshal(shared, &calls) != nil {
		return 0
	}
	defer l.prune()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, call := range calls {
		if newest = max(newest, call.Time); call.Time > l.last[call.MountID].Time {
			l.last[call.MountID] = call
		}
	}
	l.newest = max(l.newest, newest)
	return newest
}

// prune forgets mounts that are gone, each time the log has doubled. It asks exists without the lock, because Last is called while
// the state is being read.
func (l *CallLog) prune() {
	l.mu.Lock()
	var ids []string
	if len(l.last) >= l.pruneAt {
		ids, l.pruneAt = slices.Collect(maps.Keys(l.last)), 2*len(l.last)
	}
	l.mu.Unlock()
	gone := slices.DeleteFunc(ids, l.exists)
	if len(gone) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range gone {
		delete(l.last, id)
	}
	l.pruneAt = max(minPrune, 2*len(l.last))
}
