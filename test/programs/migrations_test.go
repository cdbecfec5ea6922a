//go:build servers

package programs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/leasehold/leasehold/test/harness"
)

// aboutObjects is in every warning about the objects of a role's users, and in no other advice.
const aboutObjects = "what a user creates"

// outcome is what has become of a migration's lease.
type outcome string

const (
	clean       outcome = "clean"
	irrevocable outcome = "irrevocable"
)

// TestMigrations runs each tool under each form of a role. A lease may become irrevocable only if the operator was warned, and following
// the warning must prevent it.
func TestMigrations(t *testing.T) {
	s := startSite(t)
	var results table

	for _, f := range forms {
		warned := false
		t.Run(f.name, func(t *testing.T) { warned = s.runTools(t, f, &results) })

		if warned && f.direct {
			remedied := f.remedied()
			remedied.name += ", remedied"
			t.Run(remedied.name, func(t *testing.T) { s.runTools(t, remedied, &results) })
		}
	}

	t.Logf("PostgreSQL %s\n%s", s.server.Column(t, "SHOW server_version")[0], results)
}

// runTools runs each tool under a form, adds a row to the table, and reports whether there was a warning about objects.
func (s *site) runTools(t *testing.T, f form, results *table) (warned bool) {
	outcomes := map[string]outcome{}
	for _, tool := range tools {
		t.Run(tool.name, func(t *testing.T) {
			d := s.deploy(t, f)
			warned = d.checkAdvice(t, f)

			job := d.run(t, tool.command)
			d.checkNothingLost(t, tool, job)

			if job.code == 0 {
				outcomes[tool.name] = clean
				d.checkEnded(t)
				d.checkGroupHasTables(t, f.group)
				return
			}

			d.checkDisabled(t)
			outcomes[tool.name] = irrevocable
			if !warned {
				t.Errorf("run exits with %d, although nothing has warned of it.\nAdvice: %s\nOutput: %s", job.code, d.advice, job.output)
			}
		})
	}

	*results = append(*results, row{f.name, warned, outcomes})
	return warned
}

// checkAdvice reports whether there was a warning about objects. Only a form with direct grants may get one, and it must name the remedy.
func (d *deployment) checkAdvice(t *testing.T, f form) (warned bool) {
	t.Helper()
	warned = strings.Contains(d.advice, aboutObjects)
	switch {
	case warned && !f.direct:
		t.Errorf("got a warning about objects, want none: %s", d.advice)
	case warned && !strings.Contains(d.advice, remedy):
		t.Errorf("got the advice %q, want it to contain %q", d.advice, remedy)
	}
	return warned
}

// checkNothingLost checks that the tool has done its work, and that all of it has survived the end of the lease.
func (d *deployment) checkNothingLost(t *testing.T, tool tool, job job) {
	t.Helper()
	if !slices.Contains(job.objects, tool.last) {
		t.Fatalf("got the objects %q, want %q among them:\n%s", job.objects, tool.last, job.output)
	}

	left := d.column(t, objectsQuery)
	lost := slices.DeleteFunc(slices.Clone(job.objects), func(object string) bool { return slices.Contains(left, object) })
	if len(lost) > 0 {
		t.Errorf("these objects are gone with the lease: %q", lost)
	}
}

// checkEnded checks that neither a user nor a lease is left.
func (d *deployment) checkEnded(t *testing.T) {
	t.Helper()
	if users := d.column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); len(users) > 0 {
		t.Errorf("run has succeeded, but these users are left: %q", users)
	}
	if n := d.node.leases(t); n > 0 {
		t.Errorf("run has succeeded, but %d leases are left", n)
	}
}

// checkGroupHasTables checks that a group owns the new tables and views, and that a later user of the role can read them. group may be "".
func (d *deployment) checkGroupHasTables(t *testing.T, group string) {
	t.Helper()
	if group == "" {
		return
	}
	const newTables = " FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p', 'v', 'm') AND relname <> 'older'"

	if owners := d.column(t, "SELECT DISTINCT relowner::regrole::text"+newTables); !slices.Equal(owners, []string{group}) {
		t.Errorf("the tables belong to %q, want %s", owners, group)
	}

	reads := d.column(t, "SELECT 'SELECT count(*) FROM ' || oid::regclass"+newTables)
	if job := d.run(t, "psql -c '"+strings.Join(reads, "; ")+"'"); job.code != 0 {
		t.Errorf("the run of a user that has only read exits with %d:\n%s", job.code, job.output)
	}
}

// checkDisabled checks that the user stays, without a way to log in, and that its lease is listed for the operator.
func (d *deployment) checkDisabled(t *testing.T) {
	t.Helper()
	canLogIn := d.column(t, "SELECT rolcanlogin::text FROM pg_roles WHERE rolname LIKE 'v-%'")
	if !slices.Equal(canLogIn, []string{"false"}) {
		t.Errorf("got users with rolcanlogin %q, want one that is disabled", canLogIn)
	}

	harness.Eventually(t, "the lease is irrevocable", func() bool {
		count, err := d.node.api.CountIrrevocable(t.Context())
		must(t, err)
		return count.Data.LeaseCount == 1
	})
}

// table has the outcomes of all runs, for the log.
type table []row

type row struct {
	form     string
	warned   bool
	outcomes map[string]outcome // by the name of the tool; a run that was left out or did not finish has none
}

func (rows table) String() string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)

	fmt.Fprint(w, "form\twarned")
	for _, tool := range tools {
		fmt.Fprint(w, "\t", tool.name)
	}

	for _, r := range rows {
		fmt.Fprintf(w, "\n%s\t%t", r.form, r.warned)
		for _, tool := range tools {
			fmt.Fprint(w, "\t", r.outcomes[tool.name])
		}
	}

	w.Flush()
	return text.String()
}
