//go:build integration

package conformance

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
)

// TestPodsLogIn logs in through each node with both clients, and calls every path of the method.
func TestPodsLogIn(t *testing.T) {
	server := kubetest.New(t)
	server.Reviewers = []string{"reviewer"}
	withEach(t, func(t *testing.T, at func(int) sdk) {
		path := "auth/" + authMethod(t, "kubernetes", nil)
		runSteps(t, at, []step{
			{"w", path + "/config",
				map[string]any{"kubernetes_host": server.URL, "kubernetes_ca_cert": server.CA(), "token_reviewer_jwt": "reviewer"}},
			{"r", path + "/config", nil},
			{"w", path + "/role/shop", map[string]any{"bound_service_account_names": "web-*", "bound_service_account_namespaces": "shop",
				"audience": "leasehold", "token_ttl": "10m"}},
			{"r", path + "/role/shop", nil}, {"l", path + "/role", nil}})

		for node := 1; node <= 3; node++ {
			token := server.Pod("shop", "web-1", "leasehold")
			login := loginData{path + "/login", map[string]any{"role": "shop", "jwt": token}}
			made := must[*secret](t)(login.by(at(node)))
			switch {
			case made.Auth == nil:
				t.Fatalf("node %d: the login gives no token", node)
			case made.Auth.LeaseDuration != 600:
				t.Fatalf("node %d: the token lasts %d s, want 600", node, made.Auth.LeaseDuration)
			case made.Auth.Metadata["service_account_name"] != "web-1":
				t.Fatalf("node %d: the token has the metadata %v, want the service account web-1", node, made.Auth.Metadata)
			}

			server.Remove(token)
			c := at(node)
			_, err := login.by(c)
			refused(t, c, err, 403)
			if strings.Contains(err.Error(), "invalidated") {
				t.Errorf("the caller is told what the API server says: %v", err)
			}
		}

		runSteps(t, at, []step{{"d", path + "/role/shop", nil}})
	})
}
