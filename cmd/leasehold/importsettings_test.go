package main

import (
	"net/http"
	"os"
	"strings"
	"testing"
)

// authMethods returns the old server's list of auth methods, with fields for the config of userpass and approle.
func authMethods(config string) string {
	return `GET sys/auth {"userpass/":{"type":"userpass","accessor":"auth_userpass_72b61a6a","config":{` + config + `}},` +
		`"approle/":{"type":"approle","accessor":"auth_approle_87e25bcc","config":{` + config + `}}}`
}

func TestImportOfLockoutSettings(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(authMethods(`"user_lockout_config":{"user_lockout_threshold":3,"user_lockout_duration":7200,` +
		`"user_lockout_counter_reset_duration":0,"user_lockout_disable":false}`))
	runImport(old.side, here, 0, "-apply").says("auth/approle/ | neither copied nor compared | user_lockout_threshold")
	here.has("sys/auth/userpass", `"options":{"lockout_duration":"7200","lockout_threshold":"3"}`)
	here.write(`sys/auth/userpass/tune {"options":{"lockout_threshold":"3","lockout_duration":"2h","lockout_counter_reset":"15m"}}`)
	runImport(old.side, here.readOnly(), 0).says("auth/userpass/ | same")

	old.set(authMethods(`"user_lockout_config":{"user_lockout_disable":true}`))
	runImport(old.side, here, 0, "-apply", "-overwrite").
		says("auth/userpass/ | (overwritten) in options.lockout_disable, options.lockout_duration, options.lockout_threshold")
	runImport(old.side, here.readOnly(), 0).says("auth/userpass/ | same")
	old.set(authMethods(""))
	runImport(old.side, here.readOnly(), 0).says("auth/userpass/ | differs () in options.lockout_disable")
	old.set(authMethods(`"user_lockout_config":{"user_lockout_threshold":5000,"user_lockout_duration":31536000}`))
	runImport(old.side, here, 0, "-apply", "-overwrite").says("auth/userpass/ | (overwritten) | as 1000 failures | as 2592000 seconds")
	here.has("sys/auth/userpass", `"lockout_duration":"2592000"`, `"lockout_threshold":"1000"`)
	runImport(old.side, here.readOnly(), 0).says("auth/userpass/ | same | lockout_duration is higher at the old server")
}

func TestImportNamesWhatItDoesNotCompare(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	secrets := secretsFlag(t, openBaoSecrets)
	runImport(old.side, here, 0, "-apply", secrets)
	got := runImport(old.side, here.readOnly(), 0, secrets, "-format=table").stderr
	if strings.Contains(got, "compared") {
		t.Errorf("after an import: got the warnings\n%s\nwant none about what is not compared", got)
	}
	if strings.Contains(got, "only the new server") {
		t.Errorf("after an import: got the warnings\n%s\nwant none about what only the new server has", got)
	}

	here.write(`database/config/main {"max_open_connections":50,"verify_connection":false}
		secret/config {"max_versions":3}`)
	old.set(`GET auth/jwt/role/ci {"role_type":"jwt","user_claim":"sub","bound_subject":"ci"}
		GET sys/policies/acl/billing {"policy":"path \"a\" { capabilities = [\"read\"] }","cas_required":true}`)
	runImport(old.side, here.readOnly(), 0, secrets).says(`database/config/main | not compared | max_open_connections
		secret/ | only the new server has settings at config
		auth/jwt/role/ci | not compared | bound_audiences
		sys/policies/acl/billing | neither copied nor compared | cas_required`)
}

