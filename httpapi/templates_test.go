package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

const (
	team     = "{{identity.entity.aliases.ci/eu.west.metadata.team}}"
	teamAuth = "auth/ci/eu.west"
	teamText = `path "kv/` + team + `/*" { policy = "write" } path "auth/token/create*" { policy = "sudo" }`
)

// newTeamRig returns a rig with kv, and with an AppRole whose tokens have the policy "team".
func newTeamRig(t *testing.T) *rig {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New(), kv.New()}})
	want(t, "kv", r.root("POST", "sys/mounts/kv", `{"type":"kv"}`), 204)
	r.enableTeams()
	return r
}

func (r *rig) enableTeams(in ...func(*http.Request)) {
	want(r.t, "enable", r.root("POST", "sys/"+teamAuth, `{"type":"approle"}`, in...), 204)
	want(r.t, "role", r.root("POST", teamAuth+"/role/ci", `{"role_id":"ci-id","token_policies":"team"}`, in...), 204)
}

func (r *rig) writeTeamPolicy(text, more string, in ...func(*http.Request)) reply {
	return r.root("PUT", "sys/policies/acl/team", fmt.Sprintf(`{"policy":%q%s}`, text, more), in...)
}

func (r *rig) loginOfTeam(name string, in ...func(*http.Request)) string {
	meta, _ := json.Marshal(map[string]string{"team": name})
	secret := r.root("POST", teamAuth+"/role/ci/secret-id", fmt.Sprintf(`{"metadata":%q}`, meta), in...).data()["secret_id"].(string)
	return r.tokenIn(r.call("POST", teamAuth+"/login", "", `{"role_id":"ci-id","secret_id":"`+secret+`"}`, in...))
}

func (r *rig) tokenIn(got reply) string {
	r.t.Helper()
	want(r.t, "a new token", got, 200)
	auth, _ := got.body["auth"].(map[string]any)
	return fmt.Sprint(auth["client_token"])
}

// wantWrites checks a write, and what the three paths for capabilities say about it.
func (r *rig) wantWrites(what, token, path string, allowed bool, in ...func(*http.Request)) {
	r.t.Helper()
	if got := r.call("PUT", path, token, `{"v":"1"}`, in...); allowed && got.status != 204 {
		r.t.Errorf("%s: writing %s: got %d %s, want 204", what, path, got.status, got.text)
	} else if !allowed && !isDenied(got) {
		r.t.Errorf("%s: writing %s: got %d %s, want it denied", what, path, got.status, got.text)
	}

	asked := `{"path":"` + path + `"`
	for _, got := range []reply{r.call("POST", "sys/capabilities-self", token, asked+"}", in...),
		r.root("POST", "sys/capabilities", asked+`,"token":"`+token+`"}`, in...),
		r.root("POST", "sys/capabilities-accessor", asked+`,"accessor":"`+r.Token(token).Accessor+`"}`, in...)} {
		if got.status != 200 {
			r.t.Errorf("%s: capabilities on %s: got %d %s, want 200", what, path, got.status, got.text)
		} else if strings.Contains(got.text, "update") != allowed {
			r.t.Errorf("%s: capabilities on %s: got %s, want allowed %v", what, path, got.text, allowed)
		}
	}
}

func TestValuesAreFixedAtLoginAndPassedToChildren(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamRig(t)
		want(t, "policy", r.writeTeamPolicy(teamText, ""), 204)
		want(t, "token role", r.root("POST", "auth/token/roles/child", `{}`), 204)
		want(t, "token role for orphans", r.root("POST", "auth/token/roles/orphan", `{"orphan":true}`), 204)

		red, blue := r.loginOfTeam("red"), r.loginOfTeam("blue")
		r.wantWrites("the later login", blue, "kv/blue/x", true)

		create := func(parent, path string) string {
			return r.tokenIn(r.call("POST", "auth/token/"+path, parent, `{"meta":{"team":"blue"},"display_name":"blue"}`))
		}
		for what, tt := range map[string]struct {
			token    string
			inherits bool
		}{
			"the earlier login": {red, true}, "a grandchild": {create(create(red, "create"), "create"), true},
			"a child by a role": {create(red, "create/child"), true}, "an orphan by a role": {create(red, "create/orphan"), false},
			"an orphan": {create(red, "create-orphan"), false},
		} {
			r.wantWrites(what, tt.token, "kv/red/x", tt.inherits)
			r.wantWrites(what, tt.token, "kv/blue/x", false)
		}

		if got := r.call("GET", "sys/internal/ui/resultant-acl", red, ""); !strings.Contains(got.text, `"kv/red/"`) {
			t.Errorf("got the rules %s, want them with the value", got.text)
		}
		want(t, "the mount of a path with a value", r.call("GET", "sys/internal/ui/mounts/kv/red/x", red, ""), 200)
		want(t, "the mount, without a value", r.call("GET", "sys/internal/ui/mounts/kv/red/x", create(red, "create-orphan"), ""), 403)
	})
}

