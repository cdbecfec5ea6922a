package cluster

import (
	"fmt"
	"sync"
	"time"
)

// commitWatch notices a leader whose entries are not committed although a majority answers its heartbeats: the followers cannot store them,
// or the network loses large packets. Raft keeps such a leader. It is safe for concurrent use.
type commitWatch struct {
	*peers
	now   func() time.Time // reads the clock that stands still while the process is paused
	limit time.Duration    // how long the commit index may stand still while entries wait

	mu        sync.Mutex // guards the fields below
	committed uint64     // the commit index at the last sample
	since     time.Time  // the first sample at which entries waited behind that index; zero if none wait
}

// sample looks at raft's indexes, and returns for how long entries have waited without any being committed. It does not block.
func (w *commitWatch) sample() (stuck time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	committed := w.raft.CommitIndex()
	switch {
	case !w.IsLeader() || w.raft.LastIndex() <= committed:
		w.since = time.Time{}
		return 0
	case w.since.IsZero() || committed != w.committed:
		w.since, w.committed = w.now(), committed
	}
	return w.now().Sub(w.since)
}

// check returns an error if this node leads, and has committed nothing for too long.
func (w *commitWatch) check() error {
	if stuck := w.sample(); stuck >= w.limit {
		return fmt.Errorf("entries have waited for a majority for %v", stuck.Round(time.Second))
	}
	return nil
}
