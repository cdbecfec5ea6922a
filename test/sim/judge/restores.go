package judge

import (
	"slices"
	"strings"
)

// A restore of the cluster's own snapshot keeps the leases: what had ended stays ended, renewals count, and what is newer than the snapshot
// ends. So it is one more call that ends credentials and tokens, and excuses nothing for them. Only a rewind does.

// Rewinds returns the restores that may have taken the leases back to their snapshot. It goes by what was asked for, and not by what the
// cluster has answered.
func (h *History) Rewinds() (rewinds []Restore) {
	left := slices.DeleteFunc(slices.Clone(h.Restores), func(r Restore) bool { return r.Outcome == Refused })

	// A snapshot from before one rewind makes its restore another, so the search is repeated until it finds no more.
	for {
		i := slices.IndexFunc(left, func(r Restore) bool { return !r.KeepsLeases || len(between(rewinds, r.Snapshot.Sent, r.Settled)) > 0 })
		if i < 0 {
			return rewinds
		}
		rewinds = append(rewinds, left[i])
		left = slices.Delete(left, i, i+1)
	}
}

// between returns those of some restores that may have taken effect between from and until.
func between(restores []Restore, from, until Time) (list []Restore) {
	for _, r := range restores {
		if r.Sent <= until && from <= r.Settled {
			list = append(list, r)
		}
	}
	return list
}

// restored returns the restores that may have taken effect between from and until.
func (j *judge) restored(from, until Time) []Restore { return between(j.restores, from, until) }

// rewound returns the restores that may have taken the leases back between from and until.
func (j *judge) rewound(from, until Time) []Restore { return between(j.rewinds, from, until) }

// keepsLeases reports whether a restore surely keeps the leases, if it takes effect.
func (j *judge) keepsLeases(r Restore) bool { return !slices.Contains(j.rewinds, r) }

// endingsOfRestores returns what the restores that keep the leases do to the credentials that are newer than their snapshots.
func (j *judge) endingsOfRestores() (endings []Ending) {
	for _, r := range j.restores {
		if !j.keepsLeases(r) {
			continue
		}

		// A credential whose issuance overlaps with the snapshot may end or stay.
		perhaps := r.Call
		perhaps.Outcome = Unknown
		endings = append(endings,
			Ending{Call: perhaps, Covers: func(c *Credential) bool { return !j.inSnapshot(c, r) }},
			Ending{Call: r.Call, Covers: func(c *Credential) bool { return c.Issue.Sent > r.Snapshot.Got }})
	}
	return endings
}

// restoredValues returns what a restore may write to a setting that had these writes before it, nil if it leaves the setting alone.
func (j *judge) restoredValues(r Restore, key string, writes []write) []string {
	if key == HoldKey {
		return []string{On}
	}

	// A restore that keeps the leases makes no token valid. It ends those that were not valid in the snapshot.
	values := valuesOf(writes, r.Snapshot.Sent, r.Snapshot.Got)
	isToken := strings.HasPrefix(key, TokenKey(""))
	if isToken && j.keepsLeases(r) && !slices.Equal(values, []string{""}) {
		return nil
	}
	return values
}
