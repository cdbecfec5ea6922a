package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestARepeatedSyncStillFailsOnAStuckLeaseOfAnOrphanBelow(t *testing.T) {
	for _, name := range []string{"corp-carol", "token-deployer"} {
		t.Run(name, func(t *testing.T) {
			withCarol(t, feature.Current, func(t *testing.T, r *rig, creator string) {
				if name != carol.name() {
					creator = r.createWith(lessortest.RootToken, "auth/token/create", "deployer")
				}
				r.issue("team/db/creds/app", r.createWith(creator, "team/auth/token/create-orphan", "app"), "")
				r.Fake.Inject(fake.Fault{Action: fake.Destroy})
				defer r.Lead()()

				body := fmt.Sprintf(`{"display_name":%q,"include_orphans":true}`, name)
				want(t, "the first call", r.root("POST", "sys/leases/revoke-search?sync=true", body), 400)
				if got := r.root("POST", "sys/leases/revoke-search?sync=true", body); got.status != 400 {
					t.Errorf("the second call: got %d %s with %v, and the credential still works", got.status, got.text, got.header)
				}
				if got := dataOf[client.RevocationPreview](t, r.root("POST", "sys/leases/preview", body)); got.Undestroyed != 1 {
					t.Errorf("the preview has %d undestroyed credentials, want 1", got.Undestroyed)
				}
			})
		})
	}
}

func TestARuleAgainstALoginAboveAlsoProtectsItsOrphans(t *testing.T) {
	withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
		orphan := r.createWith(login, "team/auth/token/create-orphan", "app")
		token := r.policyToken("operator", `path "sys/leases/revoke-search" { capabilities = ["update", "sudo"] }
			path "team/sys/leases/revoke-search" {
				capabilities        = ["update", "sudo"]
				required_parameters = ["auth"]
				allowed_parameters  = { "auth" = ["corp"], "include_orphans" = [] }
			}`)

		direct := r.call("POST", "team/sys/leases/revoke-search", token, `{"auth":"root/auth/corp","include_orphans":true}`)
		want(t, "in the team", direct, 403)

		got := r.call("POST", "sys/leases/revoke-search", token, `{"auth":"corp","include_orphans":true}`)
		if got.status != 403 || !r.isValid(orphan) {
			t.Errorf("from above: got %d, and the orphan is valid: %t", got.status, r.isValid(orphan))
		}
	})
}

func TestARevocationTellsWhatTheTargetOfAnOrphanBelowCouldNotConfirm(t *testing.T) {
	for name, path := range map[string]string{"a child": "team/auth/token/create", "an orphan": "team/auth/token/create-orphan"} {
		t.Run(name, func(t *testing.T) {
			withCarol(t, feature.Current, func(t *testing.T, r *rig, login string) {
				r.issue("team/db/creds/app", r.createWith(login, path, "app"), "")
				r.Fake.Warn(lease.Warning{Text: "a session is left"})
				defer r.Lead()()

				got := r.root("POST", "sys/leases/revoke-search?sync=true", carolAndOrphans)
				if !strings.Contains(got.header.Get(client.WarningHeader), "a session is left") {
					t.Errorf("got %d %s with %v, want the target's warning", got.status, got.text, got.header)
				}
			})
		})
	}
}
