//go:build system || faults

package workloads

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"helm.sh/helm/v4/pkg/strvals"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// standIns send the calls of kubectl, helm and cmctl to the test, and read their results. The real kubectl makes secrets.
const standIns = `
call() {
  local input="" status output
  [[ $* != *"-f -" && $* != */dev/stdin && $* != *"exec -i"* ]] || input=$(cat)
  printf '%s\n%s\0' "$*" "$input" >&3
  read -r -d '' status output <&4
  echo "$output"
  return $status
}
helm() { call helm "$@"; }
cmctl() { call cmctl "$@"; }
kubectl() {
  case $* in
    *--dry-run=client*) command kubectl "$@" ;;
    *"create secret"*) command kubectl "$@" --dry-run=client -o yaml | call kubectl create -f - ;;
    *) call kubectl "$@" ;;
  esac
}
export -f call kubectl
`

// operator types the commands of the manual.
type operator struct {
	*cluster
	home   string
	values []string // together they are values.yaml
	token  string   // the root token; empty before there is one
	hash   string   // the hash of the seal key
	leases []string // all that clients were given

	caFile    string // in home, with the CAs that clients trust
	publicCAs []byte // what Prometheus trusts unless it is given a CA

	annotations map[string]string          // the annotations of the secret with the keys
	aroundPatch func(patch func() int) int // adds faults to a change of that secret
}

func newOperator(t *testing.T, c *cluster) *operator {
	o := &operator{cluster: c, home: t.TempDir(), caFile: "keys/ca.pem", aroundPatch: func(patch func() int) int { return patch() }}
	packaging, err := filepath.Abs(root + "/packaging")
	must(t, err)
	must(t, os.Symlink(packaging, o.home+"/packaging"))
	return o
}

// follow runs the manual's block that begins with the given text.
func (o *operator) follow(t *testing.T, begin string) string {
	t.Helper()
	return o.shell(t, block(t, manual, begin))
}

func (o *operator) shell(t *testing.T, script string) string {
	t.Helper()
	bin, err := filepath.Abs(root + "/bin")
	must(t, err)
	calls, callsEnd, err := os.Pipe()
	must(t, err)
	defer calls.Close()
	resultsEnd, results, err := os.Pipe()
	must(t, err)
	defer results.Close()

	var out strings.Builder
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", standIns+script)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = o.home, &out, &out, []*os.File{callsEnd, resultsEnd}
	cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + o.home, "AWS_EC2_METADATA_DISABLED=true"}
	if p := o.pod("leasehold-0"); p != nil { // as through "kubectl port-forward"
		cmd.Env = append(cmd.Env, "VAULT_ADDR=https://"+p.address(), "VAULT_TLS_SERVER_NAME=localhost", "VAULT_CACERT=keys/ca.pem",
			"VAULT_TOKEN="+o.token, "HASH="+o.hash)
	}
	must(t, cmd.Start())
	callsEnd.Close()
	resultsEnd.Close()
	for reader, progress := bufio.NewReader(calls), time.Now(); ; {
		call, err := reader.ReadString(0)
		if err != nil {
			break
		}
		line, input, _ := strings.Cut(strings.TrimSuffix(call, "\x00"), "\n")
		status, output := o.answer(t, strings.Replace(line, " -n leasehold", "", 1), []byte(input))
		if status == 0 && !strings.Contains(line, " get ") {
			progress = time.Now()
		} else if time.Since(progress) > readyLimit {
			t.Fatalf("%s: %s", line, output)
		}
		fmt.Fprintf(results, "%d %s\x00", status, output)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, &out)
	}
	return out.String()
}

