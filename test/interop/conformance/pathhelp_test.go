//go:build integration

package conformance

import (
	"strings"
	"testing"
)

// TestPathHelp sends the request of the stock "path-help" command for paths of all engines and of sys/, also for some that cannot
// be read. Each node describes the purpose of the path.
func TestPathHelp(t *testing.T) {
	s := newService(t, healthy)
	leases, values, hook := mount(t, "lease", nil), mount(t, "kv", nil), hooks(t, s, nil)
	logins, cloud := mount(t, "database", nil), mount(t, "aws", nil)
	people, machines := authMethod(t, "userpass", nil), authMethod(t, "approle", nil)

	cases := map[string][]string{ // texts that the help contains, by path
		leases:                                 {"type lease", "{path}", "POST"},
		leases + "/any/name":                   {"type lease", "keep_data"},
		values + "/ci/deploy":                  {"GET", "LIST", "POST", "DELETE"},
		hook + "/config":                       {"allowed_hosts"},
		hook + "/creds/ci":                     {"creds/{name}", "GET", "POST"},
		logins + "/config/one":                 {"connection_url"},
		logins + "/roles/r":                    {"creation_statements"},
		logins + "/creds/r":                    {"type database"},
		cloud + "/config/root":                 {"access_key"},
		cloud + "/roles":                       {"LIST"},
		cloud + "/sts/r":                       {"role_session_name"},
		"auth/" + people + "/users/ann":        {"token_policies"},
		"auth/" + people + "/login/ann":        {"password"},
		"auth/" + machines + "/role/ci":        {"secret_id_ttl"},
		"auth/" + machines + "/role/ci/period": {"token_period"},
		"auth/token/create":                    {"explicit_max_ttl"},
		"sys/leases/renew":                     {"increment"},
		"sys/leases/revoke/any/lease/id":       {"{lease_id}", "sync"},
		"sys/leases":                           {"irrevocable"},
		"sys/mounts/" + leases + "/tune":       {"GET", "POST"},
		"sys/policies/acl/p":                   {"HCL"},
		"sys/audit/file":                       {"DELETE"},
		"sys/health":                           {"status"},
	}

	stock := map[string]string{"X-Vault-Request": "true"}
	plainToken := newToken(t, map[string]any{"policies": []string{"default"}, "ttl": "10m"}).text("auth.client_token")
	onEachNode(t, func(t *testing.T, node int) {
		for path, texts := range cases {
			r := send(t, request{node: node, method: "GET", path: "/v1/" + path + "?help=1", header: stock}).want(200)
			for _, text := range texts {
				if !strings.Contains(r.text("help"), text) {
					t.Errorf("%s: the help is %q, want %q in it", r.asked, r.text("help"), text)
				}
			}
			if again := send(t, request{node: node, method: "HELP", path: "/v1/" + path}).want(200); again.body != r.body {
				t.Errorf("%s: got %s, and with GET %s", again.asked, again.body, r.body)
			}
		}

		for _, path := range []string{hook + "/nothing", logins + "/creds/a/b", "sys/nothing", "no-such-mount/x"} {
			send(t, request{node: node, method: "GET", path: "/v1/" + path + "?help=1", header: stock}).want(404)
		}

		// As in Vault, every token may ask for help on paths that every cluster has. Help on the paths of a mount requires some
		// permission there, because it shows what is mounted.
		send(t, request{node: node, method: "GET", path: "/v1/sys/leases/renew?help=1", header: stock, token: anonymous}).want(403)
		send(t, request{node: node, method: "GET", path: "/v1/sys/leases/renew?help=1", header: stock, token: plainToken}).want(200)
		send(t, request{node: node, method: "GET", path: "/v1/" + leases + "/x?help=1", header: stock, token: plainToken}).want(403)
		send(t, request{node: node, method: "GET", path: "/v1/no-such-mount/x?help=1", header: stock, token: plainToken}).want(403)
	})

	before := len(s.of("issue", hook))
	send(t, request{method: "GET", path: "/v1/" + hook + "/creds/ci?help=1", header: stock}).want(200)
	if len(s.of("issue", hook)) != before {
		t.Error("asking for help has issued a lease")
	}
}
