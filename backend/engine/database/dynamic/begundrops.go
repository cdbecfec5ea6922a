package dynamic

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/stored"
)

// begunDrops has the names of the logins that a comparison has begun to drop. A login that an interrupted drop has left disabled would
// otherwise look like one that is kept on purpose.
var begunDrops = stored.Collection[struct{}]{Prefix: "failover/logins/", Noun: "drop of the login", TTL: 24 * time.Hour}

// RecordingDrop calls drop, and keeps the login in begunDrops until that has succeeded. On a deposed leader, it fails without calling drop.
func RecordingDrop(ctx context.Context, store backend.Store, name string, drop func() error) error {
	if err := NoteBegunDrop(ctx, store, name); err != nil {
		return err
	}
	if err := drop(); err != nil {
		return err
	}

	// If this fails, the next comparison finds the login gone, or ends it once more.
	_ = store.Delete(ctx, begunDrops.Prefix+name)
	return nil
}

// NoteBegunDrop keeps a login in begunDrops.
func NoteBegunDrop(ctx context.Context, store backend.Store, name string) error {
	return begunDrops.Update(backend.ForRemoval(ctx), store, name, func(*struct{}, bool) error { return nil })
}
