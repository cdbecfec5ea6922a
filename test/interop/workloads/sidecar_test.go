//go:build system

package workloads

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
)

// TestPodWithASidecar runs the commands of examples/sidecar.yaml in the order of a kubelet, with psql as the service. A sidecar that is
// killed leaves its file to the next, and one that is stopped leaves nothing.
func TestPodWithASidecar(t *testing.T) {
	w, api := newWorld(t, "shop"), kubetest.New(t)
	api.Reviewers = []string{"reviewer"}
	w.write(t, "ca.pem", api.CA())
	w.write(t, "token", api.Pod("shop", "shop", "leasehold"))
	w.shell(t, w.dir, strings.Replace(block(t, "use/pods.md", "leasehold auth enable kubernetes"), "https://kubernetes.default.svc",
		api.URL+" kubernetes_ca_cert=@ca.pem token_reviewer_jwt=reviewer", 1))

	objects := decode(t, "sidecar.yaml", read(t, manifests+"/examples/sidecar.yaml"))
	pod := find[appsv1.Deployment](t, objects).Spec.Template.Spec
	sidecar := pod.InitContainers[0]
	if policy := sidecar.RestartPolicy; policy == nil || *policy != corev1.ContainerRestartPolicyAlways {
		t.Errorf("the sidecar has the restart policy %v, want Always", policy)
	}

	here := strings.NewReplacer("/var/run/secrets/leasehold/", "", "/run/shop/", "", "/etc/shop/", "", "postgresql/creds", "database/creds",
		"db.example.com", w.host+"\nport="+w.port, "dbname=app", "dbname="+w.db.Database, "verify-full", "disable")
	w.write(t, "pg_service.template", here.Replace(find[corev1.ConfigMap](t, objects).Data["pg_service.template"]))
	start := here.Replace("env -u VAULT_TOKEN " + strings.Join(sidecar.Command, " "))
	probe := here.Replace(strings.Join(sidecar.StartupProbe.Exec.Command, " "))

	users := strings.Fields(w.shell(t, w.dir, `export PGSERVICEFILE=pg_service.conf
whoami() { psql service=app -tAc 'SELECT current_user'; }
await() { for _ in {1..900}; do "$@" && return; sleep 0.1; done; cat log; return 1; }

`+start+` &>log & sidecar=$!
probe() { `+probe+` &>/dev/null; }
await probe
first=$(whoami)
{ kill -KILL $sidecar; wait $sidecar; } 2>/dev/null || true
whoami

`+start+` &>log & sidecar=$!
replaced() { test "$(whoami)" != "$first"; }
await replaced
whoami

kill $sidecar
wait $sidecar
test ! -e pg_service.conf
leasehold lease revoke -sync -search -auth=kubernetes/shop >/dev/null`))

	if len(users) != 2 || users[0] == users[1] {
		t.Errorf("got the users %q, want that of the killed sidecar, and another", users)
	}
	w.gone(t)
}
