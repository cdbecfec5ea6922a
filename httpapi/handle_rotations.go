package httpapi

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/suggest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// These are the limits of a page of rotations.
const (
	defaultRotations = 100 // the number of accounts if the request has no limit
	maxRotations     = 500 // the most accounts that a request can ask for
)

// rotationHandlers show the rotations of all engines. The leader serves them, since only it knows which ones fail.
type rotationHandlers struct {
	loop       *periodic.Loop
	authorizer *authorizer
}

func (h *rotationHandlers) routes() []route {
	return []route{
		{path: "sys/rotations", operation: read, where: onLeader, access: sudo, input: rotationListFields, output: client.RotationList{},
			large: true, serve: h.listRotations,
			help: "Lists static roles and the engines' own accounts, with next rotation and last error: " +
				"contains, failing, after, limit, include_child_namespaces."},
	}
}

var rotationListFields = field.NewTable(textField("contains", "A part of the accounts' paths, which include the mount."),
	flagField("failing", "Whether to list only accounts that are overdue or have an error."), pageAfter, pageLimit, childrenField)

// listRotations serves sys/rotations. The totals of its page count all accounts, whatever the filters.
func (h *rotationHandlers) listRotations(c *call) (response, error) {
	covered, err := h.authorizer.scopeOf(c, nil)
	if err != nil {
		return response{}, err
	}

	in := c.reader()
	part, onlyFailing := in.String("contains"), in.Bool("failing", false)
	limit := min(cmp.Or(in.Limit(), defaultRotations), maxRotations)
	after, err := covered.place(in.String("after"))
	if err = cmp.Or(in.Err(), err); err != nil {
		return response{}, err
	}

	page := client.RotationList{Accounts: []client.RotatedAccount{}, Scope: covered.Scope}
	var last lessor.Place
	for _, ns := range covered.namespaces {
		accounts, err := h.loop.Accounts(ns.ID)
		if err != nil {
			return response{}, err
		}

		page.Total += len(accounts)
		for _, a := range accounts {
			if a.IsFailing() {
				page.Failing++
			}

			isNew := ns.Path >= after.Namespace && a.Path > after.KeyIn(ns.Path)
			if !isNew || !strings.Contains(a.Path, part) || (onlyFailing && !a.IsFailing()) {
				continue
			}
			if len(page.Accounts) == limit {
				page.Next = covered.next(last)
				continue
			}

			if shown, exists := describeRotated(a); exists {
				shown.Namespace = covered.label(ns.ID)
				shown.Held, shown.LastError = suggest.InNamespace(shown.Held, ns.Path), suggest.InNamespace(shown.LastError, ns.Path)
				page.Accounts = append(page.Accounts, shown)
				last = lessor.Place{Namespace: ns.Path, Key: a.Path}
			}
		}
	}

	c.tellNoneFound(len(page.Accounts) == 0)
	return response{data: page, warnings: in.Warnings(), mountType: systemType}, nil
}

// describeRotated returns an account as responses show it. exists is false if it has been deleted since it was listed. An account that
// cannot be read is shown with that error, so that it does not hide the others.
func describeRotated(a periodic.Account) (out client.RotatedAccount, exists bool) {
	out = client.RotatedAccount{Path: a.Path, Overdue: a.Overdue, LastError: a.Cause(), Failures: a.Failures}
	if a.Held != nil {
		out.Held = lease.CauseText(a.Held)
	}

	stored, err := a.Describe()
	if err != nil {
		out.LastError = lease.CauseText(err)
		return out, true
	}
	if stored == nil {
		return out, false
	}

	out.Role, out.Usernames, out.RotatePath = stored.Role, stored.Usernames, a.Mount.Path+stored.RotatePath
	out.RotationPeriod, out.RotationSchedule, out.Paused = seconds(stored.Period), stored.Cron, stored.Paused
	out.LastRotation, out.NextRotation = timeOrNil(stored.Last), timeOrNil(stored.Next)
	out.Overlap, out.OverlapEnds = seconds(stored.Overlap), timeOrNil(stored.OverlapEnds)
	return out, true
}
