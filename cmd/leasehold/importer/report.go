package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// Status says how an object of the old server compares with this one.
type Status string

// The statuses.
const (
	Same        Status = "same"
	NotCompared Status = "not compared" // it exists here, and the old server does not show its settings
	New         Status = "new"
	Differs     Status = "differs"
	NeedsSecret Status = "needs a secret"
	Paused      Status = "paused" // its rotation waits for the old server to stop
	Unsupported Status = "unsupported"
	Withheld    Status = "withheld" // it could allow more here than at the old server, or is held back for a reason that the item gives
	Failed      Status = "failed"   // it could not be read, or has a value that does not fit
)

// Result is what Apply did with an object.
type Result string

// The results. An object that needed nothing, or cannot move, has none, unless the plan has found that its write would be refused.
const (
	Created     Result = "created"
	Overwritten Result = "overwritten"
	Resumed     Result = "resumed"
	Kept        Result = "kept"    // it differs, and nothing of it was written
	Skipped     Result = "skipped" // what it needs was not written, or the import was interrupted
	Refused     Result = "failed"  // its write failed, or would have
)

// Item is an object, usually one of the old server, or a list that could not be read.
type Item struct {
	Kind     string   `json:"kind"`
	Path     string   `json:"path"` // its path, including its namespace
	Status   Status   `json:"status"`
	Result   Result   `json:"result,omitempty"`
	Reason   string   `json:"reason,omitempty"`
	Secrets  []string `json:"missing_secrets,omitempty"` // the fields that the secrets file must add
	Callers  *Callers `json:"callers,omitempty"`         // set only for a login role or a user: whether its callers can move
	Values   *Values  `json:"values,omitempty"`          // set only for a kv tree: the counts of its values
	Warnings []string `json:"warnings,omitempty"`

	kind     *kind     // its kind; nil unless readObject has read it
	name     string    // its name in its list; "" if it is not in one, or is a namespace, a mount, a group or an entity
	at       *location // the mount or namespace that it is in; nil unless newItem has made it
	contains string    // the path of the mount or namespace that it is; "" for other objects
	stage    stage     // when it is written
	depth    int       // the number of namespaces between a namespace and the top, so that parents are written first

	old      values                      // its fields as the old server shows them
	applies  values                      // the fields that it has here after Apply
	missing  []string                    // the keys and folders of a tree that cannot be copied, or stay different
	moreHere bool                        // it is a mount that has settings only here
	refused  bool                        // its write is due, and the plan has found that it would fail
	needs    []need                      // the objects that must be here before it is written
	target   *Item                       // the connection of a role, which may be written without it; nil if there is none
	changed  []string                    // the fields that differ here
	write    func(context.Context) error // nil: it is never written
}

// Callers says whether those who log in with a role can move.
type Callers struct {
	CanMove string `json:"can_move"` // Yes, Partly or No
	Reason  string `json:"reason,omitempty"`
	Losses  []Loss `json:"losses,omitempty"`
}

// The values of Callers.CanMove.
const (
	Yes    = "yes"
	Partly = "partly"
	No     = "no"
)

// Loss is a policy that someone has at the old server through a group or an entity, and would not have here.
type Loss struct {
	Who     string `json:"who"`
	Policy  string `json:"policy"`
	Through string `json:"through"` // the group or the entity
}

// Values counts the values of a kv tree.
type Values struct {
	New    int `json:"new"`
	Same   int `json:"same"`
	Differ int `json:"differ"` // the values that differed before Apply
	Failed int `json:"failed"`

	Written     int `json:"written"`
	Overwritten int `json:"overwritten"`  // those of Written that differed
	StillDiffer int `json:"still_differ"` // the values that differ now, whether they were overwritten or not
}

// set gives the object a status and a reason.
func (item *Item) set(status Status, format string, args ...any) {
	item.Status, item.Reason = status, fmt.Sprintf(format, args...)
}

// fail gives the object the status Failed with err as its reason, and returns it.
func (item *Item) fail(err error) *Item {
	item.set(Failed, "%v", err)
	return item
}

// setCompared sets the status from a comparison: whether the object exists here, and which of its fields differ.
func (item *Item) setCompared(exists bool, changed []string) {
	switch {
	case !exists:
		item.Status = New
	case len(changed) > 0:
		item.changed = changed
		item.set(Differs, "in %s", strings.Join(changed, ", "))
	default:
		item.Status = Same
	}
}

// warn adds a warning, unless the object has it already.
func (item *Item) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(item.Warnings, text) {
		item.Warnings = append(item.Warnings, text)
	}
}

// works reports whether the object is here, or can be.
func (item *Item) works() bool {
	return item.Status != Unsupported && item.Status != Withheld && item.Status != Failed
}

// arrives reports whether the object is here or can be, and Apply has neither skipped its write nor failed at it.
func (item *Item) arrives() bool {
	return item.works() && item.Result != Refused && item.Result != Skipped
}

// Report is a plan, or what became of it.
type Report struct {
	Items   []*Item `json:"items"`
	Total   int     `json:"total"`
	Working int     `json:"working"` // the objects that are here, or can be
	Failed  int     `json:"failed"`  // the objects that could not be read, or whose write failed or was skipped
	Summary string  `json:"summary"`
	Note    string  `json:"note,omitempty"` // explains the verdict Yes; empty if no role has it

	Warnings []string `json:"warnings,omitempty"` // the warnings that concern no single object
}

// Report returns the objects in the order in which they are written.
func (p *Plan) Report() *Report {
	r := &Report{Items: append([]*Item{}, p.items...), Total: len(p.items), Warnings: p.warnings}

	statuses, results, callers := map[Status]int{}, map[Result]int{}, map[string]int{}
	for _, item := range p.items {
		statuses[item.Status]++
		results[item.Result]++
		if item.Callers != nil {
			callers[item.Callers.CanMove]++
		}
		switch {
		case item.Status == Failed || item.Result == Refused || item.Result == Skipped:
			r.Failed++
		case item.works():
			r.Working++
		}
	}

	r.Summary = fmt.Sprintf("%d of %d objects (%d%%) work here", r.Working, r.Total, 100*r.Working/max(r.Total, 1))
	if r.Total == 0 {
		r.Summary = "There is nothing to do"
	}
	r.Summary += counts(": ", statuses, New, Same, NotCompared, Differs, NeedsSecret, Paused, Unsupported, Withheld, Failed) +
		counts(". Callers of login roles can move: ", callers, Yes, Partly, No)
	if p.applied {
		r.Summary += cmp.Or(counts(". Applied: ", results, Created, Overwritten, Resumed, Kept, Skipped, Refused), ". Nothing was written")
	}
	r.Summary += "."

	if callers[Yes] > 0 {
		r.Note = `"yes" means that no loss was found in the policies and objects that were compared. Try each caller before it moves.`
	}
	return r
}

// counts lists the numbers that are not zero after a title; "" if there are none.
func counts[T ~string](title string, numbers map[T]int, order ...T) string {
	var parts []string
	for _, name := range order {
		if numbers[name] > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", name, numbers[name]))
		}
	}
	if parts == nil {
		return ""
	}
	return title + strings.Join(parts, ", ")
}

// some joins the first few of many texts.
func some(texts []string) string {
	const most = 5
	if len(texts) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(texts[:most], ", "), len(texts)-most)
	}
	return strings.Join(texts, ", ")
}
