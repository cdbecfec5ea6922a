package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/cmd/leasehold/importer"
)

const openBaoSecrets = `{
	"database/config/main": {"password": "secret-of-boss", "verify_connection": false},
	"rabbitmq/config/connection": {"connection_uri": "http://127.0.0.1:1", "username": "mover", "password": "secret-of-rabbit",
		"verify_connection": false},
	"auth/userpass/users/operator": {"password": "secret-of-operator"}}`

func TestImportFromOpenBao(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const roleID = "742253a4-78b8-d2a7-d9c5-d3bf0875dc18"
	const staticPassword = "aye5jwdurwczi5rptewzpu5y"
	hidden := []string{"secret-of-", staticPassword, roleID, "blue", old.token, here.token}

	skeleton := filepath.Join(t.TempDir(), "secrets.json")
	plan := runImport(old.side, here.readOnly(), 0, "-secrets="+skeleton)
	plan.says(`transit/ | unsupported | type transit
		auth/ldap/ | unsupported
		team/kv/ | engine: new
		secret/ | kv tree: new | new 1
		database/config/main | needs a secret | password | both servers would use one account
		rabbitmq/config/connection | needs a secret | connection_uri, username, password
		auth/approle/role/billing | new | partly not available here: transit/; they need new secret IDs
		auth/kubernetes/role/pods | new | {yes
		sys/quotas/rate-limit/logins | new
		identity/group/name/admins | operator would lose billing`)
	plan.hides(hidden...)

	text, _ := os.ReadFile(skeleton)
	switch info, err := os.Stat(skeleton); {
	case err != nil:
		t.Fatalf("the skeleton: %v", err)
	case info.Mode().Perm() != 0o600:
		t.Fatalf("the skeleton has the mode %v, want 600", info.Mode())
	case !strings.Contains(string(text), `"password": ""`):
		t.Fatalf("the skeleton is %s, want an empty password in it", text)
	}

	table := runImport(old.side, here.readOnly(), 0, "-format=table", "-secrets="+skeleton)
	table.hides(hidden...)
	if !strings.HasSuffix(table.stdout, "\n"+plan.Summary+"\n") {
		t.Errorf("got\n%s\nwant the last line %q", table.stdout, plan.Summary)
	}

	runImport(old.side, here, 0, "-apply", "-secrets="+skeleton).says(`database/roles/app-shop | (created)
		auth/userpass/users/operator | needs a secret ()`)
	applied := runImport(old.side, here, 0, "-apply", secretsFlag(t, openBaoSecrets))
	applied.says(`database/config/main | (created)`)
	applied.hides(hidden...)
	runImport(old.side, here.readOnly(), 0, "-apply", "-overwrite", secretsFlag(t, openBaoSecrets)).settled()

	var mount struct{ Accessor string }
	json.Unmarshal([]byte(here.read("sys/auth/kubernetes")), &mount)
	here.has("sys/policies/acl/pods", "aliases."+mount.Accessor+".metadata")
	here.has("auth/approle/role/billing/role-id", roleID)
	here.has("auth/token/roles/nomad", `"token_period":259200`)
	here.has("sys/mounts/database/tune", `"default_lease_ttl":3600`, `"max_lease_ttl":86400`)
	here.has("secret/data/billing/api?version=1", `"key":"one"`)
	here.has("secret/data/billing/api", `"key":"two"`, `"version":2`)
	here.has("kv1/app", "blue")
	here.has("database/static-creds/legacy", staticPassword)
	here.has("database/static-roles/legacy", `"paused":true`)
	here.has("database/config/main", `"password_policy":"strict"`)
	here.has("sys/policies/password/strict", "length = 24")
	user := &side{t, here.address, here.write(`auth/userpass/login/operator {"password":"secret-of-operator"}`).Auth.ClientToken}
	user.has("secret/data/billing/api", "two")

	drain := runImport(old.side, here.readOnly(), 0, "-drain", "-format=table")
	if !strings.Contains(drain.stdout, "database/    1 ") {
		t.Errorf("got\n%s\nwant one lease of database/", drain.stdout)
	}
	if !strings.Contains(drain.stdout, "last one expires at 2026-12-25T23:40:32Z") {
		t.Errorf("got\n%s\nwant the end of the last lease", drain.stdout)
	}
}

