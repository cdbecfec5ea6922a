//go:build integration

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

// workload is the claims in a job's token from GitHub Actions.
var workload = jwttest.Claims{"sub": "repo:acme@65/app@74:ref:refs/heads/main", "aud": "https://github.com/acme", "repository": "acme/app",
	"ref": "refs/heads/main", "run_id": "29"}

// platform enables a jwt method for an issuer on this machine, with the role ci.
func platform(t testing.TB, issuer *jwttest.Issuer, role map[string]any) string {
	t.Helper()
	path := authMethod(t, "jwt", nil)
	call(t, "POST", "auth/"+path+"/config",
		map[string]any{"oidc_discovery_url": issuer.URL, "bound_issuer": issuer.URL, "default_role": "ci"}).want(204)
	fields := map[string]any{"role_type": "jwt", "user_claim": "repository", "bound_audiences": "https://github.com/acme",
		"token_ttl": "10m", "bound_claims": map[string]any{"repository": "acme/app", "ref": "refs/heads/main"},
		"claim_mappings": map[string]any{"run_id": "run"}}
	for name, value := range role {
		fields[name] = value
	}
	call(t, "POST", "auth/"+path+"/role/ci", fields).want(204)
	return path
}

// TestClientsLogInWithAPlatformsToken logs in through each node, with both clients, and also after the issuer has changed its
// keys.
func TestClientsLogInWithAPlatformsToken(t *testing.T) {
	t.Parallel() // the leader fetches keys only every five seconds
	issuer := jwttest.New(t)
	rules := policy(t, `path "auth/token/create" { capabilities = ["update"] }`)

	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := platform(t, issuer, map[string]any{"token_policies": rules})
		login := func(node int, token string) (*secret, error) {
			return loginData{"auth/" + path + "/login", map[string]any{"role": "ci", "jwt": token}}.by(at(node))
		}

		var tokens []string
		for node := 1; node <= 3; node++ {
			made := must[*secret](t)(login(node, issuer.Token(t, workload)))
			a := made.Auth
			switch {
			case a == nil:
				t.Fatalf("node %d: the login gives no token", node)
			case a.LeaseDuration != 600:
				t.Fatalf("node %d: the token lasts %d s, want 600", node, a.LeaseDuration)
			case !a.Renewable:
				t.Fatalf("node %d: the token is not renewable", node)
			case !strings.Contains(fmt.Sprint(a.Policies), rules):
				t.Fatalf("node %d: the token has the policies %v, want %s among them", node, a.Policies, rules)
			case a.Metadata["role"] != "ci":
				t.Fatalf("node %d: the token has the metadata %v, want the role ci", node, a.Metadata)
			case a.Metadata["run"] != "29":
				t.Fatalf("node %d: the token has the metadata %v, want the run 29", node, a.Metadata)
			}

			self := must[*secret](t)(as(at, a.ClientToken).LookupSelf())
			if self.Data["path"] != "auth/"+path+"/login" {
				t.Errorf("node %d: the token's path is %v, want auth/%s/login", node, self.Data["path"], path)
			}
			if self.Data["display_name"] != path+"-acme/app" {
				t.Errorf("node %d: the token's display_name is %v, want %s-acme/app", node, self.Data["display_name"], path)
			}

			ok(t, second(as(at, a.ClientToken).RenewSelf(60)))
			tokens = append(tokens, a.ClientToken)
			issuer.Rotate()
		}

		dev := jwttest.Claims{"sub": "s", "aud": "https://github.com/acme", "repository": "acme/app", "ref": "refs/heads/dev"}
		_, err := login(2, issuer.Token(t, dev))
		refused(t, at(2), err, 400)
		if strings.Contains(err.Error(), "refs/heads") {
			t.Errorf("the caller is told what the role asks for: %v", err)
		}

		for node := 1; node <= 3; node++ { // every node shows the reason to an operator
			why := send(t, request{node: node, method: "POST", path: "/v1/auth/" + path + "/explain",
				body: map[string]any{"role": "ci", "jwt": issuer.Token(t, dev)}}).want(200)
			if !strings.Contains(why.text("data.reason"), `claim "ref"`) {
				t.Errorf("node %d explains: %s", node, why.body)
			}
		}

		ok(t, at(1).RevokePrefix("auth/"+path+"/login"))
		for _, token := range tokens {
			wantRevoked(t, at, token)
		}
	})
}

