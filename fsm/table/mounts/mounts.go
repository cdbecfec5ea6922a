// Package mounts is the table of mounts and namespaces. They are one table because they share one space of paths: within a
// namespace, no mount lies above, at or below another mount, the path that one is moving to, or a child namespace.
package mounts

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// AuthPath is the beginning of the paths of all auth methods, and of no other mounts.
	AuthPath = "auth/"
	// TokenPath is the path of a namespace's token mount, if it has one of its own.
	TokenPath = AuthPath + "token/"
)

// Table holds the mounts and the namespaces.
type Table struct {
	byID       ordered.Map[string, *lease.Mount] // the mounts by UUID
	paths      map[string]string                 // the UUIDs of the mounts, by table.Key(namespace, path)
	byPath     ordered.Map[string, *lease.Mount] // the mounts by the same key, for those of one namespace
	namespaces ordered.Map[string, *Namespace]   // by ID
	nsPaths    ordered.Map[string, *Namespace]   // by path
	usage      *table.Usage
}

// New returns a table with the root namespace alone, which records its mounts and namespaces in usage. Dropping them there is up to the
// caller, since a mount that is removed may only be moving.
func New(usage *table.Usage) Table {
	return Table{byID: ordered.NewMap[string, *lease.Mount](), byPath: ordered.NewMap[string, *lease.Mount](),
		paths:      make(map[string]string),
		namespaces: ordered.NewMap[string, *Namespace](), nsPaths: ordered.NewMap[string, *Namespace](), usage: usage}
}

// Get returns a mount by its UUID.
func (t *Table) Get(id string) (*lease.Mount, bool) { return t.byID.Get(id) }

// Exists reports whether there is a mount with the UUID.
func (t *Table) Exists(id string) bool {
	_, ok := t.byID.Get(id)
	return ok
}

// PathOf returns the path of a mount, "" if there is none with the UUID.
func (t *Table) PathOf(id string) string {
	if m, ok := t.byID.Get(id); ok {
		return m.Path
	}
	return ""
}

// Find returns a mount by its UUID, or the error that an operator's command gets if there is none.
func (t *Table) Find(id string) (*lease.Mount, *lease.Error) {
	if m, ok := t.byID.Get(id); ok {
		return m, nil
	}
	return nil, lease.Errorf(lease.Invalid, "no mount entry found").WithCode(lease.CodeMountNotFound)
}

// IDAt returns the UUID of the mount with exactly this path, "" if there is none.
func (t *Table) IDAt(namespace, path string) string { return t.paths[table.Key(namespace, path)] }

// At returns the mount that serves a path: the one with the longest path with which path begins. path may also be a mount's path without
// its last slash. At returns nil if there is no such mount.
func (t *Table) At(namespace, path string) *lease.Mount {
	// The time grows with the square of the path's length. What is left is still longer than the path of any mount, with its slash.
	path = path[:min(len(path), lease.MaxIDLen+2)]

	// This is table.Key of the path and a slash. Nearly every request gets here, and for a usual path nothing is allocated.
	key := append(append(append(append(make([]byte, 0, 128), namespace...), 0), path...), '/')

	// The whole path is tried first, as it is and with a slash. Then it is shortened by one segment at a time.
	for end := len(path); end > 0; {
		id, ok := t.paths[string(key[:len(namespace)+1+end])]
		if !ok && end == len(path) {
			id, ok = t.paths[string(key)]
		}
		if ok {
			m, _ := t.byID.Get(id)
			return m
		}
		end = strings.LastIndexByte(path[:end-1], '/') + 1
	}
	return nil
}

// Each calls fn with the mounts of all namespaces, by UUID.
func (t *Table) Each(fn func(*lease.Mount)) {
	t.byID.Scan(func(_ string, m *lease.Mount) bool {
		fn(m)
		return true
	})
}

// Where returns the mounts that are wanted, by UUID.
func (t *Table) Where(wanted func(*lease.Mount) bool) (found []*lease.Mount) {
	t.Each(func(m *lease.Mount) {
		if wanted(m) {
			found = append(found, m)
		}
	})
	return found
}

