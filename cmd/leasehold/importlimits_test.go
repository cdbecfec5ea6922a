package main

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// numbered returns a JSON list of n different names.
func numbered(n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf(`"n%d"`, i)
	}
	return "[" + strings.Join(names, ",") + "]"
}

// Each object fits into a request, and exceeds a limit of its own kind.
func TestPlanNamesObjectsThatDoNotFit(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	long := func(n int) string { return strings.Repeat("x", n) }
	const postgres = `"plugin_name":"postgresql-database-plugin","connection_details":{"username":"boss","connection_url":"postgresql://` +
		`{{username}}:{{password}}@127.0.0.1:1/`
	old.set(`LIST database/config {"keys":["main","long"]}
		GET database/config/long {` + postgres + long(20_000) + `"}}
		LIST database/roles {"keys":["app-shop","long"]}
		GET database/roles/long {"db_name":"main","creation_statements":["CREATE ROLE \"{{name}}\" -- ` + long(40_000) + `"]}
		LIST database/static-roles {"keys":["legacy","wide"]}
		GET database/static-roles/wide {"db_name":"main","username":"wide","rotation_period":3600,"rotation_statements":["` +
		long(40_000) + `"]}
		GET rabbitmq/roles/app {"tags":"` + long(2000) + `"}
		GET auth/approle/role/billing {"bind_secret_id":true,"token_policies":` + numbered(300) + `}
		GET auth/userpass/users/operator {"token_policies":` + numbered(300) + `}
		GET auth/token/roles/nomad {"path_suffix":"` + long(400) + `"}
		GET auth/kubernetes/config {"kubernetes_host":"https://127.0.0.1:1","issuer":"` + long(100_000) + `"}
		GET auth/jwt/role/ci {"role_type":"jwt","user_claim":"sub","bound_subject":"` + long(10_000) + `"}
		LIST sys/policies/acl {"keys":["large","` + long(600) + `"]}
		GET sys/policies/acl/large {"policy":"# ` + long(300_000) + `"}
		GET sys/policies/acl/` + long(600) + " " + policyBody(rules("a read")) + `
		LIST sys/policies/password {"keys":["large"]}
		GET sys/policies/password/large {"policy":"length = 20 # ` + long(20_000) + `"}
		LIST sys/quotas/rate-limit {"keys":["` + long(300) + `"]}
		GET sys/quotas/rate-limit/` + long(300) + ` {"rate":1000}
		LIST sys/namespaces {"keys":["team/","noted/"],"key_info":{"noted/":{"custom_metadata":{"note":"` + long(600) + `"}}}}
		GET team/sys/mounts {"told/":{"type":"kv","description":"` + long(2000) + `"},"` + long(200) + `/":{"type":"kv"},` +
		`"cloud/":{"type":"aws"}}
		LIST team/cloud/roles {"keys":["deploy"]}
		GET team/cloud/roles/deploy {"credential_type":"iam_user","iam_groups":` + numbered(100) + `}
		LIST secret/metadata {"keys":["noted"]}
		GET secret/metadata/noted {"custom_metadata":{"note":"` + long(600) + `"}}`)

	want := `database/config/long | unsupported | connection_url: 200
		database/config/main | needs a secret
		database/roles/long | unsupported | creation_statements | at most
		database/roles/app-shop | role: new
		database/static-roles/wide | unsupported | rotation_statements | at most
		rabbitmq/roles/app | unsupported | tags: send at most
		team/cloud/roles/deploy | unsupported | iam_groups: 100 entries
		auth/approle/role/billing | unsupported | 300 policies | {no
		auth/userpass/users/operator | unsupported | 300 policies
		auth/token/roles/nomad | unsupported | suffix is 400 bytes
		auth/kubernetes/config | unsupported | issuer: 100000 bytes
		auth/kubernetes/role/pods | withheld
		auth/jwt/role/ci | unsupported | a string of 10000 bytes
		sys/policies/acl/large | 300002 bytes
		sys/policies/acl/` + long(600) + ` | unsupported | name is 600 bytes
		sys/policies/password/large | unsupported | 20014 bytes
		sys/quotas/rate-limit/` + long(300) + ` | unsupported | quota name
		sys/namespaces/noted | unsupported | 600 bytes
		team/told/ | unsupported | 2000 bytes
		team/` + long(200) + `/ | unsupported | 200 bytes
		secret/ | failed | secret/noted (custom_metadata`
	runImport(old.side, here.readOnly(), 2).says(want)

	applied := runImport(old.side, here, 2, "-apply", secretsFlag(t, openBaoSecrets))
	for _, item := range applied.Items {
		foreseen := strings.Contains(item.Reason, "would be refused")
		if foreseen != (item.Result == "failed") {
			t.Errorf("%.60s: got %q (%s), want exactly those to fail that the plan has named", item.Path, item.Result, item.Reason)
		}
		if item.Result == "skipped" {
			t.Errorf("%.60s was skipped (%s), want nothing skipped", item.Path, item.Reason)
		}
	}
}

