//go:build system || faults

package workloads

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"text/template"

	corev1 "k8s.io/api/core/v1"
)

// The beginnings of blocks of the manual that several steps need.
const (
	helmUpgrade  = "helm -n leasehold upgrade leasehold packaging/helm/leasehold -f values.yaml\n"
	updateSecret = "packaging/helm/update-secret.sh"
)

const keysSecret = "leasehold-keys"

const rootToken = `(?i)root[ _]token:?\s+(\w+\.\S+)`

// block returns the code block that begins with the given text.
func block(t *testing.T, name, begin string) string {
	t.Helper()
	for _, text := range blocks(t, name, "sh|text|yaml") {
		if strings.HasPrefix(text, begin) {
			return text
		}
	}
	t.Fatalf("docs/%s has no block that begins with %q", name, begin)
	return ""
}

// command is like try, but fails the test on an error.
func command(t *testing.T, stdin []byte, name string, args ...string) []byte {
	t.Helper()
	out, err := try(stdin, name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// getSecret applies a template to the secret's JSON, as kubectl does.
func (o *operator) getSecret(t *testing.T, format string) string {
	secret := corev1.Secret{Data: o.secrets[keysSecret]}
	secret.ResourceVersion, secret.Annotations = o.secretVersion(), o.annotations
	text, err := json.Marshal(secret)
	must(t, err)
	var object any
	must(t, json.Unmarshal(text, &object))
	var out strings.Builder
	must(t, template.Must(template.New("").Parse(format)).Execute(&out, object))
	return out.String()
}

func (o *operator) initialize(t *testing.T) {
	o.values = append(o.values, block(t, manual, "image:"), "auditStorage: {enabled: true}")
	o.follow(t, "leasehold cluster create")
	o.install(t)
	out := o.follow(t, "kubectl -n leasehold exec leasehold-0 -- /leasehold operator init")
	o.token, o.hash = printed(t, out, rootToken), printed(t, out, `\b([0-9a-f]{64})\b`)
	// With this single device, every later call needs a writable directory for it.
	o.shell(t, "leasehold audit enable file file_path=/var/log/leasehold/audit.log; leasehold secrets enable -path=jobs lease")
}

func matches(selector, labels map[string]string) bool {
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return len(selector) > 0
}

func (o *operator) patchSecret(t *testing.T, input []byte) (status int) {
	var patch corev1.Secret
	must(t, json.Unmarshal(input, &patch))
	if patch.ResourceVersion != "" && patch.ResourceVersion != o.secretVersion() {
		return 1
	}
	files := maps.Clone(o.secrets[keysSecret])
	maps.Copy(files, patch.Data)
	maps.DeleteFunc(files, func(_ string, value []byte) bool { return value == nil })
	o.annotations = patch.Annotations
	o.putSecret(t, keysSecret, files)
	return 0
}

func printed(t *testing.T, out, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		t.Fatalf("got %s, want %s", out, pattern)
	}
	return found[1]
}

// try runs a command and returns its standard output.
func try(stdin []byte, name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(stdin), &out, &errs
	if err := cmd.Run(); err != nil {
		return nil, &commandError{name + " " + strings.Join(args, " "), err, out.String() + errs.String()}
	}
	return out.Bytes(), nil
}

// blocks returns the code blocks of a page of docs/ whose language matches a pattern, without their indentation.
func blocks(t *testing.T, name, language string) (texts []string) {
	t.Helper()
	page := string(read(t, root+"/docs/"+name))
	for _, found := range regexp.MustCompile("(?ms)^( *)```(?:"+language+")\n(.*?)^ *```$").FindAllStringSubmatch(page, -1) {
		texts = append(texts, strings.TrimPrefix(strings.ReplaceAll("\n"+found[2], "\n"+found[1], "\n"), "\n"))
	}
	return texts
}

func (o *operator) install(t *testing.T) {
	o.follow(t, "helm -n leasehold install")
	if ready := len(o.ready()); ready != int(*o.set.Spec.Replicas) {
		t.Fatalf("the installation ends with %d ready pods", ready)
	}
}

func (o *operator) secretVersion() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, o.secrets[keysSecret])))
}

// commandError is the error of a command, with its output.
type commandError struct {
	command string
	err     error
	printed string
}

func (e *commandError) Error() string { return e.command + ": " + e.err.Error() + "\n" + e.printed }

func (e *commandError) Unwrap() error { return e.err }
