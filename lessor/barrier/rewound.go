package barrier

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/seal"
)

// rewoundStore is the Store of a login that is continued after a failover. For a key that an earlier attempt has swapped, reads return the
// old value. When the login swaps that key again, nothing is written, and reads return the present value from then on. So the login decides
// as it did before, and a use of a secret ID or a failure is counted once.
type rewoundStore struct {
	store

	mu      sync.Mutex    // guards swapped
	swapped []fsm.Swapped // the swaps of earlier attempts that this attempt has not repeated yet
}

// RewoundStore returns the Store of a mount as it was before some of its values were swapped.
func (b *Barrier) RewoundStore(mountID string, swapped []fsm.Swapped) backend.Store {
	own := slices.DeleteFunc(slices.Clone(swapped), func(s fsm.Swapped) bool { return s.MountID != mountID })
	return &rewoundStore{store: store{barrier: b, mountID: mountID}, swapped: own}
}

// before returns the sealed value that a key had before an earlier attempt swapped it, and whether there is such a swap. With redo, the
// swap counts as repeated, and is not returned again.
func (s *rewoundStore) before(key string, redo bool) (blob []byte, swapped bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	i := slices.IndexFunc(s.swapped, func(one fsm.Swapped) bool { return one.Key == key })
	if i < 0 {
		return nil, false
	}

	blob = s.swapped[i].Before
	if redo {
		s.swapped = slices.Delete(s.swapped, i, i+1)
	}
	return blob, true
}

// Get implements backend.Store.
func (s *rewoundStore) Get(key string) ([]byte, bool, error) {
	value, version, err := s.GetVersioned(key)
	return value, version != "" && err == nil, err
}

// GetVersioned implements backend.Store.
func (s *rewoundStore) GetVersioned(key string) ([]byte, backend.Version, error) {
	blob, swapped := s.before(key, false)
	if !swapped {
		return s.store.GetVersioned(key)
	}

	// An empty value means that the earlier attempt has created the key.
	if len(blob) == 0 {
		return nil, "", nil
	}

	value, err := s.barrier.Open(seal.MountPath(s.mountID, key), blob)
	return value, backend.Version(blob), err
}

// CompareAndSwap implements backend.Store.
func (s *rewoundStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	// An earlier attempt has committed this swap already.
	if _, swapped := s.before(key, true); swapped {
		return nil
	}
	return s.store.CompareAndSwap(ctx, key, seen, value, ttl)
}
