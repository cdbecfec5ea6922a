package etcd

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/leasehold/leasehold/scripts/loadgen/compare"
)

// Mutex returns a concurrency.Mutex that uses one session for all its acquisitions, as etcd's users do.
func (e *cluster) Mutex(ctx context.Context, i int, name string, ttl time.Duration) (compare.Mutex, error) {
	c := e.clients[i%compare.Clients]
	session, err := concurrency.NewSession(c, concurrency.WithTTL(int(ttl.Seconds())), concurrency.WithContext(ctx))
	if err != nil {
		return nil, err
	}

	m := concurrency.NewMutex(session, name)
	unlock := func() error { return m.Unlock(c.Ctx()) }
	return func(ctx context.Context) (func() error, error) { return unlock, m.Lock(ctx) }, nil
}

// Abandon writes the key that a Mutex would write. It cannot use a Mutex, because the session would renew the lease at once.
func (e *cluster) Abandon(ctx context.Context, i int, name string, ttl time.Duration) error {
	c := e.clients[i%compare.Clients]
	lease, err := c.Grant(ctx, int64(ttl.Seconds()))
	if err == nil {
		_, err = c.Put(ctx, fmt.Sprintf("%s/%x", name, lease.ID), "", clientv3.WithLease(lease.ID))
	}
	return err
}

func (e *cluster) Waiters(ctx context.Context, name string) (int, error) {
	keys, err := e.clients[0].Get(ctx, name+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}

	// The holder has a key too.
	return max(int(keys.Count)-1, 0), nil
}
