package fsm_test

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

func (mt *mMount) isFrozen(now lease.Time) bool {
	return mt.frozen && (mt.frozenUntil == 0 || now < mt.frozenUntil)
}

// mountClashes reports whether the current or future path of a mount is above, at or below a path.
func (m *model) mountClashes(ns, path string) bool {
	for _, mt := range m.mounts {
		if mt.namespace == ns && (nested(mt.path, path) || (mt.movingTo != "" && nested(mt.movingTo, path))) {
			return true
		}
	}
	return false
}

func (m *model) namespaceClashes(ns, path string) bool {
	for id, n := range m.namespaces {
		if rel, isBelow := strings.CutPrefix(n.path, m.pathOfNamespace(ns)); isBelow && id != ns && nested(rel, path) {
			return true
		}
	}
	return false
}

func (m *model) move(c *command.MoveMount, r fsm.Result) string {
	mt := m.mounts[c.Id]
	if mt == nil {
		return "no mount entry found"
	}
	if mt.movingTo == "" || mt.movingTo != c.Path {
		if want := m.unmovable(c, mt); want != "" {
			return want
		}
	}
	if r.Job == nil || r.Mount == nil || r.Mount.MovingTo != c.Path {
		return "a job and the mount"
	}
	mt.disabled, mt.movingTo = true, c.Path
	m.openJob(r.Job.ID, func(l *mLease) bool { return l.mount == c.Id }, false)
	return ""
}

func (m *model) unmovable(c *command.MoveMount, mt *mMount) string {
	isAuth := func(path string) bool { return below("auth", path) }
	switch want := m.unnamed(mt.namespace); {
	case want != "":
		return want
	case c.Id == m.tokenMountOf(mt.namespace):
		return "cannot be remounted"
	case mt.movingTo != "":
		return "is being moved"
	case mt.disabled:
		return "is being disabled"
	case c.Path == "auth/token/":
		return "invalid mount path"
	case isAuth(mt.path) != isAuth(c.Path):
		return "auth methods, and nothing else"
	case m.mountClashes(mt.namespace, c.Path) || m.namespaceClashes(mt.namespace, c.Path):
		return "already in use"
	}
	return ""
}

func (m *model) freeze(c *command.FreezeMount) string {
	mt := m.mounts[c.Id]
	if mt == nil {
		return "no mount entry found"
	}
	if !mt.isFrozen(m.now) {
		mt.frozenSince = m.now
	}
	mt.frozen, mt.frozenUntil, mt.reason = true, 0, c.Reason
	if c.Duration > 0 {
		mt.frozenUntil = m.now.Add(time.Duration(c.Duration))
	}
	return ""
}

func (m *model) thaw(c *command.ThawMount) string {
	mt := m.mounts[c.Id]
	if mt == nil {
		return "no mount entry found"
	}
	mt.frozen = false
	return ""
}

var modelConnections = []string{"", "config/a", "config/b"}

func (m *model) setHealth(c *command.SetMountHealth) string {
	if c.Epoch != m.epoch {
		return "newer leader"
	}
	if mt := m.mounts[c.Id]; mt != nil {
		if mt.down == nil {
			mt.down = map[string]lease.TargetDown{}
		}
		mt.down[c.Connection] = lease.TargetDown{Connection: c.Connection, Since: cmp.Or(mt.down[c.Connection].Since, m.now), Error: c.Error}
		if c.Error == "" {
			delete(mt.down, c.Connection)
		}
	}
	return ""
}

// retry checks only the range of the count, since the model does not know which of the ended leases a sweep has already reached.
func (m *model) retry(c *command.RetryRevocations, r fsm.Result) error {
	certain, possible := 0, 0
	for _, id := range c.Ids {
		l := m.leases[id]
		if l == nil || l.namespace != c.Namespace || l.kind != lease.Target || l.claim != 0 || (!l.dead && !l.ending) || m.awaitsCreator(l) {
			continue
		}
		possible++
		if !l.ending {
			continue
		}
		certain++
		if l.nextKnown {
			l.next = min(l.next, m.now)
		}
	}

	if r.Err != nil {
		return fmt.Errorf("retry: %v, want %d to %d retried", r.Err, certain, possible)
	}
	if r.Count < certain || r.Count > possible {
		return fmt.Errorf("retried %d, want %d to %d", r.Count, certain, possible)
	}
	return nil
}