// answer carries out a call of kubectl or helm, and waits until the pods have started or stopped.
func (o *operator) answer(t *testing.T, line string, input []byte) (status int, output string) {
	args := strings.Fields(line)
	switch is := func(prefix string) bool { return strings.HasPrefix(line, prefix) }; {
	case is("helm install"), is("helm upgrade"):
		o.apply(t, strings.Split(line, " --set ")[1:])
	case is("kubectl wait --for=delete"):
	case is(`kubectl wait --for=jsonpath={.status.readyReplicas}=`):
		o.awaitReady(t)

	case is("kubectl create -f"):
		if namespace, rest, both := bytes.Cut(input, []byte("\n---\n")); both {
			must(t, yaml.UnmarshalStrict(namespace, new(corev1.Namespace)))
			input = rest
		}
		var secret corev1.Secret
		must(t, yaml.UnmarshalStrict(input, &secret))
		if _, exists := o.secrets[secret.Name]; exists || secret.Namespace != "leasehold" {
			return 1, "cannot " + args[1] + " the secret"
		}
		if secret.Name == keysSecret {
			o.annotations = secret.Annotations
		}
		o.putSecret(t, secret.Name, secret.Data)
	case is("kubectl apply --server-side -f"):
		var secret corev1.Secret
		must(t, yaml.UnmarshalStrict(input, &secret))
		if secret.Namespace != "leasehold" {
			return 1, "the secret is for another namespace"
		}
		o.putSecret(t, secret.Name, secret.Data)

	case is("kubectl exec"):
		i := slices.Index(args, "--")
		output = string(command(t, input, "docker", append([]string{"exec", "-i", o.pod(args[i-1]).container()}, args[i+1:]...)...))
	case is("kubectl get secret/leasehold-keys"):
		if o.secrets[keysSecret] == nil {
			return 1, "NotFound"
		}
		_, format, _ := strings.Cut(line, "go-template=")
		output = o.getSecret(t, format)
	case is("kubectl patch secret/leasehold-keys --type=merge"):
		return o.aroundPatch(func() int { return o.patchSecret(t, input) }), ""

	case is("kubectl get pod/"): // its UID, for which the address stands, and whether it has started
		output = o.pod(strings.TrimPrefix(args[2], "pod/")).ip.String() + " true"
	case is("kubectl get statefulsets,pods"):
		items := []any{o.set}
		for _, p := range o.list() {
			items = append(items, p.spec)
		}
		text, err := json.Marshal(items)
		must(t, err)
		output = string(text)
	case is("kubectl get poddisruptionbudget/leasehold"):
		output = find[policyv1.PodDisruptionBudget](t, o.objects).Spec.MaxUnavailable.String()
	case is("kubectl get statefulset/leasehold -o jsonpath={.spec.replicas}"):
		output = fmt.Sprint(*o.set.Spec.Replicas)

	case is("kubectl create --raw"):
		var eviction policyv1.Eviction
		must(t, yaml.UnmarshalStrict(input, &eviction))
		if !o.allowsEviction(t) {
			return 1, "Cannot evict pod as it would violate the pod's disruption budget."
		}
		o.checkBudget(t)
		o.stop(t, o.pod(eviction.Name))
		o.reconcile(t)

	case is("cmctl renew --all"):
		o.issueCertificates(t)
	case is("kubectl delete secret "):
		delete(o.secrets, args[3])
	case is("kubectl delete"):
		for _, object := range args[2:] {
			if name, ok := strings.CutPrefix(object, "pvc/"); ok {
				must(t, os.RemoveAll(o.claim(name)))
			} else {
				o.remove(t, o.pod(strings.TrimPrefix(object, "pod/")))
			}
		}
		o.reconcile(t)

	default:
		t.Fatalf("there is no stand-in for %q", line)
	}
	return 0, output
}

// apply installs or upgrades the chart, with the values and some arguments of --set.
func (o *operator) apply(t *testing.T, overrides []string) {
	r := newRelease(t, o.values...)
	r.running, r.pods = o.set, map[string]corev1.PodSpec{}
	for _, p := range o.list() {
		r.pods[p.name] = p.spec
	}
	for _, override := range overrides {
		must(t, strvals.ParseInto(override, r.values))
	}
	o.objects = r.objects(t)
	o.set = find[appsv1.StatefulSet](t, o.objects)
	if got := o.set.Spec.UpdateStrategy.Type; got != appsv1.OnDeleteStatefulSetStrategyType {
		t.Fatalf("the strategy is %s, which replaces pods without asking the budget", got)
	}
	o.issueCertificates(t)
	o.reconcile(t)
	if r.running != nil {
		o.checkBudget(t)
	}
}
