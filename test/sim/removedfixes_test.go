package sim

import (
	"os"
	"strings"
	"testing"
)

// removedFix is a fix of a serious bug, and the edit that takes it out again.
type removedFix struct {
	commit, bug      string
	file, text, with string
}

// removedFixes were chosen from the history before the first run of TestWorld. TestRemovedFixes shows which of them it finds.
var removedFixes = []removedFix{
	{
		"2eae0aa7", "after a restore, the account that clients use is reset without an overlap", "backend/engine/database/staticplan.go",
		"step{do: replaceRefused, username: r.Current.Username}", "step{do: replaceRefused, username: r.idleUsername()}",
	},
	{
		"0ed11328", "after a failover of the database, the shown password is replaced, not set again",
		"backend/engine/database/staticplan.go",
		"case r.enforced(o.lineage) && !o.reset.tried:", "case false:",
	},
	{
		"2e59b618", "after a failover of the database, the former password works again", "backend/engine/database/staticrotation.go",
		"if r.twoAccounts() && r.Former == nil {", "if false {",
	},
	{
		"e2f2afd5", "an old password returns with a Redis node's file", "backend/engine/database/staticnodes.go",
		"precautions := p.nodes.Unsettled(ctx, exclusive), 0", "precautions := map[string]bool{}, 0",
	},
	{
		"8d18d048", "rotate-root locks out other connections with the same account", "backend/engine/database/sharers.go",
		"found, err := r.otherHolders(req)", "found, err := r.otherHolders(req)\n\tfound = found[:0]",
	},
	{
		"1a474157", "rotate-root at a held copy locks out the original cluster", "lessor/engines/router.go",
		"return shares && !r.replica.State.IsDrill()", "return false",
	},
	{
		"f64e1c41", "after a restore into another cluster, valid credentials are destroyed as orphans", "lessor/reconcile/schedule.go",
		"fix := !r.awaitsOperator(m)", "fix := true",
	},
	{
		"79a20b1d", "the Go client takes back a lock whose release is on its way", "client/lockacquire.go",
		"may free later\n\t\t\ta.revoke(leaving, granted.LeaseID)",
		"may free later\n\t\t\t" +
			"a.pending = a.c.forLease(a.path, granted.LeaseID).noRetries().RevokeLease(leaving, granted.LeaseID, Waiting) != nil",
	},
	{
		"b7e0de52", "after a restore, a repeated call gets a lock that somebody else holds", "fsm/lockqueue.go",
		"case forCredential(m) && c.provenance.hidesHolders(m.Grant.MountId), r.Lease.IsLock() && !r.Lease.Renewable:", "case false:",
	},
	{
		"fd36dc2e", "a waiter is served after its policy was deleted", "httpapi/authorize.go",
		"\t}\n\treturn a.authorize(c)\n}", "\t}\n\treturn nil\n}",
	},
}

// source returns the file without the fix.
func (f removedFix) source(t *testing.T) []byte {
	t.Helper()
	text, err := os.ReadFile("../../" + f.file)
	if n := strings.Count(string(text), f.text); err != nil || n != 1 {
		t.Fatalf("%s: %s has %q %d times, want once (%v)", f.commit, f.file, f.text, n, err)
	}
	return []byte(strings.Replace(string(text), f.text, f.with, 1))
}

func TestRemovedFixesFitTheCode(t *testing.T) {
	for _, f := range removedFixes {
		f.source(t)
	}
}
