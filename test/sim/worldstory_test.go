package sim

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

type lineKind uint8

const (
	stepLine lineKind = iota
	setUpLine
	persistLine
	faultLine
	accountLine
	failedCallLine
	exerciseLine
)

// line is one line of a run's story.
type line struct {
	at      judge.Time
	kind    lineKind
	step    string
	account string // that it is about
	mount   string // the mount of that account
	text    string
}

func (w *world) addLine(l line) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, l)
}

func (a *actor) tell(format string, args ...any) {
	kind := stepLine
	if a.begin == 0 {
		kind = setUpLine
	} else if a.name == healer {
		kind = persistLine
	} else if a.exercises {
		kind = exerciseLine
	}
	text := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ") // errors have several lines
	a.addLine(line{at: a.since(), kind: kind, step: a.name, text: a.name + ": " + text})
}

func (a *actor) tellAbout(m *mount, account, format string, args ...any) {
	a.addLine(line{at: a.since(), kind: accountLine, account: account, mount: m.Name, text: fmt.Sprintf(format, args...)})
}

func (a *actor) tellCall(as caller, what string, r reply) {
	outcome := "ok"
	if r.err != nil {
		outcome = strings.Join(strings.Fields(r.err.Error()), " ")
		if _, message, found := strings.Cut(outcome, "Code: "); found {
			outcome = message
		}
	}
	if as.namespace != "" {
		what += " in " + as.namespace
	}
	a.tell("%s (sent at %.3f) -> %.300s", what, r.Sent.Seconds(), outcome)
}

func describeFields(fields map[string]any) (text string) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		text += fmt.Sprintf(" %s=%.60s", name, strings.ReplaceAll(fmt.Sprint(fields[name]), "\n", " "))
	}
	return text
}

func describeChange(c target.Change, start time.Time) string {
	state := fmt.Sprintf("has the passwords %.6s and %d sessions", c.Secrets, c.Sessions)
	if !c.Until.IsZero() {
		state += fmt.Sprintf(", and expires at %.3f", c.Until.Sub(start).Seconds())
	}
	if c.Gone {
		state = fmt.Sprintf("is gone, with %d sessions", c.Sessions)
	}
	return fmt.Sprintf("    %s: %s %s (%s)", c.Node, c.Name, state, strings.TrimSpace(c.By.What+" "+c.By.From))
}

// allLines returns what the actors did, what happened to the nodes, and how the accounts changed, in the order of time.
func (w *world) allLines() []line {
	lines := slices.Clone(w.lines)
	for _, e := range w.hist.Events {
		if e.Action == "lead" || e.Action == "crash" || e.Action == "exit" {
			text := strings.TrimSpace(fmt.Sprintf("    %s (%s): %s %s", e.Node, w.net.Host(e.Node).IP(), e.Action, e.Err))
			lines = append(lines, line{at: e.At, kind: faultLine, text: text})
		}
	}
	for _, c := range w.facts.Changes {
		name, _, _ := strings.Cut(c.Node, "-") // nodes are named after their mount
		lines = append(lines, line{at: c.At.Sub(w.start), kind: accountLine, account: c.Name, mount: name, text: describeChange(c, w.start)})
	}
	lines = append(lines, w.failedCalls()...)
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	return lines
}

// failedCalls returns the calls that targets have not served. One that names no account, or Leasehold's own, may be for any.
func (w *world) failedCalls() (lines []line) {
	accounts := make(map[string]bool)
	for _, c := range w.facts.Changes {
		accounts[c.Name] = !slices.ContainsFunc(w.mounts, func(m *mount) bool { return m.IsOwn(c.Name) })
	}
	for _, f := range w.env.Gate.Failures() {
		l := line{at: f.At.Sub(w.start), kind: failedCallLine, text: fmt.Sprintf("    %s: %q is %s", f.Host, f.What, f.Outcome)}
		l.mount, _, _ = strings.Cut(f.Host, "-")
		for _, name := range accountName.FindAllString(f.What, -1) {
			if accounts[name] {
				l.account = name
			}
		}
		lines = append(lines, l)
	}
	return lines
}

var (
	variable    = regexp.MustCompile(`=\S*|\d+`)
	accountName = regexp.MustCompile(`[\w.-]+`)
	requestNote = regexp.MustCompile(` \((\w+ http://|before that: ).*`)
	aboutLocks  = regexp.MustCompile(`\b` + locksPath + `\b|fencing token|\block\b|lost grant`)
	aboutLease  = regexp.MustCompile(`\w+/creds/\w+/[\w.-]+`)
	aboutAsking = regexp.MustCompile(`: read \w+/creds/|: the response for `)
	aboutTokens = regexp.MustCompile(`: (let the policy |create the token t\d+ |create the namespace .* ok$)`)
	aboutStatic = regexp.MustCompile(`/(static-roles|rotate-role)/(\w+)`)
)