// syncMove updates the path of a mount that has moved, and returns an error if the mount was not empty.
func (m *model) syncMove(id string, mt *mMount, now *lease.Mount) error {
	if mt.movingTo == "" || now.Path != mt.movingTo {
		return nil
	}
	for _, l := range m.leases {
		if l.mount == id {
			return fmt.Errorf("mount %s has moved and %s is there", id, l.id)
		}
	}
	mt.path, mt.movingTo, mt.disabled = mt.movingTo, "", false
	return nil
}

// compareMounts checks all visible properties of mounts.
func (m *model) compareMounts(v *fsm.View) error {
	for id, want := range m.mounts {
		got := v.Mount(id)
		switch {
		case got.Path != want.path:
			return fmt.Errorf("mount %s is at %q, want %q", id, got.Path, want.path)
		case got.MovingTo != want.movingTo:
			return fmt.Errorf("mount %s moves to %q, want %q", id, got.MovingTo, want.movingTo)
		case (got.Tainted != 0) != want.disabled:
			return fmt.Errorf("mount %s is tainted by %d, want it disabled: %v", id, got.Tainted, want.disabled)
		case v.MountOf(want.namespace, want.path) != got:
			return fmt.Errorf("mount %s is not found by its path %q in namespace %q", id, want.path, want.namespace)
		}

		f := got.Frozen
		switch {
		case (f != nil) != want.frozen:
			return fmt.Errorf("mount %s has the freeze %+v, want one: %v", id, f, want.frozen)
		case want.frozen && *f != (lease.Frozen{Reason: want.reason, Since: want.frozenSince, Until: want.frozenUntil}):
			return fmt.Errorf("mount %s has the freeze %+v, want that of %+v", id, f, want)
		case got.IsFrozen(m.now) != want.isFrozen(m.now):
			return fmt.Errorf("mount %s is frozen now: %v, want %v", id, got.IsFrozen(m.now), want.isFrozen(m.now))
		}

		if len(got.Outages) != len(want.down) {
			return fmt.Errorf("mount %s has the outages %+v, want %+v", id, got.Outages, want.down)
		}
		if (got.Down != nil) != (len(want.down) > 0) {
			return fmt.Errorf("mount %s has the first outage %+v, want the first of %+v", id, got.Down, want.down)
		}
		for connection, down := range want.down {
			switch d := got.DownAt(connection); {
			case d == nil || *d != down:
				return fmt.Errorf("mount %s is down at %q: %+v, want %+v", id, connection, d, down)
			case got.Down.Since > d.Since:
				return fmt.Errorf("mount %s has the first outage %+v, but %+v at %q is earlier", id, got.Down, d, connection)
			}
		}
	}
	return nil
}

// mountStateCommand returns a command that moves, freezes or thaws a mount, reports its health, or retries revocations.
func (g *generator) mountStateCommand() fsm.Command {
	id := g.pick([]string{g.mountID(), targetMnt, childMount, loginMount})
	switch n := g.IntN(14); {
	case n >= 12:
		return &command.ReleaseHold{Restore: g.pick([]string{"", "", g.m.held, "none"})}
	case n < 3:
		return &command.MoveMount{Id: g.pick([]string{id, id, id, tokenMount, "m-token-n1", "none", "again-1"}), Path: g.pick([]string{
			"db/", "db/", "moved/", "moved/", "moved/x/", "locks/", "auth/up/", "auth/moved/", "auth/token/", "team/", "sub/"})}
	case n < 5:
		return &command.FreezeMount{
			Id: id, Reason: g.pick([]string{"", "because"}), Duration: int64(time.Duration(g.IntN(3)) * time.Minute),
		}
	case n < 7:
		return &command.ThawMount{Id: id}
	case n < 9:
		return &command.SetMountHealth{Id: id, Error: g.pick([]string{"", "refused", "timeout"}), Epoch: g.epoch(),
			Connection: g.pick(modelConnections)}
	default:
		ids := g.targets()
		ns := ""
		if len(ids) > 0 {
			ns = g.namespaceOf(ids[0])
		}
		return &command.RetryRevocations{Ids: ids, Namespace: ns}
	}
}