// In returns a namespace's mounts by path.
func (t *Table) In(namespace string) (list []*lease.Mount) {
	for _, m := range table.Prefixed(t.byPath, table.Key(namespace, "")) {
		list = append(list, m)
	}
	return list
}

// IsFrozen reports whether a mount exists and is frozen at now.
func (t *Table) IsFrozen(mountID string, now lease.Time) bool {
	m, ok := t.byID.Get(mountID)
	return ok && m.IsFrozen(now)
}

// Thawed returns the earliest time for an attempt that is due at due: that time, or the end of the mount's freeze if it is later. It
// returns 0 if the mount is frozen without an end.
func (t *Table) Thawed(mountID string, due lease.Time) lease.Time {
	m, ok := t.byID.Get(mountID)
	switch {
	case !ok || m.Frozen == nil:
		return due
	case m.Frozen.Until == 0:
		return 0
	}
	return max(due, m.Frozen.Until)
}

// Limits returns the limits of a lease's TTL, with the current settings of its mount.
func (t *Table) Limits(l *lease.Lease) lease.Limits {
	var conf lease.MountConfig
	if m, ok := t.byID.Get(l.MountID); ok {
		conf = m.Config
	}
	conf = conf.WithDefaults()

	limits := lease.Limits{Default: conf.DefaultTTL, Max: lease.MinLimit(conf.MaxTTL, l.MaxTTL), Period: l.Period}

	// A token's own maximum is a hard limit. For a periodic token it is the explicit max TTL; for others, that of the role counts too.
	if l.Kind == lease.OfToken {
		limits.Max, limits.Hard = conf.MaxTTL, l.MaxTTL
	}
	return limits
}

// LatestEnd returns the latest expiry that renewals can give a lease, zero if there is no limit.
func (t *Table) LatestEnd(l *lease.Lease) lease.Time {
	if l.ExpireTime == 0 || !l.Renewable {
		return l.ExpireTime
	}

	// Max does not limit how long a periodic lease lives.
	limits := t.Limits(l)
	longest := limits.Hard
	if limits.Period <= 0 {
		longest = lease.MinLimit(longest, limits.Max)
	}
	if longest <= 0 {
		return 0
	}

	// A limit that was lowered does not shorten what the lease already has.
	return max(l.IssueTime.Add(longest), l.ExpireTime)
}

// LoginOf returns the login that a token descends from: the one it has inherited, or else its own. own is the token's lease. Either
// argument may be nil.
func (t *Table) LoginOf(token *lease.Token, own *lease.Lease) lease.Login {
	switch {
	case token == nil:
		return lease.Login{}
	case token.Login != nil:
		return *token.Login
	case own == nil:
		return lease.Login{Role: token.Role}
	}
	return lease.Login{Auth: t.PathOf(own.MountID), Role: token.Role}
}

// CheckWritable returns why a mount cannot store a value, nil if it can.
func (t *Table) CheckWritable(id string) *lease.Error {
	switch m, ok := t.byID.Get(id); {
	case ok && m.MovingTo != "":
		return lease.Errorf(lease.Conflict, "the mount is being moved to %s: retry when the move has finished", m.MovingTo)
	case !ok || m.Tainted != 0 || t.Closing(m.Namespace) != nil:
		return lease.Errorf(lease.NotFound, "the mount was disabled meanwhile")
	}
	return nil
}

// Enable adds a mount to the namespace ns, which need not be stored yet. idInUse says that another table still has the mount's UUID.
func (t *Table) Enable(ns *Namespace, m *command.EnableMount, seq uint64, idInUse bool) (*lease.Mount, *lease.Error) {
	if m.GetId() == "" || !validPath(m.Path) {
		return nil, lease.Errorf(lease.Invalid, "invalid mount path %q", m.GetPath())
	}

	// table.Key uses NUL as its separator.
	if strings.Contains(m.Id, "\x00") {
		return nil, lease.Errorf(lease.Invalid, "invalid mount UUID %q", m.Id)
	}

	if err := t.checkFree(ns, m.Path); err != nil {
		return nil, err
	}
	if idInUse || t.Exists(m.Id) {
		return nil, lease.Errorf(lease.Conflict, "mount UUID %q is in use", m.Id)
	}

	return t.putChecked(&lease.Mount{ID: m.Id, Accessor: m.Accessor, Namespace: m.Namespace, Path: m.Path, Type: m.Type,
		Description: m.Description, Options: m.Options, Config: configFromRecord(m.Config), Seq: seq})
}

