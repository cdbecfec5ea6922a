package approle

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// The limits of one request when it cleans up after deleted roles.
const (
	maxByWrite      = 32      // secret_ids that are removed after the write of a role or a secret_id
	maxByDeletion   = 1 << 10 // secret_ids that the deletion of a role removes
	maxByTidy       = 8 << 10 // secret_ids that tidy removes
	atOnce          = 32      // concurrent deletions, which the leader can combine into one log entry
	maxDeletedRoles = 64      // deleted roles per sweep
	maxClaims       = 8 << 10 // claims of role_ids that tidy checks
)

// deletedRolePrefix begins the keys of the records of deleted roles. The value of a record is the role's name.
const deletedRolePrefix = "remains/"

// deletedRole is a deleted role whose secret_ids have yet to be removed.
type deletedRole struct {
	key        string     // the key of the record in the store
	recorded   lease.Time // when the deletion began
	generation string
}

// recordDeletion records that the secret_ids of a generation are to be removed. The oldest record sorts first.
func recordDeletion(ctx context.Context, r *request, generation string) error {
	key := fmt.Sprintf("%s%016x-%s", deletedRolePrefix, int64(r.Now), generation)
	return r.Store.Put(ctx, key, []byte(r.name))
}

// parseDeletedRole reads a key of recordDeletion, without its prefix.
func parseDeletedRole(key string) (deletedRole, error) {
	recorded, generation, ok := strings.Cut(key, "-")
	at, err := strconv.ParseInt(recorded, 16, 64)
	if !ok || err != nil {
		return deletedRole{}, fmt.Errorf("the entry %q does not belong to a deleted role", key)
	}
	return deletedRole{key: deletedRolePrefix + key, recorded: lease.Time(at), generation: generation}, nil
}

// sweepResult is the result of a sweep.
type sweepResult struct {
	removed int  // the number of secret_ids
	more    bool // there may be more to remove
}

