package sim

import (
	"fmt"
	"slices"
	"time"
)

// treeToken is a token with one lease.
type treeToken struct {
	response
	name, namespace, leaseID string
	parent                   *treeToken // nil for an orphan
	ended                    bool       // by itself, not through an ancestor
}

func (t *treeToken) valid() bool { return t == nil || (!t.ended && t.parent.valid()) }

// growTokenTree returns tokens that mostly descend from each other. Some have their lease in the namespace below.
func (e *exercise) growTokenTree(below string) (tree []*treeToken) {
	for i := range 5 + e.rng.IntN(3) {
		t := &treeToken{name: fmt.Sprint("t", i), namespace: pick(e.rng, []string{e.as.namespace, e.as.namespace, below})}
		creator, path := e, createTokenPath
		if i > 0 {
			t.parent = tree[max(i-1-e.rng.IntN(5)/3, 0)]
			creator = e.by(t.parent.token())
		}
		if e.chance(8) {
			path, t.parent = "auth/token/create-orphan", nil
		}
		t.response = creator.put(path, params{"policies": []string{"admin"}, "display_name": t.name})
		t.leaseID = e.by(t.token()).in(t.namespace).put(plainPath+"/"+t.name, nil).id()
		tree = append(tree, t)
	}
	return tree
}

// pruneTokenTree ends tokens in every way. Exactly their descendants and the leases of those must end with them. (S17)
func (e *exercise) pruneTokenTree() {
	below := e.as.namespace + "/below"
	e.put("sys/namespaces/below", nil)
	e.in(below).enable(plainPath, "lease", nil)
	e.in(below).putAdminPolicy()

	tree := e.growTokenTree(below)
	e.expectPreview(tree)
	host := pick(e.rng, tree)
	guest := e.by(host.token()).in(below).adminToken()
	e.by(guest).refused(403, plainPath+"/above", nil)

	for _, t := range []*treeToken{pick(e.rng, tree[1:4]), tree[0]} {
		spared := e.endToken(t)
		for _, child := range tree {
			if spared && child.parent == t {
				child.parent = nil
			}
		}
		if spared && host == t {
			host = nil
		}

		if last := tree[len(tree)-1]; e.chance(2) {
			status := e.in(last.namespace).lookup(last.leaseID).text("data.status")
			e.equal("the validity of "+last.leaseID, status == "active", last.valid())
			e.put("sys/leases/tidy", nil)
		}
		e.expectTree(tree)
		e.in(below).expectToken(guest, host.valid())
	}

	e.must("DELETE", "sys/namespaces/below", nil)
	e.soon(dueLimit, "the namespace below is removed", func() bool { return !e.try("GET", "sys/namespaces/below", nil).ok() })
	e.expectToken(guest, false)
}

// expectPreview asks what the revocation of a token would end.
func (e *exercise) expectPreview(tree []*treeToken) {
	top, want := pick(e.rng, tree), 0
	top.ended = true
	for _, t := range tree {
		if !t.valid() {
			want += 2 // the token and its lease
		}
	}
	top.ended = false
	e.equal("the preview", e.put("auth/token/revoke", params{"token": top.token(), "preview": true}).number("data.leases"), want)
	e.refused(409, "sys/leases/revoke-search", params{"accessor": top.text("auth.accessor"), "at_most": want - 1})
}

// endToken reports whether it has spared the children.
func (e *exercise) endToken(t *treeToken) (spared bool) {
	t.ended = true
	accessor := t.text("auth.accessor")

	switch e.rng.IntN(8) {
	case 0:
		e.put("auth/token/revoke", params{"token": t.token()})
	case 1:
		e.put("auth/token/revoke-accessor", params{"accessor": accessor})
	case 2:
		e.by(t.token()).put("auth/token/revoke-self", nil)
	case 3:
		e.put("sys/leases/revoke-search", params{"accessor": accessor})
	case 4, 5:
		e.put("auth/token/revoke-orphan", params{"token": t.token()})
		return true
	default:
		outlive := e.hurry()
		e.by(t.token()).put("auth/token/renew-self", params{"increment": briefTTL})
		outlive(e.lookupToken(t.token()).time("data.expire_time"))
	}
	return false
}

func (e *exercise) expectTree(tree []*treeToken) {
	var accessors []string
	for _, t := range slices.Backward(tree) {
		e.expectToken(t.token(), t.valid())
		if there := e.in(t.namespace); t.valid() {
			there.expectActive(t.leaseID)
			accessors = append(accessors, t.text("auth.accessor"))
		} else {
			there.refused(400, "sys/leases/renew", params{"lease_id": t.leaseID})
			e.soon(dueLimit, t.leaseID+" is gone", func() bool { return !there.lookup(t.leaseID).ok() })
		}
	}
	slices.Sort(accessors)
	e.soon(dueLimit, "only valid tokens are listed", func() bool {
		return slices.Equal(e.pages("auth/token/accessors?list=true", "data.keys", ""), accessors)
	})
}

