package lessor

import (
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// MaxListKeys is the maximum number of keys that List returns.
	MaxListKeys = 100_000
	// listSteps is the number of leases visited under one read lock, so that a long list does not delay writers.
	listSteps = 1000
)

// List returns one level of the leases below prefix, in byte order. A key is the rest of a lease's ID, or a directory with
// a trailing slash. It returns at most limit keys (zero for MaxListKeys) that follow the key after, and whether there are
// more. It does not visit the content of directories, so the cost depends on the size of the page. Without any keys it
// returns nil.
func (l *Lessor) List(ns, prefix, after string, limit int) (keys []string, more bool, err error) {
	dir := ""
	if prefix = strings.TrimSuffix(prefix, "/"); prefix != "" {
		if err := lease.CheckPath(prefix); err != nil {
			return nil, false, lease.Errorf(lease.Invalid, "invalid prefix: %v", err)
		}
		dir = prefix + "/"
	}
	if limit <= 0 || limit > MaxListKeys {
		limit = MaxListKeys
	}

	// One key more than the limit shows whether there are others.
	w := lister{ns: ns, dir: dir, from: dir + keyAfter(after), want: limit + 1}
	for !w.done {
		l.replica.Read(w.walk)
	}

	if len(w.keys) > limit {
		return w.keys[:limit], true, nil
	}
	return w.keys, false, nil
}

// keyAfter returns the text, relative to the listed directory, at which the page after the key after begins. If that key is a directory,
// all leases below it are skipped.
func keyAfter(after string) string {
	if after == "" {
		return ""
	}
	if name, _, isDir := strings.Cut(after, "/"); isDir {
		return name + afterSlash
	}

	// Appending a zero byte gives the smallest text that sorts after the key.
	return after + "\x00"
}

// afterSlash follows the slash in byte order: everything below a directory d sorts before d + afterSlash.
const afterSlash = "0"

// lister is the position of a List in the tree, and the keys that it has found.
type lister struct {
	ns, dir string // the namespace, and the listed directory with its slash; dir is empty at the top
	from    string // the ID at which the next step begins
	want    int    // how many keys to find
	keys    []string
	done    bool
}

// walk visits at most listSteps leases from w.from on.
func (w *lister) walk(v *fsm.View) {
	// Each round is one seek, which take asks for after a directory. A round that visits no lease has reached the end of dir.
	for steps := 0; steps < listSteps && !w.done; {
		var last *lease.Lease
		leave := false
		v.Ascend(w.ns, w.from, func(le *lease.Lease) bool {
			if !strings.HasPrefix(le.ID, w.dir) {
				return false
			}
			steps++
			last, leave = le, w.take(le)
			return !leave && steps < listSteps && len(w.keys) < w.want
		})

		switch {
		case last == nil || len(w.keys) >= w.want:
			w.done = true
		case leave:
			w.from = w.dir + keyAfter(w.keys[len(w.keys)-1])
		default:
			w.from = last.ID + "\x00"
		}
	}
}

// take adds the key of le at this level. It reports whether the walk must skip the rest of a directory, because a seek is
// cheaper than visiting its leases. Intents are not listed.
func (w *lister) take(le *lease.Lease) (leave bool) {
	if le.Status == lease.Pending {
		return false
	}

	key := le.ID[len(w.dir):]
	slash := strings.IndexByte(key, '/')
	if slash >= 0 {
		key = key[:slash+1]
	}
	w.keys = append(w.keys, key)
	return slash >= 0
}