func TestPlanChecksSecretsAndContactsNoTarget(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	target := httptest.NewUnstartedServer(http.NotFoundHandler())
	target.Config.ConnState = func(net.Conn, http.ConnState) { t.Error("the plan has contacted a target") }
	target.Start()
	defer target.Close()
	old.set(`GET auth/jwt/config {"oidc_discovery_url":"` + target.URL + `","oidc_client_id":"app"}
		GET database/config/main {"plugin_name":"postgresql-database-plugin","allowed_roles":["*"],"connection_details":` +
		`{"connection_url":"postgresql://{{username}}:{{password}}@` + target.Listener.Addr().String() + `/app","username":"boss"}}`)
	password := strings.Repeat("s3cret", 20)
	plan := runImport(old.side, here.readOnly(), 0, secretsFlag(t, `{"auth/userpass/users/operator":{"password":"`+password+`"},
		"database/config/main":{"password":"p4ss"},"database/static-roles/legacy":{"password":"p4ss"},
		"rabbitmq/config/connection":{"connection_uri":"`+target.URL+`","username":"mover","password":"p4ss"}}`))
	plan.says(`auth/userpass/users/operator | unsupported | password: 120 bytes
		auth/jwt/config | needs a secret
		database/config/main | connection: new
		database/static-roles/legacy | static role: new
		rabbitmq/config/connection | connection: new`)
	plan.hides("s3cret")
}

// A dry run lacks secrets, targets and the other objects. That must not make it refuse what the server takes.
func TestPlanRefusesNothingThatFits(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET team/sys/mounts {"cloud/":{"type":"aws"}}
		GET team/cloud/config/root {"access_key":"AKIAEXAMPLE","region":"eu-central-1","max_retries":-1,"rotation_period":86400}
		LIST database/config {"keys":["main","cache","shop"]}
		GET database/config/cache {"plugin_name":"redis-database-plugin","connection_details":{"host":"127.0.0.1","port":1,"username":"boss"}}
		GET database/config/shop {"plugin_name":"mysql-database-plugin","password_policy":"later","rotation_schedule":"0 3 * * *",` +
		`"connection_details":{"connection_url":"{{username}}:{{password}}@tcp(127.0.0.1:1)/","username":"boss"}}
		LIST database/roles {"keys":["reader","early"]}
		GET database/roles/reader {"db_name":"cache","creation_statements":["[\"~*\",\"+@read\"]"]}
		GET database/roles/early {"db_name":"later"}
		GET auth/jwt/config {"jwks_url":"https://127.0.0.1:1/keys","bound_issuer":"x"}
		GET auth/approle/role/billing {"bind_secret_id":true,"token_ttl":31536000,"token_max_ttl":31536000,"secret_id_ttl":31536000}
		GET auth/userpass/users/operator {"token_period":31536000}
		GET auth/token/roles/nomad {"token_period":31536000,"token_explicit_max_ttl":63072000}
		LIST database/static-roles {"keys":["manual"]}
		GET database/static-roles/manual {"db_name":"shop","username":"app"}`)

	for _, item := range runImport(old.side, here.readOnly(), 0).Items {
		if strings.Contains(item.Reason, "would be refused") {
			t.Errorf("%s: got %q, want no refusal", item.Path, item.Reason)
		}
	}
}

func TestApplyFailsForAnObjectThatIsTooLarge(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET auth/approle/role/billing {"bind_secret_id":true,"token_policies":` + numbered(300) + `}`)
	runImport(old.side, here.readOnly(), 0).says("auth/approle/role/billing | unsupported () | 300 policies")
	runImport(old.side, here, 2, "-apply").says("auth/approle/role/billing | (failed) | 300 policies\nkv1/ | kv tree: new (created)")
}

// The files are on the nodes, and not on the machine that runs the import: here they exist only once the plan has been made.
func TestImportOfConnectionsWithFilesOfTheNodes(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	issuer := httptest.NewTLSServer(http.NotFoundHandler())
	issuer.Close()
	ca, services := filepath.Join(t.TempDir(), "ca.pem"), filepath.Join(t.TempDir(), "services")
	files := map[string][]byte{
		ca:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}),
		services: []byte("[shop]\ndbname=shop\n"),
	}

	const connection = `{"plugin_name":"postgresql-database-plugin","allowed_roles":["*"],"connection_details":` +
		`{"username":"boss","connection_url":"postgresql://{{username}}:{{password}}@127.0.0.1:1/shop?`
	old.set(`LIST database/config {"keys":["main","named"]}
		GET database/config/main ` + connection + `sslmode=verify-full&sslrootcert=` + ca + `"}}
		GET database/config/named ` + connection + `service=shop&servicefile=` + services + `"}}`)

	nodes := here.behind(func(_ http.ResponseWriter, r *http.Request) bool {
		if !reads(r) && r.URL.Path == "/v1/sys/mounts/database" {
			for name, text := range files {
				if err := os.WriteFile(name, text, 0o600); err != nil {
					t.Error(err)
				}
			}
		}
		return false
	})

	const secret = `{"password":"p4ss","verify_connection":false}`
	runImport(old.side, nodes, 0, "-apply", secretsFlag(t, `{"database/config/main":`+secret+`,"database/config/named":`+secret+`}`)).
		says(`database/config/main | (created)
		database/config/named | (created)
		database/roles/app-shop | (created)`)
}

