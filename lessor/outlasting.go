package lessor

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// Some credentials stay valid when their leases are revoked: see backend.Outlasting. The functions here return a note for the caller of a
// revocation that covers any, so that a success that has not waited, or has removed their leases, is not taken for an all-clear.

// These limit how many leases are looked at before a revocation, which must not be held up.
const (
	maxOutlastingFound = 1000   // of those that match the criteria
	maxOutlastingLook  = 20_000 // of those that depend on tokens, which are quicker to reach
)

// OutlastingLease returns the notes for the revocation of one lease, which may be that of a token.
func (l *Lessor) OutlastingLease(ns, id string) []string {
	look := l.newOutlastingLook()
	l.replica.Read(func(v *fsm.View) {
		if le := v.Lease(id); le != nil && le.Namespace == ns {
			look.atLease(v, le)
			look.guessRest(v, ns)
		}
	})
	return look.notes()
}

// OutlastingToken returns the notes for the revocation of the token with a hash.
func (l *Lessor) OutlastingToken(hash string, withChildren bool) []string {
	look := l.newOutlastingLook()
	l.replica.Read(func(v *fsm.View) {
		if t := v.Token(hash); t != nil {
			look.atToken(v, hash, withChildren)
			look.guessRest(v, t.Namespace)
		}
	})
	return look.notes()
}

// Outlasting returns the notes for the revocation of what criteria match. Invalid criteria have none.
func (l *Lessor) Outlasting(ns string, of Criteria) []string {
	if of.OneLease {
		return l.OutlastingLease(ns, of.Prefix)
	}

	look := l.newOutlastingLook()
	l.replica.Read(func(v *fsm.View) {
		s := fsm.Search{Namespace: ns, Now: v.Now(), Limit: maxOutlastingFound}
		var invalid error
		if s.Criteria, s.Accessor, invalid = l.resolve(v, ns, of); invalid != nil {
			return
		}

		found := v.Search(&s)
		for _, le := range found.Leases {
			look.atLease(v, le)
		}

		if s.Reach == lease.WithOrphans {
			look.atOrphansBelow(v, s)
		}

		// The roles tell what the search has not reached.
		if found.More {
			look.atPlace(v, ns, &s.Criteria)
		}
		if v.MaySelectTokens(&s.Criteria) {
			look.incomplete = look.incomplete || found.More
			look.guessRest(v, ns)
		}
	})
	return look.notes()
}

// OutlastingNamespace returns the notes for the deletion of the namespace with a full path.
func (l *Lessor) OutlastingNamespace(path string) []string {
	look := l.newOutlastingLook()
	l.replica.Read(func(v *fsm.View) {
		if v.NamespaceByPath(path) != nil {
			look.atMountsBelow(v, path, false)
		}
	})
	return look.notes()
}

// outlasting returns the description of a lease's credential if that stays valid after a revocation, and otherwise nil. It must not be
// called inside a view.
func (l *Lessor) outlasting(m *lease.Mount, le *lease.Lease) *backend.Outlasting {
	engine := l.backends.OfType(m.Type)
	if engine == nil || engine.Outlasting == nil || le.Status == lease.Pending || l.barrier.HasItem(engine, le) {
		return nil
	}
	return engine.Outlasting
}

// outlastingLook collects, inside a view, what may outlast a revocation. notes then decides outside it, because that needs decryption.
type outlastingLook struct {
	l          *Lessor
	left       int  // how many more leases it may look at
	incomplete bool // it has left out leases of tokens
	suspects   []outlastingSuspect
}

// outlastingSuspect is a lease, or else a place, in a mount whose engine has outlasting credentials.
type outlastingSuspect struct {
	mount      *lease.Mount
	kind       *backend.Outlasting
	lease      *lease.Lease
	path, role string // as for backend.Outlasting.IssuedBelow
	guessed    bool   // the revocation may not reach the place at all
}

func (l *Lessor) newOutlastingLook() outlastingLook {
	return outlastingLook{l: l, left: maxOutlastingLook}
}

