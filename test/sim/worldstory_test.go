package sim

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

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
)

// line is one line of a run's story.
type line struct {
	at      judge.Time
	kind    lineKind
	step    string
	account string // that it is about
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
	}
	a.addLine(line{at: a.since(), kind: kind, text: a.name + ": " + fmt.Sprintf(format, args...)})
}

func (a *actor) tellAbout(account, format string, args ...any) {
	a.addLine(line{at: a.since(), kind: accountLine, account: account, text: fmt.Sprintf(format, args...)})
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

func describeChange(c target.Change) string {
	state := fmt.Sprintf("has the passwords %.6s and %d sessions", c.Secrets, c.Sessions)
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
		lines = append(lines, line{at: c.At.Sub(w.start), kind: accountLine, account: c.Name, text: describeChange(c)})
	}
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	return lines
}

var numerals = regexp.MustCompile(`\d+`)

// story returns the lines that lead to a violation, without the changes of other accounts.
func story(lines []line, v judge.Violation) string {
	var text strings.Builder
	told := make(map[string]bool) // an operator who persists makes the same calls again and again
	for _, l := range lines {
		switch {
		case l.kind == persistLine && told[numerals.ReplaceAllString(l.text, "")]:
		case l.at > v.At:
		case l.kind == setUpLine && !strings.Contains(l.text, "static-roles/") && !strings.Contains(l.text, "config/main"):
		case l.kind == accountLine && !slices.Contains(v.Accounts, l.account) && (v.Rule != judge.Healed || l.account != "leasehold"):
		default:
			told[numerals.ReplaceAllString(l.text, "")] = true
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
