package features

import (
	"fmt"
	"strings"
)

const (
	tokenBody = `{"policies": ["default"], "ttl": "5h"}`
	newToken  = "auth.client_token"
)

var (
	// createChild creates the token $child.
	createChild = all(put("auth/token/create", tokenBody), keep("child", newToken))
	// childIsRevoked checks that $child no longer works.
	childIsRevoked = refused(403, get("auth/token/lookup-self").as("$child"))
)

// tokensOfRole creates n tokens whose leases are below auth/token/create/ROLE.
func tokensOfRole(role string, n int) step {
	return all(put("auth/token/roles/"+role, `{"orphan": true}`), repeat(n, put("auth/token/create/"+role, tokenBody)))
}

// tokenJobs also has the jobs for leases in general, since those of tokens are the only ones that both systems have without a target.
func tokenJobs(z sizes) []job {
	tree, prefix, many := z.of("token tree", 100, 10_000), z.of("token prefix", 100, 10_000), z.of("token leases", 5000, 100_000)
	filled := needs(&fixture{"token leases", tokensOfRole("many", many)})

	createTree := all(put("auth/token/create", `{"policies": ["everything"], "ttl": "5h"}`), keep("parent", newToken),
		all(repeat(tree-1, createChild), createChild).as("$parent"))

	return []job{
		{name: "tokens: create", calls: 80, do: put("auth/token/create", tokenBody), check: has(newToken)},
		{name: "tokens: look up", calls: 400, do: get("auth/token/lookup-self"), check: equals("data.id", "$token")},
		{name: "tokens: renew", calls: 60, given: createChild,
			do: put("auth/token/renew-self", `{"increment": "6h"}`).as("$child"), check: equals("auth.lease_duration", 6*3600)},
		{name: "tokens: revoke", calls: 50, given: createChild,
			do: put("auth/token/revoke", `{"token": "$child"}`), check: childIsRevoked},
		{name: "tokens: revoke a tree of " + number(tree), calls: 1, given: createTree,
			do: put("auth/token/revoke", `{"token": "$parent"}`), check: childIsRevoked},

		{name: "leases: revoke a prefix of " + number(prefix) + " tokens", calls: 1,
			given: all(tokensOfRole("$id", prefix-1), put("auth/token/create/$id", tokenBody), keep("child", newToken)),
			do:    put("sys/leases/revoke-prefix/auth/token/create/$id", `{"sync": true}`), check: childIsRevoked},
		{name: "leases: list " + number(many), calls: 10, clients: 1, needs: filled,
			do: list("sys/leases/lookup/auth/token/create/many"), check: counts("data.keys", many)},
	}
}

func policyBody(text string) string { return encode(map[string]string{"policy": text}) }

// rules returns a policy of n rules, of which the last grants kv1/small.
func rules(n int) string {
	var text strings.Builder
	for i := range n - 1 {
		fmt.Fprintf(&text, "path \"team/app-%d/*\" {\n  capabilities = [\"read\", \"list\"]\n}\n", i)
	}
	return text.String() + `path "kv1/small" { capabilities = ["read"] }`
}

func policyJobs(z sizes, kv kvData) (jobs []job) {
	for _, size := range []struct {
		name                 string
		rules, writes, reads int
	}{
		{"few", z.of("few rules", 5, 100), 60, 300},
		{"many", z.of("many rules", 1000, 5000), 4, 100},
	} {
		text, path, of := rules(size.rules), "sys/policies/acl/"+size.name, number(size.rules)+" rules"
		stored := &fixture{path, all(put(path, policyBody(text)),
			put("auth/token/create", `{"policies": ["`+size.name+`"], "ttl": "24h"}`), keep(size.name, newToken))}

		// Each write has another text, so that none is found in a cache.
		changed := "# $id\n" + text
		jobs = append(jobs, []job{
			{name: "policies: write " + of, calls: size.writes, clients: 4,
				do:    put("sys/policies/acl/$id", policyBody(changed)),
				check: all(get("sys/policies/acl/$id"), equals("data.policy", changed), remove("sys/policies/acl/$id"))},
			{name: "policies: read " + of, calls: size.reads, needs: needs(stored), do: get(path), check: equals("data.policy", text)},
			{name: "policies: a call under " + of, calls: size.reads, needs: needs(kv.v1.mounted, stored),
				do: get("kv1/small").as("$" + size.name), check: kv.v1.returned(kv.small)},
		}...)
	}

	const passwords = "length = 24\nrule \"charset\" {\n  charset = \"abcdefghijklmnopqrstuvwxyz0123456789\"\n}"
	return append(jobs, []job{
		{name: "policies: list", calls: 300, do: list("sys/policies/acl"), check: contains(`"everything"`)},
		{name: "policies: capabilities", calls: 300, do: put("sys/capabilities-self", `{"paths": ["a/b"]}`), check: contains(`"sudo"`)},
		{name: "policies: generate a password", calls: 300,
			needs: needs(&fixture{"password policy", put("sys/policies/password/plain", policyBody(passwords))}),
			do:    get("sys/policies/password/plain/generate"), check: has("data.password")},
	}...)
}