// Each field of each kind of role is made large. The dry run knows a limit by its message, so this fails if one is reworded.
func TestPlanNamesEveryFieldThatIsTooLarge(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET team/sys/mounts {"cloud/":{"type":"aws"}}
	GET team/cloud/roles/x {"credential_type":"iam_user","policy_arns":["arn:aws:iam::aws:policy/A"],` +
		`"iam_groups":[],"user_path":"/","policy_document":"","iam_tags":{}}`)
	long := func(n int) string { return strings.Repeat("x", n) }

	for _, path := range []string{"database/roles/app-shop", "auth/approle/role/billing", "auth/jwt/role/ci", "auth/kubernetes/role/pods",
		"auth/cert/certs/web", "auth/token/roles/nomad", "rabbitmq/roles/app", "team/cloud/roles/x"} {
		var answer struct{ Data map[string]json.RawMessage }
		if err := json.Unmarshal(old.answers["GET "+path].Answer, &answer); err != nil {
			t.Fatalf("%s: %v", path, err)
		}

		folder := path[:strings.LastIndex(path, "/")]
		var names []string
		add := func(name, field, value string) {
			data := maps.Clone(answer.Data)
			if field != "" {
				data[field] = json.RawMessage(value)
			}
			text, _ := json.Marshal(data)
			old.set("GET " + folder + "/" + name + " " + string(text))
			names = append(names, name)
		}

		add(long(140), "", "")
		add(long(300), "", "")

		many := func(form string, n int, open, end string) string {
			var all []string
			for i := range n {
				all = append(all, fmt.Sprintf(form, i))
			}
			return open + strings.Join(all, ",") + end
		}
		for field, value := range answer.Data {
			switch {
			case field == "db_name" || field == "name" || strings.HasSuffix(field, "type") || field == "alias_name_source":
			case strings.HasSuffix(field, "cidrs"):
				add(field+"-many", field, many(`"2001:db8:%d::/48"`, 600, "[", "]"))
			case field == "bound_claims" || field == "claim_mappings" || field == "iam_tags":
				add(field+"-many", field, many(`"k%[1]d":"v%[1]d"`, 300, "{", "}"))
				add(field+"-long", field, `{"k":"`+long(5000)+`"}`)
			case field == "vhosts":
				add(field+"-many", field, many(`"v%d":{"read":".*"}`, 300, "{", "}"))
				add(field+"-long", field, `{"/":{"read":"`+long(5000)+`"}}`)
			case field == "policy_document":
				add(field+"-long", field, `"{\"Version\":\"2012-10-17\",`+
					`\"Statement\":[{\"Effect\":\"Allow\",\"Action\":\"s3:*\",\"Resource\":\"`+long(70000)+`\"}]}"`)
			case strings.HasSuffix(field, "_statements"):
				add(field+"-many", field, many(`"SELECT '{{name}}', %d"`, 600, "[", "]"))
				add(field+"-long", field, `["SELECT '{{name}}' -- `+long(70000)+`"]`)
			case field == "certificate":
				add(field+"-long", field, `"`+strings.Repeat(strings.Trim(string(value), `"`)+`\n`, 100)+`"`)
			case value[0] == '"':
				add(field+"-long", field, `"`+long(5000)+`"`)
			case value[0] == '[' || string(value) == "null":
				add(field+"-many", field, numbered(600))
				add(field+"-long", field, `["`+long(5000)+`"]`)
			}
		}

		keys, _ := json.Marshal(names)
		old.set("LIST " + folder + ` {"keys":` + string(keys) + `}`)
	}

	applied := runImport(old.side, here, 2, "-apply", secretsFlag(t, openBaoSecrets))
	for _, item := range applied.Items {
		if item.Result == "failed" && !strings.Contains(item.Reason, "would be refused") {
			t.Errorf("%.70s (%d): plan %s, apply: %s",
				item.Path, len(item.Path), item.Status, strings.ReplaceAll(item.Reason, long(20), ""))
		}
	}
}