// Tune replaces the description, the options and the settings of a mount.
func (t *Table) Tune(m *command.TuneMount) (*lease.Mount, *lease.Error) {
	old, err := t.Find(m.Id)
	if err == nil {
		err = t.CheckOpen(old.Namespace)
	}
	if err != nil {
		return nil, err
	}

	next := *old
	next.Description, next.Options, next.Config = m.Description, m.Options, configFromRecord(m.Config)
	return t.putChecked(&next)
}

// SetFrozen freezes a mount, or thaws it if frozen is nil.
func (t *Table) SetFrozen(m *lease.Mount, frozen *lease.Frozen) *lease.Mount {
	next := *m
	next.Frozen = frozen
	return t.put(&next)
}

// SetHealth records why a connection of a mount does not respond, or that it does if failure is "".
func (t *Table) SetHealth(m *lease.Mount, connection, failure string, now lease.Time) *lease.Mount {
	// The connection's old outage is replaced. One that goes on keeps its beginning.
	outages := slices.DeleteFunc(slices.Clone(m.Outages), func(d lease.TargetDown) bool { return d.Connection == connection })
	if failure != "" {
		down := lease.TargetDown{Connection: connection, Since: now, Error: lease.CutError(failure)}
		if before := m.DownAt(connection); before != nil {
			down.Since = before.Since
		}
		outages = append(outages, down)
	}

	next := *m
	setOutages(&next, outages)
	return t.put(&next)
}

// setOutages sets the outages of a mount that is not stored yet, sorted by connection, and sets Down to the oldest.
func setOutages(m *lease.Mount, outages []lease.TargetDown) {
	m.Outages, m.Down = nil, nil
	if len(outages) == 0 {
		return
	}

	slices.SortFunc(outages, func(a, b lease.TargetDown) int { return cmp.Compare(a.Connection, b.Connection) })
	m.Outages = outages
	m.Down = new(slices.MinFunc(outages, func(a, b lease.TargetDown) int { return cmp.Compare(a.Since, b.Since) }))
}

// Taint records the job that revokes all leases of a mount. movingTo is the path that the mount gets afterwards, which is reserved from now
// on; if it is "", the mount is removed instead.
func (t *Table) Taint(m *lease.Mount, job uint64, movingTo string) *lease.Mount {
	next := *m
	next.Tainted, next.MovingTo = job, movingTo
	return t.put(&next)
}

// CheckMove returns why a mount cannot be moved to path, nil if it can.
func (t *Table) CheckMove(m *lease.Mount, path string) *lease.Error {
	switch {
	case m.MovingTo != "":
		return lease.Errorf(lease.Conflict, "%s is being moved to %s: wait until the move has finished", m.Path, m.MovingTo)
	case m.Tainted != 0:
		return lease.Errorf(lease.Conflict, "%s is being disabled and cannot be moved", m.Path)
	case !validPath(path) || path == TokenPath:
		return lease.Errorf(lease.Invalid, "invalid mount path %q", path)
	case strings.HasPrefix(m.Path, AuthPath) != strings.HasPrefix(path, AuthPath):
		return lease.Errorf(lease.Invalid, "cannot move %s to %s: auth methods, and nothing else, are mounted below %s",
			m.Path, path, AuthPath)
	}

	ns, _ := t.Namespace(m.Namespace)
	return t.checkFree(ns, path)
}

// Move gives a mount its reserved path, and puts it into use again. It keeps its UUID, under which its entries are stored.
func (t *Table) Move(m *lease.Mount) {
	t.Remove(m.ID)
	next := *m
	next.Path, next.MovingTo, next.Tainted = m.MovingTo, "", 0
	t.put(&next)
}

