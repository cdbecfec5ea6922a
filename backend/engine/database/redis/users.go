package redis

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Hash returns a password in the form in which servers store it.
func Hash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// setUser returns the command that gives a user exactly its password and its rules. It begins with reset, because SETUSER adds to what a
// user has.
func setUser(u *dialect.User) command { return setUserAfter("reset", u) }

// addToUser returns the command that gives a user its password, and leaves it its other passwords. It has the rules too, since the node may
// just have lost the user. The keys are reset first, because Redis refuses a key pattern for a user that has all keys.
func addToUser(u *dialect.User) command { return setUserAfter("resetkeys", u) }

// setUserAfter returns the command that applies a rule such as reset, and then writes the user.
func setUserAfter(reset string, u *dialect.User) command {
	// The channels are reset separately, because reset grants all of them before Redis 7.
	cmd := command{"ACL", "SETUSER", u.Name, reset, "resetchannels", "on", "#" + u.Hash}
	for _, rule := range Rules(u.Rules).confined() {
		cmd = append(cmd, rule)
	}
	return cmd
}

// users is what this process knows about the users of one node. listing.go says what that is needed for.
type users struct {
	// order is a read-write lock that can be waited for with a context. Creations and deletions share it. A repair holds it alone, from
	// its last check of the leases until the node's response, so that it cannot undo one of them.
	order *semaphore.Weighted

	// accountInDoubt means that the node may have read its file, or has refused the first password of the account (see revert.go).
	accountInDoubt atomic.Bool

	changes atomic.Uint64 // counts the changes that have to be saved
	saving  chan struct{} // has an element during a save, and guards saved
	saved   uint64        // the value of changes that the last save included

	mu        sync.Mutex       // guards the fields below
	runID     string           // the ID of the node's process, which changes when it restarts
	loadStats string           // the statistics of ACL LOAD, which Redis has from version 7 on
	lastLoad  time.Time        // when noteLoads last counted a load, or was first called
	written   map[string]write // the last write of each user, by its name
	// loads counts the times that the node may have read its file. For each static user, exclusive has the value of loads at the time when
	// that user was last left with only the passwords that it must have.
	loads     uint64
	exclusive map[string]uint64
}

// repairWeight is the whole weight of users.order, and so excludes all others.
const repairWeight = math.MaxInt32

// write is the last attempt of this process to give a node a user.
type write struct {
	hash      string    // the hash of the password
	at        time.Time // when it was recorded
	since     time.Time // when the first attempt with this hash was recorded
	replaces  bool      // this process has sent another hash before
	confirmed bool      // the node has replied that it was carried out
	repair    bool      // a repair has sent it, not an issuance
	onlyAdded bool      // the user may have further passwords; implies repair
}

func newUsers() *users {
	return &users{
		order:     semaphore.NewWeighted(repairWeight),
		saving:    make(chan struct{}, 1),
		written:   map[string]write{},
		exclusive: map[string]uint64{},
	}
}

// note records a write, and fills in its fields at, since and replaces.
func (u *users) note(name string, w write) {
	u.mu.Lock()
	defer u.mu.Unlock()

	w.at = time.Now()
	before := u.written[name]
	if before.hash == w.hash {
		w.since = before.since
		w.replaces = before.replaces
	} else {
		w.since = w.at
		w.replaces = before.hash != ""
	}

	u.written[name] = w
}

// forget removes the records of the writes of some users.
func (u *users) forget(names []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, name := range names {
		delete(u.written, name)
	}
}

// createUser creates a user, or replaces it. It must succeed at one node at least, and at all known primaries that are not gone. The
// warnings name the other nodes that have failed and are not gone.
func (d *Deployment) createUser(ctx context.Context, u *dialect.User) (warnings []string, err error) {
	members, doubt := d.nodes(ctx, maxAge)
	if len(members) == 0 {
		return nil, &dialect.Unsent{Err: doubt}
	}

	// If no node can have carried out the command, the engine does not have to drop the user again.
	errs := each(members, func(_ int, m member) error { return m.create(ctx, u) })
	if !slices.ContainsFunc(errs, mayHaveWorked) {
		return nil, &dialect.Unsent{Err: awaited(members, errs)}
	}

	someNodeHasIt := slices.Contains(errs, nil)
	if !someNodeHasIt || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), awaited(members, errs))
	}

	// A node that has failed and is not known to be a primary is left to a later repair.
	for i, m := range members {
		switch {
		case errs[i] == nil, m.gone:
		case m.primary:
			return nil, errs[i]
		default:
			warnings = append(warnings, fmt.Sprintf("one node will get the user once it recovers: %s", errs[i]))
		}
	}

	if doubt != nil {
		warnings = append(warnings, fmt.Sprintf("only the nodes that were last announced have the user: %s", doubt))
	}
	if err := d.Unusable(); err != nil {
		warnings = append(warnings, fmt.Sprintf("a node may not have the user: %s", err))
	}
	return warnings, nil
}

