package httpapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/cert/certtest"
	"github.com/leasehold/leasehold/internal/dial/dialtest"
	"github.com/leasehold/leasehold/internal/lease/charset"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The tests in backend/all go through every restriction of the engines. These are about what a caller and the log are told.

// newRigWithMounts returns a rig with engines and auth methods at paths that are named after their types.
func newRigWithMounts(t *testing.T, paths ...string) *rig {
	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.InMemory())})
	for _, path := range paths {
		kind := path[strings.LastIndex(path, "/")+1:]
		want(t, path, r.root("POST", "sys/"+path, `{"type":"`+kind+`","config":{"default_lease_ttl":"1h"}}`), 204)
	}
	return r
}

// wantAdvice checks that a write has got 204, with advice that contains a text. An empty text means that it has none.
func wantAdvice(t *testing.T, what string, got reply, text string) {
	t.Helper()
	advice := strings.Join(got.header.Values(client.WarningHeader), "\n")
	switch {
	case got.status != 204:
		t.Errorf("%s: got %d %s, want 204", what, got.status, got.text)
	case !strings.Contains(advice, text):
		t.Errorf("%s: got the advice %q, want %q in it", what, advice, text)
	case text == "" && advice != "":
		t.Errorf("%s: got the advice %q, want none", what, advice)
	}
}

// step is a write, and the advice that it gets.
type step struct{ path, body, advice string }

func (r *rig) wantSteps(t *testing.T, steps ...step) {
	t.Helper()
	for _, s := range steps {
		wantAdvice(t, s.path+" "+s.body, r.root("POST", s.path, s.body), s.advice)
	}
}

func TestALiftedRestrictionIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/jwt")
		var log bytes.Buffer
		r.server = newServer(r.node, func(cfg *httpapi.Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })

		r.wantSteps(t,
			step{"auth/jwt/role/open", `{` + openRole + `,"bound_claims":""}`, ""},
			step{"auth/jwt/role/ci", `{` + openRole + `,"bound_claims":{"repository":"acme/shop","bound_subject":"a claim"}}`, ""},
			step{"auth/jwt/role/ci", `{"token_ttl":"10m"}`, ""},
			step{"auth/jwt/role/CI", `{"bound_claims":{}}`, ""},
			step{"auth/jwt/role/ci", `{"bound_claims":""}`, ""})

		got := log.String()
		if strings.Count(got, "removed a restriction") != 1 {
			t.Errorf("got the log %s, want one removed restriction", got)
		}
		if !strings.Contains(got, "path=auth/jwt/role/ci field=bound_claims") {
			t.Errorf("got the log %s, want the role ci and the field bound_claims", got)
		}
	})
}

func TestALiftedRestrictionIsReportedThroughAFollowerForItsOwnNamespace(t *testing.T) {
	withWriteBacks(t, func(t *testing.T, f *failover) {
		f.must("POST", "team/auth/sso/role/a", `{"bound_subject":"ann","token_ttl":"10m"}`)
		wantAdvice(t, "the team's role", f.must("POST", "team/auth/sso/role/a", `{"bound_subject":""}`), "bound_subject was removed")

		// This write has always had a warning in its body, which is not repeated as advice.
		got := f.must("POST", "auth/sso/role/a", `{"bound_subject":"","groups_claim":"","group_policies":{}}`)
		if strings.Count(got.text, "group_policies was removed") != 1 {
			t.Errorf("the neighbour's role: got %s, want one warning about group_policies", got.text)
		}
		if strings.Contains(got.text, "bound_subject was") {
			t.Errorf("the neighbour's role: got %s, want none about bound_subject", got.text)
		}
	})
}

func TestTheDeletionOfAFieldLiftsItsRestrictionAndThatOfARoleNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/approle")
		r.wantSteps(t, step{"auth/approle/role/a", `{"secret_id_ttl":"1h","token_max_ttl":"1h"}`, ""})

		wantAdvice(t, "the field", r.root("DELETE", "auth/approle/role/a/secret-id-ttl", ""), "valid for ever")
		wantAdvice(t, "the role", r.root("DELETE", "auth/approle/role/a", ""), "")
	})
}

