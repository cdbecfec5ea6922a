package static

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend"
)

// RefusalsOf selects the roles whose refused passwords count as differences.
type RefusalsOf int

// These are the selections.
const (
	UnpausedRoles RefusalsOf = iota
	AllRoles
)

// Differences returns what is known to differ between a mount's static roles and their SQL servers.
func (rs *Roles) Differences(req *backend.Request, refusals RefusalsOf) (found []backend.Difference, err error) {
	names, err := staticRoles.Names(req.Store)
	if err != nil {
		return nil, err
	}
	ended, err := overlapEnds.Names(req.Store)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		r, err := staticRoles.Get(req.Store, name)
		if err != nil {
			return nil, err
		}
		if r == nil {
			continue
		}

		// Few roles have a record of an overlap's end, and the sorted names tell which.
		var end *overlapEnd
		if _, has := slices.BinarySearch(ended, name); has {
			if end, err = overlapEnds.Get(req.Store, name); err != nil {
				return nil, err
			}
		}

		refusalCounts := refusals == AllRoles || !r.Schedule.Paused

		// One rotation fixes both differences, so only one is reported.
		switch {
		case r.Refused && refusalCounts && rs.dialects.IsSQL(req.Store, r.Connection):
			found = append(found, refusedPassword(req, namedRole{name, r}))
		case end != nil && end.InDoubt && end.Rotated == r.Rotated:
			found = append(found, recentOverlap(req, namedRole{name, r}))
		}
	}
	return found, nil
}

// refusedPassword describes a static role whose current password the server has refused.
func refusedPassword(req *backend.Request, r namedRole) backend.Difference {
	text := fmt.Sprintf("the server refused the password of static role %q at the last try", r.name)
	if r.inOverlap(req.CurrentTime()) {
		text += ", and the former one ends at " + r.Former.Until.Std().UTC().Format(time.RFC3339)
	}
	return backend.Difference{
		Kind: backend.RefusedPassword, Account: r.Current.Username, Text: text, Commands: []string{rotateCommand(req, r)},
	}
}

// recentOverlap describes a static role whose former password may work again, because the server may have lost the end of its overlap.
func recentOverlap(req *backend.Request, r namedRole) backend.Difference {
	return backend.Difference{
		Kind: backend.RecentOverlap, Account: r.idleUsername(),
		Text:     fmt.Sprintf("the server may have lost the end of an overlap of static role %q, so the former password may work", r.name),
		Commands: []string{rotateCommand(req, r)},
	}
}

// rotateCommand returns the command that gives a role a new password now.
func rotateCommand(req *backend.Request, r namedRole) string {
	path := req.Mount.Path + "rotate-role/" + r.name

	// During an overlap, rotate-role is refused without skip_overlap.
	if r.inOverlap(req.CurrentTime()) {
		return "write " + path + " skip_overlap=true"
	}
	return "write -f " + path
}