func policyBody(text string) string {
	body, _ := json.Marshal(map[string]string{"policy": text})
	return string(body)
}

func TestImportGivesNobodyMoreRights(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	wide := policyBody(`path "kv1/*" { capabilities = ["read", "update"] }`)
	here.write("sys/policies/acl/only-here " + wide + "\nsys/policies/acl/billing " + wide + `
		sys/mounts/kv1 {"type":"database"}
		sys/auth/jwt {"type":"jwt"}
		auth/jwt/config {"jwks_url":"https://127.0.0.1:1/keys","skip_jwks_validation":true}`)

	roles := map[string]string{"guarded": `["guarded"]`, "expiring": `["expiring"]`, "ghost": `["only-here"]`, "other": `["billing"]`,
		"denied": `["wide"]`, "narrowed": `["wide"]`, "disabled": `["wide"]`, "loser": `["wide"]`, "plain": `["wide"]`,
		"outer": `[]`, "bound": `[],"token_strictly_bind_ip":true`, "batch": `[],"token_type":"batch"`}
	var names []string
	for name, policies := range roles {
		names = append(names, `"`+name+`"`)
		old.set(fmt.Sprintf(`GET auth/approle/role/%[1]s {"bind_secret_id":true,"token_policies":%[2]s}
			GET auth/approle/role/%[1]s/role-id {"role_id":"id-%[1]s"}
			GET identity/entity/id/%[1]s {"id":"%[1]s","name":"%[1]s","disabled":%[3]t,`+
			`"aliases":[{"name":"id-%[1]s","mount_accessor":"auth_approle_87e25bcc"}]}`, name, policies, name == "disabled"))
	}

	old.set(`LIST auth/approle/role {"keys":[` + strings.Join(names, ",") + `]}
		LIST identity/entity/id {"keys":[` + strings.Join(names, ",") + `]}
		LIST sys/policies/acl {"keys":["billing","default","guarded","expiring","wide","deny","narrow","more"]}
		GET sys/policies/acl/default ` + policyBody(`path "identity/entity/id/{{identity.entity.id}}" { capabilities = ["read"] }`) + `
		GET sys/policies/acl/guarded ` + policyBody("path \"a\" { capabilities = [\"read\"]\n mfa_methods = [\"otp\"] }") + `
		GET sys/policies/acl/expiring {"policy":"path \"a\" { capabilities = [\"read\"] }","expiration":"2030-01-01T00:00:00Z"}
		GET sys/policies/acl/wide ` + wide + `
		GET sys/policies/acl/deny ` + policyBody(`path "kv1/pay" { capabilities = ["deny"] }`) + `
		GET sys/policies/acl/narrow ` + policyBody(`path "kv1/pay/*" { capabilities = ["read"] }`) + `
		GET sys/policies/acl/more ` + policyBody(`path "secret/*" { capabilities = ["read"] }`) + `
		GET identity/entity/id/outer {"id":"outer","group_ids":["above"],` +
		`"aliases":[{"name":"id-outer","mount_accessor":"auth_approle_87e25bcc"}]}
		LIST identity/group/id {"keys":["all","interns","readers","helpers"]}
		GET identity/group/id/all {"id":"all","name":"all","policies":["deny"],"member_group_ids":["interns"]}
		GET identity/group/id/interns {"id":"interns","name":"interns","parent_group_ids":["all"],"member_entity_ids":["denied"]}
		GET identity/group/id/readers {"id":"readers","name":"readers","policies":["narrow"],"member_entity_ids":["narrowed"]}
		GET identity/group/id/helpers {"id":"helpers","name":"helpers","policies":["more"],"member_entity_ids":["loser"]}
		GET auth/token/roles/nomad {"allowed_policies_glob":["gu*"]}
		GET auth/cert/certs/web {"certificate":"x","ocsp_enabled":true}
		GET auth/jwt/role/ci {"role_type":"jwt","user_claim":"sub","bound_subject":"ci","bound_audiences":["vault"]}
		LIST kv1 {"keys":["creds/"]}`)

	before := here.read("sys/policies/acl/default")
	runImport(old.side, here, 0, "-apply").says(`sys/policies/acl/guarded | withheld | mfa_methods
		sys/policies/acl/expiring | withheld | expiration
		sys/policies/acl/billing | differs (kept)
		kv1/ | withheld | the path is in use
		auth/approle/role/guarded | withheld | acl/guarded | {no
		auth/approle/role/expiring | withheld
		auth/approle/role/ghost | withheld | exists only here
		auth/approle/role/other | withheld | acl/billing, which differs
		auth/approle/role/denied | withheld | the deny rule for kv1/pay | group all
		auth/approle/role/narrowed | withheld | the restriction on kv1/pay/*
		auth/approle/role/disabled | withheld | is disabled
		auth/approle/role/outer | withheld | a group that was not read
		auth/approle/role/bound | withheld | token_strictly_bind_ip
		auth/approle/role/batch | unsupported
		auth/approle/role/loser | (created) | loser would lose the policy more from group helpers
		auth/token/roles/nomad | withheld
		auth/cert/certs/web | withheld | ocsp_enabled
		auth/jwt/role/ci | withheld | auth/jwt/config, which differs`)
	here.has("auth/approle/role?list=true", `["loser","plain"]`)
	here.has("sys/policies/acl/billing", "kv1/*")

	runImport(old.side, here, 0, "-apply", "-overwrite").says(`sys/policies/acl/default | differs (kept)
		auth/jwt/config | (overwritten)`)
	here.has("auth/approle/role?list=true", `["loser","other","plain"]`)
	if after := here.read("sys/policies/acl/default"); after != before {
		t.Errorf("the default policy: got %s, want %s", after, before)
	}

	old.set(`LIST auth/approle/role {"keys":["billing"]}`)
	closed := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return refuse(w, r, "identity/", http.StatusForbidden)
	})
	runImport(closed, here, 2).says(`auth/approle/role/billing | withheld | could not be read`)
	old.set(`GET sys/policies/acl/default ` + policyBody(`path "secret/*" { capabilities = ["deny"] }`))
	runImport(old.side, here, 0).says(`auth/approle/role/billing | withheld | restriction on secret/*`)
}

