package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/feature"
)

const (
	carolAndOrphans = `{"auth":"corp","display_name":"corp-carol","include_orphans":true}`

	// revokesOnlyInRoot lets a token preview and revoke in the root namespace, and denies it everything in team/.
	revokesOnlyInRoot = `path "sys/leases/*" { capabilities = ["update", "sudo"] }
		path "team/*" { capabilities = ["deny"] }`
)

func TestAPreviewOfOrphansIsRefusedWhereTheirRevocationIs(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		id := r.issue("team/db/creds/payroll", r.createWith(login, "team/auth/token/create-orphan", "app"), "")
		limited := r.policyToken("limited", revokesOnlyInRoot)

		preview := r.call("POST", "sys/leases/preview", limited, carolAndOrphans)
		revocation := r.call("POST", "sys/leases/revoke-search", limited, carolAndOrphans)
		if (preview.status < 300) != (revocation.status < 300) {
			t.Errorf("the preview got %d, and the revocation %d", preview.status, revocation.status)
		}
		if strings.Contains(preview.text, id) || strings.Contains(preview.text, "payroll") {
			t.Errorf("the preview shows a lease that the caller can neither see nor end: %s", preview.text)
		}
	})
}

func TestT29_APreviewNamesNoOrphanInADeniedNamespace(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.createWith(login, "team/auth/token/create-orphan", "merger")

		got := r.call("POST", "sys/leases/preview", r.policyToken("limited", revokesOnlyInRoot), `{"auth":"corp"}`)
		if got.status != 200 || strings.Contains(got.text, "merger") {
			t.Errorf("got %d %s, want a preview without the orphan's name", got.status, got.text)
		}
	})
}

func TestAnOrphanOfThisNamespaceEndsWithoutARuleForItsLeasesBelow(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		orphan := r.createWith(login, "auth/token/create-orphan", "app")
		r.issue("team/db/creds/app", orphan, "")
		limited := r.policyToken("limited", `path "sys/leases/*" { capabilities = ["update", "sudo"] }`)

		want(t, "the revocation", r.call("POST", "sys/leases/revoke-search", limited, carolAndOrphans), 202)
		if r.isValid(login) || r.isValid(orphan) {
			t.Errorf("valid: the login %t, the orphan %t", r.isValid(login), r.isValid(orphan))
		}
	})
}

// Such a token still has its login, and uses the quota of that. So it ends with the whole login, as after a leak, but not with one person.
func TestATokenThatHasLostItsParentEndsWithItsLoginAndNotWithItsPerson(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		service := r.createWith(login, "auth/token/create", "service")
		want(t, "the separation", r.root("POST", "auth/token/revoke-orphan", fmt.Sprintf(`{"token":%q}`, login)), 204)
		r.Settle()

		for ending, body := range []string{`{"auth":"corp","display_name":"corp-carol"}`, `{"auth":"corp/carol"}`} {
			got := dataOf[client.RevocationPreview](t, r.root("POST", "sys/leases/preview", body))
			if got.Leases != ending || got.OrphanLeases != 1-ending {
				t.Errorf("%s: the preview ends %d leases and lists %d apart, want %d and %d",
					body, got.Leases, got.OrphanLeases, ending, 1-ending)
			}

			r.root("POST", "sys/leases/revoke-search", body)
			if valid := r.isValid(service); valid != (ending == 0) {
				t.Errorf("after %s, the token is valid: %t", body, valid)
			}
		}
	})
}

func TestOrphansBelowEndByTheirLoginAfterItsMethodIsDisabled(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		orphan := r.createWith(login, "team/auth/token/create-orphan", "app")
		stop := r.Lead()
		want(t, "disabling the method", r.root("DELETE", "sys/auth/corp", ""), 204)
		stop()
		r.Settle()

		want(t, "the revocation", r.root("POST", "sys/leases/revoke-search", carolAndOrphans), 202)
		if r.isValid(orphan) {
			t.Error("the orphan is still valid")
		}
	})
}

func TestOrphansKeepThePathThatTheirCreatorsMethodHadBeforeAMove(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		orphan := r.createWith(login, "auth/token/create-orphan", "app")
		stop := r.Lead()
		want(t, "the move", r.root("POST", "sys/remount", `{"from":"auth/corp","to":"auth/people"}`), 200)
		stop()
		r.Settle()

		got := r.root("POST", "sys/leases/revoke-search", carolAndOrphans)
		if r.isValid(orphan) {
			t.Errorf("her orphan is still valid after %d %s", got.status, got.text)
		}
	})
}

