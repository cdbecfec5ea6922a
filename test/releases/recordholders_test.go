//go:build manual

package releases

// fillHolders lets two people each hold a lease through a child token, and another through an orphan. One of them is then revoked with
// the orphan. A use does the same to the other, which succeeds only if the stored tokens and leases still name their holder.
func (r *recorder) fillHolders() {
	if !r.has(hasHolders) {
		return
	}

	method, leases := "auth/"+r.name("userpass"), r.name("leases")
	r.write("sys/policies/acl/"+r.name("holder"), object{"policy": `
		path "auth/token/create*" { capabilities = ["update", "sudo"] }
		path "` + leases + `/*"   { capabilities = ["update"] }`})

	// hold returns the lookup of the person's orphan.
	hold := func(person string) call {
		r.write(method+"/users/"+person, object{"password": "made-up password", "token_policies": r.name("holder")})
		login := call{Method: "POST", Path: method + "/login/" + person, Body: object{"password": "made-up password"}}
		token := r.text(r.must(login), "auth", "client_token")

		var created string
		for _, kind := range []string{"create", "create-orphan"} {
			create := call{Method: "POST", Path: "auth/token/" + kind, Token: token, Body: object{"display_name": "script", "ttl": "24h"}}
			created = r.text(r.must(create), "auth", "client_token")
			r.must(call{Method: "POST", Path: leases + "/" + person + "/" + kind, Token: created})
		}
		return call{Method: "GET", Path: "auth/token/lookup-self", Token: created}
	}
	searchFor := func(person string) object {
		return object{"display_name": r.name("userpass-" + person), "include_orphans": true}
	}

	ended := hold("revoked")
	r.awaitField(r.asRoot("GET", r.job("sys/leases/revoke-search", searchFor("revoked")), nil), "state", "finished")
	r.askInVain(ended)

	living := hold("living")
	r.ask(living)
	r.readBack("sys/leases/search?display_name=" + r.name("userpass-living"))
	r.use(r.asRoot("POST", "sys/leases/revoke-search", searchFor("living")), "data")
	r.useInVain(living)
}
