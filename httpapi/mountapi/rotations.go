package mountapi

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/describe"
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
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
	loop *periodic.Loop
}

var rotationListFields = field.NewTable(param.Text("contains", "A part of the accounts' paths, which include the mount."),
	param.Flag("failing", "Whether to list only accounts that are overdue or have an error."), param.After, param.Limit,
	param.ChildNamespaces)

// listRotations serves sys/rotations. The totals of its page count all accounts, whatever the filters.
func (h *rotationHandlers) listRotations(c route.Call) (route.Response, error) {
	covered, err := c.Scope(nil)
	if err != nil {
		return route.Response{}, err
	}

	in := c.Reader()
	part, onlyFailing := in.String("contains"), in.Bool("failing", false)
	limit := min(cmp.Or(in.Limit(), defaultRotations), maxRotations)
	after, err := covered.Place(in.String("after"))
	if err = cmp.Or(in.Err(), err); err != nil {
		return route.Response{}, err
	}

	page := client.RotationList{Accounts: []client.RotatedAccount{}, Scope: covered.Scope}
	var last lessor.Place
	for _, ns := range covered.Namespaces {
		accounts, err := h.loop.Accounts(ns.ID)
		if err != nil {
			return route.Response{}, err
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
				page.Next = covered.Next(last)
				continue
			}

			if shown, exists := describeRotated(a); exists {
				shown.Namespace = covered.Label(ns.ID)
				shown.Held, shown.LastError = suggest.InNamespace(shown.Held, ns.Path), suggest.InNamespace(shown.LastError, ns.Path)
				page.Accounts = append(page.Accounts, shown)
				last = lessor.Place{Namespace: ns.Path, Key: a.Path}
			}
		}
	}

	return route.Response{Data: page, MountType: route.SystemType, Notes: &route.Notes{NoneFound: len(page.Accounts) == 0}}, nil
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
	out.RotationPeriod, out.RotationSchedule, out.Paused = describe.Seconds(stored.Period), stored.Cron, stored.Paused
	out.LastRotation, out.NextRotation = describe.Time(stored.Last), describe.Time(stored.Next)
	out.Overlap, out.OverlapEnds = describe.Seconds(stored.Overlap), describe.Time(stored.OverlapEnds)
	return out, true
}
