//go:build system

package ui

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// TestHeldAfterRestore: after a restore the page clearly shows that nothing is destroyed and which connections do not work, until
// the hold is released with the command that the page names.
func TestHeldAfterRestore(t *testing.T) {
	mount(t, "held", "lease", "{}")
	issue(t, "held/one", "1h")
	mount(t, "helddb", "database", "{}")
	command(t, "write", "helddb/config/main", "plugin_name=postgresql-database-plugin", "verify_connection=false",
		"connection_url=postgresql://leasehold@"+harness.Refused(t)+"/app")
	newAccounts(t, "", "heldcache").role("web", "web", `"rotation_period":"24h"`)

	p := newTab(t, cluster.Nodes[0])
	p.expect("status of 503", "status of 412", "status of 429") // while the state is replaced
	p.logIn(cluster.Token)
	p.sees("What expires next")
	if js[bool](p, `document.body.innerText.includes("Nothing is destroyed")`) {
		t.Error("a hold is told of that is not there")
	}

	file := filepath.Join(t.TempDir(), "backup.snap")
	command(t, "operator", "raft", "snapshot", "save", file)
	command(t, "operator", "raft", "snapshot", "restore", file)
	t.Cleanup(func() { cluster.CLI("operator", "raft", "snapshot", "release") }) // for the other tests, if this one fails
	p.sees("Nothing is destroyed: a restored snapshot is held (restored from the snapshot of ", "). Release it with")
	p.sees("The connection helddb/config/main does not work.")

	named := js[string](p, `document.querySelector(".notice.warn code").textContent`)
	args, ok := strings.CutPrefix(named, "leasehold ")
	if !ok {
		t.Fatalf("the page names %q, which is no command of this program", named)
	}

	p.goTo("rotations")
	p.cannotRotate("heldcache/static-roles/web", "releases the hold")
	p.canRotate("heldcache/config/main") // the server allows it, since the snapshot is of this cluster

	command(t, strings.Fields(args)...)
	p.canRotate("heldcache/static-roles/web")
	p.goTo("overview")
	p.until("no notice", `!document.querySelector(".notice.warn") && document.querySelector(".figures")`)
}

// TestADrillSaysSoOnEveryView has a cluster of its own, since nothing ends a drill.
func TestADrillSaysSoOnEveryView(t *testing.T) {
	own, err := harness.Start(1, "92")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(own.Wipe)
	must := func(out string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}

	file := filepath.Join(t.TempDir(), "backup.snap")
	own.CLI("operator", "raft", "snapshot", "save", file)
	must(own.Script("down"))
	must("", os.RemoveAll(filepath.Join(own.Dir, "n1", "data"))) // the seal key stays
	must(own.Script("up", "1"))
	if _, errs, code := own.CLI("operator", "raft", "snapshot", "restore", "-drill", file); code != 0 {
		t.Fatal(errs)
	}

	p := newTab(t, own.Nodes[0])
	p.expect("/v1/sys/quotas/rate-limit") // an empty list is a 404
	p.logIn(own.Token)
	p.sees("This cluster is a drill.")

	js[bool](p, `(document.querySelector(".nav li:last-child a").click(), true)`)
	p.until("the notice on another view",
		`document.querySelector(".nav li:last-child [aria-current]") && document.querySelector(".banner")`)
}

// command runs the program and fails the test unless it succeeds.
func command(t *testing.T, args ...string) {
	t.Helper()
	if out, errs, code := cluster.CLI(args...); code != 0 {
		t.Fatalf("leasehold %s ends with %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
}
