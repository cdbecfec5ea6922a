package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
)

const unverifiedPlugin = `"plugin_name":"postgresql-database-plugin","verify_connection":false,"allowed_roles":"*"`
const withUsername = unverifiedPlugin + `,"username":"admin","password":"pw",` +
	`"connection_url":"postgresql://{{username}}:{{password}}@127.0.0.1:1/a"`
const withAccountInURL = unverifiedPlugin + `,"connection_url":"postgresql://admin:pw@127.0.0.1:1/a"`
const plainRole = `"db_name":"main","creation_statements":["CREATE ROLE \"{{name}}\" PASSWORD '{{password}}'"]`

func teamWithRule(s *side, path, rule string) *side {
	s.write(`sys/policies/acl/team ` + policyBody(`path "`+path+`" { capabilities = ["read", "create", "update"]`+"\n"+rule+` }`))
	return &side{s.t, s.address, s.write(`auth/token/create {"policies":["team"]}`).Auth.ClientToken}
}

func readObject(s *side, path string) (o object) {
	if err := json.Unmarshal([]byte(s.read(path)), &o); err != nil {
		s.t.Fatal(err)
	}
	return o
}

// flattened moves connection_details up, where a write takes them.
func flattened(o object) object {
	maps.Copy(o, o["connection_details"].(map[string]any))
	delete(o, "connection_details")
	return o
}

func wantAccepted(t *testing.T, s *side, path string, body object) {
	t.Helper()
	if status, text := s.put(path, body); status > 299 {
		t.Errorf("%d %s", status, text)
	}
}

func TestAConnectionIsWrittenBackUnderARule(t *testing.T) {
	const clientURL = `,"client_url":"postgresql://db.example/a"`
	const redis = `"plugin_name":"redis-database-plugin","verify_connection":false,` +
		`"host":"127.0.0.1","port":1,"username":"a","password":"b"`

	for name, tt := range map[string]struct {
		conn, rule string
		flat       bool
	}{
		"client_url is set":     {withUsername + clientURL, `denied_parameters = { "connection_url" = [] }`, false},
		"flat, replicas":        {withUsername, `denied_parameters = { "replicas" = [] }`, true},
		"flat, plain_usernames": {withUsername, `denied_parameters = { "plain_usernames" = [] }`, true},
		"flat, idle time":       {withUsername, `denied_parameters = { "max_connection_idle_time" = [] }`, true},
		"flat, insecure_tls":    {redis, `denied_parameters = { "insecure_tls" = [] }`, true},
		"flat, pinned URL":      {withUsername, `allowed_parameters = { "connection_url" = ["*@127.0.0.1:1/a"], "*" = [] }`, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSide(t)
			s.write(`sys/mounts/db {"type":"database"}` + "\n" + `db/config/main {` + tt.conn + `}`)
			team := teamWithRule(s, "db/config/*", tt.rule)

			body := readObject(team, "db/config/main")
			if tt.flat {
				body = flattened(body)
			}
			wantAccepted(t, team, "db/config/main", body)
		})
	}
}

func TestARuleOnTheAddressCoversEachPlaceThatGetsThePassword(t *testing.T) {
	s := startSide(t)
	s.write(`sys/mounts/db {"type":"database"}
		db/config/sql {` + withUsername + `}
		db/config/redis {"plugin_name":"redis-database-plugin","verify_connection":false,"host":"127.0.0.1","port":1,` +
		`"username":"a","password":"b"}`)
	team := teamWithRule(s, "db/config/*", `denied_parameters = { "connection_url" = [], "host" = [] }`)

	for name, connection := range map[string]string{"replicas": "sql", "nodes": "redis", "sentinels": "redis"} {
		status, text := team.put("db/config/"+connection, object{name: "127.0.0.1:2", "verify_connection": false})
		if status != http.StatusForbidden {
			t.Errorf("%s: got %d %s, want a refusal", name, status, text)
		}
	}

	// A rule that names the field decides about its values.
	team = teamWithRule(s, "db/config/*", `allowed_parameters = { "replicas" = ["127.0.0.1:2"], "verify_connection" = [] }`)
	wantAccepted(t, team, "db/config/sql", object{"replicas": "127.0.0.1:2", "verify_connection": false})
	if status, text := team.put("db/config/sql", object{"replicas": "127.0.0.1:3"}); status != http.StatusForbidden {
		t.Errorf("another replica: got %d %s", status, text)
	}
}