// sweep removes at most budget secret_ids of deleted roles. Concurrent sweeps do no harm: deletions may be repeated.
func sweep(ctx context.Context, r *request, budget int) (sweepResult, error) {
	notes, more, err := r.Store.Level(deletedRolePrefix, "", maxDeletedRoles)
	if err != nil {
		return sweepResult{}, fmt.Errorf("list deleted roles: %w", err)
	}

	total := sweepResult{more: more}
	for _, note := range notes {
		rest, err := parseDeletedRole(note)
		if err != nil {
			return total, err
		}

		// After the budget is used up, the remaining roles are left to a later sweep.
		if total.removed >= budget {
			total.more = true
			break
		}

		one, err := rest.sweep(ctx, r, budget-total.removed)
		total.removed += one.removed
		total.more = total.more || one.more
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// sweep removes at most budget secret_ids of one deleted role, and its record once none are left. The record stays for at least settleTime,
// because a request that began before the deletion may still add a secret_id.
func (m deletedRole) sweep(ctx context.Context, r *request, budget int) (sweepResult, error) {
	settled := r.Now.Sub(m.recorded) > settleTime
	gone, err := m.gone(r.Store)
	if err != nil {
		return sweepResult{}, err
	}

	// If the role still exists, its deletion has not finished yet, or was abandoned.
	if !gone {
		if settled {
			err = r.Store.Delete(ctx, m.key)
		}
		return sweepResult{}, err
	}

	prefix := secretIDPrefix + m.generation + "/"
	accessors, more, err := r.Store.Level(prefix, "", budget)
	if err != nil {
		return sweepResult{}, fmt.Errorf("list the secret_ids of a deleted role: %w", err)
	}
	if len(accessors) == 0 && !more && settled {
		return sweepResult{}, r.Store.Delete(ctx, m.key)
	}

	for i, accessor := range accessors {
		accessors[i] = prefix + accessor
	}
	if err := deleteAll(ctx, r.Store, accessors); err != nil {
		return sweepResult{more: true}, err
	}
	return sweepResult{removed: len(accessors), more: more}, nil
}

// gone reports whether the role was deleted. It returns false if a concurrent request has removed the record, because then the
// role is unknown.
func (m deletedRole) gone(store backend.Store) (bool, error) {
	name, recorded, err := store.Get(m.key)
	if !recorded || err != nil {
		return false, err
	}
	ro, err := roles.Get(store, string(name))
	return err == nil && (ro == nil || ro.Generation != m.generation), err
}

// deleteAll deletes keys, up to atOnce of them concurrently, and returns the first error.
func deleteAll(ctx context.Context, store backend.Store, keys []string) error {
	// The deletes do not get the group's context: a failure ends the loop, but cancels no delete.
	deletes, failed := errgroup.WithContext(context.Background())
	deletes.SetLimit(atOnce)

	for _, key := range keys {
		if failed.Err() != nil {
			break
		}
		deletes.Go(func() error { return store.Delete(ctx, key) })
	}
	return deletes.Wait()
}

// sweepAlong removes some secret_ids after the work of a request. It ignores errors, because that work has succeeded and a later write
// sweeps again.
func sweepAlong(ctx context.Context, r *request, budget int) {
	_, _ = sweep(ctx, r, budget)
}

// tidy removes what deleted roles and interrupted requests left behind. Vault's tidy removes expired secret_ids; here they are
// removed without it.
func tidy(ctx context.Context, r *request) (*backend.Response, error) {
	done, err := sweep(ctx, r, maxByTidy)
	if err != nil {
		return nil, err
	}

	claims, more, err := dropClaims(ctx, r)
	if err != nil {
		return nil, err
	}

	text := fmt.Sprintf("Expired secret IDs are removed automatically. "+
		"Removed: %d secret IDs of deleted roles, %d role IDs without a role.", done.removed, claims)
	if done.more {
		text += " There are more secret IDs to remove: call this again."
	}
	if more {
		text += " Only some of the role IDs were checked: call this again for the rest."
	}
	return &backend.Response{Warnings: []string{text}}, nil
}

// dropClaims removes claims of role_ids that no role has. If there are too many for one request, more is true, and it checks those after a
// random key, so that repeated calls check different ones.
func dropClaims(ctx context.Context, r *request) (dropped int, more bool, err error) {
	key, err := loadKey(r.Store)
	if err != nil {
		return 0, false, err
	}

	found, more, err := r.Store.Level(roleIDPrefix, "", maxClaims)
	if err != nil {
		return 0, false, fmt.Errorf("list role_ids: %w", err)
	}

	// The keys are hashes in hexadecimal, so a random UUID sorts at a random place among them.
	if more {
		start, err := randomUUID(r.Random)
		if err != nil {
			return 0, false, err
		}
		if found, _, err = r.Store.Level(roleIDPrefix, start, maxClaims); err != nil {
			return 0, false, fmt.Errorf("list role_ids: %w", err)
		}
	}

	for _, hash := range found {
		gone, err := dropClaim(ctx, r, key, roleIDPrefix+hash)
		if err != nil {
			return dropped, more, err
		}
		if gone {
			dropped++
		}
	}
	return dropped, more, nil
}

// dropClaim removes the claim at an index key if it is older than settleTime and its role lacks the role_id. It reports whether it did.
func dropClaim(ctx context.Context, r *request, key macKey, indexKey string) (bool, error) {
	o, seen, err := lookOwner(r.Store, indexKey)
	if o == nil || err != nil || r.Now.Sub(o.Since) < settleTime {
		return false, err
	}

	has, err := o.has(r.Store, key, indexKey)
	if has || err != nil {
		return false, err
	}

	// If the entry has changed, another request has just claimed or released the role_id.
	err = r.Store.CompareAndSwap(ctx, indexKey, seen, nil, 0)
	if errors.Is(err, lease.ErrChanged) {
		return false, nil
	}
	return err == nil, err
}
