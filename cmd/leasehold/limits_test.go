package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"
)

type object = map[string]any

// statedLimit is a number that the manual states.
type statedLimit struct {
	what    string
	limit   int
	refusal string // the words that the refusal must have, separated by commas: the field and its limit
	// write returns a write in which the field has the size n.
	write func(n int) (path string, body object)
}

// TestStatedLimitsCanBeReached uses a real node, because a value must also pass the limits on bodies and on log entries.
func TestStatedLimitsCanBeReached(t *testing.T) {
	s := startSide(t)
	servers := idleServers(t, 257)
	s.write(`sys/mounts/kv1 {"type":"kv"}
		sys/mounts/kv2 {"type":"kv-v2"}
		sys/mounts/names {"type":"lease"}
		sys/mounts/locks {"type":"lock"}
		sys/mounts/db {"type":"database"}
		sys/mounts/hooks {"type":"webhook"}
		sys/mounts/aws {"type":"aws"}
		sys/mounts/mq {"type":"rabbitmq"}
		sys/auth/jwt {"type":"jwt"}
		sys/auth/approle {"type":"approle"}
		sys/auth/userpass {"type":"userpass"}
		auth/jwt/role/staff {"role_type":"jwt","user_claim":"sub","bound_subject":"ann","groups_claim":"groups"}
		auth/approle/role/app {}`)
	if status, text := s.put("db/config/main", postgresAt(servers[0])); status >= 300 {
		t.Fatalf("the connection: got %d %s", status, text)
	}

	for _, limits := range [][]statedLimit{accessLimits(), valueLimits(), leaseLimits(), databaseLimits(servers), targetLimits(servers)} {
		for _, l := range limits {
			if status, text := s.put(l.write(l.limit)); status >= 300 {
				t.Errorf("%s, %d: got %d %.300s, want success", l.what, l.limit, status, text)
			}

			status, text := s.put(l.write(l.limit + 1))
			if status != 400 && status != 413 {
				t.Errorf("%s, %d: got %d %.300s, want 400 or 413", l.what, l.limit+1, status, text)
			}
			for word := range strings.SplitSeq(l.refusal, ",") {
				if !strings.Contains(text, word) {
					t.Errorf("%s, %d: got %d %.300s, want a refusal with %q", l.what, l.limit+1, status, text, word)
				}
			}
		}
	}
}

func accessLimits() []statedLimit {
	role := func(groups any) (string, object) { return "auth/jwt/role/staff", object{"group_policies": groups} }
	passwords := func(text string) (string, object) { return "sys/policies/password/p", object{"policy": text} }
	const rule = "rule \"charset\" { charset = \"abcdefgh\" }\n"
	const secretID = "auth/approle/role/app/secret-id"

	return []statedLimit{
		{"groups as a string", 1000, "group_policies,1000", func(n int) (string, object) {
			return role(asJSON(entries(n, 36, []string{"db-read", "db-write"})))
		}},
		{"groups as an object, alone in a write", 499, "group_policies,1000 strings", func(n int) (string, object) {
			return role(entries(n, 36, []string{"db-read"}))
		}},
		{"a user's password", 72, "password,72", func(n int) (string, object) {
			return "auth/userpass/users/ann", object{"password": quotes(n)}
		}},
		{"the name of an AppRole", 128, "role_name,128", func(n int) (string, object) { return "auth/approle/role/" + letters(n), nil }},
		{"entries of a secret ID's metadata", 63, "metadata,63", func(n int) (string, object) {
			return secretID, object{"metadata": asJSON(entries(n, 512, quotes(512)))}
		}},
		{"a value of a secret ID's metadata", 512, "metadata,512", func(n int) (string, object) {
			return secretID, object{"metadata": asJSON(entries(1, 8, quotes(n)))}
		}},
		{"a password policy", 16 << 10, "policy,16384", func(n int) (string, object) { return passwords(padded("length = 20\n"+rule, n)) }},
		{"a password policy in base64", 16 << 10, "policy,16384", func(n int) (string, object) {
			return passwords(base64.StdEncoding.EncodeToString([]byte(padded("length = 20\n"+rule, n))))
		}},
		{"rules of a password policy", 32, "rules,32", func(n int) (string, object) {
			return passwords("length = 20\n" + strings.Repeat(rule, n))
		}},
		{"the length of passwords", 100, "length,100", func(n int) (string, object) {
			return passwords(fmt.Sprintf("length = %d\n%s", n, rule))
		}},
		{"a namespace's path, with its last slash", 256, "namespace path,256", func(n int) (string, object) {
			return "sys/namespaces/" + letters(n-1), nil
		}},
	}
}