func TestImportNamesThePoliciesThatWouldBeRefused(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`LIST sys/policies/acl {"keys":["star","versioned","fine"]}
		GET sys/policies/acl/star ` + policyBody(`path "kv1/*/pay" { capabilities = ["deny"] }`) + `
		GET sys/policies/acl/versioned ` + policyBody(`path "secret/pay" { capabilities = ["deny"] }`) + `
		GET sys/policies/acl/fine ` + policyBody(`path "kv1/pay" { capabilities = ["deny"] }`))

	runImport(old.side, here, 0).says(`sys/policies/acl/star | unsupported | denies nothing | kv1/+/pay
		sys/policies/acl/versioned | unsupported | denies nothing | secret/data/pay
		sys/policies/acl/fine | new`)
}

func TestImportNamesTheRolesThatWouldBeRefused(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET auth/jwt/role/ci {"role_type":"jwt","user_claim":"sub","bound_audiences":["vault"]}
		GET auth/token/roles/nomad {"disallowed_policies":["admin"]}`)

	runImport(old.side, here.readOnly(), 0).says(`auth/jwt/role/ci | unsupported | admits everybody | bound_claims
		auth/token/roles/nomad | unsupported | only disallows policies | allowed_policies_glob`)

	// The secrets file can supply the deliberate spelling.
	meant := secretsFlag(t, `{"auth/jwt/role/ci":{"bound_subject":"ci"},"auth/token/roles/nomad":{"allowed_policies_glob":"*"}}`)
	runImport(old.side, here, 0, "-apply", meant).says("auth/jwt/role/ci | (created)\nauth/token/roles/nomad | (created)")
}

// refuse answers requests below a path with an error.
func refuse(w http.ResponseWriter, r *http.Request, path string, status int) bool {
	hit := strings.HasPrefix(r.URL.Path, "/v1/"+path)
	if hit {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"errors":[%q]}`, strings.ToLower(http.StatusText(status)))
	}
	return hit
}

