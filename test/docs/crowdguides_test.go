//go:build system && release

package docs

import (
	"regexp"
	"strings"
	"testing"
)

// undestroyed is what the checks of the guides print while a credential of an ended lease may work.
const undestroyed = "still to be destroyed"

// wantClean runs a check of a guide, which says "clean" if it finds no lease and nothing to destroy.
func (c *crowd) wantClean(when, check string, want bool) string {
	c.t.Helper()
	printed := c.run(check)
	if got := strings.Contains(printed, "This would end 0 leases") && !strings.Contains(printed, undestroyed); got != want {
		c.t.Errorf("%s: the check is clean: got %v, want %v:\n%s%s", when, got, want, check, printed)
	}
	return printed
}

// suggested matches a command that a message suggests in quotation marks.
var suggested = regexp.MustCompile(`"(leasehold [^"]+)"`)

// retryUntilGone lets the team's mount catch up after an outage.
func (c *crowd) retryUntilGone() {
	c.t.Helper()
	c.run(`(export VAULT_TOKEN=$operator VAULT_NAMESPACE=shop
eventually eval 'leasehold lease retry -mount=postgresql && test -z "$(leasehold lease search -status=ended -field=id)"')`)
}

// TestALeakInACrowdedCluster follows "Revoke access" for clients that have the same login in every namespace.
func TestALeakInACrowdedCluster(t *testing.T) {
	t.Parallel()
	const page = "operate/revoke-access.md"
	block := func(text string) string { return step{page: page, block: text}.find(t).commands() }
	checkOfLogin, checkOfRole, _ := strings.Cut(block("-preview -prefix"), "\n")

	c := newCrowd(t)
	c.enableLogins("kubernetes", "builds")
	client := func(namespace string) string { return c.logIn(namespace, "kubernetes", "builds", "ci") }
	ofTeam := client(team)
	leaked := []login{c.lease(ofTeam, teamMount), c.lease(ofTeam, "shop/reporting")}
	fromAbove := c.lease(client("root"), teamMount)
	c.neighbours["blog/postgresql"] = c.lease(client("blog"), "blog/postgresql")
	c.neighbours["postgresql"] = c.lease(client("root"), "postgresql")

	// The path in an alert leads nowhere without the namespace, and names it.
	for _, command := range []string{"lease revoke -sync -prefix shop/postgresql/", "lease search shop/postgresql/"} {
		c.wantFailure("leasehold "+command, "-namespace=shop,")
	}
	c.wantWorking("after commands in the root namespace", true, leaked...)

	// The ID in a leaked response needs no namespace.
	pasted := c.lease(ofTeam, teamMount)
	c.run("leasehold lease revoke -sync " + pasted.LeaseID)
	c.wantWorking("after its ID is revoked in the root namespace", false, pasted)

	c.chooseNamespace(page, team)
	wantInOrder(t, c.run(block("lease stats")), `auth/kubernetes/builds`)
	found := c.run(block("-address="))
	if !strings.Contains(found, leaked[0].LeaseID) {
		t.Errorf("the search does not find the team's lease %s:\n%s", leaked[0].LeaseID, found)
	}
	if strings.Contains(found, c.neighbours["postgresql"].LeaseID) {
		t.Errorf("the search finds the neighbour's lease %s:\n%s", c.neighbours["postgresql"].LeaseID, found)
	}
	c.wantClean("before the revocation", checkOfLogin, false)

	letIn := c.lockOutAccount()
	c.run(block("leasehold lease revoke -search"))
	c.wantWorking("while the revocation fails", true, leaked[0])
	c.wantClean("while the revocation fails", checkOfLogin, false)

	letIn()
	c.retryUntilGone()
	printed := c.wantClean("after the revocation", checkOfLogin, true)
	c.wantWorking("after the revocation", false, leaked...)

	// The client that has logged in above is not this namespace's, as the check says. The revocation of the role reaches it.
	wantInOrder(t, printed, "leases of a login with the same name in a namespace above")
	c.wantWorking("before the role is revoked", true, fromAbove)
	c.wantClean("before the role is revoked", checkOfRole, false)
	c.run(block("-sync -prefix"))
	c.wantClean("after the role is revoked", checkOfRole, true)
	c.wantWorking("after the role is revoked", false, fromAbove)

	c.wantNeighboursUnharmed()
}