func TestARoleIsWrittenBackUnderARule(t *testing.T) {
	start := func(t *testing.T, more string) *side {
		s := startSide(t)
		s.write(`sys/mounts/db {"type":"database"}` + "\n" + `db/config/main {` + withUsername + "}\n" +
			`db/roles/a {` + plainRole + more + `}`)
		return s
	}
	t.Run("an allowed field is cleared", func(t *testing.T) {
		team := teamWithRule(start(t, `,"max_holders":1`), "db/roles/*", `denied_parameters = { "reassign_owned_to" = [] }`)
		body := readObject(team, "db/roles/a")
		body["max_holders"] = 0
		wantAccepted(t, team, "db/roles/a", body)
	})
	t.Run("a copy under another name", func(t *testing.T) {
		s := startSide(t)
		s.write(`sys/auth/sso {"type":"jwt"}
			auth/sso/role/a {"role_type":"jwt","user_claim":"sub","bound_subject":"x","token_policies":["app"]}`)
		team := teamWithRule(s, "auth/sso/role/*", `allowed_parameters = { "token_policies" = ["app"], "*" = [] }`)
		wantAccepted(t, team, "auth/sso/role/b", readObject(team, "auth/sso/role/a"))
	})
}

func TestAnEmptyUsernameThatIsWrittenBackKeepsTheAccountInTheURL(t *testing.T) {
	s := startSide(t)
	s.write(`sys/mounts/db {"type":"database"}` + "\n" + `db/config/main {` + withAccountInURL + `}`)
	body := flattened(readObject(s, "db/config/main"))
	delete(body, "connection_url")
	wantAccepted(t, s, "db/config/main", body)
	s.has("db/config/main", "admin")
}

func TestAnImportSeesAnAccountInAURL(t *testing.T) {
	const mount = `sys/mounts/db {"type":"database"}` + "\n"

	t.Run("the same write at Vault and here", func(t *testing.T) {
		old, here := startSide(t), startSide(t)
		old.write(mount + `db/config/main {` + withAccountInURL + "}\n" + `db/roles/a {` + plainRole + `}`)
		here.write(mount + `db/config/main {` + withAccountInURL + `}`)
		vault := old.behind(func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path != "/v1/db/config/main" {
				return false
			}
			fmt.Fprint(w, `{"data":{"plugin_name":"postgresql-database-plugin","allowed_roles":["*"],`+
				`"connection_details":{"connection_url":"postgresql://admin:xxxxx@127.0.0.1:1/a"}}}`)
			return true
		})

		got, code := tryImport(t.Context(), vault, here, "-apply")
		if here.read("db/roles/a") == "null" {
			t.Errorf("the role is not imported: exit %d\n%s", code, got.Summary)
		}
	})

	t.Run("its own account in the secrets file", func(t *testing.T) {
		old, here := startSide(t), startSide(t)
		old.write(mount + `db/config/main {` + withAccountInURL + `}`)
		got, code := tryImport(t.Context(), old, here, "-apply", secretsFlag(t, `{"db/config/main":{"username":"own","password":"pw2"}}`))
		if !strings.Contains(here.read("db/config/main"), "own") {
			t.Errorf("exit %d\n%s", code, got.Summary)
		}
	})

	t.Run("the warning of a shared account", func(t *testing.T) {
		old, here := startSide(t), startSide(t)
		old.write(mount + `db/config/main {` + withAccountInURL + `}`)
		got, _ := tryImport(t.Context(), old, here, "-apply", secretsFlag(t, `{"db/config/main":{"password":"pw"}}`))
		if !strings.Contains(got.stdout, "one account") {
			t.Errorf("got %s, want a warning of the shared account", got.stdout)
		}
	})

	t.Run("the password is asked for", func(t *testing.T) {
		old, here := startSide(t), startSide(t)
		old.write(mount + `db/config/main {` + unverifiedPlugin + `,"connection_url":"postgresql://admin@127.0.0.1:1/a","password":"pw"}`)
		got, code := tryImport(t.Context(), old, here, "-apply")
		if here.read("db/config/main") != "null" {
			t.Errorf("it was imported without its password: exit %d\n%s", code, got.Summary)
		}
	})
}