const leaseholdWorld = `sys/namespaces/a {"custom_metadata":{"owner":"ops"}}
	a/sys/namespaces/b {}
	a/b/sys/mounts/deep/kv {"type":"kv","options":{"version":"2"},"config":{"max_lease_ttl":"2h"},"description":"deep"}
	a/b/deep/kv/config {"max_versions":3,"cas_required":true}
	a/b/deep/kv/metadata/x/y {"custom_metadata":{"k":"v"}}
	a/b/deep/kv/data/x/y {"data":{"n":1},"options":{"cas":0}}
	a/b/deep/kv/data/x/y {"data":{"n":2},"options":{"cas":1}}
	a/b/deep/kv/data/x/y {"data":{"n":3},"options":{"cas":2}}
	a/b/deep/kv/data/x/y {"data":{"n":12345678901234567890},"options":{"cas":3}}
	a/b/deep/kv/destroy/x/y {"versions":[3]}
	a/b/deep/kv/data/gone {"data":{"n":1},"options":{"cas":0}}
	a/b/deep/kv/delete/gone {"versions":[1]}
	a/auth/token/roles/fixed {"renewable":false,"token_bound_cidrs":["10.0.0.0/8"]}
	a/sys/auth/token/tune {"max_lease_ttl":"3h"}
	a/sys/policies/acl/app {"policy":"path \"b/*\" { capabilities = [\"read\"] }"}
	a/sys/auth/machines {"type":"approle"}
	a/auth/machines/role/app {"policies":"app","bind_secret_id":false,"secret_id_bound_cidrs":"127.0.0.1/32","role_id":"kept"}
	sys/auth/people {"type":"userpass","config":{"user_lockout_config":{"lockout_threshold":"2"}}}
	sys/mounts/one {"type":"kv"}
	one/ü?#% {"a":"b"}
	sys/mounts/aws {"type":"aws"}
	aws/config/root {"access_key":"AKIAEXAMPLEEXAMPLE00","secret_key":"old","max_retries":0,"iam_endpoint":"http://127.0.0.1:1"}
	aws/roles/user {"credential_type":"iam_user","policy_arns":"arn:aws:iam::aws:policy/ReadOnlyAccess"}
	sys/mounts/hooks {"type":"webhook","config":{"revoke_attempts":2}}
	hooks/config {"allowed_hosts":"127.0.0.1"}
	hooks/roles/r {"issue_url":"http://127.0.0.1:1/i","revoke_url":"http://127.0.0.1:1/r","secret":"0123456789abcdef","renewable":false}
	sys/mounts/unset {"type":"webhook"}
	sys/mounts/rabbit {"type":"rabbitmq"}
	sys/mounts/locks {"type":"lock"}
	sys/quotas/lease-count/few {"path":"a/auth/machines","role":"app","max_leases":5}
	sys/quotas/rate-limit/slow {"path":"demo/","rate":2.5}`

var leaseholdSecrets = `{"aws/config/root":{"secret_key":"new"},"hooks/roles/r":{"secret":"0123456789abcdef"}}`