// TestARemovalInACrowdedCluster follows "Revoke access" for somebody who has users in the team's two mounts, and a child token with
// another one. A person of the same name logs in at the sibling.
func TestARemovalInACrowdedCluster(t *testing.T) {
	t.Parallel()
	const page = "operate/revoke-access.md"
	const search = " -search -auth=oidc -display-name=oidc-carol"
	const check = "leasehold lease revoke -preview" + search
	revoke := step{page: page, block: "revoke -sync -search -auth"}.find(t).text

	for _, home := range []string{"root", team} {
		t.Run("logs in at "+home, func(t *testing.T) {
			t.Parallel()
			c := newCrowd(t)
			c.enableLogins("oidc", "staff")
			c.neighbours["blog/postgresql"] = c.lease(c.logIn("blog", "oidc", "staff", "carol"), "blog/postgresql")
			c.neighbours[teamMount] = c.lease(c.logIn(home, "oidc", "staff", "dave"), teamMount)
			arrive := func() (token string, users []login) {
				token = c.logIn(home, "oidc", "staff", "carol")
				child := c.run("VAULT_TOKEN=" + token + " leasehold token create -namespace=" + home + " -field=token -display-name=job -ttl=1h")
				return token, []login{c.lease(token, "shop/reporting"), c.lease(token, teamMount), c.lease(child, teamMount)}
			}

			// The reader has only the page's policy, in the root namespace.
			policy := step{page: page, block: `path "sys/leases/preview"`}.find(t).text
			c.run("leasehold policy write remover - <<'END'\n" + policy + "END\n" +
				"VAULT_TOKEN=$(VAULT_TOKEN=dev leasehold token create -field=token -policy=remover -ttl=1h)")
			c.chooseNamespace(page, home)

			token, users := arrive()
			wantInOrder(t, c.run(step{page: page, block: "lease search -auth=oidc"}.find(t).text), `auth/oidc/\S+ +active .* oidc-carol`)
			mount := strings.TrimPrefix(teamMount, namespacesOfCrowd[home])
			wantInOrder(t, c.wantClean("before the revocation", check, false), `end 5 leases`, `2 +mount +`+mount+`/`, `token-job`)
			wantInOrder(t, c.run(revoke), "Success!")
			c.wantWorking("after the revocation", false, users...)
			c.wantClean("after the revocation", check, true)
			history := step{page: page, block: "lease history -auth=oidc"}.find(t).text
			c.run("eventually eval '" + strings.TrimSpace(history) + " | grep auth/oidc/'")
			c.wantFailure("VAULT_TOKEN="+token+" leasehold token lookup", "permission denied")

			// While the database refuses Leasehold, neither a repeated revocation nor the check says that all is well.
			_, users = arrive()
			letIn := c.lockOutAccount()
			c.wantFailure(revoke, "failed to revoke")
			c.wantFailure(revoke, "failed to revoke")
			c.wantWorking("while the revocation fails", true, users[1:]...)
			printed := c.wantClean("while the revocation fails", check, false)

			// The command that the check suggests lists what is left, in a shell that has chosen no namespace.
			command := suggested.FindStringSubmatch(printed)
			if command == nil {
				t.Fatalf("the check suggests no command:\n%s", printed)
			}
			left := c.run("VAULT_NAMESPACE= " + command[1])
			if !strings.Contains(left, users[1].LeaseID) {
				t.Errorf("%s does not list %s, whose user still works:\n%s", command[1], users[1].LeaseID, left)
			}
			if !strings.Contains(left, users[2].LeaseID) {
				t.Errorf("%s does not list %s, whose user still works:\n%s", command[1], users[2].LeaseID, left)
			}

			letIn()
			c.retryUntilGone()
			c.wantWorking("after the retry", false, users...)
			c.wantClean("after the retry", check, true)
			c.wantNeighboursUnharmed()
		})
	}
}