// Remove removes a mount.
func (t *Table) Remove(id string) {
	if m, there := t.byID.Delete(id); there {
		delete(t.paths, table.Key(m.Namespace, m.Path))
		t.byPath.Delete(table.Key(m.Namespace, m.Path))
	}
}

// putChecked stores a mount, unless its settings are invalid.
func (t *Table) putChecked(m *lease.Mount) (*lease.Mount, *lease.Error) {
	if err := m.Config.Check(); err != nil {
		return nil, err
	}
	return t.put(m), nil
}

func (t *Table) put(m *lease.Mount) *lease.Mount {
	t.byID.Set(m.ID, m)
	t.paths[table.Key(m.Namespace, m.Path)] = m.ID
	t.byPath.Set(table.Key(m.Namespace, m.Path), m)
	t.usage.PutMount(m.ID, m.Namespace, Size(m.Description, m.Options))
	return m
}

// recordBytes is the memory of a mount or a namespace with its path and its settings, and with what a node keeps about it elsewhere.
const recordBytes = 2048

// Size estimates the memory of a mount without its entries.
func Size(description string, options map[string]string) int {
	return recordBytes + len(description) + table.MapBytes(options)
}

// NamespaceSize estimates the memory of an empty namespace.
func NamespaceSize(metadata map[string]string) int { return recordBytes + table.MapBytes(metadata) }

// validPath reports whether a mount or a namespace can have a path, which must end with a slash.
func validPath(path string) bool {
	path, ok := strings.CutSuffix(path, "/")
	return ok && lease.CheckPath(path) == nil
}

// checkFree returns why no mount can have a path in a namespace, nil if one can.
func (t *Table) checkFree(ns *Namespace, path string) *lease.Error {
	if clash := t.clashingNamespace(ns.Path, path); clash != "" {
		return lease.Errorf(lease.Invalid, "path is already in use by namespace %s", clash).WithCode(lease.CodePathInUse)
	}
	if clash := t.clashingMount(ns.ID, path); clash != "" {
		return lease.Errorf(lease.Invalid, "path is already in use at %s", clash).WithCode(lease.CodePathInUse)
	}
	return nil
}

// clashingMount returns the path of a mount whose current or future path is above, at or below path; "" if there is none.
func (t *Table) clashingMount(namespace, path string) string {
	if m := t.At(namespace, path); m != nil {
		return m.Path
	}

	for _, m := range t.In(namespace) {
		if strings.HasPrefix(m.Path, path) {
			return m.Path
		}
		if m.MovingTo != "" && (strings.HasPrefix(m.MovingTo, path) || strings.HasPrefix(path, m.MovingTo)) {
			return m.MovingTo
		}
	}
	return ""
}

// clashingNamespace returns the path of a namespace above, at or below the path of a mount in the namespace nsPath; "" if there
// is none.
func (t *Table) clashingNamespace(nsPath, mountPath string) string {
	// First come the namespaces above and at the mount's path, and then those below it.
	full := nsPath + mountPath
	for end := len(nsPath); end < len(full); {
		end += strings.IndexByte(full[end:], '/') + 1
		if _, ok := t.nsPaths.Get(full[:end]); ok {
			return full[len(nsPath):end]
		}
	}

	for path := range table.Prefixed(t.nsPaths, full) {
		return path[len(nsPath):]
	}
	return ""
}

// BeginOf returns where a scan for the leases of a selector can begin: no lease before (namespace, id) is matched by its ID.
func (t *Table) BeginOf(sel lease.Selector) (namespace, id string) {
	mountID := sel.Value
	switch sel.Kind {
	case lease.SelectPrefix:
		return sel.Namespace, sel.Value
	case lease.SelectNamespace:
		return sel.Value, ""
	case lease.SelectFound:
		mountID, id = sel.Criteria.MountID, sel.Criteria.Prefix
	}

	// The IDs of a mount's leases do not sort before its path. If the selector names no mount, id stays as it is.
	if m, ok := t.Get(mountID); ok {
		id = max(id, m.Path)
	}
	return sel.Namespace, id
}