func TestImportFromLeasehold(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(leaseholdWorld)
	secrets := secretsFlag(t, leaseholdSecrets)
	runImport(old.readOnly(), here, 0, "-apply", secrets)
	runImport(old.readOnly(), here.readOnly(), 0, "-apply", secrets).settled()
	for _, path := range []string{"a/b/deep/kv/config", "a/auth/token/roles/fixed", "a/sys/auth/token/tune", "a/auth/machines/role/app",
		"sys/auth/people/tune", "aws/config/root", "aws/roles/user", "hooks/config", "hooks/roles/r", "sys/mounts/hooks/tune",
		"sys/quotas/lease-count/few", "sys/quotas/rate-limit/slow", "one?list=true"} {
		here.has(path, strings.ReplaceAll(old.read(path), `"policies":["app"],`, ""))
	}
	here.has("a/b/deep/kv/data/x/y", `"n":12345678901234567890`, `"version":4`, `"k":"v"`)
	here.has("a/b/deep/kv/data/x/y?version=3", `"destroyed":true`)
	here.has("a/b/deep/kv/data/gone", `"data":null`)
	here.write(`a/auth/machines/login {"role_id":"kept"}`)

	old.write(`a/b/deep/kv/data/x/y {"data":{"n":5},"options":{"cas":4}}
		a/auth/token/roles/fixed {"token_bound_cidrs":[],"orphan":true}
		a/b/deep/kv/data/later {"data":{"n":1},"options":{"cas":0}}`)
	here.write(`a/b/deep/kv/data/gone {"data":{"n":"mine"},"options":{"cas":1}}`)
	runImport(old, here, 0, "-apply").says(`a/b/deep/kv/ | differs (created) values: created 1; 2 still different: gone, x/y
		a/auth/token/roles/fixed | differs (kept) in orphan`)
	here.has("a/b/deep/kv/data/x/y", `"version":4`)
	here.has("a/b/deep/kv/data/gone", "mine")
	here.has("a/b/deep/kv/data/later", `"n":1`)
	runImport(old, here, 0, "-apply", "-overwrite")
	runImport(old, here.readOnly(), 0).settled()
	here.has("a/b/deep/kv/data/x/y", `"n":5`)
	here.has("a/auth/token/roles/fixed", old.read("a/auth/token/roles/fixed"))

	old.write("demo/x {}\ndemo/y/z {}\n" + `a/auth/machines/login {"role_id":"kept"}`)
	var left importer.Remaining
	json.Unmarshal([]byte(runImport(old, here, 0, "-drain").stdout), &left)
	got := ""
	for _, m := range left.Mounts {
		got += fmt.Sprint(m.Mount, m.Count, " ")
	}
	if !strings.HasPrefix(got, "a/auth/machines/1 ") {
		t.Errorf("got the leases %s, want first a login of a/auth/machines/", got)
	}
	if !strings.HasSuffix(got, "demo/2 ") {
		t.Errorf("got the leases %s, want last two of demo/", got)
	}
	if left.LastEnd.IsZero() {
		t.Error("the end of the last lease is zero, want a time")
	}
}

// Each run is interrupted after one write, so that the runs together stop at every step.
func TestImportIsInterruptedAndRepeated(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(strings.Join(strings.Split(leaseholdWorld, "\n")[:12], "\n"))

	for runs, code := 0, -1; code != 0; runs++ {
		var writes atomic.Int32
		var got *imported
		ctx, interrupt := context.WithCancel(t.Context())
		got, code = tryImport(ctx, old, here.behind(func(_ http.ResponseWriter, r *http.Request) bool {
			if reads(r) || writes.Add(1) == 1 {
				return false
			}
			interrupt()
			return true
		}), "-apply")
		interrupt()
		if runs > 100 {
			t.Fatalf("the import does not come to an end:\n%s%s", got.stdout, got.stderr)
		}
	}

	runImport(old, here.readOnly(), 0).settled()
	here.has("a/b/deep/kv/data/x/y", `"n":12345678901234567890`, `"version":4`)
	here.has("a/b/deep/kv/data/x/y?version=3", `"destroyed":true`)
	here.has("a/b/deep/kv/data/gone", `"destroyed":true`, `"version":1`)
}

