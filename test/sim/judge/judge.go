package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// skew is the default of max_clock_skew, by which a lease may end early.
	skew = 2 * time.Second
	// promptly is the time in which a healthy cluster does what is due.
	promptly = 4 * time.Second
)

// Rule is one of the invariants.
type Rule string

// These are the rules. docs/internals/reliability.md explains them by their numbers. The seventh is Specified.
const (
	Works     Rule = "1, works until its end"
	Dead      Rule = "2, dead after its end"
	Permitted Rule = "3, only what policies allow"
	Limited   Rule = "4, no more holders than the limit"
	Untouched Rule = "5, drills, holds and freezes change nothing"
	Healed    Rule = "6, whole after healing"
)

// Violation is a broken promise.
type Violation struct {
	Rule     Rule
	At       Time
	Text     string
	Accounts []string // the accounts whose changes explain it
}

func (v Violation) String() string {
	return fmt.Sprintf("invariant %s: at %.3f s %s", v.Rule, v.At.Seconds(), v.Text)
}

// Verdict is the result of Check.
type Verdict struct {
	Violations []Violation
	Exempted   map[string]int // how many subjects, such as credentials or tokens, each exemption has excused, by its name
}

// judge checks one history.
type judge struct {
	*History
	restores  []Restore              // the restores that may have happened
	rewinds   []Restore              // those of them that may have taken the leases back
	timelines map[accountAt]timeline // the changes of each account at each node

	// These cache the results of writesOf, by key, and of delaysOf.
	writes map[string][]write
	delays map[work][]span

	counted map[string]bool // the subjects that were reported for a rule, or counted for an exemption
	verdict Verdict
}

// Check judges a history. It reports each subject at most once for a rule, and sorts the violations by time.
func Check(h *History) Verdict {
	j := &judge{History: new(*h), timelines: map[accountAt]timeline{}, writes: map[string][]write{}, counted: map[string]bool{}}
	j.delays, j.verdict.Exempted = map[work][]span{}, map[string]int{}
	j.restores = slices.DeleteFunc(slices.Clone(h.Restores), func(r Restore) bool { return r.Outcome == Refused })
	j.rewinds = h.Rewinds()
	j.Endings = slices.Concat(h.Endings, j.endingsOfRestores())

	for _, c := range h.Changes {
		at := accountAt{c.Node, c.Name}
		j.timelines[at] = append(j.timelines[at], c)
	}

	for i := range h.Mounts {
		j.checkMount(&h.Mounts[i])
	}
	j.checkLogTime()
	j.checkAccesses()
	j.checkTokenUses()
	j.checkOwners()
	j.checkLocks()
	j.checkCopies()

	slices.SortStableFunc(j.verdict.Violations, func(a, b Violation) int { return cmp.Compare(a.At, b.At) })
	return j.verdict
}

// checkMount applies the rules that concern one mount: to its leased credentials, to its static roles, and to its target as a whole.
func (j *judge) checkMount(m *Mount) {
	for _, c := range j.Credentials {
		if c.Mount == m.Name {
			j.checkWorks(m, c)
			j.checkDead(m, c)
			j.checkDisconnects(m, c)
			j.checkForeignOrphan(m, c)
			j.checkRights(m, c)
			j.checkHolders(m, c)
		}
	}

	for _, s := range m.Statics {
		role := j.staticRole(m, s)
		role.checkShown()
		role.checkWarnings()
		role.checkOverlaps()
		role.checkReplaced()
		role.checkLeaks()
		role.checkRotations()
		role.checkTTLs()
		role.checkSchedule()
	}

	j.checkDeletedRoles(m)
	j.checkBystanders(m)
	j.checkUntouched(m)
}

// excuse is an exemption, and whether it applies.
type excuse struct {
	*Exemption
	applies bool
}

// when returns the exemption as an excuse, which counts if applies is true.
func (e *Exemption) when(applies bool) excuse { return excuse{e, applies} }

// finding is something that breaks a rule, unless it is excused.
type finding struct {
	rule     Rule
	subject  string // what the text of the violation is about, such as "the token t1"
	at       Time
	accounts []string // see Violation.Accounts
}

// excused reports whether one of the excuses applies. It counts the first that does in the verdict, once for each subject.
func (j *judge) excused(f finding, excuses ...excuse) bool {
	i := slices.IndexFunc(excuses, func(e excuse) bool { return e.applies })
	if i >= 0 && j.first(excuses[i].Name+" "+f.subject) {
		j.verdict.Exempted[excuses[i].Name]++
	}
	return i >= 0
}

// report adds a violation, unless its subject has one for the same rule already. The text begins with the subject.
func (j *judge) report(f finding, format string, args ...any) {
	if j.first(string(f.rule) + " " + f.subject) {
		text := f.subject + " " + fmt.Sprintf(format, args...)
		j.verdict.Violations = append(j.verdict.Violations, Violation{f.rule, f.at, text, f.accounts})
	}
}

// first reports whether it is called with this key for the first time.
func (j *judge) first(key string) bool {
	seen := j.counted[key]
	j.counted[key] = true
	return !seen
}

func seconds(t Time) string { return fmt.Sprintf("%.3f s", t.Seconds()) }
