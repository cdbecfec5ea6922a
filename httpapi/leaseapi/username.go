package leaseapi

import (
	"github.com/leasehold/leasehold/httpapi/param"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// usernameField is the parameter that finds a lease by the name of its user, as a database's log or list of sessions shows it. Only
// searches and the history take it.
var usernameField = param.Text("username",
	"The name of a leased user at its target, which may be cut short. It never selects what is revoked.")

// readUsername reads usernameField, and returns the name as it was sent and as a pattern. A response in JSON repeats the name, by which a
// client can tell that the node has not ignored it.
func readUsername(c route.Call) (name string, pattern lease.NamePattern) {
	in := c.Reader()
	if !in.Has("username") {
		return "", pattern
	}

	name = in.String("username")
	pattern, err := lease.ParseName(name)
	if err != nil {
		in.Failf("username: %s", lease.ErrorText(err))
	}
	return name, pattern
}

// explainUsername adds a hint to the response to a search by user name, if it has found nothing or may have matched by chance.
func explainUsername(c route.Call, pattern lease.NamePattern, notes *route.Notes) {
	switch {
	case pattern.IsZero():
	case notes.NoneFound:
		notes.NotCovered = append(notes.NotCovered,
			`"leasehold lease search" finds the leases that still exist, and "leasehold lease history" the others. `+
				"Both need at least four characters after the name's mark, such as lh-0a1b2c3d-")
	case pattern.IsAmbiguous():
		c.Advise("the name seems to be cut short, so a lease may match by chance: compare its role and its times")
	}
}