// add keeps a suspect if its engine has outlasting credentials.
func (look *outlastingLook) add(s outlastingSuspect) {
	if s.mount == nil {
		return
	}
	if engine := look.l.backends.OfType(s.mount.Type); engine != nil && engine.Outlasting != nil {
		s.kind = engine.Outlasting
		look.suspects = append(look.suspects, s)
	}
}

// atLease looks at a lease, and at all that depends on it.
func (look *outlastingLook) atLease(v *fsm.View, le *lease.Lease) {
	switch le.Kind {
	case lease.OfToken:
		look.atToken(v, le.Owner, true)
	case lease.Target:
		look.add(outlastingSuspect{mount: v.Mount(le.MountID), lease: le})
	}
}

// atToken looks at the secrets of a token, and with withChildren at those of its descendants.
func (look *outlastingLook) atToken(v *fsm.View, hash string, withChildren bool) {
	secrets := v.EachSecret(hash, look.left, func(le *lease.Lease) { look.atLease(v, le) })
	if look.left -= secrets + 1; look.left < 0 {
		look.incomplete = true
		return
	}

	if withChildren {
		v.Children(hash, func(child string) bool {
			look.atToken(v, child, true)
			return !look.incomplete
		})
	}
}

// atOrphansBelow looks at the orphans that the holder of a search has in the namespaces below.
func (look *outlastingLook) atOrphansBelow(v *fsm.View, s fsm.Search) {
	below, orphans := orphansBelow(v, s)
	for _, ns := range below {
		if look.incomplete || !v.MayHaveLeases(ns.ID, &orphans.Criteria) {
			continue
		}

		orphans.Namespace = ns.ID
		found := v.Search(&orphans)
		for _, le := range found.Leases {
			look.atLease(v, le)
		}
		look.left -= found.Looked
		look.incomplete = look.incomplete || found.More || look.left < 0
	}
}

// atPlace looks at the mounts of a namespace that the prefix and the mount of criteria cover, in whole or in part.
func (look *outlastingLook) atPlace(v *fsm.View, ns string, k *lease.Criteria) {
	for _, m := range v.Mounts(ns) {
		path, isInside := strings.CutPrefix(k.Prefix+"/", m.Path)
		if !isInside {
			path = ""
		}
		if (isInside || lease.Within(m.Path, k.Prefix)) && (k.MountID == "" || k.MountID == m.ID) {
			look.add(outlastingSuspect{mount: m, path: strings.TrimSuffix(path, "/"), role: k.Role})
		}
	}
}

// guessRest stands in for the leases of tokens that were left out: they may be at any mount in or below a namespace. It does not ask which
// of those have leases, since that would tell the caller what others do.
func (look *outlastingLook) guessRest(v *fsm.View, ns string) {
	if look.incomplete {
		look.atMountsBelow(v, v.NamespacePath(ns), true)
	}
}

// atMountsBelow looks at the mounts in and below the namespace with a path.
func (look *outlastingLook) atMountsBelow(v *fsm.View, path string, guessed bool) {
	v.EachMount(func(m *lease.Mount) {
		if strings.HasPrefix(v.NamespacePath(m.Namespace), path) {
			look.add(outlastingSuspect{mount: m, guessed: guessed})
		}
	})
}

// notes returns a note for each kind of outlasting credentials among the suspects.
func (look *outlastingLook) notes() (notes []string) {
	var found []*backend.Outlasting
	for _, s := range look.suspects {
		if slices.Contains(found, s.kind) || !look.confirms(s) {
			continue
		}
		found = append(found, s.kind)

		note := s.kind.Noun + "s cannot be revoked, and stay valid until they expire: to end them sooner, " + s.kind.Remedy
		if s.guessed {
			note = "there are too many leases to tell whether any is affected, but " + note
		}
		notes = append(notes, note)
	}
	return notes
}

// confirms reports whether a suspect has, or issues, outlasting credentials.
func (look *outlastingLook) confirms(s outlastingSuspect) bool {
	if s.lease != nil {
		return look.l.outlasting(s.mount, s.lease) != nil
	}
	return s.kind.IssuedBelow(look.l.barrier.Store(s.mount.ID), s.path, s.role)
}
