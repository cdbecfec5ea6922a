package backend

import (
	"context"
	"sync"

	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// KeyedLock admits one request per key at a time, or a few if it comes from NewKeyedSemaphore. It works within one process, so it does not
// exclude a former leader. Engines therefore rely on conditional writes, and use the lock to keep concurrent requests from making each
// other's writes fail. It is safe for concurrent use.
type KeyedLock struct {
	holders int         // the most holders of one key
	limit   int         // the size of callers
	callers *fair.Limit // counts the requests that hold a lock or wait for one; nil if their number is not limited

	mu    sync.Mutex          // guards locks
	locks map[string]*keyLock // the locks that are held or waited for, by mount ID and key
}

// keyLock is the lock of one key.
type keyLock struct {
	busy    chan struct{} // contains one element per holder
	members int           // the requests that hold it or wait for it; guarded by KeyedLock.mu
}

// NewKeyedLock makes a KeyedLock that about limit requests hold or wait for at a time. They are shared fairly between the owners of the
// requests' contexts.
func NewKeyedLock(limit int) *KeyedLock {
	k := NewKeyedSemaphore(1)
	k.limit = limit
	k.callers = fair.New(fair.Config{Size: int64(limit)})
	return k
}

// NewKeyedSemaphore makes a KeyedLock in which holders requests may hold the lock of a key at the same time, and any number may wait.
func NewKeyedSemaphore(holders int) *KeyedLock {
	return &KeyedLock{holders: holders, locks: make(map[string]*keyLock)}
}

// Do calls fn while it holds the lock of key within a mount.
func (k *KeyedLock) Do(ctx context.Context, mountID, key string, fn func() error) error {
	done, err := k.Lock(ctx, mountID, key)
	if err != nil {
		return err
	}
	defer done()
	return fn()
}

// Lock waits for the lock of key within a mount; done releases it. The error is always Unavailable: the lock was not taken.
func (k *KeyedLock) Lock(ctx context.Context, mountID, key string) (done func(), err error) {
	var share *fair.Share
	if k.callers != nil {
		if share = k.callers.TryAcquire(fair.OwnerOf(ctx), 1); share == nil {
			return nil, lease.Errorf(lease.Unavailable, "%d requests are already waiting: try again", k.limit)
		}
	}

	key = mountID + "/" + key
	l := k.join(key)

	select {
	case l.busy <- struct{}{}:
		return func() {
			<-l.busy
			k.leave(key, l)
			share.Release()
		}, nil
	case <-ctx.Done():
		k.leave(key, l)
		share.Release()
		return nil, &lease.Error{Code: lease.Unavailable, Err: ctx.Err(),
			Message: "the request was canceled while it waited for others on the same resource"}
	}
}

// join counts a request for the lock of key, and returns that lock, which it creates if needed.
func (k *KeyedLock) join(key string) *keyLock {
	k.mu.Lock()
	defer k.mu.Unlock()

	l := k.locks[key]
	if l == nil {
		l = &keyLock{busy: make(chan struct{}, k.holders)}
		k.locks[key] = l
	}

	l.members++
	return l
}

// leave undoes join, and forgets the lock after its last request.
func (k *KeyedLock) leave(key string, l *keyLock) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if l.members--; l.members == 0 {
		delete(k.locks, key)
	}
}
