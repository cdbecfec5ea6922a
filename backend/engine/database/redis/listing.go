package redis

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

const (
	// batch is the number of users that a node creates or deletes at a time. It serves no client meanwhile.
	batch = 256
	// maxRewrites is the number of users that a node has and that are written to it again in one repair, in case they differ.
	maxRewrites = 4 * batch
	// commitTime is how long a lease may still have the former password of a user that was created again.
	commitTime = 30 * time.Second
	// lateTime is how long the write of a former password may still arrive: a kernel retransmits for a closed socket for about 100 s.
	lateTime = 2 * time.Minute
	// blindLoadPeriod is how often a node is assumed to have read its file if it does not show that.
	blindLoadPeriod = 30 * time.Second
)

// listing is the dialect.Listing of a Deployment.
type listing struct {
	err   error // why some node that is not gone is missing
	begun time.Time
	nodes []listed
}

type listed struct {
	member
	names map[string]bool
}

func (l *listing) Err() error { return l.err }

// Empty reports whether no node has responded.
func (l *listing) Empty() bool { return len(l.nodes) == 0 }

// List returns the users whose names contain one of the marks. The account itself is never among them.
func (d *Deployment) List(ctx context.Context, marks ...string) dialect.Listing {
	l := &listing{begun: time.Now()}
	members, doubt := d.nodes(ctx, 0)
	names := make([]map[string]bool, len(members))
	errs := each(members, func(i int, m member) (err error) {
		names[i], err = m.list(ctx, marks)
		return err
	})
	for i, m := range members {
		if errs[i] == nil {
			l.nodes = append(l.nodes, listed{m, names[i]})
		}
	}
	l.err = cmp.Or(doubt, awaited(members, errs))
	return l
}

var (
	serverInfo   = command{"INFO", "server"}
	commandStats = command{"INFO", "commandstats"}
)

// runID returns what identifies the process of a server in its reply to serverInfo.
func runID(info string) string { return infoField(info, "run_id") }

func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

func (n *node) list(ctx context.Context, marks []string) (map[string]bool, error) {
	replies, err := n.do(ctx, serverInfo, commandStats, command{"ACL", "USERS"})
	if err != nil {
		return nil, err
	}
	all, err := replies[2].StringSlice()
	if err != nil {
		return nil, transportError(n.addr, errBadReply)
	}
	n.users.noteLoads(replies[0], replies[1])
	names := make(map[string]bool, len(all))
	for _, name := range all {
		if name != n.account.Username && slices.ContainsFunc(marks, func(mark string) bool { return strings.Contains(name, mark) }) {
			names[name] = true
		}
	}
	return names, nil
}

// noteLoads forgets what was written to a node that has restarted or run ACL LOAD: its file may have a user's former password. It takes
// the replies to serverInfo and commandStats.
func (u *users) noteLoads(server, stats *goredis.Cmd) {
	info, _ := server.Text()
	counts, hidden := stats.Text()
	id, loadStats := runID(info), infoField(counts, "cmdstat_acl|load") // CONFIG RESETSTAT removes the line
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.lastLoad.IsZero():
		u.lastLoad = time.Now()
	case u.runID != "" && u.runID != id, loadStats != "" && loadStats != u.loadStats:
		clear(u.written)
		fallthrough
	case hidden != nil && time.Since(u.lastLoad) > blindLoadPeriod:
		u.loads, u.lastLoad = u.loads+1, time.Now()
	}
	u.runID, u.loadStats = id, loadStats
}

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
	return slices.ContainsFunc(l.nodes, func(n listed) bool { return !n.names[name] })
}

// Meets reports whether there is nothing to repair.
func (l *listing) Meets(goal *dialect.Goal) bool {
	return len(goal.Absent) == 0 && !slices.ContainsFunc(l.nodes, func(n listed) bool { return len(l.missing(n, goal)) > 0 })
}

