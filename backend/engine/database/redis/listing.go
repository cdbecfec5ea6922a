package redis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file lists the users of all nodes. repair.go brings the nodes of a listing in line with the leases.
//
// # The problem
//
// Redis does not replicate its users, so each node has its own. A node that was down misses creations and deletions. One that restarts or
// runs ACL LOAD returns to what its file has: it loses users, gets revoked ones back, or has a user with a former password. A user has a
// former password if its issuance was repeated, since each repeat sets a new password under the same name.
//
// A listing shows only names. Whether a node has the right password must be inferred from what this process has written there, which it
// remembers for each node and user (users.written). That record is not passed on to the next leader.
//
// # The steps
//
// The leader runs a round about once a second (comparison.run in package database):
//
//  1. List asks each node for the names of its users. If the same reply shows that the node has restarted or run ACL LOAD, what was
//     written to it is forgotten (loads.go). A node that does not respond is left out, and the others are repaired all the same.
//  2. The engine reads the leases, and makes a goal of them: the users that must be present, and those that must be absent.
//  3. Meets compares the two. Usually there is nothing to repair. Otherwise the engine confirms that it still leads and has the latest
//     state, and makes the goal again.
//  4. Repair works at all nodes at once. At each it deletes the users that must be absent, and then writes those that are missing or may
//     have the wrong password (usersToWrite). Just before it writes, it checks once more that their leases still want them
//     (listing.restore).
//  5. Save makes the nodes save their users, if they are set up for that, so that the changes survive a restart.
//
// # Loads that go unnoticed
//
// Step 1 sees neither a restart nor ACL LOAD if INFO is denied or unavailable, and never sees ACL LOAD on Redis 6, whose statistics do not
// count it separately. Missing users are still written and revoked ones deleted, since the names show those. But a user that has come
// back with a former password can keep it until a leader without a record of that user writes it again, as most new leaders do.
// There are two ways to guess at such a load (blindLoadPeriod and node.watch), but they serve only the users of static roles.
//
// # Why in this order
//
// Issuances and revocations go on during a round, so both the listing and the goal are out of date by the time they are used.
//
//   - The listing comes before the leases. A lease's intent is in the log before its user exists, so the leases then account for every
//     user in the listing that is in use. The other way round, a user that was issued in between would be deleted as an orphan.
//   - A user that was created after the listing began is not in it. The record of that write keeps it from counting as missing.
//   - The leader is confirmed before any change. A deposed one would delete the users of new leases, and bring back revoked ones.
//   - The last check and the write happen under a lock that keeps creations and deletions out (users.order). Otherwise a revocation could
//     come between the two, and the repair would bring its user back.
//   - Among the writes, users that are missing or suspect come first. The rest are written only as a precaution, and in limited numbers, so
//     that they delay neither those users nor the next round.

// listing is the dialect.Listing of a Deployment.
type listing struct {
	err   error        // why the listing may lack a node that is not gone
	begun time.Time    // a write after this time may or may not show in the listing
	nodes []listedNode // those that have responded
}

// listedNode is a node with the names of the users that it had.
type listedNode struct {
	member
	names map[string]bool
}

// List returns the users whose names contain one of the marks. The account itself is never among them.
func (d *Deployment) List(ctx context.Context, marks ...string) dialect.Listing {
	l := &listing{begun: time.Now()}

	// The nodes are searched anew for each listing, so that one that has just joined gets its users in this round.
	members, doubt := d.nodes(ctx, 0)

	names := make([]map[string]bool, len(members))
	errs := each(members, func(i int, m member) (err error) {
		names[i], err = m.list(ctx, marks)
		return err
	})

	for i, m := range members {
		if errs[i] == nil {
			l.nodes = append(l.nodes, listedNode{m, names[i]})
		}
	}
	l.err = cmp.Or(doubt, awaited(members, errs))
	return l
}

// list returns the names of the node's users that contain one of the marks, and notes whether the node has read its file.
func (n *node) list(ctx context.Context, marks []string) (map[string]bool, error) {
	// The order of the commands does not matter, except that the replies are read by position. They share one connection, so no restart
	// can come between them. If an ACL LOAD does, the next round sees what this one has missed.
	replies, err := n.do(ctx, serverInfo, commandStats, command{"ACL", "USERS"})
	if err != nil {
		return nil, err
	}

	all, err := replies[2].StringSlice()
	if err != nil {
		return nil, transportError(n.addr, errBadReply)
	}
	n.users.noteLoads(replies[0], replies[1])

	// The account has no lease. If its name had a mark, a repair would delete it as an orphan.
	names := make(map[string]bool, len(all))
	for _, name := range all {
		if name != n.account.Username && containsAny(name, marks) {
			names[name] = true
		}
	}
	return names, nil
}

func containsAny(name string, marks []string) bool {
	return slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(name, mark) })
}

// Err returns why the listing may lack a node that is not gone, or nil if it is complete.
func (l *listing) Err() error { return l.err }

// Empty reports whether no node has responded.
func (l *listing) Empty() bool { return len(l.nodes) == 0 }

// Names returns the users that some node has.
func (l *listing) Names() map[string]bool {
	all := map[string]bool{}
	for _, n := range l.nodes {
		maps.Copy(all, n.names)
	}
	return all
}

// Lacks reports whether some node of the listing does not have a user.
func (l *listing) Lacks(name string) bool {
	return slices.ContainsFunc(l.nodes, func(n listedNode) bool { return !n.names[name] })
}

// Save saves the users of those nodes of the listing that have unsaved changes.
func (l *listing) Save(ctx context.Context) error {
	errs := each(l.nodes, func(_ int, n listedNode) error { return n.save(ctx, n.users.changes.Load()) })
	return cmp.Or(errs...)
}
