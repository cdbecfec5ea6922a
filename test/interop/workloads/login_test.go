//go:build system

package workloads

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
)

// TestPodWithADatabaseLogin follows docs/use/pods.md until a program has its own login. The commands of the page let pods
// log in, and the command of examples/run.yaml runs psql instead of the program. When psql exits, its login is gone.
func TestPodWithADatabaseLogin(t *testing.T) {
	w, api := newWorld(t, "shop"), kubetest.New(t)
	api.Reviewers = []string{"reviewer"}
	w.write(t, "ca.pem", api.CA())
	w.write(t, "token", api.Pod("shop", "shop", "leasehold"))
	const host = "kubernetes_host=https://kubernetes.default.svc"
	page := block(t, "use/pods.md", "leasehold auth enable kubernetes")
	if strings.Count(page, host) != 1 {
		t.Fatalf("the page does not configure %s", host)
	}
	w.shell(t, w.dir, strings.Replace(page, host, "kubernetes_host="+api.URL+" kubernetes_ca_cert=@ca.pem token_reviewer_jwt=reviewer", 1))

	pod := find[appsv1.Deployment](t, decode(t, "run.yaml", read(t, manifests+"/examples/run.yaml"))).
		Spec.Template.Spec.Containers[0].Command
	asked := slices.Clone(pod[:slices.Index(pod, "--")+1])
	for i, arg := range asked {
		asked[i] = strings.Replace(arg, "@/var/run/secrets/leasehold/token", "@token", 1)
	}
	out := w.shell(t, w.dir, `unset VAULT_TOKEN; exec "$@"`,
		append(asked, "psql", "-h", w.host, "-p", w.port, "-tAc", "SELECT 'I am ' || current_user", w.db.Database)...)
	if !strings.Contains(out, "I am v-") {
		t.Fatalf("the program did not log in:\n%s", out)
	}
	w.gone(t)

	// Vault's clients name the lease in the body instead of the path.
	w.shell(t, w.dir, `VAULT_TOKEN=$(leasehold login -token-only -method=kubernetes role=shop jwt=@token)
leasehold write sys/leases/revoke lease_id="$(leasehold read -field=lease_id database/creds/shop)"`)
	w.gone(t)
}