// useUpToken races for the uses of a token. (T20)
func (e *exercise) useUpToken() {
	uses := 1 + e.rng.IntN(3)
	limited := e.by(e.put(createTokenPath, params{"policies": []string{"admin"}, "num_uses": uses + 2}).token())
	id := limited.put(plainPath+"/a", nil).id()
	limited.refused(400, createTokenPath, nil)
	e.equal("the uses that are left", e.lookupToken(limited.as.token).number("data.num_uses"), uses)
	served := len(limited.race(uses+2, "GET", "sys/mounts", nil))
	e.check(served <= uses, "a token with %d uses is served %d times", uses, served)
	e.checkTimed(served == uses, "a token with %d uses is served %d times", uses, served)
	e.expectToken(limited.as.token, false)
	e.soon(dueLimit, "the lease of a spent token is gone", func() bool { return !e.lookup(id).ok() })
}

// useTokenRole lets a token without sudo ask for what only sudo or a role allows.
func (e *exercise) useTokenRole() {
	const path = createTokenPath + "/r"
	e.put("sys/policies/acl/creator", params{"policy": `path "auth/token/create*" { capabilities = ["update"] }`})
	creator := e.by(e.put(createTokenPath, params{"policies": []string{"creator"}}).token())
	for _, fields := range []params{{"period": time.Hour}, {"no_parent": true}, {"id": "chosen"}, {"policies": []string{"admin"}}} {
		creator.refused(400, createTokenPath, fields)
	}

	orphan, renewable, uses := e.chance(2), e.chance(2), 5*e.rng.IntN(2)
	e.put("auth/token/roles/r", params{
		"allowed_policies": "a,b", "allowed_policies_glob": "team-*", "disallowed_policies": "b", "disallowed_policies_glob": "team-x*",
		"orphan": orphan, "renewable": renewable, "token_num_uses": uses,
	})
	for _, policy := range []string{"admin", "root", "b", "team-xy", "steam-a"} {
		creator.refused(400, path, params{"policies": []string{"a", policy}})
	}

	t := creator.put(path, params{"policies": []string{"a", "team-a"}}).token()
	shown := e.lookupToken(t)
	e.sameSet("the policies", shown.each("data.policies", ""), []string{"a", "default", "team-a"})
	e.equal("the uses", shown.number("data.num_uses"), uses)
	e.equal("the success of a renewal", e.try("POST", "auth/token/renew", params{"token": t}).ok(), renewable)

	e.put("auth/token/roles/r", params{"token_bound_cidrs": "192.0.2.0/24"})
	e.expectToken(creator.put(path, params{"policies": []string{"a"}}).token(), false)

	creator.put("auth/token/revoke-self", nil)
	e.expectToken(t, orphan)

	e.must("DELETE", "auth/token/roles/r", nil)
	e.put("sys/leases/revoke-prefix/"+path, nil)
	e.expectToken(t, false)
}

func (e *exercise) wrapResponse() {
	const wrapped = "wrap_info.token"
	t := e.with("X-Vault-Wrap-TTL", "10m").put(plainPath+"/a", params{"data": params{"word": "secret"}})
	e.equal("what a wrapped response shows", t.text("data")+t.id(), "")
	e.by(t.text(wrapped)).refused(403, plainPath+"/a", nil)
	e.refused(400, "auth/token/renew", params{"token": t.text(wrapped)})
	if old := (params{"token": t.text(wrapped)}); e.chance(2) {
		t = e.put("sys/wrapping/rewrap", old)
		e.refused(400, "sys/wrapping/unwrap", old)
	}
	shown := e.put("sys/wrapping/lookup", params{"token": t.text(wrapped)})
	e.equal("the wrapping's TTL", shown.number("data.creation_ttl"), 600)
	e.equal("the wrapping's path", shown.text("data.creation_path"), plainPath+"/a")
	opened := e.race(3, "POST", "sys/wrapping/unwrap", params{"token": t.text(wrapped)})
	e.equal("the callers that unwrap a token", len(opened), 1)
	e.equal("the unwrapped data", opened[0].text("data.word"), "secret")
	e.expectActive(opened[0].id())

	brief := e.with("X-Vault-Wrap-TTL", briefTTL.String()).put("sys/wrapping/wrap", params{"word": "late"})
	e.passLogTime(brief.time("wrap_info.creation_time").Add(briefTTL))
	e.refused(400, "sys/wrapping/unwrap", params{"token": brief.text(wrapped)})
}