func TestOnlyTheLastPolicyOfAnAssumedRoleIsARestriction(t *testing.T) {
	const (
		document = `"policy_document":"{\"Statement\":[]}"`
		assumed  = `"credential_type":"assumed_role","role_arns":"arn:aws:iam::123456789012:role/a"`
	)

	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "mounts/aws").wantSteps(t,
			step{"aws/roles/session", `{` + assumed + `,` + document + `,"policy_arns":"arn:aws:iam::aws:policy/B"}`, ""},
			step{"aws/roles/session", `{"policy_arns":""}`, ""},
			step{"aws/roles/session", `{"policy_document":""}`, "sessions now have all rights of the AWS role"},
			step{"aws/roles/user", `{"credential_type":"iam_user",` + document + `}`, ""},
			step{"aws/roles/user", `{"policy_document":""}`, ""})
	})
}

func TestEveryRestrictionOfATokenRoleIsKeptOrReported(t *testing.T) {
	const path = "auth/token/roles/a"

	for _, row := range httpapi.Rows() {
		for _, f := range row.Fields {
			// The next test is for the maximum of a mount.
			if f.Restriction == nil || f.Name == "max_lease_ttl" {
				continue
			}
			if row.Pattern != "auth/token/roles/{name}" {
				t.Fatalf("%s has the restriction %s, which only the handler of token roles reports", row.Pattern, f.Name)
			}

			values := valuesOfKind[f.Kind]
			if own := ownObjects[row.Pattern].values[f.Name]; own != nil {
				values = own
			}
			body, err := json.Marshal(params{f.Name: values[0]})
			if err != nil {
				t.Fatal(err)
			}

			r := newRig(t)
			want(t, f.Name, r.root("POST", path, string(body)), 204)

			got := r.root("POST", path, `{"`+f.Name+`":""}`)
			if f.Empty() == "" {
				wantAdvice(t, f.Name, got, f.Warning())
			} else {
				says(t, f.Name, got, 400, f.Name+" is blank")
			}
		}
	}
}

func TestTheMaximumTTLOfAMountIsARestriction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/database", "auth/approle")
		for _, path := range []string{"sys/mounts/database/tune", "sys/auth/approle/tune"} {
			r.wantSteps(t,
				step{path, `{"max_lease_ttl":"2h"}`, ""},
				step{path, `{"description":"another setting"}`, ""},
				step{path, `{"max_lease_ttl":"system"}`, "max_lease_ttl was removed"},
				step{path, `{"max_lease_ttl":"system"}`, ""})
		}
	})
}

// Terraform's provider sends "0" for a ca_cert that is not set.
func TestTheCAOfRedisIsRemovedByTerraformsZero(t *testing.T) {
	ca := certtest.SelfSigned("db.invalid").PEM()
	body := func(ca string) string {
		return fmt.Sprintf(`{"plugin_name":"redis-database-plugin","verify_connection":false,"host":"db.invalid","username":"a",
			"password":"b","allowed_roles":"*","tls":true,"ca_cert":%q}`, ca)
	}

	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/database")
		for _, s := range []struct {
			ca     string
			lifted bool
		}{{ca, false}, {"0", true}, {"", false}} {
			got := r.root("POST", "database/config/a", body(s.ca))
			if advice := fmt.Sprint(got.header[client.WarningHeader]); got.status != 204 {
				t.Errorf("%.20q: got %d %s, want 204", s.ca, got.status, got.text)
			} else if strings.Contains(advice, "removed") != s.lifted {
				t.Errorf("%.20q: got the advice %s, want that of a removal: %v", s.ca, advice, s.lifted)
			}
		}
	})
}

func TestATokenRoleThatOnlyDisallowsPoliciesGetsAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRig(t).wantSteps(t,
			step{"auth/token/roles/a", `{"token_explicit_max_ttl":"1h"}`, ""},
			step{"auth/token/roles/a", `{"disallowed_policies_glob":"prod*"}`, "every policy that it does not disallow"},
			step{"auth/token/roles/a", `{"allowed_policies":"ci","allowed_policies_glob":"ci-*"}`, ""},
			step{"auth/token/roles/a", `{"allowed_policies":""}`, ""})
	})
}

