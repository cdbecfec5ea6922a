//go:build system

package docs

import (
	"strings"
	"testing"
)

func TestAuditorGuide(t *testing.T) {
	t.Parallel()
	const page = "operate/auditor.md"

	sh, _ := postgresShell(t)
	sh.run("leasehold namespace create shop && leasehold secrets enable -namespace=shop -path=names lease")
	sh.run("leasehold write -f shop/names/a")
	kept := strings.TrimSpace(sh.run("leasehold read -field=username postgresql/creds/readonly"))
	ended := strings.TrimSpace(sh.run("leasehold read -field=username postgresql/creds/readonly"))
	sh.run("sleep 1; then=$(date +%s)")
	sh.run(`leasehold lease revoke -sync "$(leasehold lease search -field=id -username=` + ended + `)"`)

	sh.follow(guide{page: page})

	wantInOrder(t, sh.run("cat leases.csv"), "root,database,postgresql/,readonly,"+kept, "shop/,lease,names/")

	search := step{page: page, block: "-username="}.find(t).text
	whoIs := func(user string) string {
		return sh.run(strings.ReplaceAll(search, "v-oidc-car-readonly-lh-0a1b2c3d-sRYMvfr0", user))
	}
	wantInOrder(t, whoIs(kept), "postgresql/creds/readonly/.* active .* root")
	wantInOrder(t, whoIs(ended), "The history has it: postgresql/creds/readonly/.* in the namespace root")

	past := sh.run("leasehold lease search -all-namespaces -mount=postgresql -role=readonly -existed-at=$then")
	wantInOrder(t, past, " active ", " gone ")
	if strings.Contains(past, "Note:") {
		t.Errorf("the auditor's policy does not cover everything:\n%s", past)
	}

	for _, command := range []string{"revoke -prefix postgresql", "revoke -search -role=readonly", "retry -prefix=postgresql"} {
		if out := sh.runFailing("leasehold lease " + command + "\n"); !strings.Contains(out, "permission denied") {
			t.Errorf("the auditor's %q gets\n%s", command, out)
		}
	}
}
