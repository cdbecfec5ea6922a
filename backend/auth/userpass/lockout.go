package userpass

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// The defaults for a mount without lock-out options.
const (
	DefaultThreshold    = 5                // the failures after which a name is locked
	DefaultDuration     = 15 * time.Minute // how long a name stays locked
	DefaultCounterReset = 15 * time.Minute // how long after the last failure the count starts again
)

// Limits of the options.
const (
	MaxThreshold = 1000                // the highest lockout_threshold
	MinLockout   = time.Second         // the shortest lockout_duration and lockout_counter_reset
	MaxLockout   = 30 * 24 * time.Hour // the longest of each
)

// The names of a mount's lock-out options.
const (
	optionPrefix       = "lockout_"
	optionThreshold    = "lockout_threshold"
	optionDuration     = "lockout_duration"
	optionCounterReset = "lockout_counter_reset"
	optionDisable      = "lockout_disable"
)

// lockout is the rule of a mount: after threshold failures, with less than counterReset between one and the next, a name is locked for
// duration.
type lockout struct {
	threshold    int
	duration     time.Duration
	counterReset time.Duration
	disable      bool // nothing is counted, and no name is locked
}

// CheckMount returns an error for invalid options of a mount. Options that do not begin with "lockout_" are ignored; an empty
// value means the default.
func (*Backend) CheckMount(options map[string]string) error {
	_, err := readLockout(options)
	return err
}

// optionsLevel returns the feature level that valid options need. They are stored as they were written, and a member below
// feature.DurationForms reads days in them only if those are whole and stand alone.
func optionsLevel(options map[string]string) uint32 {
	for _, name := range []string{optionDuration, optionCounterReset} {
		value := strings.TrimSpace(options[name])
		wholeDays := strings.TrimLeft(value, "+0123456789") == "d"
		if strings.Contains(value, "d") && !wholeDays {
			return feature.DurationForms
		}
	}
	return feature.Floor
}

// readLockout returns the rule that the options of a mount describe.
func readLockout(options map[string]string) (lockout, error) {
	l := lockout{threshold: DefaultThreshold, duration: DefaultDuration, counterReset: DefaultCounterReset}

	// The options are sorted, so that the same error is reported each time if several are invalid.
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if !strings.HasPrefix(name, optionPrefix) {
			continue
		}
		if err := l.read(name, strings.TrimSpace(options[name])); err != nil {
			return lockout{}, err
		}
	}
	return l, nil
}

// read applies one option to the rule. An empty value leaves the default.
func (l *lockout) read(name, value string) error {
	var err error
	switch name {
	case optionThreshold:
		if value != "" {
			if l.threshold, err = strconv.Atoi(value); err != nil || l.threshold < 1 || l.threshold > MaxThreshold {
				return badOption(name, value, fmt.Sprintf("give a number of failures from 1 to %d, or set %s", MaxThreshold, optionDisable))
			}
		}
	case optionDuration:
		return readTime(&l.duration, name, value)
	case optionCounterReset:
		return readTime(&l.counterReset, name, value)
	case optionDisable:
		if l.disable, err = field.ParseBool(value); err != nil {
			return badOption(name, value, "give true or false")
		}
	default:
		return lease.Errorf(lease.Invalid, "option %s: unknown option: use %s, %s, %s or %s", field.CleanText(name),
			optionThreshold, optionDuration, optionCounterReset, optionDisable)
	}
	return nil
}

// readTime parses the value of an option that is a duration, and stores it in to. An empty value changes nothing.
func readTime(to *time.Duration, name, value string) error {
	if value == "" {
		return nil
	}

	d, err := field.ParseDuration(value)
	if err != nil || d < MinLockout || d > MaxLockout {
		return badOption(name, value, fmt.Sprintf("give a time from %v to %v, such as 15m", MinLockout, MaxLockout))
	}

	*to = d
	return nil
}

// badOption returns the error for an invalid value of an option.
func badOption(name, value, remedy string) error {
	return lease.Errorf(lease.Invalid, "option %s: %q is invalid: %s", name, field.CleanText(value), remedy)
}

// failures are the failed logins of one name.
type failures struct {
	Name  string     `json:"name"` // the ID that nameID gives the name
	Count int        `json:"count"`
	Last  lease.Time `json:"last"` // the log time of the latest failure
}

// locks reports whether the failures lock their name at now.
func (l lockout) locks(f failures, now lease.Time) bool {
	return f.Count >= l.threshold && now < l.end(f)
}

// end returns when the failures expire: at the end of the lock if they have reached the threshold, and else when the count is reset.
func (l lockout) end(f failures) lease.Time {
	if f.Count >= l.threshold {
		return f.Last.Add(l.duration)
	}
	return f.Last.Add(l.counterReset)
}

// slotNames is the maximum number of names in one slot.
const slotNames = 64

// slot has the failures of all names that share it.
type slot struct {
	Names []failures `json:"names"`
}

// expire removes expired failures.
func (s *slot) expire(l lockout, now lease.Time) {
	s.Names = slices.DeleteFunc(s.Names, func(f failures) bool { return now >= l.end(f) })
}

// indexOf returns the index of a name's failures, -1 if there are none.
func (s *slot) indexOf(name string) int {
	return slices.IndexFunc(s.Names, func(f failures) bool { return f.Name == name })
}

// fail counts a failure of a name. If the name is new and the slot is full, another name is dropped.
func (s *slot) fail(l lockout, name string, now lease.Time) {
	i := s.indexOf(name)
	if i < 0 {
		if len(s.Names) >= slotNames {
			s.drop(l, now)
		}
		s.Names = append(s.Names, failures{Name: name})
		i = len(s.Names) - 1
	}

	f := &s.Names[i]
	f.Count++

	// Requests may be counted in another order than they began, so the time must not move back.
	f.Last = max(f.Last, now)
}

// drop removes the name whose failures expire first. It takes a locked name only if all are locked.
func (s *slot) drop(l lockout, now lease.Time) {
	rank := func(f failures) (locked int, end lease.Time) {
		if l.locks(f, now) {
			locked = 1
		}
		return locked, l.end(f)
	}

	first := 0
	for i, f := range s.Names {
		locked, end := rank(f)
		if least, soonest := rank(s.Names[first]); locked < least || (locked == least && end < soonest) {
			first = i
		}
	}
	s.Names = slices.Delete(s.Names, first, first+1)
}

// forget removes the failures of one name and reports whether there were any.
func (s *slot) forget(name string) bool {
	i := s.indexOf(name)
	if i < 0 {
		return false
	}
	s.Names = slices.Delete(s.Names, i, i+1)
	return true
}

// left returns the time until all failures in the slot have expired.
func (s *slot) left(l lockout, now lease.Time) time.Duration {
	var left time.Duration
	for _, f := range s.Names {
		left = max(left, l.end(f).Sub(now))
	}
	return left
}
