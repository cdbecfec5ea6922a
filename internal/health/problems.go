// Package health keeps the list of what is gravely wrong with a node, and compares the setups of members.
//
// A problem is a condition that lasts, and usually needs an operator. Whatever is on the list shows in "leasehold status", "leasehold
// operator members", the web UI and the metric leasehold_problem, and leaves all of them when the condition ends.
//
// A component that tries something repeatedly passes each outcome to Report. A component that knows its state at any time is
// asked through Watch. To add a kind, give it a summary in kinds.go and a row in docs/operate/on-call.md.
package health

import (
	"cmp"
	"slices"
	"strings"
	"sync"
)

// Limits that keep a node's report small, however many mounts or devices fail.
const (
	maxPerKind = 8   // the most problems of one kind that are listed
	maxDetail  = 400 // the length at which a detail is cut off, in bytes
)

// Problem is a condition that holds at the moment.
type Problem struct {
	Kind    Kind   `json:"kind"`
	Summary string `json:"summary"` // what is wrong: the same for all of its kind, and safe to show to anybody
	Detail  string `json:"detail"`  // the particulars; may name files, mounts and addresses, but never a secret
}

// Problems is a node's list of current problems. The zero value is empty, and a nil list ignores everything. It is safe for
// concurrent use.
type Problems struct {
	mu       sync.Mutex         // guards the fields below
	reported map[subject]string // the details of the problems that Report has recorded
	checks   []check            // what the Watch methods have added
}

// subject identifies a problem that is recorded by Report.
type subject struct {
	kind Kind
	name string
}

// check finds the current problems of a kind. It returns an error for each.
type check struct {
	kind Kind
	run  func() []error
}

// Report records the latest outcome for one subject, such as a file, or "" if the kind has only one. An error begins or updates the
// problem, and nil ends it.
func (p *Problems) Report(kind Kind, name string, err error) {
	if p == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if err == nil {
		delete(p.reported, subject{kind, name})
		return
	}

	if p.reported == nil {
		p.reported = make(map[subject]string)
	}

	detail := err.Error()
	if name != "" {
		detail = name + ": " + detail
	}
	p.reported[subject{kind, name}] = detail
}

// Watch adds a check that runs whenever the list is read. The problem lasts while it returns an error. It must not block.
func (p *Problems) Watch(kind Kind, run func() error) {
	p.WatchAll(kind, func() []error {
		if err := run(); err != nil {
			return []error{err}
		}
		return nil
	})
}

// WatchEach adds a check that joins its errors with errors.Join. Each becomes a problem of its own, so that the limit on the length of a
// detail does not let one mount's failure hide another's, or cut off the command that it recommends.
func (p *Problems) WatchEach(kind Kind, run func() error) {
	p.WatchAll(kind, func() []error {
		switch err := run().(type) {
		case nil:
			return nil
		case interface{ Unwrap() []error }:
			return err.Unwrap()
		default:
			return []error{err}
		}
	})
}

// WatchAll adds a check that returns an error for each of several problems. Like those of Watch, it must not block.
func (p *Problems) WatchAll(kind Kind, run func() []error) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checks = append(p.checks, check{kind, run})
}

// List returns the current problems, the most severe kinds first, and at most maxPerKind of each.
func (p *Problems) List() []Problem {
	if p == nil {
		return nil
	}

	var all []Problem
	p.mu.Lock()
	for about, detail := range p.reported {
		all = append(all, newProblem(about.kind, detail))
	}
	checks := p.checks
	p.mu.Unlock()

	// The checks are code of other components, so they run without the lock.
	for _, c := range checks {
		for _, err := range c.run() {
			all = append(all, newProblem(c.kind, err.Error()))
		}
	}

	slices.SortFunc(all, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Kind.rank(), b.Kind.rank()), strings.Compare(a.Detail, b.Detail))
	})

	// The problems of a kind are now adjacent, so one is beyond the limit if the one maxPerKind places before it has the same kind.
	var list []Problem
	for i, problem := range all {
		if i < maxPerKind || all[i-maxPerKind].Kind != problem.Kind {
			list = append(list, problem)
		}
	}
	return list
}

// newProblem returns a problem whose detail is on one line, and cut off at maxDetail.
func newProblem(kind Kind, detail string) Problem {
	detail = strings.Join(strings.Fields(strings.ReplaceAll(detail, "\n", "; ")), " ")
	if len(detail) > maxDetail {
		detail = strings.ToValidUTF8(detail[:maxDetail], "") + "…"
	}
	return Problem{Kind: kind, Summary: kind.Summary(), Detail: detail}
}