func TestWritingBackOpensNoRoleOfANeighbourOrAnotherWriter(t *testing.T) {
	s := startSide(t)
	const role = `"role_type":"jwt","user_claim":"sub","bound_subject":"x","token_policies":["app"]`
	const groups = `"groups_claim":"g","group_policies":{"ops":[]}`
	s.write(`sys/namespaces/n {}
		sys/auth/sso {"type":"jwt"}
		n/sys/auth/sso {"type":"jwt"}
		auth/sso/role/a {` + role + `,` + groups + `}
		n/auth/sso/role/a {` + role + `}
		n/auth/sso/role/b {` + role + `,` + groups + `}
		auth/sso/role/b {` + role + `}`)
	team := teamWithRule(s, "*", `denied_parameters = { "group_policies" = [] }`)

	open := readObject(team, "n/auth/sso/role/a")
	for path, want := range map[string]bool{
		"n/auth/sso/role/a": true, "auth/sso/role/b": true,
		"auth/sso/role/a": false, "n/auth/sso/role/b": false, "auth/sso/role/A": false, "auth/sso/role/a/": false,
	} {
		if status, text := team.put(path, open); (status < 300) != want {
			t.Errorf("%s: %d %s", path, status, text)
		}
	}

	for range 30 {
		s.write(`auth/sso/role/b {"groups_claim":"","group_policies":{}}`)
		var wg sync.WaitGroup
		wg.Go(func() { team.put("auth/sso/role/b", open) })
		s.write(`auth/sso/role/b {` + groups + `}`)
		wg.Wait()
		s.has("auth/sso/role/b", `"ops"`)
	}
}

// Terraform's provider sends an empty username if the configuration has the account in data.
func TestAConnectionDoesNotLoseTheUsernameThatItsURLNeeds(t *testing.T) {
	s := startSide(t)
	s.write(`sys/mounts/db {"type":"database"}` + "\n" + `db/config/main {` + withUsername + `}`)

	status, text := s.put("db/config/main", object{"username": ""})
	if status != http.StatusBadRequest {
		t.Errorf("got %d %s, want 400", status, text)
	}
	if !strings.Contains(text, "username: connection_url has") {
		t.Errorf("got %s, want a refusal that names the field", text)
	}
	s.has("db/config/main", `"username":"admin"`)
}

func TestARefusalTellsNoValueToATokenThatMayNotRead(t *testing.T) {
	s := startSide(t)
	s.write(`sys/mounts/db {"type":"database"}
		db/roles/a {` + plainRole + `,"reassign_owned_to":"app"}
		sys/policies/acl/team ` + policyBody(`path "db/roles/*" { capabilities = ["update"]
			denied_parameters = { "reassign_owned_to" = [] } }`))
	team := &side{t, s.address, s.write(`auth/token/create {"policies":["team"]}`).Auth.ClientToken}

	for _, guess := range []string{"app", "other"} {
		if status, text := team.put("db/roles/a", object{"reassign_owned_to": guess}); status != http.StatusForbidden {
			t.Errorf("the guess %q gets %d %s", guess, status, text)
		}
	}
}