func TestImportOfConnectionStrings(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	old.set(`GET database/config/main {"plugin_name":"postgresql-database-plugin","allowed_roles":["*"],"connection_details":` +
		`{"connection_url":"host=127.0.0.1%20port=1%20user=boss%20password=s3cret%20dbname=shop"}}`)
	failed := runImport(old.side, here, 2, "-apply") // nothing listens there
	failed.says("database/config/main | (failed) | both servers would use one account")
	failed.hides("s3cret")
	runImport(old.side, here.readOnly(), 0, secretsFlag(t, `{"database/config/main":{"username":"mover"}}`)).
		says("database/config/main | needs a secret () password")

	unverified := secretsFlag(t, `{"database/config/main":{"verify_connection":false}}`)
	runImport(old.side, here, 0, "-apply", unverified).hides("s3cret")
	here.has("database/config/main", `"host=127.0.0.1 port=1 user={{username}} password={{password}} dbname=shop"`, `"username":"boss"`)
	runImport(old.side, here.readOnly(), 0).says("database/config/main | same")
}

func TestPlanExtendsTheFileOfSecrets(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	flag := secretsFlag(t, `{"database/config/main":{"password":"a<b","max_open_connections":12345678901234567890},
		"rabbitmq/config/connection":{"username":"mover"},"unused":{"password":"kept"}}`)
	name := strings.TrimPrefix(flag, "-secrets=")
	runImport(old.side, here.readOnly(), 0, flag)
	text, _ := os.ReadFile(name)
	for _, want := range []string{`"a<b"`, "12345678901234567890", `"mover"`, `"kept"`, `"connection_uri": ""`, "users/operator"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("got %s, want %s in it", text, want)
		}
	}

	old.set(`LIST auth/userpass/users {"keys":["operator","later"]}
		GET auth/userpass/users/later {"token_ttl":60}`)
	if err := os.Chmod(name, 0o400); err != nil {
		t.Fatal(err)
	}
	got := runImport(old.side, here.readOnly(), 0, flag)
	if after, _ := os.ReadFile(name); string(after) != string(text) {
		t.Errorf("a read-only file: got %s, want it unchanged", after)
	}
	if !strings.Contains(got.stderr, "were not added") {
		t.Errorf("a read-only file: got the message %q, want that the entries were not added", got.stderr)
	}
}

func TestDrainWithoutTheTopFolder(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	refusing := func(paths ...string) *side {
		return old.behind(func(w http.ResponseWriter, r *http.Request) bool {
			for _, path := range paths {
				if r.Method == http.MethodGet && r.URL.Path == "/v1/"+path {
					return refuse(w, r, "", http.StatusForbidden)
				}
			}
			return false
		})
	}
	if got := runImport(refusing("sys/leases/lookup"), here, 0, "-drain").stdout; !strings.Contains(got, "old server: 1.") {
		t.Errorf("got %s, want one lease", got)
	}
	if got := runImport(refusing("sys/leases/lookup", "sys/auth"), here, 2, "-drain").stdout; !strings.Contains(got, "with its slash") {
		t.Errorf("without the auth methods: got %s, want the missing right", got)
	}
}

// An earlier release wrote the string as OpenBao shows it.
func TestConnectionThatIsEncodedHereDiffers(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	const encoded = "host=127.0.0.1%20password=example%20user=admin%20port=1%20dbname=app"
	old.set(`GET database/config/main {"plugin_name":"postgresql-database-plugin","allowed_roles":["*"],` +
		`"connection_details":{"connection_url":"` + encoded + `"}}`)
	here.write(`sys/mounts/database {"type":"database"}
		database/config/main {"plugin_name":"postgresql-database-plugin","allowed_roles":["*"],"verify_connection":false,` +
		`"connection_url":"` + encoded + `"}`)
	runImport(old.side, here, 0, "-apply", "-overwrite", secretsFlag(t, `{"database/config/main":{"verify_connection":false}}`)).
		says("database/config/main | differs")
	if got := here.read("database/config/main"); strings.Contains(got, "example") {
		t.Errorf("still stored: %s", got)
	}
}

func TestConnectionThatCannotBeReadIsNotSame(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	secrets := secretsFlag(t, openBaoSecrets)
	runImport(old.side, here, 0, "-apply", secrets)
	runImport(old.side, here.readOnly(), 0, secrets).says("rabbitmq/config/connection | not compared | password_policy | username_template")
}
