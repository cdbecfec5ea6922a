//go:build system

package workloads

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// recordingKubectl prints what is deleted and evicted, and replaces that pod at once. CASE runs before each call, about the pod $n.
const recordingKubectl = `
sleep() { ((++round < 50)) || exit 1; }
kubectl() {
  local n="" started=true successor=true allowed=1 refusal="" budget="disruption budget"
  [[ ! $* =~ leasehold-([0-9]) ]] || n=${BASH_REMATCH[1]}
  eval "$CASE"
  case $* in
    *"get statefulset"*) echo 3 ;;
    *"get poddisruptionbudget"*) echo $allowed ;;
    *"get pod/"*) [[ -e $n ]] && echo new $successor || echo old $started ;;
    *" delete "*) echo "delete $n" >&3; : >$n ;;
    *eviction*) read -r; echo "$refusal"; [[ -z $refusal ]] && echo "evict $n" >&3 && : >$n ;;
  esac
}
export -f kubectl sleep
script=$(realpath "$0")
cd "$1" && round=0 "$script" leasehold 3>&1 >/dev/null || echo failed
`

// Helm continues after an object is refused. So where a policy forbids a budget of 0, it fails, but has stopped the two pods.
func TestScalingDownRemovesTheMembersOfStoppedPods(t *testing.T) {
	const standIns = `helm() { false; }; kubectl() { $STOPPED; }; leasehold() { echo "${@: -1}"; }; `
	for stopped, want := range map[string]string{"true": "leasehold-4\nleasehold-3\n", "false": ""} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", standIns+block(t, manual, strings.TrimSpace(helmUpgrade)+` \`))
		cmd.Env = []string{"STOPPED=" + stopped}
		if got, _ := cmd.Output(); string(got) != want {
			t.Errorf("the pods have stopped: %s; got %q removed, want %q", stopped, got, want)
		}
	}
}

func TestRollOutScript(t *testing.T) {
	const all = "evict 0 evict 1 evict 2"
	for name, c := range map[string]struct{ behavior, want string }{
		"running pods are only evicted":         {`((round > 20)) || refusal=$budget`, all},
		"pods that cannot start go first":       {`[[ $n == 0 ]] || started=false; [[ -e 2 ]] || refusal=$budget`, "delete 1 delete 2 evict 0"},
		"an unready pod is reached":             {`[[ $n == 2 || -e 2 ]] || refusal=$budget`, "evict 2 evict 0 evict 1"},
		"a kubelet restarts":                    {`((round > 2)) || started=false refusal=$budget`, all},
		"a restarting pod outlasts a bad image": {`successor=false; [[ ! -e 0 ]] || started=false refusal=$budget`, "evict 0 failed"},
		"there is no budget":                    {`allowed=""`, "failed"},
		"a pod is missing":                      {`[[ $n != 1 ]] || return 0`, "evict 0 evict 2"},
		"the API fails for a while":             {`((round > 1)) || return 1; ((round > 3)) || refusal=InternalError`, all},
		"a missing permission is not repeated":  {`((round > 0)) || refusal=Forbidden`, "failed"},
	} {

		cmd := exec.CommandContext(t.Context(), "bash", "-c", recordingKubectl, root+"/packaging/helm/roll-out.sh", t.TempDir())
		cmd.Env = append(os.Environ(), "CASE="+c.behavior)
		out, err := cmd.Output()
		if got := strings.Join(strings.Fields(string(out)), " "); got != c.want || err != nil {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, c.want)
		}
	}
}
