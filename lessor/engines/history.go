package engines

import (
	"cmp"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// history returns the leases that are gone and whose credentials had these names, by name. It implements backend.Round.History for the
// mount m.
func (r *Router) history(m *lease.Mount, names []string) (map[string]backend.EndedLease, error) {
	// Older records have only the digests of names.
	wanted, byDigest := map[string]bool{}, map[journal.NameDigest]string{}
	for _, name := range names {
		wanted[name], byDigest[journal.DigestOf(name)] = true, name
	}

	// The history names mounts by their paths. A record is skipped if its path belongs to another mount now, and kept if the path has no
	// mount.
	var parts []journal.Part
	others := map[string]bool{}
	r.replica.Read(func(v *fsm.View) {
		parts, _ = v.Journal(fsm.History, 0)
		for _, other := range v.Mounts(m.Namespace) {
			others[other.Path] = other.ID != m.ID
		}
	})

	// The records come oldest first, so the latest one with a name wins.
	latest := map[string]backend.EndedLease{}
	for _, part := range parts {
		err := part.Each(func(rec journal.Record) bool {
			name := cmp.Or(rec.Username, byDigest[rec.Name])
			if name == "" || !wanted[name] || rec.Namespace != m.Namespace || others[rec.Mount] {
				return true
			}

			ended := backend.EndedLease{ID: rec.ID, Forced: rec.Kind == journal.Forgotten || rec.Cause == lease.CauseForce}
			if rec.Mount == m.Path {
				ended.Role = rec.Role
			}
			latest[name] = ended
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	return latest, nil
}
