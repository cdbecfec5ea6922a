package engines

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

var errNeedsUpdate = &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message,
	Details: []string{`another call has just created this, and changing it needs "update"`}}

// storedKey returns the key that a write to path changes according to its route; "" if the route names none.
func storedKey(b *backend.Spec, path string) string {
	route, name, err := b.Find(backend.Write, path)
	if err != nil || route.Stores == "" {
		return ""
	}
	return route.Stores + name
}

func resourceExists(ctx context.Context, b *backend.Spec, req *backend.Request) (exists bool, err error) {
	if b.Exists != nil {
		return b.Exists(ctx, req)
	}
	if key := storedKey(b, req.Path); key != "" {
		_, exists, err = req.Store.Get(key)
	}
	return exists, err
}

// createOnly returns the store for a write that was allowed because its resource did not exist. Another call may create it at any time.
func createOnly(ctx context.Context, b *backend.Spec, req backend.Request) (backend.Store, error) {
	lookup := &keyRecorder{Store: req.Store}
	req.Store = lookup
	switch exists, err := resourceExists(ctx, b, &req); {
	case err != nil:
		return nil, err
	case exists:
		return nil, errNeedsUpdate
	}
	return &creatingStore{Store: lookup.Store, key: lookup.key}, nil
}

// keyRecorder finds the key of a resource: the last one that was read to see whether it exists.
type keyRecorder struct {
	backend.Store
	key string
}

func (s *keyRecorder) Get(key string) ([]byte, bool, error) {
	s.key = key
	return s.Store.Get(key)
}

func (s *keyRecorder) GetVersioned(key string) ([]byte, backend.Version, error) {
	s.key = key
	return s.Store.GetVersioned(key)
}

// creatingStore refuses to replace the value at key, unless this request has created it.
type creatingStore struct {
	backend.Store
	key     string
	created atomic.Bool
}

func (s *creatingStore) Put(ctx context.Context, key string, value []byte) error {
	if key != s.key || s.created.Load() {
		return s.Store.Put(ctx, key, value)
	}
	err := s.CompareAndSwap(ctx, key, "", value, 0)
	if errors.Is(err, lease.ErrChanged) {
		return errNeedsUpdate
	}
	return err
}

func (s *creatingStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	if key == s.key && seen != "" && !s.created.Load() {
		return errNeedsUpdate
	}
	err := s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
	if key == s.key && err == nil {
		s.created.Store(true)
	}
	return err
}