func TestANamesakeWithNothingButOrphansBelowIsNotRevoked(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.enrol(teamsCarol)
		local := r.logInAs(teamsCarol)
		ofLocal := r.createWith(local, "team/eu/auth/token/create-orphan", "app")
		want(t, "her logout", r.call("POST", "team/auth/token/revoke-self", local, ""), 204)
		r.issue("team/db/creds/app", login, "")
		r.Settle()

		got := r.root("POST", "team/sys/leases/revoke-search", `{"display_name":"corp-carol","include_orphans":true}`)
		ofGuest := r.found("team/", "mount=db&status=active")
		if !r.isValid(ofLocal) && len(ofGuest) == 0 {
			t.Errorf("got %d, and one call has ended what two people hold", got.status)
		}
	})
}

func TestARuleForALoginDoesNotAllowItsNamesakeAbove(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.enrol(teamsCarol)
		r.issue("team/db/creds/app", login, "")

		for i, allowed := range []string{"corp", "team/auth/corp"} {
			token := r.policyToken(fmt.Sprint("operator", i), fmt.Sprintf(`path "team/sys/leases/revoke-search" {
				capabilities        = ["update", "sudo"]
				required_parameters = ["auth"]
				allowed_parameters  = { "auth" = [%q] }
			}`, allowed))
			want(t, "a rule for "+allowed, r.call("POST", "team/sys/leases/revoke-search", token, `{"auth":"root/auth/corp"}`), 403)
		}
	})
}

func TestT29_ARuleForALoginDoesNotTellWhichNamespacesExist(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		rules := `path "sys/leases/search" {
			capabilities       = ["read", "sudo"]
			allowed_parameters = { "auth" = ["corp"] }
		}`
		want(t, "the team's policy", r.root("PUT", "team/sys/policies/acl/staff", policyBody(rules)), 204)
		r.enrol(teamsCarol)
		token := r.logInAs(teamsCarol)

		existing := r.call("GET", "team/sys/leases/search?auth=shop/auth/corp", token, "")
		absent := r.call("GET", "team/sys/leases/search?auth=nowhere/auth/corp", token, "")
		if existing.status != absent.status {
			t.Errorf("got %d for a neighbour that exists, and %d for one that does not", existing.status, absent.status)
		}
	})
}

func TestOrphansEndInMoreNamespacesThanSearchesCanMarkAtOnce(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		rules := policyBody(`path "x" { capabilities = ["read"] }`)

		var orphans []string
		for i := range 80 {
			want(t, "the namespace", r.root("POST", fmt.Sprint("sys/namespaces/t", i), ""), 200)
			want(t, "the policy", r.root("PUT", fmt.Sprintf("t%d/sys/policies/acl/staff", i), rules), 204)
			orphans = append(orphans, r.createWith(login, fmt.Sprintf("t%d/auth/token/create-orphan", i), "app"))
		}

		// No leader marks leases here, so the command alone must end them.
		want(t, "the revocation", r.root("POST", "sys/leases/revoke-search", carolAndOrphans), 202)

		valid := 0
		for _, orphan := range orphans {
			if r.isValid(orphan) {
				valid++
			}
		}
		if valid > 0 {
			t.Errorf("%d orphans are still valid", valid)
		}
	})
}

func TestAJobOfANeighbourDoesNotHoldUpRevokeOrphan(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, _ string) {
		r.enrol(teamsCarol)
		login := r.logInAs(teamsCarol)
		r.createWith(login, "team/auth/token/create", "service")

		want(t, "the neighbour's job", r.root("POST", "shop/sys/leases/revoke-search", `{"display_name":"corp-carol"}`), 202)
		want(t, "revoke-orphan", r.root("POST", "team/auth/token/revoke-orphan", fmt.Sprintf(`{"token":%q}`, login)), 204)
	})
}

func TestT29_TheRefusalOfOrphansBelowNamesNoHiddenNamespace(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		r.createWith(login, "team/eu/auth/token/create-orphan", "app")
		limited := r.policyToken("limited", `path "sys/leases/*" { capabilities = ["update", "sudo"] }`)

		got := r.call("POST", "sys/leases/revoke-search", limited, carolAndOrphans)
		if got.status != 403 || strings.Contains(got.text, "team/eu") {
			t.Errorf("got %d %s, want a refusal without the namespace's name", got.status, got.text)
		}
	})
}
