package kubernetes_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/kubernetes"
	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// tenantRig is a mount in a namespace, at nodes that run in the cluster of its API server.
type tenantRig struct {
	*backendtest.TenantMount
	server *kubetest.Server
	pod    string
}

func newTenantRig(t *testing.T) *tenantRig {
	r := &tenantRig{server: kubetest.New(t), pod: t.TempDir()}
	r.TenantMount = backendtest.NewTenantMount(t, kubernetes.New(kubernetes.Options{Dialer: dialtest.New(t), AccountDir: r.pod}))
	r.writePodFile("ca.crt", r.server.CA())
	r.TenantMay("role/shop", params{"bound_service_account_names": "*", "bound_service_account_namespaces": "shop"})
	return r
}

func (r *tenantRig) writePodFile(name, text string) {
	if err := os.WriteFile(filepath.Join(r.pod, name), []byte(text), 0o600); err != nil {
		r.Fatal(err)
	}
}

// wantReviewer checks that a login works if the API server accepts only this reviewer: "pod" or "caller".
func (r *tenantRig) wantReviewer(reviewer string) {
	r.Helper()
	token := r.server.Pod("shop", "web", "https://kubernetes.default.svc")
	r.server.Reviewers = []string{map[string]string{"pod": "of-the-pod", "caller": token}[reviewer]}
	if _, err := r.Login(r.Context(), params{"role": "shop", "jwt": token}); err != nil {
		r.Errorf("with the %s's token as the reviewer: %v", reviewer, err)
	}
}

func TestT33_ATenantsConfigWorksWithoutThePodsToken(t *testing.T) {
	r := newTenantRig(t)
	r.writePodFile("token", "of-the-pod")
	config := params{"kubernetes_host": r.server.URL, "disable_local_ca_jwt": false}

	for range 2 {
		if advice := r.TenantMay("config", config); !strings.Contains(advice, "system:auth-delegator") {
			t.Errorf("the tenant is told %q", advice)
		}
		r.wantReviewer("caller")
	}
	if shown := r.Must(backend.Read, "config", nil).Data["disable_local_ca_jwt"]; shown != false {
		t.Errorf("a read shows disable_local_ca_jwt=%v, which was not written", shown)
	}

	r.TenantMay("config", params{"kubernetes_host": r.server.URL, "token_reviewer_jwt": "own"})
	r.TenantMay("config", config)
	r.wantReviewer("caller")
	r.WantUses()
}

func TestT33_ThePodsTokenStaysWithItsHost(t *testing.T) {
	r := newTenantRig(t)
	r.writePodFile("token", "of-the-pod")
	r.RootWrites("config", params{"kubernetes_host": r.server.URL})
	r.WantUses("config: the token of the nodes' service account with " + r.server.URL)

	r.TenantMay("config", params{"kubernetes_host": r.server.URL + "/", "kubernetes_ca_cert": r.server.CA()})
	r.TenantMayNot("config", params{"kubernetes_host": "https://example.com"})
	r.wantReviewer("pod")

	r.TenantMay("config", params{"kubernetes_host": "https://example.com", "disable_local_ca_jwt": true})
	r.TenantMay("config", params{"kubernetes_host": r.server.URL})
	r.wantReviewer("caller")
}

// Outside a pod there is nothing to refuse, but the nodes may move into pods.
func TestT33_ATenantsHostGetsNoLaterPodToken(t *testing.T) {
	r := newTenantRig(t)
	r.RootWrites("config", params{"kubernetes_host": "https://example.com"})
	r.WantUses()
	r.TenantMay("config", params{"kubernetes_host": r.server.URL})

	r.writePodFile("token", "of-the-pod")
	r.wantReviewer("caller")
}

func TestT33_ARewriteByTheRootNamespaceDoesNotGrantThePodsToken(t *testing.T) {
	for field, value := range map[string]any{"issuer": "", "token_reviewer_jwt": "own", "disable_local_ca_jwt": true} {
		r := newTenantRig(t)
		r.writePodFile("token", "of-the-pod")
		r.TenantMay("config", params{"kubernetes_host": r.server.URL, field: value})

		r.RootWrites("config", params{"kubernetes_host": r.server.URL, "disable_local_ca_jwt": false})
		r.wantReviewer("caller")

		r.TenantMay("config", params{"kubernetes_host": "https://example.com"})
		r.RootWrites("config", params{"kubernetes_host": r.server.URL})
		r.wantReviewer("caller")
	}
}
