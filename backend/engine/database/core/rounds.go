package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file has what the periodic tasks of the engine's parts share.

const (
	// RoundEvery is the usual time between two rounds of a task that polls nodes.
	RoundEvery = time.Second
	// RoundTimeout limits one round of any of the engine's tasks.
	RoundTimeout = 2 * time.Minute
	// CompareTimeout limits each step of a server's check after its login, and each page of an inventory.
	CompareTimeout = 30 * time.Second
	// RecentWrite is how long after a write it is assumed that a failover may lose it.
	RecentWrite = 10 * time.Minute
)

// DistributedConnections returns the names of the connections to dialect.Nodes. It skips those that cannot be read, and returns their
// errors beside the names.
func (reg *Registry) DistributedConnections(store backend.Store) ([]string, error) {
	names, readErr := Connections.Names(store)

	names = slices.DeleteFunc(names, func(name string) bool {
		c, _, err := reg.LoadConnection(store, name)
		readErr = errors.Join(readErr, err)
		return err != nil || !c.Distributed()
	})
	return names, readErr
}

// AtEach calls fn with the pool of each connection, concurrently.
func (ps *Pools) AtEach(ctx context.Context, r *backend.Round, names []string, fn func(name string, p *Pool) error) error {
	errs := make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() {
			errs[i] = ps.Use(ctx, r.Store, PoolKey{Mount: r.Mount.ID, Name: name}, func(p *Pool) error { return fn(name, p) })
		})
	}

	wg.Wait()
	return errors.Join(errs...)
}

// IsSQL reports whether a connection exists and is not one to distributed nodes. path is its name, with or without "config/".
func (reg *Registry) IsSQL(store backend.Store, path string) bool {
	c, _, err := reg.LoadConnection(store, strings.TrimPrefix(path, Connections.Prefix))
	return err == nil && !c.Distributed()
}

// CanCheckServers reports whether the cluster has what a check needs: a mark for its logins.
func CanCheckServers(req *backend.Request) bool {
	return req.Cluster != ""
}

// DeleteWithoutOwner deletes the values below prefix whose names do not exist below ownerPrefix.
func DeleteWithoutOwner(ctx context.Context, store backend.Store, prefix, ownerPrefix string) error {
	names, err := store.List(prefix)
	if len(names) == 0 {
		return err
	}
	owners, err := store.List(ownerPrefix)
	if err != nil {
		return err
	}

	for _, name := range names {
		if _, exists := slices.BinarySearch(owners, name); !exists {
			err = cmp.Or(err, store.Delete(ctx, prefix+name))
		}
	}
	return err
}

// Earlier returns the earlier of two times, either of which may be 0 for never.
func Earlier(a, b lease.Time) lease.Time {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	}
	return min(a, b)
}
