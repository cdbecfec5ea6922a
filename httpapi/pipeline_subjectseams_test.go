package httpapi_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestASubjectLeadsToItsNamespaceAfterASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		token, _ := r.newTokenOf("shop/eu")
		other, accessor := r.newTokenOf("shop/eu")
		if err := r.Proposer.Reload(); err != nil {
			t.Fatal(err)
		}
		defer r.Lead()()

		want(t, "the lease", r.root("PUT", "sys/leases/revoke", `{"sync":true,"lease_id":`+strconv.Quote(leases["shop"])+`}`), 204)
		want(t, "the token", r.root("PUT", "auth/token/revoke", withParam("token", token)), 204)
		want(t, "the accessor", r.root("PUT", "auth/token/revoke-accessor", withParam("accessor", accessor)), 204)
		if r.isActive("shop", leases["shop"]) || r.works(token) || r.works(other) {
			t.Error("the lease or a token is still valid")
		}
	})
}

func TestARevocationFromAboveIsNotDoneWhileItsTargetIsFrozen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		defer r.Lead()()
		if got := r.root("PUT", "shop/sys/mounts/db/freeze", `{"reason":"a move"}`); got.status >= 300 {
			t.Fatalf("the freeze: got %d %s", got.status, got.text)
		}

		body := `{"sync":true,"lease_id":` + strconv.Quote(leases["shop"]) + `}`
		above, there := r.root("PUT", "sys/leases/revoke", body), r.root("PUT", "shop/sys/leases/revoke", body)
		if above.status == 204 || above.status != there.status {
			t.Errorf("got %d %s from above and %d there, want the same, and no success", above.status, above.text, there.status)
		}
		if r.isActive("shop", leases["shop"]) {
			t.Error("the lease is still active")
		}
	})
}

func TestACallFromAboveIsOneUseOfItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower, leases := crowdedRig(t)
		subject, _ := r.newTokenOf("shop")
		made := ask(t, follower, "POST", "auth/token/create", lessortest.RootToken, `{"policies":["root"],"ttl":"1h","num_uses":2}`)
		caller := made.object("auth")["client_token"].(string)

		want(t, "the first", ask(t, follower, "PUT", "auth/token/lookup", caller, withParam("token", subject)), 200)
		want(t, "the last", ask(t, follower, "PUT", "sys/leases/lookup", caller, withParam("lease_id", leases["shop"])), 200)

		got := ask(t, follower, "PUT", "auth/token/revoke", caller, withParam("token", subject))
		if got.status != 403 || strings.Contains(got.text, "shop") || !r.works(subject) {
			t.Errorf("one too many: got %d %s, want 403 without an effect", got.status, got.text)
		}
	})
}