func TestValuesThatRarelyMeanWhatTheySayGetAdvice(t *testing.T) {
	const discovery = `"oidc_discovery_url":"https://id.example"`

	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "auth/userpass", "auth/jwt")
		r.wantSteps(t,
			step{"auth/userpass/users/ann", `{"password":"secret","token_ttl":"30s"}`, ""},

			step{"auth/userpass/users/ann", `{"password":"secret\n"}`, "ends with a line end"},
			step{"auth/userpass/users/ann/password", `{"password":"secret\r\n"}`, "ends with a line end"})
		want(t, "the password as it was sent", r.call("POST", "auth/userpass/login/ann", "", `{"password":"secret\r\n"}`), 200)

		// The issuer does not respond, so these writes have a warning, which the advice follows.
		for bound, advised := range map[string]bool{"": true, "https://id.example": false} {
			got := r.root("POST", "auth/jwt/config", `{`+discovery+`,"skip_jwks_validation":true,"bound_issuer":"`+bound+`"}`)
			role := r.root("POST", "auth/jwt/role/a", `{`+openRole+`}`).header.Get(client.WarningHeader)
			if strings.Contains(got.text, "has no bound_issuer") != advised {
				t.Errorf("with the issuer %q: got %s, want advice about bound_issuer: %v", bound, got.text, advised)
			}
			if strings.Contains(role, "has no bound_issuer") != advised {
				t.Errorf("with the issuer %q: got %q for a role, want advice about bound_issuer: %v", bound, role, advised)
			}
		}
	})
}

func TestASecretKeepsItsByteOrderMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/kv")
		want(t, "the write", r.root("POST", "kv/report", `{"csv":"\ufeffa,b"}`), 204)

		if got := r.root("GET", "kv/report", "").data()["csv"]; got != charset.Mark+"a,b" {
			t.Errorf("got %q", got)
		}

		// The settings of the engine are no data, and may come from a file.
		want(t, "version 2", r.root("POST", "sys/mounts/two", `{"type":"kv-v2"}`), 204)
		want(t, "a setting", r.root("POST", "two/metadata/a", `{"delete_version_after":"\ufeff1h"}`), 204)
	})
}

func TestAReadOfAConnectionNeverShowsThePasswordOfItsURL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/database")
		for plugin, url := range map[string]string{
			"postgresql": "postgresql://boss:hunter2@db.invalid/app",
			"mysql":      "boss:hunter2@tcp(db.invalid)/app",
			"redis":      "redis://boss:hunter2@db.invalid/0",
		} {
			path := "database/config/" + plugin
			body := fmt.Sprintf(`{"plugin_name":"%s-database-plugin","verify_connection":false,"connection_url":%q}`, plugin, url)
			want(t, path, r.root("POST", path, body), 204)

			got := r.root("GET", path, "")
			if !strings.Contains(got.text, "db.invalid") {
				t.Errorf("%s: got %s, want the host", plugin, got.text)
			}
			if strings.Contains(got.text, "hunter2") {
				t.Errorf("%s: got %s, want it without the password", plugin, got.text)
			}
		}
	})
}

func TestATokenWhosePoliciesWereLostSaysWhichItHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for body, warned := range map[string]bool{
			`{"policies":[""]}`: true, `{"policies":""}`: true,
			`{}`: false, `{"policies":null}`: false, `{"policies":[]}`: false, `{"policies":["default"]}`: false,
		} {
			got := r.root("POST", "auth/token/create", body)
			want(t, body, got, 200)
			if strings.Contains(got.text, "so the token has got the policies root") != warned {
				t.Errorf("%s: got %s, want a warning that names the policies: %v", body, got.text, warned)
			}
			if strings.Contains(got.text, "no_default") {
				t.Errorf("%s: got %s, want nothing about no_default", body, got.text)
			}
		}
	})
}

func TestTheHintAboutDataKeepsTheNamespaceOfThePath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t)
		r.namespace("ns1", "team/")
		want(t, "the mount", r.root("POST", "team/sys/mounts/secret", `{"type":"kv-v2"}`), 204)
		token := r.policyToken("reader", `path "team/secret/data/*" { capabilities = ["read"] }`)

		byPath := r.call("GET", "team/secret/app", token, "").str("hint")
		byHeader := r.call("GET", "secret/app", token, "", header("X-Vault-Namespace", "team")).str("hint")

		if !strings.Contains(byPath, "use team/secret/data/app") {
			t.Errorf("with the namespace in the path: got the hint %q", byPath)
		}
		if !strings.Contains(byHeader, "use secret/data/app") {
			t.Errorf("with the namespace in the header: got the hint %q", byHeader)
		}
	})
}

func TestAShorterMaximumOfAMountIsNoRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRigWithMounts(t, "mounts/database").wantSteps(t,
			step{"sys/mounts/database/tune", `{"max_lease_ttl":"8760h"}`, ""},
			step{"sys/mounts/database/tune", `{"max_lease_ttl":"system"}`, ""})
	})
}
