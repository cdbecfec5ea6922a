package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const (
	openRole      = `"role_type":"jwt","user_claim":"sub","bound_audiences":"x","token_bound_cidrs":["10.0.0.0/8"]`
	writtenBack   = `{` + openRole + `,"group_policies":{},"token_ttl":60}`
	writeBackRule = `path "*" {
		capabilities = ["read", "create", "update"]
		denied_parameters = { "group_policies" = [] }
	}`
)

// withWriteBacks runs a test at the leader and at a follower. The role "a" has groups in the root namespace, and none in "team".
func withWriteBacks(t *testing.T, test func(t *testing.T, f *failover)) {
	for _, entry := range []string{"n1", "n2"} {
		t.Run(entry, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				method := jwt.New(jwt.Options{})
				t.Cleanup(func() { _ = method.Close() })
				f := newFailover(t, entry, "n2", method)

				f.must("POST", "sys/namespaces/team", "")
				f.must("POST", "sys/auth/sso", `{"type":"jwt"}`)
				f.must("POST", "team/sys/auth/sso", `{"type":"jwt"}`)
				f.must("POST", "auth/sso/role/a", `{`+openRole+`,"groups_claim":"g","group_policies":{"ops":[]}}`)
				f.must("POST", "team/auth/sso/role/a", `{`+openRole+`}`)
				f.must("PUT", "sys/policies/acl/writer", policyBody(writeBackRule))
				test(t, f)
			})
		})
	}
}

func TestAWriteBackIsComparedWithTheObjectOfItsNamespace(t *testing.T) {
	withWriteBacks(t, func(t *testing.T, f *failover) {
		token := f.newToken(`"policies":["writer"]`)
		want(t, "by path", f.ask("POST", "team/auth/sso/role/a", token, writtenBack), 204)
		want(t, "by header", f.ask("POST", "auth/sso/role/a", token, writtenBack, header("X-Vault-Namespace", "team")), 204)
		want(t, "the neighbour", f.ask("POST", "auth/sso/role/a", token, writtenBack), 403)

		if got := f.must("GET", "team/auth/sso/role/a", "").data()["token_ttl"]; fmt.Sprint(got) != "60" {
			t.Errorf("got the TTL %v, want the other fields written", got)
		}
	})
}

// The rule reads the object, which is no request of the caller.
func TestAWriteBackCountsOnce(t *testing.T) {
	withWriteBacks(t, func(t *testing.T, f *failover) {
		limited := f.newToken(`"policies":["writer"],"num_uses":2`)
		for _, status := range []int{204, 204, 403} {
			want(t, "a token with two uses", f.ask("POST", "team/auth/sso/role/a", limited, writtenBack), status)
		}

		token := f.newToken(`"policies":["writer"]`)
		f.must("POST", "sys/quotas/rate-limit/two", `{"path":"team/auth/sso/","rate":2,"interval":"1h"}`)
		for _, status := range []int{204, 204, 429} {
			want(t, "a rate of two", f.ask("POST", "team/auth/sso/role/a", token, writtenBack), status)
		}
	})
}

func TestAWriteBackSurvivesTheLossOfTheLeader(t *testing.T) {
	withWriteBacks(t, func(t *testing.T, f *failover) {
		token := f.newToken(`"policies":["writer"]`)
		f.loseAt(0, lessortest.Refuse)
		want(t, "the write", f.ask("POST", "team/auth/sso/role/a", token, writtenBack), 204)
		if !f.struck.Load() {
			t.Error("the leader was not lost")
		}
	})
}

// A program may write a connection's URL and its account separately.
func TestAnUnverifiedConnectionWithoutItsUsernameGetsAdvice(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))})
	want(t, "the mount", r.root("POST", "sys/mounts/db", `{"type":"database"}`), 204)
	want(t, "the connection", r.root("POST", "db/config/main", `{"plugin_name":"postgresql-database-plugin","verify_connection":false,
		"connection_url":"postgresql://{{username}}:{{password}}@db.invalid/a","username":"admin","password":"pw"}`), 204)

	got := r.root("POST", "db/config/main", `{"username":"","verify_connection":false}`)
	want(t, "clearing it", got, 204)
	if advice := strings.Join(got.header.Values(client.WarningHeader), " "); !strings.Contains(advice, "username is empty") {
		t.Errorf("got the advice %q", advice)
	}
}

// Without group_policies, a write cannot change groups_claim. So the field that authorization has left out must not reach the engine.
func TestAWriteBackGoesOnWithoutTheFieldsThatWereLeftOut(t *testing.T) {
	withWriteBacks(t, func(t *testing.T, f *failover) {
		token := f.newToken(`"policies":["writer"]`)
		got := f.ask("POST", "auth/sso/role/a", token, `{`+openRole+`,"groups_claim":"name","group_policies":{"ops":[]}}`)
		want(t, "another claim with the same groups", got, 400)

		if claim := f.must("GET", "auth/sso/role/a", "").data()["groups_claim"]; claim != "g" {
			t.Errorf("a caller who may not set the groups has changed their claim to %v", claim)
		}
	})
}