// matters reports whether a step can have a part in a violation that concerns some leases.
func matters(l line, v judge.Violation, leaseIDs []string) bool {
	lease, static := aboutLease.FindString(l.text), aboutStatic.FindStringSubmatch(l.text)
	switch {
	case l.step == overstep:
		return strings.HasSuffix(l.text, "-> ok")
	case aboutLocks.MatchString(l.text):
		return aboutLocks.MatchString(v.Text)
	case aboutTokens.MatchString(l.text):
		return strings.HasPrefix(v.Text, "the token ")
	case lease != "":
		return slices.Contains(leaseIDs, lease) || strings.Contains(v.Text, lease)
	case aboutAsking.MatchString(l.text): // one that failed may have left an account behind
		return (v.Rule == judge.Healed && !strings.HasSuffix(l.text, "-> ok")) || strings.HasPrefix(v.Text, "the token ")
	case static != nil: // the names of a role's accounts begin with its own
		return slices.ContainsFunc(v.Accounts, func(name string) bool { return strings.HasPrefix(name, static[2]) })
	}
	return true
}

// story returns the lines that lead to a violation, without those about other accounts, leases and locks.
func story(lines []line, v judge.Violation, credentials []*judge.Credential) string {
	var leaseIDs []string
	for _, c := range credentials {
		if slices.Contains(v.Accounts, c.User) {
			leaseIDs = append(leaseIDs, c.LeaseID)
		}
	}
	namesMount := slices.ContainsFunc(lines, func(l line) bool { return l.mount != "" && strings.Contains(v.Text, l.mount) })

	var text strings.Builder
	told := make(map[string]bool)   // an operator who persists makes the same calls again and again
	failed := make(map[string]bool) // and so does Leasehold during a fault
	for _, l := range lines {
		l.text = requestNote.ReplaceAllString(l.text, "")
		if l.kind == faultLine {
			clear(failed)
		}

		switch {
		case l.kind == exerciseLine:
			if l.at <= v.At && strings.HasPrefix(v.Text, l.step) {
				fmt.Fprintf(&text, "%8.3f %s\n", l.at.Seconds(), strings.TrimPrefix(l.text, l.step+": "))
			}
		case v.Rule == judge.Specified && l.kind != faultLine:
		case l.kind == persistLine && told[variable.ReplaceAllString(l.text, "")]:
		case l.kind == persistLine && l.at < v.At && strings.HasSuffix(l.text, "-> ok"):
		case l.kind == persistLine && aboutLease.MatchString(l.text) && !matters(l, v, leaseIDs):
		case l.kind == failedCallLine && (failed[l.text] || (l.account != "" && !slices.Contains(v.Accounts, l.account))):
		case strings.Contains(l.text, "(login of ") && v.Rule != judge.Dead && v.Rule != judge.Limited:
		case l.at > v.At:
		case namesMount && !strings.Contains(v.Text, l.mount) && v.Rule != judge.Permitted:
		case (l.kind == stepLine || l.kind == setUpLine) && !matters(l, v, leaseIDs):
		case l.kind == setUpLine && !strings.Contains(l.text, "static-roles/") && !strings.Contains(l.text, "config/main"):
		case l.kind == accountLine && !slices.Contains(v.Accounts, l.account) && (v.Rule != judge.Healed || l.account != "leasehold"):
		default:
			told[variable.ReplaceAllString(l.text, "")] = true
			failed[l.text] = true
			fmt.Fprintf(&text, "%8.3f %s\n", l.at.Seconds(), l.text)
		}
	}
	return text.String() + v.String() + "\n"
}

// trace returns all lines, by which two runs are compared.
func trace(lines []line) string {
	var text strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&text, "%14.9f %s\n", l.at.Seconds(), l.text)
	}
	return text.String()
}

func TestAStoryHasFailedCallsAndNoSuccessfulHealing(t *testing.T) {
	lines := []line{
		{kind: failedCallLine, account: "one", text: "ALTER one is refused"},
		{kind: failedCallLine, account: "one", text: "ALTER one is refused"},
		{kind: failedCallLine, account: "two_a", text: "ALTER two_a is refused"},
		{kind: failedCallLine, text: "COMMIT is dropped"},
		{kind: persistLine, text: "thaw -> ok"},
		{kind: persistLine, text: "rotate -> 500"},
	}
	v := judge.Violation{Rule: judge.Healed, At: time.Second, Accounts: []string{"one"}}
	want := "   0.000 ALTER one is refused\n   0.000 COMMIT is dropped\n   0.000 rotate -> 500\n" + v.String() + "\n"
	if got := story(lines, v, nil); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
