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
	"github.com/leasehold/leasehold/internal/charset"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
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

		got := f.must("POST", "auth/sso/role/a", `{"bound_subject":""}`)
		if strings.Contains(got.text, "bound_subject was") {
			t.Errorf("the neighbour's role: got %s, want none about bound_subject", got.text)
		}
	})
}

func TestALimitIsLiftedByZeroOrADeletionAndNotByABlank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const role = "auth/approle/role/a"
		r := newRigWithMounts(t, "auth/approle")
		r.wantSteps(t, step{role, `{"secret_id_ttl":"1h","secret_id_num_uses":3,"token_max_ttl":"1h","token_num_uses":""}`, ""})

		for _, name := range []string{"secret_id_ttl", "secret_id_num_uses", "token_max_ttl"} {
			says(t, name, r.root("POST", role, `{"`+name+`":""}`), 400, "send "+name+"=0")
		}
		says(t, "a path of its own", r.root("POST", role+"/secret-id-ttl", `{"secret_id_ttl":" "}`), 400, "secret_id_ttl is blank")

		r.wantSteps(t, step{role, `{"secret_id_num_uses":0}`, ""})
		wantAdvice(t, "the deletion", r.root("DELETE", role+"/secret-id-ttl", ""), "")

		got := r.root("GET", role, "").data()
		if limits := fmt.Sprint(got["secret_id_ttl"], got["secret_id_num_uses"], got["token_max_ttl"]); strings.Count(limits, "3600") != 1 {
			t.Errorf("got the limits %s, want only token_max_ttl", limits)
		}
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

func TestNoRestrictionOfATokenRoleIsLiftedByABlank(t *testing.T) {
	const path = "auth/token/roles/a"

	for _, row := range httpapi.Rows() {
		for _, f := range row.Fields {
			// The next test is for the maximum of a mount. The scope of a quota is refused only as a typed blank.
			if f.Restriction == nil || f.Name == "max_lease_ttl" || strings.HasPrefix(row.Pattern, "sys/quotas/") {
				continue
			}
			if row.Pattern != "auth/token/roles/{name}" {
				t.Fatalf("%s has the restriction %s, which only the handler of token roles reports", row.Pattern, f.Name)
			}

			values := valuesOfKind[f.Kind]
			if own := ownObjects[row.Pattern].values[f.Name]; own != nil {
				values = own
			}
			// A role needs an allowed list for some of its fields. The two such lists replace each other, so each is tested alone.
			role := params{f.Name: values[0]}
			if !strings.HasPrefix(f.Name, "allowed_policies") {
				role["allowed_policies_glob"] = "*"
			}
			body, err := json.Marshal(role)
			if err != nil {
				t.Fatal(err)
			}

			r := newRig(t)
			want(t, f.Name, r.root("POST", path, string(body)), 204)

			says(t, f.Name, r.root("POST", path, `{"`+f.Name+`":""}`), 400, f.Name+" is blank")
		}
	}
}

func TestTheMaximumTTLOfAMountIsARestriction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/database", "auth/approle")
		var log bytes.Buffer
		r.server = newServer(r.node, func(cfg *httpapi.Config) { cfg.Log = slog.New(slog.NewTextHandler(&log, nil)) })

		for _, path := range []string{"sys/mounts/database/tune", "sys/auth/approle/tune"} {
			// Vault's clients send the empty text for a TTL that is to stay.
			r.wantSteps(t, step{path, `{"max_lease_ttl":"2h"}`, ""}, step{path, `{"max_lease_ttl":"","description":"a text"}`, ""})
			if strings.Contains(log.String(), "path="+path) {
				t.Errorf("got the log %s, want nothing about %s yet", &log, path)
			}

			r.wantSteps(t, step{path, `{"max_lease_ttl":"system"}`, ""})
			if !strings.Contains(log.String(), "path="+path+" field=max_lease_ttl") {
				t.Errorf("got the log %s, want the removal at %s", &log, path)
			}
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
