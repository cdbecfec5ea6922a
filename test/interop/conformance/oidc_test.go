//go:build integration

package conformance

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/internal/testonly/porttest"
)

// commandRedirect is the redirect address at which the commands of Vault and OpenBao listen.
const commandRedirect = "http://localhost:8250/oidc/callback"

// staff enables a method for the users of a provider, with the role staff.
func staff(t testing.TB, kind string, provider *jwttest.Provider, role map[string]any) string {
	t.Helper()
	path := authMethod(t, kind, nil)
	config := provider.Config()
	config["default_role"] = "staff"
	call(t, "POST", "auth/"+path+"/config", config).want(204)
	fields := map[string]any{"role_type": "oidc", "user_claim": "email", "allowed_redirect_uris": commandRedirect, "token_ttl": "1h",
		"groups_claim": "groups", "bound_claims": map[string]any{"groups": []string{"ops", "board"}}}
	for name, value := range role {
		fields[name] = value
	}
	call(t, "POST", "auth/"+path+"/role/staff", fields).want(200) // the response has a warning: groups grant no policies
	return path
}

// beginLogin sends the request that "vault login -method=oidc" sends before it opens a browser.
func beginLogin(c sdk, path, role string) (string, error) {
	c.ClearToken()
	made, err := c.Write("auth/"+path+"/oidc/auth_url",
		map[string]any{"role": role, "redirect_uri": commandRedirect, "client_nonce": "0123456789abcdefghij"})
	if err != nil {
		return "", err
	}
	address, _ := made.Data["auth_url"].(string)
	return address, nil
}

// endLogin sends the request that the command sends after the browser has returned.
func endLogin(c sdk, path string, back *url.URL) (*secret, error) {
	c.ClearToken()
	came := back.Query()
	return c.ReadWithData("auth/"+path+"/oidc/callback", map[string][]string{"state": {came.Get("state")}, "code": {came.Get("code")},
		"id_token": {came.Get("id_token")}, "client_nonce": {"0123456789abcdefghij"}})
}

// TestPeopleLogInByTheirBrowser logs in as the commands of Vault and OpenBao do, each call through another node.
func TestPeopleLogInByTheirBrowser(t *testing.T) {
	provider := jwttest.NewProvider(t)
	rules := policy(t, `path "auth/token/create" { capabilities = ["update"] }`)

	withEach(t, func(t *testing.T, at func(int) sdk) {
		for _, kind := range []string{"oidc", "jwt"} {
			path := staff(t, kind, provider, map[string]any{"token_policies": rules})
			for node := 1; node <= 3; node++ {
				back := provider.Browse(t, must[string](t)(beginLogin(at(node), path, "")))
				if got, _, _ := strings.Cut(back.String(), "?"); got != commandRedirect {
					t.Fatalf("the browser is sent to %s", back)
				}

				made := must[*secret](t)(endLogin(at(node%3+1), path, back))
				a := made.Auth
				switch {
				case a == nil:
					t.Fatalf("%s, node %d: the login gives no token", kind, node)
				case a.LeaseDuration != 3600:
					t.Fatalf("%s, node %d: the token lasts %d s, want 3600", kind, node, a.LeaseDuration)
				case !a.Renewable:
					t.Fatalf("%s, node %d: the token is not renewable", kind, node)
				case !strings.Contains(fmt.Sprint(a.Policies), rules):
					t.Fatalf("%s, node %d: the token has the policies %v, want %s among them", kind, node, a.Policies, rules)
				case a.Metadata["role"] != "staff":
					t.Fatalf("%s, node %d: the token has the metadata %v, want the role staff", kind, node, a.Metadata)
				}

				self := must[*secret](t)(as(at, a.ClientToken).LookupSelf())
				if self.Data["path"] != "auth/"+path+"/oidc/callback" {
					t.Errorf("node %d: the token's path is %v, want auth/%s/oidc/callback", node, self.Data["path"], path)
				}
				if self.Data["display_name"] != path+"-ann@example.com" {
					t.Errorf("node %d: the token's display_name is %v, want %s-ann@example.com", node, self.Data["display_name"], path)
				}

				ok(t, second(as(at, a.ClientToken).RenewSelf(60)))
				_, err := endLogin(at(node), path, back)
				refused(t, at(node), err, 400)
			}

			if address, err := beginLogin(at(0), path, "nobody"); err != nil || address != "" {
				t.Errorf("without a role the address is %q, %v: want none, as in Vault", address, err)
			}
			ok(t, at(1).RevokePrefix("auth/"+path+"/oidc/callback"))
		}
	})
}