func valueLimits() []statedLimit {
	custom := func(metadata object) (string, object) { return "kv2/metadata/app", object{"custom_metadata": metadata} }

	return []statedLimit{
		{"a value of version 1 at the longest path", 255 << 10, "value,261120", func(n int) (string, object) {
			return "kv1/" + letters(512), objectOfSize(n)
		}},
		{"a value of version 2 at the longest path", 255 << 10, "value,261120", func(n int) (string, object) {
			return "kv2/data/" + letters(512), object{"data": objectOfSize(n)}
		}},
		{"a path of version 1", 512, "path,512", func(n int) (string, object) { return "kv1/" + letters(n), object{"a": "b"} }},
		{"a path of version 2", 512, "path,512", func(n int) (string, object) {
			return "kv2/data/" + letters(n), object{"data": object{"a": "b"}}
		}},
		{"strings of version 1", 1000, "list,1000 strings", func(n int) (string, object) {
			return "kv1/app", object{"list": make([]string, n-1)}
		}},
		{"strings of version 2", 999, "data,1000 strings", func(n int) (string, object) {
			return "kv2/data/app", object{"data": object{"list": make([]string, n-1)}}
		}},
		{"levels of version 1", 32, `\"deep\",32 levels`, func(n int) (string, object) { return "kv1/app", nested(n) }},
		{"levels of version 2", 31, "data,32 levels", func(n int) (string, object) { return "kv2/data/app", object{"data": nested(n)} }},
		{"entries of custom metadata", 64, "custom_metadata,64", func(n int) (string, object) {
			return custom(entries(n, 128, quotes(512)))
		}},
		{"a name in custom metadata", 128, "custom_metadata,128", func(n int) (string, object) { return custom(entries(1, n, "a")) }},
		{"a value in custom metadata", 512, "custom_metadata,512", func(n int) (string, object) { return custom(entries(1, 8, quotes(n))) }},
		{"versions", 1000, "max_versions,1000", func(n int) (string, object) { return "kv2/metadata/app", object{"max_versions": n} }},
	}
}

func leaseLimits() []statedLimit {
	labels := func(labels object) (string, object) { return "names/job", object{"labels": labels} }
	return []statedLimit{
		{"labels", 32, "labels,32", func(n int) (string, object) { return labels(entries(n, 128, quotes(256))) }},
		{"the name of a label", 128, "labels,128", func(n int) (string, object) { return labels(entries(1, n, "a")) }},
		{"the value of a label", 256, "labels,256", func(n int) (string, object) { return labels(entries(1, 8, quotes(n))) }},
		{"a lease's data", 64 << 10, "data,65536", func(n int) (string, object) { return "names/job", object{"data": objectOfSize(n)} }},
		{"a lease's ID", 512, "lease ID,512", func(n int) (string, object) { return "names/" + letters(n-len("names//")-24), nil }},
		{"a lock's data", 4 << 10, "data,4096", func(n int) (string, object) { return "locks/job", object{"data": objectOfSize(n)} }},
		{"items of a batch", 10_000, "items,10000", func(n int) (string, object) {
			items := make([]object, n)
			for i := range items {
				items[i] = object{"operation": "lookup", "lease_id": "names/job/" + letters(24)}
			}
			return "sys/leases/batch", object{"items": items}
		}},
	}
}

func databaseLimits(servers []string) []statedLimit {
	connection := func(name string, value any) (string, object) {
		body := postgresAt(servers[0])
		body[name] = value
		return "db/config/other", body
	}
	const create = `CREATE ROLE "{{name}}" PASSWORD '{{password}}'`

	return []statedLimit{
		{"statements", 64, "creation_statements,64", func(n int) (string, object) {
			return "db/roles/app", object{"db_name": "main", "creation_statements": create + strings.Repeat("; SELECT 1", n-1)}
		}},
		{"bytes of statements", 32 << 10, "creation_statements,32768", func(n int) (string, object) {
			return "db/roles/app", object{"db_name": "main", "creation_statements": padded(create, n)}
		}},
		{"replicas", 16, "replicas,16", func(n int) (string, object) { return connection("replicas", servers[1:n+1]) }},
		{"connections", 100, "max_open_connections,100", func(n int) (string, object) { return connection("max_open_connections", n) }},
		{"nodes of Redis", 256, "nodes,256", func(n int) (string, object) {
			return "db/config/redis", object{"plugin_name": "redis-database-plugin", "nodes": servers[:n], "username": "a", "password": "b",
				"verify_connection": false}
		}},
	}
}

func targetLimits(servers []string) []statedLimit {
	user := func(name string, value any) (string, object) {
		return "aws/roles/app", object{"credential_type": "iam_user", "iam_groups": "staff", name: value}
	}
	permissions := object{"read": ".*"}

	return []statedLimit{
		{"hosts of webhooks", 64, "allowed_hosts,64", func(n int) (string, object) {
			return "hooks/config", object{"allowed_hosts": servers[:n]}
		}},
		{"a webhook's response", 1 << 20, "max_answer,1048576", func(n int) (string, object) {
			return "hooks/config", object{"max_answer": n}
		}},
		{"a webhook's parameters", 16 << 10, "params,16384", func(n int) (string, object) {
			url := "http://" + servers[0]
			return "hooks/roles/app", object{"issue_url": url, "revoke_url": url, "secret": letters(16), "params": objectOfSize(n)}
		}},
		{"a policy of AWS", 20 << 10, "policy_document,20480", func(n int) (string, object) {
			return user("policy_document", asJSON(objectOfSize(n)))
		}},
		{"tags of AWS", 47, "iam_tags,47", func(n int) (string, object) { return user("iam_tags", entries(n, 128, letters(256))) }},
		{"virtual hosts", 64, "vhosts,64", func(n int) (string, object) {
			return "mq/roles/app", object{"vhosts": asJSON(entries(n, 255, permissions))}
		}},
		{"permissions as they are stored", 32 << 10, "vhosts,32768", func(n int) (string, object) {
			vhosts := entries(8, 8, object{"configure": "", "write": "", "read": letters(4000)})
			vhosts["last"] = object{"configure": "", "write": "", "read": ""}
			vhosts["last"].(object)["read"] = letters(n - len(asJSON(object{"vhosts": vhosts})))
			return "mq/roles/app", object{"vhosts": asJSON(vhosts)}
		}},
	}
}

