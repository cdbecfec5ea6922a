//go:build integration

package workloads

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

// TestTheAgentsProgramFollowsItsLogin runs the command and the liveness probe of examples/agent.yaml. The program reads its login
// only once, so the probe must fail when the agent has replaced it, and pass again after the restart.
func TestTheAgentsProgramFollowsItsLogin(t *testing.T) {
	pod := find[appsv1.Deployment](t, decode(t, "agent.yaml", read(t, manifests+"/examples/agent.yaml"))).Spec.Template.Spec
	program, leased, started := pod.Containers[0], t.TempDir(), t.TempDir()
	here := strings.NewReplacer("/leased/", leased+"/", "/started/", started+"/", "/app/server", "printenv PGUSER")
	run := func(command []string) (string, error) {
		out, err := exec.Command(command[0], command[1], here.Replace(command[2])).CombinedOutput()
		return strings.TrimSpace(string(out)), err
	}

	for i, user := range []string{"first", "second"} {
		if err := os.WriteFile(filepath.Join(leased, "database.env"), []byte("PGUSER="+user+"\nPGPASSWORD=x\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := run(program.LivenessProbe.Exec.Command); i > 0 && err == nil {
			t.Error("the probe passes although the program has the previous login")
		}

		if got, err := run(program.Command); got != user || err != nil {
			t.Errorf("the program runs as %q (%v), want %s", got, err, user)
		}
		if out, err := run(program.LivenessProbe.Exec.Command); err != nil {
			t.Errorf("the probe fails with the current login: %v %s", err, out)
		}
	}
}