// TestALeaderDiesWhileSomebodyLogsIn: the leader is killed while a user is at the identity provider. The login still succeeds.
func TestALeaderDiesWhileSomebodyLogsIn(t *testing.T) {
	provider := jwttest.NewProvider(t)
	path := staff(t, "oidc", provider, nil)
	at := func(node int) sdk { return clients[0].open(t, node) }
	lead := leader(t)

	var backs []*url.URL
	for node := 1; node <= 3; node++ {
		backs = append(backs, provider.Browse(t, must[string](t)(beginLogin(at(node), path, "staff"))))
	}

	script(t, "kill", strconv.Itoa(lead))
	defer func() {
		script(t, "start", strconv.Itoa(lead))
		waitAll(t)
	}()
	awaitWrite(t, lead%3+1)

	for i, back := range backs {
		other := (lead+i%2)%3 + 1 // one of the two remaining nodes
		if made := must[*secret](t)(endLogin(at(other), path, back)); made.Auth == nil {
			t.Errorf("the login that began at node %d earns nothing", i+1)
		}
	}
}

// TestEveryPathOfOIDC calls the paths and parameters that only a method of type oidc has, with both clients.
func TestEveryPathOfOIDC(t *testing.T) {
	provider := jwttest.NewProvider(t)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := "auth/" + staff(t, "oidc", provider, nil)
		runSteps(t, at, []step{{"r", path + "/config", nil}, {"r", path + "/role/staff", nil},
			{"w", path + "/explain", map[string]any{"role": "staff", "redirect_uri": commandRedirect}},
			{"l", path + "/role", nil}, {"d", path + "/role/staff", nil}})
		// Such a method can have roles for workloads too.
		runSteps(t, at, []step{
			{"w", path + "/role/ci", map[string]any{"role_type": "jwt", "user_claim": "repository", "bound_audiences": workload["aud"],
				"bound_claims": map[string]any{"repository": "acme/app"}}},
			{"w", path + "/login", map[string]any{"role": "ci", "jwt": provider.Token(t, workload)}}})
	})
}

// TestCommandLogsInByTheBrowser: the command opens a browser, here a headless one, and waits for the login.
func TestCommandLogsInByTheBrowser(t *testing.T) {
	provider := jwttest.NewProvider(t)
	path := staff(t, "oidc", provider, nil)
	_, port, _ := net.SplitHostPort(porttest.FreeAddr(t))

	login := func(args ...string) string {
		cmd := exec.Command(cluster.Bin, append([]string{"login", "-no-store", "-method=oidc", "-path=" + path}, args...)...)
		cmd.Env = append(cluster.Env(), "BROWSER=curl --silent --location --output /dev/null", "PATH="+os.Getenv("PATH"),
			"HOME="+t.TempDir())
		out, err := cmd.CombinedOutput()
		return fmt.Sprintf("%s%v", out, err)
	}

	for what, c := range map[string]struct {
		args []string
		want string
	}{
		"a login": {[]string{"-port=" + port}, "token_meta_role"},
		"parameters as in Vault": {[]string{"port=" + port, "listenaddress=127.0.0.1", "callbackhost=localhost", "role=staff"},
			"token_meta_role"},
		"another role":             {[]string{"-port=" + port, "role=board"}, "it does not allow this redirect address"},
		"why that is":              {[]string{"-port=" + port, "role=board", "-explain"}, `role "board" could not be found`},
		"what is told of a person": {[]string{"-port=" + port, "-explain"}, "ann@example.com"},
		"a host that is not there": {[]string{"-port=" + port, "-callback-host=127.0.0.1"}, "it does not allow this redirect address"},
		"a flag of another method": {[]string{"-method=userpass", "-port=" + port}, "it is for oidc"},
	} {
		if out := login(c.args...); !strings.Contains(out, c.want) {
			t.Errorf("%s: got %s, want %q in it", what, out, c.want)
		}
	}

	provider.Change(func(w *jwttest.World) { w.Refusal = "access_denied" })
	out := login("-port=" + port)
	if !strings.Contains(out, "access_denied") {
		t.Errorf("a refusal of the provider: got %s, want access_denied in it", out)
	}
	if !strings.Contains(out, "exit status") {
		t.Errorf("a refusal of the provider: got %s, want the command to fail", out)
	}
}
