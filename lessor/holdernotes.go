package lessor

import (
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// LeftToHolder returns notes on what the revocation of a holder's leases leaves to them, although its caller may take it for all. It must be
// asked before the revocation, while the leases are still there. Invalid criteria have none.
func (l *Lessor) LeftToHolder(ns string, of Criteria) (notes []string) {
	l.replica.Read(func(v *fsm.View) {
		k, _, invalid := l.resolve(v, ns, of)
		if invalid != nil || k.Reach == lease.TokenOnly || of.Accessor != "" {
			return
		}

		if logsInAbove(v, ns, &k) {
			notes = append(notes, "this holder logs in above this namespace, so their login stays valid and can take new leases: "+
				"to end it, revoke them in its namespace")
		}
		if narrowsToNamespace(v, ns, &k) {
			notes = append(notes, "with these criteria, only this namespace is covered, and the holder has leases in those below too: "+
				`"leasehold lease search -all-namespaces" lists them`)
		}
	})
	return notes
}

// logsInAbove reports whether a display name alone finds the leases of a login in a namespace above. A caller who has named the namespace of
// the login knows where that is.
func logsInAbove(v *fsm.View, ns string, k *lease.Criteria) bool {
	if k.DisplayName == "" || k.LoginNamespace != "" {
		return false
	}

	own := lease.NamespaceName(v.NamespacePath(ns))
	return slices.ContainsFunc(v.LoginsCalled(ns, k), func(login lease.Holder) bool { return login.Namespace != own })
}

// narrowsToNamespace reports whether criteria spare a holder's tokens, and with them leases that the holder has in the namespaces below.
func narrowsToNamespace(v *fsm.View, ns string, k *lease.Criteria) bool {
	if v.MaySelectTokens(k) && k.Role == "" {
		return false
	}

	holder := lease.Criteria{DisplayName: k.DisplayName, Login: k.Login, LoginNamespace: k.LoginNamespace, Reach: k.Reach}
	if holder.LoginNamespace == "" {
		holder.LoginNamespace = lease.NamespaceName(v.NamespacePath(ns))
	}
	return slices.ContainsFunc(v.NamespacesBelow(ns), func(below *fsm.Namespace) bool { return v.MayHaveLeases(below.ID, &holder) })
}