func TestAWriteThatIsTooLargeForTheLogNamesItsField(t *testing.T) {
	s := startSide(t)
	policy := func(n int) (string, object) {
		return "sys/policies/acl/" + letters(128), object{"policy": padded(`path "a" { capabilities = ["read"] }`, n)}
	}
	if status, text := s.put(policy(255 << 10)); status >= 300 {
		t.Errorf("255 KiB: got %d %s, want success", status, text)
	}

	status, text := s.put(policy(256 << 10))
	if status != 413 {
		t.Errorf("256 KiB: got %d %s, want 413", status, text)
	}
	if !strings.Contains(text, `at most 262144 are allowed","the largest field of the request is \"policy\"`) {
		t.Errorf("256 KiB: got %s, want the limit and the field in it", text)
	}
}

func Test95KiBOfDataCanBeWrapped(t *testing.T) {
	c := startSide(t).client().WithWrapTTL(time.Minute)
	if _, err := c.Write(t.Context(), "sys/wrapping/wrap", objectOfSize(95<<10)); err != nil {
		t.Error(err)
	}
}

func TestARoleOf250KiBCanBeChanged(t *testing.T) {
	s := startSide(t)
	s.write(`sys/auth/jwt {"type":"jwt"}
		auth/jwt/role/staff {"role_type":"jwt","user_claim":"sub","bound_subject":"ann","groups_claim":"groups"}`)
	setGroups := func(size int) {
		const perGroup = 512 // bytes of JSON
		groups := entries(size/perGroup, perGroup-len(`"":[],`), []string{})
		if status, text := s.put("auth/jwt/role/staff", object{"group_policies": groups}); status >= 300 {
			t.Fatalf("%d bytes of groups: got %d %s", size, status, text)
		}
	}

	setGroups(250 << 10)
	s.write(`auth/jwt/role/staff {"token_ttl":"1h"}`)

	status, text := s.put("auth/jwt/role/staff", object{"bound_claims": entries(10, 1000, "a")})
	if status != 413 {
		t.Errorf("got %d %s, want 413", status, text)
	}
	if !strings.Contains(text, "all that is stored at this path") {
		t.Errorf("got %s, want it to blame what is stored", text)
	}
	if strings.Contains(text, "bound_claims") {
		t.Errorf("got %s, want it not to blame bound_claims", text)
	}
}

// put sends a body as JSON, and returns the response.
func (s *side) put(path string, body object) (status int, text string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPut, s.address+"/v1/"+path, strings.NewReader(asJSON(body)))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("X-Vault-Token", s.token)

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return resp.StatusCode, string(content)
}

// idleServers returns addresses that belong to the test, for targets that are configured but not needed.
func idleServers(t *testing.T, n int) (addresses []string) {
	for range n {
		server := httptest.NewServer(http.NotFoundHandler())
		t.Cleanup(server.Close)
		addresses = append(addresses, server.Listener.Addr().String())
	}
	return addresses
}

func postgresAt(address string) object {
	return object{"plugin_name": "postgresql-database-plugin", "username": "a", "password": "b", "verify_connection": false,
		"connection_url": "postgresql://{{username}}:{{password}}@" + address + "/app?sslmode=disable", "allowed_roles": "*"}
}

func asJSON(v any) string {
	text, _ := json.Marshal(v) // the tests pass only texts, numbers, lists and maps
	return string(text)
}

func letters(n int) string { return strings.Repeat("a", n) }

// quotes returns a text that is twice as long in JSON.
func quotes(n int) string { return strings.Repeat(`"`, n) }

// padded fills a text up to n bytes with line breaks, which are twice as long in JSON.
func padded(text string, n int) string { return text + strings.Repeat("\n", n-len(text)) }

// objectOfSize returns an object that has n bytes as JSON, most of them in escapes.
func objectOfSize(n int) object {
	n -= len(`{"a":""}`)
	return object{"a": quotes(n/2) + letters(n%2)}
}

// entries returns an object with n members, whose names have a length and which all have one value.
func entries(n, nameLength int, value any) object {
	all := object{}
	for i := range n {
		number := strconv.Itoa(i)
		all[letters(nameLength-len(number))+number] = value
	}
	return all
}

// nested returns an object with n levels.
func nested(n int) object {
	if n == 1 {
		return object{"a": 1}
	}
	return object{"deep": nested(n - 1)}
}
