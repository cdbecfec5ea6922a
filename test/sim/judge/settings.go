package judge

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Setting is a write of a replicated value that the rules depend on. A value that was never written is "".
type Setting struct {
	Call
	Key, Value string
}

// On is the value of a setting that is switched on. It is "" otherwise.
const On = "on"

// HoldKey is the key of a setting that is On during the hold after a restore. The judge assumes that each restore sets it, so a history
// records only the release.
const HoldKey = "hold"

// FrozenKey returns the key of a setting that is On while a mount is frozen.
func FrozenKey(mount string) string { return "frozen " + mount }

// RightsKey returns the key of the rights that a role's credentials get, as the ledger shows them.
func RightsKey(mount, role string) string { return "rights " + mount + " " + role }

// DeletedKey returns the key of a setting that is On from the deletion of a role or a static role until it is written again.
func DeletedKey(mount, role string) string { return "deleted " + mount + " " + role }

// HoldersKey returns the key of a role's max_holders.
func HoldersKey(mount, role string) string { return "holders " + mount + " " + role }

// OverlapKey returns the key of a static role's overlap, in seconds.
func OverlapKey(mount, role string) string { return "overlap " + mount + " " + role }

// PeriodKey returns the key of a static role's rotation period, in seconds.
func PeriodKey(mount, role string) string { return "period " + mount + " " + role }

// PausedKey returns the key of a setting that is On while a static role is paused.
func PausedKey(mount, role string) string { return "paused " + mount + " " + role }

// TokenKey returns the key of a token's setting. While the token is valid, its value is the key of another setting, which holds the token's
// policy in the form that Access.Allowed takes.
func TokenKey(token string) string { return "token " + token }

// write is a Setting, or what a restore does to it.
type write struct {
	Call
	values []string // what it may have written; only a restore can have more than one
}

// writesOf returns all writes of a key. A restore writes whatever the key may have been during its snapshot.
func (j *judge) writesOf(key string) []write {
	if writes, known := j.writes[key]; known {
		return writes
	}

	// Every setting begins empty, as if that had been written before the run.
	writes := []write{{Call{Sent: -1, Got: -1, Settled: -1}, []string{""}}}
	for _, s := range j.Settings {
		if s.Key == key && s.Outcome != Refused {
			writes = append(writes, write{s.Call, []string{s.Value}})
		}
	}

	for _, r := range j.restores {
		// A restore that keeps the leases keeps a freeze too, unless it brings the mount back.
		call := r.Call
		if r.KeepsLeases && strings.HasPrefix(key, FrozenKey("")) {
			call.Outcome = Unknown
		}

		if values := j.restoredValues(r, key, writes); values != nil {
			writes = append(writes, write{call, values})
		}
	}

	j.writes[key] = writes
	return writes
}

// valuesOf returns the values of the writes that may have been in effect at some time between from and until.
func valuesOf(writes []write, from, until Time) (values []string) {
	// Find the last write that had surely happened by from. Writes that had settled before it was sent were replaced. The search begins
	// below -1, the time of the initial write.
	overwritten := Time(-2)
	for _, w := range writes {
		if w.Outcome == OK && w.Got <= from {
			overwritten = max(overwritten, w.Sent)
		}
	}

	for _, w := range writes {
		if w.Sent <= until && (w.Settled > overwritten || w.Sent == overwritten) {
			values = append(values, w.values...)
		}
	}

	slices.Sort(values)
	return slices.Compact(values)
}

// possible returns the values that a setting may have had at some time between from and until.
func (j *judge) possible(key string, from, until Time) []string {
	return valuesOf(j.writesOf(key), from, until)
}

// maybeOn reports whether a setting may have been On at some time between from and until.
func (j *judge) maybeOn(key string, from, until Time) bool {
	return slices.Contains(j.possible(key, from, until), On)
}

// surelyOn reports whether a setting was surely On for the whole time between from and until.
func (j *judge) surelyOn(key string, from, until Time) bool {
	return slices.Equal(j.possible(key, from, until), []string{On})
}

// onSince returns since when a setting has surely been on at a time.
func (j *judge) onSince(key string, t Time) Time {
	since := t
	for _, w := range j.writesOf(key) {
		if w.Got < since && j.surelyOn(key, w.Got, t) {
			since = w.Got
		}
	}
	return since
}

// numbers returns the least and the greatest number that a setting may have had between from and until. The time before its first write
// does not count. Both results are 0 if it had no number.
func (j *judge) numbers(key string, from, until Time) (least, most int) {
	var all []int
	for _, text := range j.possible(key, from, until) {
		if n, err := strconv.Atoi(text); err == nil {
			all = append(all, n)
		}
	}

	if len(all) == 0 {
		return 0, 0
	}
	return slices.Min(all), slices.Max(all)
}

// overlaps returns the shortest and the longest overlap that a static role may have had between from and until.
func (j *judge) overlaps(m *Mount, role string, from, until Time) (least, most time.Duration) {
	a, b := j.numbers(OverlapKey(m.Name, role), from, until)
	return time.Duration(a) * time.Second, time.Duration(b) * time.Second
}

// release returns the earliest time at which the hold of a restore may have ended; Never if nobody has tried to release it.
func (j *judge) release(r Restore) Time {
	first := Never
	for _, s := range j.Settings {
		if s.Key == HoldKey && s.Outcome != Refused && s.Settled > r.Sent {
			first = min(first, max(s.Sent, r.Sent))
		}
	}
	return first
}