// TestPeopleInACrowdedCluster follows the guide for people with the team's database, for somebody who logs in at the team's namespace and
// for somebody who logs in above it. Then it finds each by the name of their user.
func TestPeopleInACrowdedCluster(t *testing.T) {
	t.Parallel()
	const query = " -- -XAtc 'SELECT current_user'"
	rules := step{page: "use/people.md", block: `path "shop/sys/leases/renew"`}.find(t).text
	whoRanIt := step{page: "operate/revoke-access.md", block: "-username="}.find(t).text

	c := newCrowd(t)
	c.enableLogins("oidc", "staff")
	c.run("leasehold write shop/postgresql/config/main client_url=postgresql://" + c.postgres.Addr + "/app")
	inTeam, above := c.logIn(team, "oidc", "staff", "carol"), c.logIn("root", "oidc", "staff", "dave")

	// The refusal has the page's rules for leases.
	refusal := c.wantFailure("VAULT_TOKEN=" + above + " leasehold connect shop/postgresql/creds/readonly" + query)
	if _, forLeases, _ := strings.Cut(rules, "\n\n"); !strings.Contains(refusal, strings.TrimSpace(forLeases)) {
		t.Errorf("got\n%s\nwant the rules\n%s", refusal, forLeases)
	}
	c.run("leasehold policy write db-read - <<'END'\n" + rules + "END")

	for person, token := range map[string]string{"oidc-carol": inTeam, "oidc-dave": above} {
		for _, path := range []string{"shop/postgresql/creds/readonly", "-namespace=shop postgresql/creds/readonly"} {
			printed := c.run("VAULT_TOKEN=" + token + " leasehold connect " + path + query)
			if strings.Contains(printed, "WARNING") {
				t.Errorf("%s with %s: got\n%s\nwant no warning", person, path, printed)
			}
			if strings.Contains(printed, "Note:") {
				t.Errorf("%s with %s: got\n%s\nwant no note", person, path, printed)
			}

			user := regexp.MustCompile(`(?m)^v-oidc-\S+`).FindString(printed)
			if left := c.admin("SELECT rolname FROM pg_roles WHERE rolname = '" + user + "'"); strings.TrimSpace(left) != "" {
				t.Errorf("%s with %s: the user %q is left", person, path, left)
			}

			search := strings.ReplaceAll(whoRanIt, "v-oidc-car-readonly-lh-0a1b2c3d-sRYMvfr0", user[:40])
			wantInOrder(t, c.run("(export VAULT_NAMESPACE=shop\n"+search+")"), "No lease was found", `postgresql/creds/readonly/.* `+person)
			c.wantFailure("leasehold lease history -username="+user, "were not searched.*shop")
		}
	}
	c.wantNeighboursUnharmed()
}

// TestALeakedTokenByTheGuide follows "A leaked token" while the team's database refuses Leasehold's account.
func TestALeakedTokenByTheGuide(t *testing.T) {
	t.Parallel()
	const page = "operate/revoke-access.md"
	const check = `leasehold lease revoke -preview -search -accessor="$accessor"`
	lookUp, revoke, _ := strings.Cut(step{page: page, block: "$LEAKED"}.find(t).commands(), "\n")

	c := newCrowd(t)
	c.enableLogins("kubernetes", "builds")
	first, second := c.logIn(team, "kubernetes", "builds", "a"), c.logIn(team, "kubernetes", "builds", "b")
	users := []login{c.lease(first, teamMount), c.lease(second, teamMount)}
	c.chooseNamespace(page, team)
	c.run("export VAULT_TOKEN=$operator LEAKED=" + first + "\n" + lookUp)

	letIn := c.lockOutAccount()
	c.wantFailure(revoke, "failed to revoke")
	c.wantClean("while the revocation fails", check, false)

	// The command that does not wait says so.
	printed := c.run("leasehold token revoke " + second)
	wantInOrder(t, printed, "Success!", "still being destroyed", "leasehold lease jobs -namespace=shop -follow")
	c.wantWorking("while the revocations fail", true, users...)

	letIn()
	c.retryUntilGone()
	c.wantClean("after the repair", check, true)
	c.wantWorking("after the repair", false, users...)
}
