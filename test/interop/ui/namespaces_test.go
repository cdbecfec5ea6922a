//go:build system

package ui

import "testing"

// TestCommandsNameTheNamespace: a command that is copied from the page must not act on the root namespace.
func TestCommandsNameTheNamespace(t *testing.T) {
	ask(t, 200, "POST", "sys/namespaces/copied", "{}")
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404")
	p.typeInto("#namespace", "copied")
	p.logIn(cluster.Token)

	p.sees("leasehold secrets enable -namespace=copied lease", "leasehold write -namespace=copied lease/first ttl=10m")
	p.goTo("locks")
	p.sees("leasehold lock -namespace=copied locks/nightly -- sleep 60")
}

func TestEmptyResultsSayWhatWasNotSearched(t *testing.T) {
	ask(t, 200, "POST", "sys/namespaces/unsearched", "{}")
	ask(t, 200, "POST", "unsearched/sys/namespaces/eu", "{}")
	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 404", "status of 400")
	p.typeInto("#namespace", "unsearched")
	p.logIn(cluster.Token)

	const below, elsewhere = "such as unsearched/eu", "use -namespace=unsearched/eu"
	p.sees("This page leaves out the namespaces below.")
	p.goTo("leases?role=nobody")
	p.sees("No match", below)
	p.goTo("irrevocable")
	p.sees("Nothing is irrevocable", below)
	p.goTo("lease/eu/db/creds/app/1")
	p.sees("There is no such lease", elsewhere)
	p.goTo("leases/eu/db")
	p.sees("No leases below this prefix", elsewhere)
	p.press(".summary", "Revoke all …")
	p.sees("in this namespace: nothing is left to revoke here", elsewhere)
}