// mayHaveWorked reports whether a call with this result may have changed its node. That includes one that has succeeded.
func mayHaveWorked(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return !ok || !e.noEffect
}

// create writes a user to the node for an issuance, and saves the node's users.
func (n *node) create(ctx context.Context, u *dialect.User) error {
	if err := n.users.order.Acquire(ctx, 1); err != nil {
		return err
	}

	// The write is recorded before it is sent too, so that a round that runs meanwhile knows of the new password.
	n.users.note(u.Name, write{hash: u.Hash})
	replies, err := n.do(ctx, setUser(u))
	n.users.note(u.Name, write{hash: u.Hash, confirmed: err == nil})
	n.users.order.Release(1)

	// A node that refuses SETUSER has changed nothing. It may refuse DELUSER too, so a lease for this user could never be revoked.
	if e, ok := errors.AsType[*Error](err); ok && replies != nil && e.Kind == Refused {
		e.noEffect = true
	}
	if err != nil {
		return err
	}

	// The node has the user now, so the error must not say that nothing has changed, even if the save had no effect.
	if err := n.changed(ctx); err != nil {
		if e, ok := errors.AsType[*Error](err); ok {
			e.noEffect = false
		}
		return err
	}
	return nil
}

// deleteUser deletes a user on all nodes that respond, which closes its connections. It fails unless all nodes that are not gone have
// confirmed that, and the list of nodes is current. The error is an *Incomplete if some node has confirmed it.
func (d *Deployment) deleteUser(ctx context.Context, name string) error {
	members, doubt := d.nodes(ctx, maxAge)
	errs := each(members, func(_ int, m member) error {
		if err := m.delete(ctx, []string{name}); err != nil {
			return err
		}
		return m.changed(ctx)
	})

	err := awaited(members, errs)
	switch {
	case !slices.Contains(errs, nil):
		return cmp.Or(err, doubt)
	case err != nil:
		return &Incomplete{fmt.Errorf("%w (if a node is gone for good, add it to gone_nodes)", err)}
	case doubt != nil:
		return &Incomplete{fmt.Errorf("%w (it must report whether there are other nodes)", doubt)}
	}
	return nil
}

// delete deletes users at the node. The caller must count the change, so that it is saved.
func (n *node) delete(ctx context.Context, names []string) error {
	if err := n.users.order.Acquire(ctx, 1); err != nil {
		return err
	}
	defer n.users.order.Release(1)

	n.users.forget(names)

	cmd := command{"ACL", "DELUSER"}
	for _, name := range names {
		cmd = append(cmd, name)
	}
	_, err := n.do(ctx, cmd)
	return err
}

// changed saves the node's users after a change.
func (n *node) changed(ctx context.Context) error { return n.save(ctx, n.users.changes.Add(1)) }

// save returns once the node has saved its users with the changes up to the given count. Each save writes all users, so callers that wait
// for one save share the next.
func (n *node) save(ctx context.Context, changes uint64) error {
	cmd := n.config.Persistence.command()
	if cmd == nil {
		return nil
	}

	select {
	case n.users.saving <- struct{}{}:
		defer func() { <-n.users.saving }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// Another caller's save may have included these changes during the wait.
	if n.users.saved >= changes {
		return nil
	}

	// The count is read first, since a change that is made during the save may not be in it.
	included := n.users.changes.Load()
	if _, err := n.do(ctx, cmd); err != nil {
		return err
	}

	// Check may have saved an aclfile that the node was not expected to have. That file must not keep a deleted user, so it is saved too.
	// An error is ignored here, and left to Check to report.
	if n.config.Persistence == Rewrite && !n.noACLFile.Load() {
		_, _ = n.tryACLFile(ctx)
	}

	n.users.saved = included
	return nil
}

// tryACLFile saves the aclfile of a node that is not expected to have one, and reports whether it has.
func (n *node) tryACLFile(ctx context.Context) (bool, error) {
	replies, err := n.do(ctx, ACLFile.command())
	if replies == nil {
		return false, err
	}

	// save stops trying once the node turns out to have no aclfile, or to forbid the command.
	lacks := lacksACLFile(replies[0].Err())
	n.noACLFile.Store(lacks || isForbidden(replies[0].Err()))
	if lacks {
		return false, nil
	}
	return err == nil, err
}

// command returns the command that saves the users, or nil if they are not saved.
func (p Persistence) command() command {
	return map[Persistence]command{ACLFile: {"ACL", "SAVE"}, Rewrite: {"CONFIG", "REWRITE"}}[p]
}