// missing returns the users to write to a node. A listing has no passwords, so each user is written once by each process,
// and one that had another password again and again for lateTime.
// Those that are not suspected to differ come last, and only some at a time: they must not delay the others, or the next round.
func (l *listing) missing(n listed, goal *dialect.Goal) (list []*dialect.User) {
	n.users.mu.Lock()
	defer n.users.mu.Unlock()
	var rewrites, repeats []*dialect.User
	for name, u := range goal.Present {
		switch w, tried := n.users.written[name]; {
		case l.settled(n, u, goal):
		case n.names[name] && w.hash == u.Hash && w.confirmed:
			repeats = append(repeats, u)
		case tried || u.Replaced || !n.names[name]:
			list = append(list, u)
		case len(rewrites) < maxRewrites:
			rewrites = append(rewrites, u)
		}
	}
	// What is left of users that another process has deleted.
	maps.DeleteFunc(n.users.written, func(name string, w write) bool {
		return goal.Present[name] == nil && l.begun.Sub(w.at) > commitTime
	})
	return slices.Concat(list, rewrites, repeats[:min(len(repeats), maxRewrites-len(rewrites))])
}

// settled reports whether a goal needs no write of u to a node. n.users.mu is held.
func (l *listing) settled(n listed, u *dialect.User, goal *dialect.Goal) bool {
	w := n.users.written[u.Name]
	return w.settles(u, n.names[u.Name], l.begun) && (goal.OnlyAdd || !w.onlyAdded)
}

// settles reports whether u need not be written again after w.
func (w write) settles(u *dialect.User, listed bool, listedAt time.Time) bool {
	there := listed || (w.confirmed && w.at.After(listedAt))
	if w.hash == u.Hash {
		contested := (u.Replaced || w.replaces) && w.at.Sub(w.since) <= lateTime // so that one write follows that time
		return there && w.confirmed && (!contested || w.at.After(listedAt))
	}
	return there && !w.repair && listedAt.Sub(w.at) < commitTime
}

// Repair brings the nodes of the listing in line with a goal. It stops once allowed returns an error. wanted is asked just before a
// user is written, since it may have been deleted meanwhile. Both are called concurrently.
func (l *listing) Repair(ctx context.Context, goal *dialect.Goal, allowed func() error, wanted func(*dialect.User) bool) error {
	errs := each(l.nodes, func(_ int, n listed) error {
		var surplus []string
		for name := range goal.Absent {
			if n.names[name] {
				surplus = append(surplus, name)
			}
		}
		var first error
		for names := range slices.Chunk(surplus, batch) {
			if err := allowed(); err != nil {
				return err
			}
			first = cmp.Or(first, n.delete(ctx, names))
			n.users.changes.Add(1)
		}
		for list := range slices.Chunk(l.missing(n, goal), batch) {
			if err := allowed(); err != nil {
				return err
			}
			first = cmp.Or(first, l.restore(ctx, n, goal, list, wanted))
		}
		return first
	})
	return cmp.Or(errs...)
}

// restore writes users to a node. One that the node refuses does not keep the others from being written.
func (l *listing) restore(ctx context.Context, n listed, goal *dialect.Goal, list []*dialect.User, wanted func(*dialect.User) bool) error {
	if err := n.users.order.Acquire(ctx, alone); err != nil {
		return err
	}
	defer n.users.order.Release(alone)
	n.users.mu.Lock()
	list = slices.DeleteFunc(list, func(u *dialect.User) bool { return l.settled(n, u, goal) })
	n.users.mu.Unlock()
	list = slices.DeleteFunc(list, func(u *dialect.User) bool { return !wanted(u) })
	if len(list) == 0 {
		return nil
	}
	commandFor := setUser
	if goal.OnlyAdd {
		commandFor = addToUser
	}
	cmds := make([]command, len(list))
	for i, u := range list {
		cmds[i] = commandFor(u)
	}
	replies, err := n.do(ctx, cmds...)
	n.users.changes.Add(1)
	for i, reply := range replies {
		n.users.note(list[i].Name, write{hash: list[i].Hash, confirmed: reply.Err() == nil, repair: true, onlyAdded: goal.OnlyAdd})
	}
	return err
}

// Save saves the users of those nodes of the listing that have unsaved changes.
func (l *listing) Save(ctx context.Context) error {
	return cmp.Or(each(l.nodes, func(_ int, n listed) error { return n.save(ctx, n.users.changes.Load()) })...)
}