func TestAPolicyMustAllowSlashesAndWildcards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamRig(t)
		slash, plus := r.loginOfTeam("a/b"), r.loginOfTeam("+")

		for _, allow := range []string{"", "slashes", "wildcards", ""} {
			field := ""
			if allow != "" {
				field = `,"allow_` + allow + `_in_identity_templates":true`
			}
			want(t, "policy", r.writeTeamPolicy(teamText, field), 204)
			r.wantWrites("a slash with "+allow, slash, "kv/a/b/x", allow == "slashes")
			r.wantWrites("a + with "+allow, plus, "kv/any/x", allow == "wildcards")

			for _, path := range []string{"sys/policies/acl/team", "sys/policy/team"} {
				got := r.root("GET", path, "")
				if !strings.Contains(got.text, field) {
					t.Errorf("%s: got %s, want %q", path, got.text, field)
				}
				if allow == "" && strings.Contains(got.text, "allow_") {
					t.Errorf("%s: got %s, want no allow_ field", path, got.text)
				}
			}
		}

		got := r.call("GET", "kv/a/b/x", slash, "")
		if !strings.Contains(got.text, "the policy does not allow the / in the token's value for "+team) {
			t.Errorf("got %s, want the reason", got.text)
		}
	})
}

// TestValuesBelongToTheirMount uses a child whose parent was revoked alone, since all other tokens end when their mount moves or goes.
func TestValuesBelongToTheirMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamRig(t)
		accessor := r.root("GET", "sys/"+teamAuth, "").data()["accessor"].(string)
		text := teamText + `path "kv/id/{{identity.entity.aliases.` + accessor + `.name}}" { policy = "write" }`
		want(t, "policy", r.writeTeamPolicy(text, ""), 204)
		login := r.loginOfTeam("red")
		child := r.tokenIn(r.call("POST", "auth/token/create", login, "{}"))
		want(t, "revoke", r.root("POST", "auth/token/revoke-orphan", `{"token":"`+login+`"}`), 204)
		r.wantWrites("by path", child, "kv/red/x", true)

		want(t, "move", r.root("POST", "sys/remount", `{"from":"`+teamAuth+`","to":"auth/moved"}`), 200)
		r.Settle()
		r.enableTeams()
		r.wantWrites("moved, by path", child, "kv/red/x", false)
		r.wantWrites("moved, by accessor", child, "kv/id/ci-id", true)
		next := r.loginOfTeam("red")
		r.wantWrites("the new mount, by path", next, "kv/red/x", true)
		r.wantWrites("the new mount, by the old accessor", next, "kv/id/ci-id", false)

		child = r.tokenIn(r.call("POST", "auth/token/create", next, "{}"))
		want(t, "revoke", r.root("POST", "auth/token/revoke-orphan", `{"token":"`+next+`"}`), 204)
		r.Lead()
		want(t, "disable", r.root("DELETE", "sys/"+teamAuth, ""), 204)
		r.enableTeams()
		r.wantWrites("disabled and enabled again", child, "kv/red/x", false)
	})
}

func TestAPathNamesTheMountInThePolicysNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, in := newTeamRig(t), inNamespace("sub")
		want(t, "namespace", r.root("POST", "sys/namespaces/sub", "{}"), 200)
		want(t, "kv", r.root("POST", "sys/mounts/kv", `{"type":"kv"}`, in), 204)
		want(t, "policy above", r.writeTeamPolicy(`path "sub/auth/token/create" { policy = "sudo" }`, ""), 204)
		if got := r.writeTeamPolicy(teamText, "", in); !strings.Contains(got.text, "no auth method is enabled at") {
			t.Errorf("a policy written ahead: got %d %s, want a warning", got.status, got.text)
		}
		r.enableTeams(in)
		r.wantWrites("a login there", r.loginOfTeam("red", in), "kv/red/x", true, in)
		guest := r.tokenIn(r.call("POST", "auth/token/create", r.loginOfTeam("red"), `{"policies":["team"]}`, in))
		r.wantWrites("the child of a login above", guest, "kv/red/x", false, in)
	})
}

// A login at a feature level below 9 has stored no values for templates.
func TestATokenWithoutAnIdentityMatchesNoTemplate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamRig(t)
		r.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
			if create, ok := cmd.(*command.CreateToken); ok {
				create.Token.Identity = nil
			}
			return lessortest.Commit
		})
		old := r.loginOfTeam("red")
		r.Proposer.Fault(nil)

		want(t, "policy", r.writeTeamPolicy(teamText, ""), 204)

		want(t, "a renewal", ask(t, r.server.Handler(), "POST", "auth/token/renew-self", old, ""), 200)
		r.wantWrites("without an identity", old, "kv/red/x", false)
		r.wantWrites("with one", r.loginOfTeam("red"), "kv/red/x", true)
	})
}

func TestTemplatesInRulesForLeasesAndWrapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTeamRig(t)
		want(t, "mount", r.root("POST", "sys/mounts/jobs", `{"type":"lease"}`), 204)
		want(t, "policy", r.writeTeamPolicy(`path "jobs/`+team+`/*" { policy = "write" }
		path "sys/leases/revoke/jobs/`+team+`/*" { capabilities = ["update"] lease_scope = "own" }
		path "sys/leases/lookup/jobs/`+team+`/*" { capabilities = ["list", "sudo"] }
		path "kv/*" { policy = "write" }
		path "kv/`+team+`/*" { policy = "write" max_wrapping_ttl = "1m" }`, ""), 204)
		red, other, none := r.loginOfTeam("red"), r.loginOfTeam("red"), r.loginOfTeam("*")
		id := r.issue("jobs/red/1", red, "{}")
		blue := r.issue("jobs/blue/1", lessortest.RootToken, "{}")
		want(t, "listing", r.call("LIST", "sys/leases/lookup/jobs/red/1", other, ""), 200)
		want(t, "listing another team", r.call("LIST", "sys/leases/lookup/jobs/blue/1", other, ""), 403)
		items := `{"items":[{"operation":"issue","path":"jobs/red/2"},{"operation":"issue","path":"jobs/blue/2"}]}`
		if got := itemStatuses(t, r.call("POST", "sys/leases/batch", red, items)); got != "map[200:1 403:1]" {
			t.Errorf("a batch: got %s, want 200 and 403", got)
		}
		want(t, "another login's lease", r.call("PUT", "sys/leases/revoke/"+id, other, ""), 400)
		want(t, "its own lease", r.call("PUT", "sys/leases/revoke/"+id, red, ""), 202)
		want(t, "the other team's lease", r.root("PUT", "sys/leases/revoke/"+blue, ""), 202)
		r.Settle()
		want(t, "the history of the team", r.call("GET", "sys/leases/history/"+id, other, ""), 200)
		want(t, "the history of another team", r.call("GET", "sys/leases/history/"+blue, other, ""), 404)

		r.wantWrites("where the template does not apply", red, "kv/blue/x", true)
		for token, path := range map[string]string{red: "kv/red/x", none: "kv/blue/x"} {
			if got := r.call("GET", path, token, ""); !isDenied(got) {
				t.Errorf("%s without wrapping: got %s, want it denied", path, got.text)
			}
		}
		want(t, "a value", r.root("PUT", "kv/blue/x", `{"v":"1"}`), 204)
		want(t, "wrapped", r.call("GET", "kv/blue/x", none, "", header("X-Vault-Wrap-TTL", "30s")), 200)
	})
}