func TestImportGoesOnAfterTrouble(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`LIST kv1 {"keys":["app"],"next":"app"}
		LIST kv1?after=app {"keys":["next"]}
		GET kv1/next {"page":2}`)

	var limited, gone atomic.Int32
	from := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
		switch path := strings.TrimPrefix(r.URL.Path, "/v1/"); {
		case path == "sys/quotas/rate-limit" || gone.Load() > 0:
			gone.Add(1)
			panic(http.ErrAbortHandler)
		case path == "kv1/app" && limited.Add(1) <= 3:
			return refuse(w, r, "", http.StatusTooManyRequests)
		case path == "database/roles":
			http.Redirect(w, r, here.behind(func(http.ResponseWriter, *http.Request) bool {
				t.Error("a redirect to the other server was followed")
				return false
			}).address+r.URL.RequestURI(), http.StatusTemporaryRedirect)
			return true
		}
		return refuse(w, r, "rabbitmq/", http.StatusForbidden)
	})

	to := here.behind(func(w http.ResponseWriter, r *http.Request) bool {
		hit := r.URL.Path == "/v1/sys/policies/acl/billing"
		if hit = hit && r.Method != http.MethodGet; hit {
			http.Redirect(w, r, old.address+r.URL.Path, http.StatusTemporaryRedirect)
		}
		return hit
	})

	runImport(from, to, 2, "-apply", "-retry-for=5m").says(`rabbitmq/roles/ | failed | the old server: forbidden (403)
		database/roles/ | failed | not among the server's addresses
		sys/policies/acl/billing | (failed) | not among the server's addresses
		auth/approle/role/billing | (skipped)
		auth/kubernetes/role/pods | (created)
		kv1/ | kv tree: new (failed) | kv1/next (the old server: it does not respond)
		sys/quotas/rate-limit/ | failed | the old server: it does not respond`)

	always := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return refuse(w, r, "kv1/app", http.StatusTooManyRequests)
	})
	runImport(always, here, 2, "-apply", "-retry-for=0").says(`kv1/ | failed: kv1/app (the old server: too many requests (429))`)
	here.has("kv1/next", `"page":2`)

	// The old server's stand-in fails the test if it sees the new server's token.
	if got := runImport(here, &side{t, old.address, here.token}, 2); !strings.Contains(got.stderr, "is not a Leasehold") {
		t.Errorf("with the servers swapped: got %s", got.stderr)
	}
	runImport(here, here, 1)
	runImport(here, here, 2, "-drain", "-from-namespace=misspelled")
	runImport(&side{t, old.address, ""}, here, 1)
	runImport(old.side, here, 1, secretsFlag(t, `{"a": {"password": secret-of-a}}`)).hides("secret-of-a")
}

// BenchmarkImport moves 1,000 roles and 10,000 kv values between two servers. Run it with -benchtime=1x.
func BenchmarkImport(b *testing.B) {
	old := startSide(b)
	old.write(`sys/mounts/secret {"type":"kv-v2"}` + "\n" + `sys/auth/approle {"type":"approle"}`)

	var wg sync.WaitGroup
	for folder := range 100 {
		wg.Go(func() {
			c := old.client()
			for i := range 110 {
				path, body := fmt.Sprintf("secret/data/%d/%d", folder, i), `{"data":{"password":"0123456789abcdef"}}`
				if i >= 100 {
					path, body = fmt.Sprintf("auth/approle/role/%d-%d", folder, i), `{"token_ttl":"1h"}`
				}
				if _, err := c.Write(b.Context(), path, json.RawMessage(body)); err != nil {
					b.Error(err)
				}
			}
		})
	}
	wg.Wait()

	for b.Loop() {
		runImport(old, startSide(b), 0, "-apply").says("secret/ | (created) values: created 10000\nauth/approle/role/99-109 | (created)")
	}
}

func TestAnOverwriteDoesNotOpenARoleInSilence(t *testing.T) {
	const role = `"role_type":"jwt","user_claim":"sub","bound_subject":"ann"`
	old, here := startSide(t), startSide(t)
	old.write(`sys/auth/sso {"type":"jwt"}
		auth/sso/role/claim {` + role + `,"groups_claim":"groups"}
		auth/sso/role/plain {` + role + `}`)
	here.write(`sys/auth/sso {"type":"jwt"}
		auth/sso/role/claim {` + role + `,"groups_claim":"groups","group_policies":{"ops":[]}}
		auth/sso/role/plain {` + role + `,"groups_claim":"groups","group_policies":{"ops":[]}}`)

	runImport(old, here.readOnly(), 0, "-overwrite").says(`auth/sso/role/claim | -overwrite fails
		auth/sso/role/plain | then admits people of any group`)
	runImport(old, here, 2, "-apply", "-overwrite").says(`auth/sso/role/claim | would not close the role
		auth/sso/role/plain | admits people of any group`)
	here.has("auth/sso/role/claim", `"ops"`)
}

func TestAGenericMountKeepsItsTypeInAnImport(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/new {"type":"generic"}
		sys/mounts/both {"type":"generic"}`)
	here.write(`sys/mounts/both {"type":"kv"}`)

	runImport(old, here, 0, "-apply").says(`both/ | reads back as kv here, and as generic at the old server`)
	here.has("sys/mounts/new", `"type":"generic"`)
}
