package releases

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/health"
)

// shippedChecks returns the paths that a file below packaging has a balancer or a kubelet ask for.
func shippedChecks(t *testing.T, file, route string) (paths []string) {
	text, err := os.ReadFile("../../packaging/" + file)
	check(t, err)
	for _, match := range regexp.MustCompile(`/v1/(`+route+`[\w?=&]*)`).FindAllSubmatch(text, -1) {
		paths = append(paths, string(match[1]))
	}
	if len(paths) == 0 {
		t.Fatalf("packaging/%s does not ask for %s", file, route)
	}
	return paths
}

// The first node that starts with older data waits for a majority. It must get no calls, and must not be restarted for that.
func TestWhatSupervisorsSeeBelowTheFloor(t *testing.T) {
	const pods = "kubernetes/statefulset.yaml"
	liveness := shippedChecks(t, pods, "sys/seal-status")
	var readiness []string
	for _, file := range []string{pods, "haproxy.cfg", "nginx.conf", "Caddyfile"} {
		readiness = append(readiness, shippedChecks(t, file, `sys/health\?`)...)
	}

	r := load(t, dirOf(feature.Floor-1))
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, &r.recording)
		s.startServices()
		r.unpack(t, nodeIDs...)
		wantStatus := func(paths []string, want int) {
			t.Helper()
			for _, path := range paths {
				if got := s.send(0, call{Method: "GET", Path: path}); got.Status != want {
					t.Errorf("%s: got %v, want status %d", path, got, want)
				}
			}
		}

		first := s.start(nodeIDs[0])
		time.Sleep(time.Minute)
		wantStatus(readiness, http.StatusServiceUnavailable)
		wantStatus(liveness, http.StatusOK)

		// systemd shows this status, and counts a node that is not sealed as started.
		status, ready := first.Status()
		if ready || first.Sealed() || !strings.Contains(status, health.UpgradeUnfinished.Summary()) {
			t.Errorf("got %q, ready: %t, sealed: %t, want what to do about the upgrade", status, ready, first.Sealed())
		}

		s.start(nodeIDs[1])
		s.awaitLevel(r.RootToken, feature.Floor)
		wantStatus(readiness, http.StatusOK)
		if status, ready := first.Status(); !ready {
			t.Errorf("with a majority: got %q, want a node that is ready", status)
		}
	})
}
