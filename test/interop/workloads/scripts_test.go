//go:build system

package workloads

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// recordingKubectl prints what is deleted and evicted. The pods that match STARTED have started, and evictions fail with REFUSAL.
const recordingKubectl = `
kubectl() {
  case $* in
    *"get statefulset"*) echo 3 ;;
    *"get pod"*) [[ $4 == *$STARTED ]] && echo true || echo false ;;
    *" delete "*) echo "delete ${4##*-}" >&3 ;;
    *eviction*) echo "evict $(grep -o 'leasehold-.' | cut -d- -f2)" >&3; echo "$REFUSAL"; [[ -z $REFUSAL ]] ;;
  esac
}
export -f kubectl
"$0" leasehold 3>&1 >/dev/null
`

func TestRollOutScript(t *testing.T) {
	for name, c := range map[string]struct{ started, refusal, want string }{
		"running pods are only evicted":        {"[012]", "", "evict 0 evict 1 evict 2"},
		"pods that cannot start go first":      {"0", "", "delete 1 delete 2 evict 0"},
		"a missing permission is not repeated": {"[012]", "Forbidden", "evict 0"},
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", recordingKubectl, root+"/packaging/helm/roll-out.sh")
		cmd.Env = append(os.Environ(), "STARTED="+c.started, "REFUSAL="+c.refusal)
		out, err := cmd.Output()
		if got := strings.Join(strings.Fields(string(out)), " "); got != c.want || (err != nil) != (c.refusal != "") {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, c.want)
		}
	}
}

func TestNewKeysNeverReplaceTheSecret(t *testing.T) {
	o := newOperator(t, &cluster{secrets: map[string]map[string][]byte{}})
	o.follow(t, "leasehold cluster create")
	o.shell(t, "leasehold cluster renew -dir=keys; rm keys/secret/seal.key")
	o.follow(t, updateSecret)
	want := read(t, o.home+"/keys/secret/leasehold-0-key.pem")

	must(t, os.RemoveAll(o.home+"/keys"))
	o.shell(t, "! "+block(t, manual, "leasehold cluster create"))
	printed(t, o.shell(t, "! "+block(t, manual, updateSecret)), "(no key in common)")
	if !bytes.Equal(o.secrets["leasehold-keys"]["leasehold-0-key.pem"], want) {
		t.Error("the secret does not have the renewed key of the first directory")
	}
}
