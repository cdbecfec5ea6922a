//go:build system

package workloads

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/util/jsonpath"
)

// The statuses of pods, as the API server gives them.
const (
	unscheduled = `{"phase": "Pending",
		"conditions": [{"type": "PodScheduled", "status": "False", "message": "1 node(s) didn't match pod anti-affinity rules"}]}`
	withoutImage = `{"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": "False"}],
		"containerStatuses": [{"name": "leasehold", "started": false, "state": {"waiting": {"reason": "ImagePullBackOff"}}}]}`
	running = `{"phase": "Running",
		"conditions": [{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": %q, "lastTransitionTime": %q}],
		"containerStatuses": [{"name": "leasehold", "started": %t, "state": {"running": {"startedAt": "2026-01-01T12:00:05Z"}}}]}`
)

var (
	loading     = fmt.Sprintf(running, "False", "2026-01-01T12:00:00Z", false)
	neverReady  = fmt.Sprintf(running, "False", "2026-01-01T12:00:00Z", true)
	isReady     = fmt.Sprintf(running, "True", "2026-01-01T12:00:20Z", true)
	onceReady   = fmt.Sprintf(running, "False", "2026-01-01T15:00:00Z", true)
	restarted   = strings.Replace(neverReady, `"started":`, `"restartCount": 1, "started":`, 1)
	threeServed = [3]string{isReady, isReady, isReady}
)

// TestRollOutScriptWithPodsThatAreNotReady: the script always ends, says why if it fails, and deletes no pod that may be needed.
func TestRollOutScriptWithPodsThatAreNotReady(t *testing.T) {
	for name, c := range map[string]struct {
		pods      [3]string
		successor string
		want      string // what is done to the pods
		says      string // empty: the script succeeds
		within    time.Duration
	}{
		"a first try on one machine is replaced at once": {
			[3]string{neverReady, unscheduled, unscheduled}, isReady, "delete 0 delete 1 delete 2", "", time.Minute},
		"pods that still have no machine are explained": {
			[3]string{unscheduled, unscheduled, unscheduled}, unscheduled, "delete 0 delete 1 delete 2", "anti-affinity", 10 * time.Minute},
		"the survivor of a cluster is kept": {
			[3]string{onceReady, unscheduled, unscheduled}, unscheduled, "evict 1", "anti-affinity", 10 * time.Minute},
		"a survivor whose container was restarted is kept": {
			[3]string{restarted, unscheduled, unscheduled}, unscheduled, "evict 1", "anti-affinity", 10 * time.Minute},
		"a single member that serves is kept": {
			[3]string{isReady, unscheduled, unscheduled}, unscheduled, "evict 1", "anti-affinity", 10 * time.Minute},
		"pods that may be a majority are kept": {
			[3]string{neverReady, neverReady, unscheduled}, unscheduled, "evict 2", "anti-affinity", 10 * time.Minute},
		"the budget never allows an eviction": {
			[3]string{isReady, onceReady, onceReady}, isReady, "", "Gave up waiting for the disruption budget", 10 * time.Minute},
		"a bad image costs one pod": {
			threeServed, withoutImage, "evict 0", "leasehold-0: Pending  ImagePullBackOff", 10 * time.Minute},
		"a node that loads gets the time of its probe": {
			threeServed, loading, "evict 0", "Gave up waiting for the new leasehold-0", 32 * time.Minute},
	} {

		t.Run(name, func(t *testing.T) {
			api := &podAPI{pods: c.pods, successor: c.successor}
			out, err := converse(t, root+"/packaging/helm/roll-out.sh leasehold", api.answer)

			if got := strings.Join(api.done, " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if (err == nil) != (c.says == "") {
				t.Errorf("the script ends with %v after\n%s\nwant success: %t", err, out, c.says == "")
			}
			if !strings.Contains(out, c.says) {
				t.Errorf("the script says\n%s\nwant %q", out, c.says)
			}
			if api.waited > c.within {
				t.Errorf("the script ends after %v, want it within %v", api.waited, c.within)
			}
			if c.successor == loading && api.waited < startupLimit(t) {
				t.Errorf("the script ends after %v, want it to wait as long as the startup probe", api.waited)
			}
		})
	}
}

func startupLimit(t *testing.T) time.Duration {
	probe := podOf(t, "").Spec.Containers[0].StartupProbe
	return time.Duration(probe.PeriodSeconds*probe.FailureThreshold) * time.Second
}

// podAPI answers the calls of roll-out.sh in virtual time. A pod that is deleted or evicted is replaced at once.
type podAPI struct {
	pods      [3]string
	successor string
	replaced  [3]bool
	done      []string
	waited    time.Duration
}

var podNumber = regexp.MustCompile(`leasehold-(\d)`)

