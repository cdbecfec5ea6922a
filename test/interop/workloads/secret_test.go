//go:build system

package workloads

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

func withSmallSecret(t *testing.T) *operator {
	o := newOperator(t, &cluster{secrets: map[string]map[string][]byte{keysSecret: {"seal.key": []byte("s\n"), "gossip.key": []byte("g\n")}}})
	o.shell(t, "for d in a b c; do mkdir $d; echo s >$d/seal.key; echo g >$d/gossip.key; done")
	return o
}

func TestSecretKeepsWhatPodsNeed(t *testing.T) {
	set := find[appsv1.StatefulSet](t, newRelease(t).objects(t))
	for change, want := range map[string]string{
		"echo old >a/seal.key": "pods use seal.key",
		"rm a/seal.key":        "pods use seal.key",
		": >a/seal.key":        "is empty",
		updateSecret + " leasehold a; rm a/gossip.key": "without gossip.key",
	} {
		o := withSmallSecret(t)
		o.set = set
		printed(t, o.shell(t, change+"; ! "+updateSecret+" leasehold a"), "("+want+")")
	}
}

func TestSecretKeepsTheSealKeyUntilTheRollout(t *testing.T) {
	o := withSmallSecret(t)
	o.pods = map[string]*pod{"leasehold-1": {spec: find[appsv1.StatefulSet](t, newRelease(t).objects(t)).Spec.Template.Spec}}
	o.set = find[appsv1.StatefulSet](t, newRelease(t, block(t, manual, "settings:\n  seal:")).objects(t))
	printed(t, o.shell(t, "rm a/seal.key; ! "+updateSecret+" leasehold a"), "(pods use seal.key)")
	o.pods = nil
	o.shell(t, updateSecret+" leasehold a")
}

func TestADeletedSecretIsCreatedAgain(t *testing.T) {
	o := withSmallSecret(t)
	o.shell(t, updateSecret+" leasehold a")
	want := o.secretVersion()
	delete(o.secrets, keysSecret)
	o.shell(t, printed(t, o.shell(t, "! "+updateSecret+" leasehold a"), `  (kubectl .*)`))
	if o.secretVersion() != want {
		t.Errorf("got %q, want the earlier files", o.secrets[keysSecret])
	}
	o.shell(t, "echo h >a/gossip.key; "+updateSecret+" leasehold a")
}

// Three operators change their own copies, others add files with kubectl, and calls are lost.
func TestSecretSurvivesRandomUpdates(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { updateAtRandom(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func updateAtRandom(t *testing.T, random *rand.Rand) {
	o := withSmallSecret(t)
	ever := map[string]string{"s\n": "seal.key", "g\n": "gossip.key"} // the names of all contents that the secret has had
	seen := map[string]string{"a": o.secretVersion(), "b": o.secretVersion(), "c": o.secretVersion()}
	addByKubectl := func() {
		name := fmt.Sprint("token-", random.Uint32())
		o.secrets[keysSecret][name], ever[name] = []byte(name), name
	}

	var dir string
	o.aroundPatch = func(patch func() int) int {
		fault := random.IntN(6)
		switch fault {
		case 0: // the request is lost
			return 1
		case 1:
			addByKubectl()
		}

		before := o.secretVersion()
		if patch() != 0 {
			return 1
		}
		if before != seen[dir] && before != o.secretVersion() {
			t.Fatalf("%s replaced a version that it never had", dir)
		}

		seen[dir] = o.secretVersion()
		for name, value := range o.secrets[keysSecret] {
			ever[string(value)] = name
		}
		if fault == 2 { // the response is lost
			return 1
		}
		return 0
	}

	for step := range 20 {
		if step%3 == 0 {
			dir = string("abc"[random.IntN(3)])
		}
		if random.IntN(8) == 0 {
			addByKubectl()
		}

		changes := []string{"echo s$n >>$d/seal.key", "echo s$n >$d/seal.key", "rm -f $d/seal.key $d/token-*", "echo g$n >$d/gossip.key"}
		change := changes[random.IntN(len(changes))]
		out := o.shell(t, fmt.Sprintf("d=%s n=%d; %s; %s leasehold $d/ || true", dir, step, change, updateSecret))
		if strings.Contains(out, "not changed") {
			if seen[dir] == o.secretVersion() {
				t.Fatalf("step %d: a current directory was refused: %s", step, out)
			}
			o.shell(t, printed(t, out, `  (mv .*)`))
			seen[dir] = o.secretVersion()
		}

		for value, name := range ever {
			if !o.hasCopy(t, name, []byte(value)) {
				t.Fatalf("step %d: %q of %s is lost: %s", step, value, name, out)
			}
		}
	}

	if o.annotations == nil {
		t.Error("no update succeeded")
	}
}

// hasCopy does not count the operators' directories, which they overwrite.
func (o *operator) hasCopy(t *testing.T, name string, value []byte) bool {
	files, err := filepath.Glob(o.home + "/*.history/*/" + name)
	must(t, err)
	for _, file := range files {
		if bytes.Equal(read(t, file), value) {
			return true
		}
	}
	return bytes.Equal(o.secrets[keysSecret][name], value)
}

func TestNewKeysNeverReplaceTheSecret(t *testing.T) {
	o := newOperator(t, &cluster{secrets: map[string]map[string][]byte{}})
	o.follow(t, "leasehold cluster create")
	o.shell(t, "leasehold cluster renew -dir=keys; rm keys/secret/seal.key")
	o.follow(t, updateSecret)
	o.shell(t, "leasehold cluster renew -dir=keys") // beside what the script has left
	o.follow(t, updateSecret)
	want := read(t, o.home+"/keys/secret/leasehold-0-key.pem")

	must(t, os.RemoveAll(o.home+"/keys"))
	o.shell(t, "! "+block(t, manual, "leasehold cluster create"))
	printed(t, o.shell(t, "! "+block(t, manual, updateSecret)), "(another cluster's)")
	if !bytes.Equal(o.secrets["leasehold-keys"]["leasehold-0-key.pem"], want) {
		t.Error("the secret does not have the renewed key of the first directory")
	}
}
