// Package rotation says when a stored password is replaced: after a period, at the dates of a cron expression, or only on request.
//
// An engine stores a Schedule with the password, lets it read the fields of each write, and calls Rotated in the update that commits a
// rotation. The date of the next rotation is thus replicated: a rotation or a change of the schedule moves it, but neither a restart nor a
// new leader does. The engine's backend.Rotator passes Due on to the leader's loop. All times are log times, and dates are in UTC.
package rotation

import (
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// Schedule says when a password is rotated. It has a Period or a Cron; with neither, nothing is ever due.
type Schedule struct {
	Period time.Duration `json:"period,omitempty"` // the time from one rotation to the next
	Cron   string        `json:"cron,omitempty"`   // the dates of the rotations, as a cron expression in UTC
	Window time.Duration `json:"window,omitempty"` // how long after a date of Cron a rotation may begin; 0 for no limit
	Paused bool          `json:"paused,omitempty"` // scheduled rotations are switched off; those on request are not

	// ImportedFrom is the server for which an import has paused the schedule. A rotation or another write of the pause clears it.
	ImportedFrom string `json:"imported_from,omitempty"`
	// Next is the date of the next rotation; 0 if there is none. A date that has passed stays until a rotation is committed, or the period
	// or the cron expression changes.
	Next lease.Time `json:"next,omitempty"`
}

// IsSet reports whether there is a period or a cron expression, paused or not.
func (s Schedule) IsSet() bool { return s.Period > 0 || s.Cron != "" }

// Rotated moves Next past a rotation at now, scheduled or not, and clears ImportedFrom. Dates that were missed are not made up for.
func (s *Schedule) Rotated(now lease.Time) { s.Next, s.ImportedFrom = s.After(now), "" }

// After returns the first date after t; 0 if there is none.
func (s Schedule) After(t lease.Time) lease.Time {
	switch {
	case s.Period > 0:
		return t.Add(s.Period)
	case s.Cron == "":
		return 0
	}

	dates, err := parseCron(s.Cron)
	if err != nil {
		return 0
	}
	return dates.after(t)
}

// Begins returns when the next rotation may begin: not after now if it is due, and 0 if none is planned or the schedule is paused.
// A rotation that has missed its window waits for the next date.
func (s Schedule) Begins(now lease.Time) lease.Time {
	switch {
	case s.Paused || s.Next == 0:
		return 0
	case s.Window > 0 && now >= s.Next.Add(s.Window):
		// This is the first date whose window has not closed yet. It may be open now.
		return s.After(now.Add(-s.Window))
	}
	return s.Next
}

// IsDue reports whether a rotation may begin now.
func (s Schedule) IsDue(now lease.Time) bool {
	at := s.Begins(now)
	return at != 0 && at <= now
}

// Due returns what a backend.Rotator reports for an account whose only work is its scheduled rotation.
func (s Schedule) Due(now lease.Time) backend.Due {
	if s.Paused {
		return backend.Due{}
	}
	return backend.Due{At: s.Begins(now), Date: s.Next}
}

// Describe returns a description of the account with the fields that the schedule knows. The caller adds the others.
func (s Schedule) Describe(now lease.Time) *backend.RotatedAccount {
	return &backend.RotatedAccount{Period: s.Period, Cron: s.Cron, Paused: s.Paused, Next: s.Begins(now)}
}

// TTL returns the whole seconds until the next rotation may begin. It stays 0 while one is due, and counts down to the next date only
// once the password has changed or the window has closed. ok is false if none is planned.
func (s Schedule) TTL(now lease.Time) (ttl time.Duration, ok bool) {
	at := s.Begins(now)
	return max(at.Sub(now), 0).Truncate(time.Second), at != 0
}

// datesToCompare limits how many dates ShortestInterval looks at. It is enough for two whole days of any expression.
const datesToCompare = 2 * 24 * 60

// ShortestInterval returns the least time between two scheduled rotations; 0 if there are none. For a cron expression it compares the dates
// after now, up to datesToCompare of them and for twelve years.
func (s Schedule) ShortestInterval(now lease.Time) time.Duration {
	// A schedule with a period has an empty expression, which does not parse.
	dates, err := parseCron(s.Cron)
	if err != nil {
		return s.Period
	}

	// Twelve years have at least two leap days, for an expression that matches only those. No gap can be shorter than a minute, so the
	// search ends at one.
	var shortest time.Duration
	horizon := now.Add(12 * 366 * 24 * time.Hour)
	for n, at := 0, dates.after(now); n < datesToCompare && at < horizon && shortest != time.Minute; n++ {
		next := dates.after(at)
		if next == 0 {
			break
		}
		if gap := next.Sub(at); shortest == 0 || gap < shortest {
			shortest = gap
		}
		at = next
	}
	return shortest
}