func (a *podAPI) answer(t *testing.T, line string) (status int, output string) {
	n := 0
	if found := podNumber.FindStringSubmatch(line); found != nil {
		n = int(found[1][0] - '0')
	}
	if a.waited > time.Hour {
		t.Fatal("the script does not end")
	}

	switch has := func(text string) bool { return strings.Contains(line, text) }; {
	case has("sleep "):
		a.wait(t, printed(t, line, `sleep (\d+)`)+"s")
	case has(" wait "):
		if a.pods != threeServed {
			a.wait(t, printed(t, line, `--timeout=(\w+)`))
			return 1, "timed out"
		}
	case has("get statefulset/"):
		return 0, "3"
	case has("get poddisruptionbudget/"):
		return 0, "1"
	case has("get pod/"):
		pod := fmt.Sprintf(`{"metadata": {"uid": "%d-%t"}, "status": %s}`, n, a.replaced[n], a.pods[n])
		return 0, applyJSONPath(t, strings.TrimSuffix(line, " --ignore-not-found"), pod)
	case has(" delete pod/") && has("--wait=false"):
		a.replace("delete", n)
	case has("/eviction"):
		if !a.allowsEviction(n) {
			return 1, "Cannot evict pod as it would violate the pod's disruption budget."
		}
		a.replace("evict", n)
	default:
		t.Fatalf("there is no stand-in for %q", line)
	}
	return 0, ""
}

func (a *podAPI) wait(t *testing.T, text string) {
	duration, err := time.ParseDuration(text)
	must(t, err)
	a.waited += duration
}

func (a *podAPI) allowsEviction(n int) bool {
	pending := strings.Contains(a.pods[n], `"Pending"`)
	return pending || (a.pods[(n+1)%3] == isReady && a.pods[(n+2)%3] == isReady)
}

func (a *podAPI) replace(verb string, n int) {
	a.pods[n], a.replaced[n] = a.successor, true
	a.done = append(a.done, fmt.Sprint(verb, " ", n))
}

func TestInstallingAgainDeletesOnlyClaimsWithoutAVolume(t *testing.T) {
	const claims = `{"items": [
		{"metadata": {"name": "data-leasehold-0"}, "status": {"phase": "Bound"}},
		{"metadata": {"name": "data-leasehold-1"}, "status": {"phase": "Pending"}},
		{"metadata": {"name": "data-leasehold-2"}, "status": {"phase": "Lost"}},
		{"metadata": {"name": "audit-leasehold-2"}, "status": {"phase": "Pending"}}]}`
	var deleted []string
	out, err := converse(t, block(t, manual, "helm -n leasehold uninstall"), func(t *testing.T, line string) (int, string) {
		if strings.Contains(line, " get pvc -l app.kubernetes.io/name=leasehold ") {
			return 0, applyJSONPath(t, line, claims)
		}
		if _, objects, ok := strings.Cut(line, " delete "); ok {
			deleted = append(deleted, objects)
		}
		return 0, ""
	})

	if got, want := strings.Join(deleted, ", "), "pvc data-leasehold-1, pvc audit-leasehold-2"; got != want || err != nil {
		t.Errorf("got %q deleted (%v), want %q\n%s", got, err, want, out)
	}
}

func TestThePrerequisitesComeBeforeTheInstallation(t *testing.T) {
	before, _, _ := strings.Cut(string(read(t, root+"/docs/"+manual)), "helm -n leasehold install")
	for _, value := range []string{"singleMachine", "persistence.storageClass", "rbac.create"} {
		if !strings.Contains(before, value) {
			t.Errorf("docs/%s does not name %s before the installation", manual, value)
		}
	}

	trial := find[appsv1.StatefulSet](t, newRelease(t, block(t, manual, "singleMachine:")).objects(t))
	if affinity := trial.Spec.Template.Spec.Affinity; affinity != nil {
		t.Errorf("the values for a trial give the affinity %v, want none", affinity)
	}
}

// applyJSONPath prints an object as kubectl does for a command line that ends with a template.
func applyJSONPath(t *testing.T, line, object string) string {
	_, template, _ := strings.Cut(line, " -o jsonpath=")
	path := jsonpath.New("").AllowMissingKeys(true)
	must(t, path.Parse(template))

	var decoded any
	must(t, json.Unmarshal([]byte(object), &decoded))
	var out strings.Builder
	must(t, path.Execute(&out, decoded))
	return out.String()
}

// converse runs a script whose calls of kubectl, helm and sleep go to answer, and returns what it has printed.
func converse(t *testing.T, script string, answer func(t *testing.T, line string) (status int, output string)) (string, error) {
	calls, callsEnd, err := os.Pipe()
	must(t, err)
	defer calls.Close()
	resultsEnd, results, err := os.Pipe()
	must(t, err)
	defer results.Close()

	var out strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", standIns+`sleep() { call sleep "$@"; }; export -f sleep; `+script)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &out, &out, []*os.File{callsEnd, resultsEnd}
	must(t, cmd.Start())
	callsEnd.Close()
	resultsEnd.Close()

	for reader := bufio.NewReader(calls); ; {
		call, err := reader.ReadString(0)
		if err != nil {
			break
		}
		line, _, _ := strings.Cut(call, "\n")
		status, output := answer(t, line)
		fmt.Fprintf(results, "%d %s\x00", status, output)
	}
	err = cmd.Wait()
	return out.String(), err
}
