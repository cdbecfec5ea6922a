//go:build manual

package releases

// fillTokens makes a token of each kind, a tree of them, and wrapped responses.
func (r *recorder) fillTokens() {
	app := []string{r.name("app")}
	parent := r.token(r.asRoot("POST", "auth/token/create", object{
		"policies": app, "ttl": "48h", "explicit_max_ttl": "96h", "display_name": "parent", "meta": object{"team": "shop"},
	}))
	child := r.token(call{Method: "POST", Path: "auth/token/create", Token: parent, Body: object{"ttl": "24h"}})
	r.token(r.asRoot("POST", "auth/token/create-orphan", object{"policies": app, "ttl": "24h", "renewable": false}))
	r.token(r.asRoot("POST", "auth/token/create", object{"id": r.name("chosen-token"), "policies": []string{"root"}}))
	periodic := r.token(r.asRoot("POST", "auth/token/create", object{"policies": app, "period": "36h"}))

	// The policies decide as they did.
	paths := []string{r.name("kv/plain"), r.name("kv/private"), r.name("leases/a/x"), "sys/mounts"}
	r.ask(call{Method: "POST", Path: "sys/capabilities-self", Token: child, Body: object{"paths": paths}})
	r.ask(call{Method: "GET", Path: r.name("kv/plain"), Token: child})
	r.askInVain(call{Method: "POST", Path: r.name("leases/a/x"), Token: child, Body: object{"ttl": "1h", "max_ttl": "2h"}})

	r.must(call{Method: "POST", Path: "auth/token/renew-self", Token: parent, Body: object{"increment": "72h"}})
	r.use(call{Method: "POST", Path: "auth/token/renew-self", Token: periodic})

	// A child ends with its parent.
	r.use(r.asRoot("POST", "auth/token/revoke", object{"token": parent}))
	r.useInVain(call{Method: "GET", Path: "auth/token/lookup-self", Token: child})

	r.store("auth/token/roles/"+r.name("role"), object{
		"allowed_policies": app, "disallowed_policies": "root", "orphan": true, "path_suffix": "one-1", "token_period": "30h",
		"token_bound_cidrs": clientNetworks,
	})
	r.token(r.asRoot("POST", "auth/token/create/"+r.name("role"), object{"policies": app}))
	r.readBack("auth/token/roles?list=true", "auth/token/accessors?list=true")

	r.fillEndedTokens()
	r.fillWrapped()
}

// fillEndedTokens makes tokens that were revoked, and one that has a single use left.
func (r *recorder) fillEndedTokens() {
	create := func(creator string, settings object) string {
		settings["policies"], settings["ttl"] = []string{r.name("app")}, "24h"
		return r.text(r.must(call{Method: "POST", Path: "auth/token/create", Token: creator, Body: settings}), "auth", "client_token")
	}
	lookUpSelf := func(token string) call { return call{Method: "GET", Path: "auth/token/lookup-self", Token: token} }

	revoked := create(r.RootToken, object{})
	survivor := create(revoked, object{})
	r.write("auth/token/revoke-orphan", object{"token": revoked})
	r.askInVain(lookUpSelf(revoked))
	r.ask(lookUpSelf(survivor))

	limited := create(r.RootToken, object{"num_uses": 2})
	r.must(lookUpSelf(limited))
	r.ask(r.asRoot("POST", "auth/token/lookup", object{"token": limited}))
	r.use(call{Method: "GET", Path: r.name("kv/plain"), Token: limited})
	r.useInVain(lookUpSelf(limited))
}

// fillWrapped wraps two responses, and opens one of them.
func (r *recorder) fillWrapped() {
	wrap := r.asRoot("POST", "sys/wrapping/wrap", object{"secret": r.name("wrapped")})
	wrap.Header = map[string]string{"X-Vault-Wrap-TTL": "24h"}
	closed, opened := r.text(r.must(wrap), "wrap_info", "token"), r.text(r.must(wrap), "wrap_info", "token")

	r.write("sys/wrapping/unwrap", object{"token": opened})
	r.askInVain(r.asRoot("POST", "sys/wrapping/unwrap", object{"token": opened}))
	r.ask(r.asRoot("POST", "sys/wrapping/lookup", object{"token": closed}))
	r.use(r.asRoot("POST", "sys/wrapping/unwrap", object{"token": closed}))
}

// token makes a call that creates a token, and has the token look itself up.
func (r *recorder) token(c call) string {
	r.t.Helper()
	token := r.text(r.must(c), "auth", "client_token")
	r.ask(call{Method: "GET", Path: "auth/token/lookup-self", Token: token})
	return token
}
