package periodic

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// Account is an account of a Rotator, with what the loop knows about it.
type Account struct {
	Mount *lease.Mount
	Path  string // the account's path, including that of the mount
	Held  error  // why nothing is rotated on schedule at the mount; nil if rotations may run
	Trouble

	rotator *Rotator
}

// Trouble is what is wrong with an account; zero if nothing is. Only the leader knows of any.
type Trouble struct {
	Overdue  bool  // its rotation is more than OverdueAfter late
	Err      error // the error of the last run, or of reading the account
	Failures int   // the number of failed runs in a row
}

// Accounts returns the accounts of a namespace, sorted by path. It only lists them; Account.Describe reads the details.
func (l *Loop) Accounts(namespace string) (all []Account, err error) {
	var mounts []*lease.Mount
	l.replica.Read(func(v *fsm.View) { mounts = v.Mounts(namespace) })
	lineage, _ := l.replica.Restored()

	for _, m := range mounts {
		for _, r := range l.rotators {
			if !r.Applies(m) {
				continue
			}
			paths, err := r.Paths(m)
			if err != nil {
				return nil, fmt.Errorf("list the accounts of %s: %w", m.Path, err)
			}

			// Troubles are published only while this node leads. Without any, the map is nil, and each account gets the zero Trouble.
			_, held := l.check(rotationRules, m.ID, lineage)
			published, _ := l.troubles.Load(timersKey{r, m.ID})
			troubles, _ := published.(map[string]Trouble)
			for _, path := range paths {
				all = append(all, Account{Mount: m, Path: m.Path + path, Held: held, Trouble: troubles[path], rotator: r})
			}
		}
	}

	slices.SortFunc(all, func(a, b Account) int { return cmp.Compare(a.Path, b.Path) })
	return all, nil
}

// Describe reads the account from its mount's store. It returns nil if the account is gone.
func (a Account) Describe() (*backend.RotatedAccount, error) {
	return a.rotator.Describe(a.Mount, a.Path[len(a.Mount.Path):])
}

// IsFailing reports whether the account has an error, or its rotation is overdue.
func (t Trouble) IsFailing() bool { return t.Overdue || t.Err != nil }

// Cause returns the text of Err, "" if there is none.
func (t Trouble) Cause() string {
	if t.Err == nil {
		return ""
	}
	return causeOf(t.Err)
}

// publishTroubles tells Accounts what is wrong with each account. held is why nothing may run, nil if rotations are allowed.
func (t *timers) publishTroubles(now lease.Time, held error) {
	troubles := make(map[string]Trouble)

	// In a drill, and at a mount that is gone or being disabled, nothing is meant to be rotated, so no account is in trouble.
	if !errors.Is(held, lease.ErrDrill) && !errors.Is(held, errGone) {
		for path, a := range t.accounts {
			if found := (Trouble{Overdue: a.isOverdue(now), Err: a.err, Failures: a.failures}); found.IsFailing() {
				troubles[path] = found
			}
		}
	}
	t.troubles.Store(timersKey{t.rotator, t.mount.ID}, troubles)
}