func second(_ *secret, err error) error { return err }

// TestAnIssuerThatIsAway: while the issuer cannot be reached, tokens that were signed with known keys still work. If no key is
// known, the response is one after which clients retry.
func TestAnIssuerThatIsAway(t *testing.T) {
	t.Parallel()
	for _, away := range []string{"silent", "gone"} {
		t.Run(away, func(t *testing.T) {
			t.Parallel()
			issuer := jwttest.New(t)
			path := platform(t, issuer, nil)
			token := issuer.Token(t, workload)
			login := func(node int) *reply {
				return send(t, request{
					node: node, method: "PUT", path: "/v1/auth/" + path + "/login", token: anonymous, body: map[string]any{"jwt": token},
				})
			}
			login(1).want(200)

			issuer.Silence(true)
			if away == "gone" {
				issuer.Stop()
			}
			asked := issuer.Asked()
			for node := 1; node <= 3; node++ {
				login(node).want(200)
			}
			if n := issuer.Asked() - asked; n > 0 {
				t.Errorf("logins with a known key waited for the issuer %d times", n)
			}

			// Writing the configuration again removes the known keys.
			call(t, "POST", "auth/"+path+"/config",
				map[string]any{"jwks_url": issuer.URL + "/keys", "bound_issuer": issuer.URL, "default_role": "ci",
					"skip_jwks_validation": true}).want(200)
			if r := login(2).want(503); r.header.Get("Retry-After") == "" {
				t.Errorf("%s: without Retry-After", r.body)
			}

			issuer.Silence(false)
			if away == "gone" {
				issuer.Restart(t)
			}
			login(3).want(200)
		})
	}
}

// TestHvacLogsInByJWT runs hvac, the Python client, as packaged by Debian.
func TestHvacLogsInByJWT(t *testing.T) {
	issuer := jwttest.New(t)
	cmd := exec.Command("/usr/bin/python3", "testdata/hvac_jwt.py")
	cmd.Env = append(cluster.Env(), "NODES="+strings.Join(cluster.Nodes, " "), "ISSUER="+issuer.URL, "JWT="+issuer.Token(t, workload),
		"PATH="+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "ok 3") {
		t.Errorf("the script ends with %v, want ok 3:\n%s", err, out)
	}
}

// TestEveryPathOfJWT calls every path of a jwt method with both clients.
func TestEveryPathOfJWT(t *testing.T) {
	issuer := jwttest.New(t)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := "auth/" + platform(t, issuer, nil)
		loginData := map[string]any{"role": "ci", "jwt": issuer.Token(t, workload)}
		runSteps(t, at, []step{{"r", path + "/config", nil},
			{"w", path + "/config", map[string]any{"jwks_url": issuer.URL + "/keys", "bound_issuer": issuer.URL}},
			{"r", path + "/role/ci", nil}, {"l", path + "/role", nil}, {"w", path + "/login", loginData},
			{"w", path + "/explain", loginData}, {"d", path + "/role/ci", nil}})
	})
}

// BenchmarkLoginsByJWT measures logins by 64 concurrent clients through all three nodes. The tokens are signed beforehand.
func BenchmarkLoginsByJWT(b *testing.B) {
	issuer := jwttest.New(b)
	path := platform(b, issuer, nil)
	tokens := make([]string, 256)
	for i := range tokens {
		tokens[i] = issuer.Token(b, workload)
	}

	var turn atomic.Uint64
	b.SetParallelism(max(1, 64/runtime.GOMAXPROCS(0)))
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			n := turn.Add(1)
			login := request{node: int(n%3) + 1, method: "PUT", path: "/v1/auth/" + path + "/login", token: anonymous,
				body: map[string]any{"jwt": tokens[n%256]}}
			if r, err := login.do(); err != nil || r.status != 200 {
				b.Errorf("a login: got %v, %v, want 200", r, err)
				return
			}
		}
	})

	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "logins/s")
}
