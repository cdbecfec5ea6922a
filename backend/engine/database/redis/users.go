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

// setUser begins with reset, because SETUSER adds to what a user has. Before Redis 7, reset grants all channels.
func setUser(u *dialect.User) command { return setUserAfter("reset", u) }

// addToUser leaves a user its other passwords. It has the rules too, since the node may just have lost the user. Redis refuses a key
// pattern for a user that has all keys, so those are set anew.
func addToUser(u *dialect.User) command { return setUserAfter("resetkeys", u) }

func setUserAfter(reset string, u *dialect.User) command {
	cmd := command{"ACL", "SETUSER", u.Name, reset, "resetchannels", "on", "#" + u.Hash}
	for _, rule := range u.Rules {
		cmd = append(cmd, rule)
	}
	return cmd
}

// users is what this process knows about the users of one node.
type users struct {
	// order is shared by creations and deletions, and held alone by a repair from its last look at the leases to the node's response.
	order *semaphore.Weighted

	changes atomic.Uint64 // counts what was sent
	saving  chan struct{} // has an element during a save, and guards saved
	saved   uint64        // changes that the last save included

	mu        sync.Mutex // guards the fields below
	runID     string     // changes when the node restarts
	loadStats string     // changes with each ACL LOAD, from Redis 7 on
	lastLoad  time.Time  // see noteLoads
	written   map[string]write
	// loads counts the times that the node may have read its file. exclusive has its value at the time when a user that has no
	// lease was last left with only the passwords that it must have.
	loads     uint64
	exclusive map[string]uint64
}

// alone is the weight that excludes all others from users.order.
const alone = math.MaxInt32

// write is the last attempt to give a node a user.
type write struct {
	hash      string
	at        time.Time
	since     time.Time // of the first attempt with this hash
	replaces  bool      // this process has sent another hash before
	confirmed bool
	repair    bool
	onlyAdded bool // the user may have further passwords; implies repair
}

func newUsers() *users {
	return &users{order: semaphore.NewWeighted(alone), saving: make(chan struct{}, 1), written: map[string]write{},
		exclusive: map[string]uint64{}}
}

func (u *users) note(name string, w write) {
	u.mu.Lock()
	defer u.mu.Unlock()
	w.at = time.Now()
	w.since = w.at
	if before := u.written[name]; before.hash == w.hash {
		w.since, w.replaces = before.since, before.replaces
	} else {
		w.replaces = before.hash != ""
	}
	u.written[name] = w
}

func (u *users) forget(names []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, name := range names {
		delete(u.written, name)
	}
}

// createUser creates a user, or replaces it. It fails unless all known primaries have it, and at least one node; the warnings name the
// other nodes.
func (d *Deployment) createUser(ctx context.Context, u *dialect.User) (warnings []string, err error) {
	members, doubt := d.nodes(ctx, maxAge)
	if len(members) == 0 {
		return nil, &dialect.Unsent{Err: doubt}
	}
	errs := each(members, func(_ int, m member) error { return m.create(ctx, u) })
	if !slices.ContainsFunc(errs, mayHaveArrived) {
		return nil, &dialect.Unsent{Err: awaited(members, errs)}
	}
	if !slices.Contains(errs, nil) || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), awaited(members, errs))
	}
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

func mayHaveArrived(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return !ok || !e.unsent
}

func (n *node) create(ctx context.Context, u *dialect.User) error {
	if err := n.users.order.Acquire(ctx, 1); err != nil {
		return err
	}
	n.users.note(u.Name, write{hash: u.Hash})
	_, err := n.do(ctx, setUser(u))
	n.users.note(u.Name, write{hash: u.Hash, confirmed: err == nil})
	n.users.order.Release(1)
	if err != nil {
		return err
	}
	if err := n.changed(ctx); err != nil {
		if e, ok := errors.AsType[*Error](err); ok {
			e.unsent = false
		}
		return err
	}
	return nil
}

// deleteUser deletes a user on all nodes that respond, which closes its connections. It fails unless all have confirmed that, and the
// error is an *Incomplete if some have.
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

// save returns once a number of changes are saved. Each save writes all users, so those who wait for one share the next.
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
	if n.users.saved >= changes {
		return nil
	}
	included := n.users.changes.Load()
	if _, err := n.do(ctx, cmd); err != nil {
		return err
	}
	if n.config.Persistence == Rewrite && !n.noACLFile.Load() {
		// The check may have saved an aclfile, which must not keep a user that is deleted. It also reports what fails here.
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
	lacks := lacksACLFile(replies[0].Err())
	n.noACLFile.Store(lacks || isForbidden(replies[0].Err()))
	if lacks {
		return false, nil
	}
	return err == nil, err
}

func (p Persistence) command() command {
	return map[Persistence]command{ACLFile: {"ACL", "SAVE"}, Rewrite: {"CONFIG", "REWRITE"}}[p]
}
