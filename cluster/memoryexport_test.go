package cluster

import (
	"bytes"
	"io"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
)

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// RestoreWithMemory restores a snapshot of sent into state as raft does, and returns the index of state while it was read.
func RestoreWithMemory(state, sent *fsm.State, m Memory) (meanwhile uint64, err error) {
	var snapshot bytes.Buffer
	if err := sent.Snapshot().Write(&snapshot); err != nil {
		return 0, err
	}
	a := &adapter{
		state: state, clock: newLogClock(time.Now), awake: time.Now, understood: feature.Current, memory: func() Memory { return m },
	}
	err = a.Restore(io.NopCloser(readerFunc(func(p []byte) (int, error) {
		meanwhile = state.Applied()
		return snapshot.Read(p)
	})))
	return meanwhile, err
}
