//go:build system

package workloads

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/test/harness"
)

const (
	image   = "leasehold-workloads-test"
	network = "leasehold-workloads-test"
)

var falseWarning = regexp.MustCompile(`chmod 600|environment variable is ignored`)

// pods are the pods of the StatefulSet, run as containers.
type pods struct {
	t    *testing.T
	set  *appsv1.StatefulSet
	keys string     // the directory from which the secret was made
	last netip.Addr // the address that was last given to a pod

	written atomic.Int64 // acknowledged writes

	mu    sync.Mutex        // guards ready
	ready map[string]string // addresses of the ready pods, to which the service connects clients
}

func start(t *testing.T) *pods {
	t.Helper()
	if out, err := exec.Command("docker", "info").CombinedOutput(); err != nil {
		t.Fatalf("this test needs Docker, which does not answer: %v\n%s", err, out)
	}
	p := &pods{t: t, set: find[appsv1.StatefulSet](t, rendered(t)), keys: t.TempDir(), ready: map[string]string{}}
	p.build()
	p.makeSecret()
	t.Cleanup(func() {
		p.remove()
		_, _ = try(nil, "docker", "rmi", "-f", image)
	})
	p.remove() // leftovers of a killed run
	command(t, nil, "docker", "network", "create", network)
	// A pod is told its address, and Docker lets the caller choose one only in a subnet that the caller has named.
	subnet := strings.TrimSpace(string(command(t, nil, "docker", "network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", network)))
	command(t, nil, "docker", "network", "rm", network)
	command(t, nil, "docker", "network", "create", "--subnet", subnet, network)
	p.last = netip.MustParsePrefix(subnet).Addr().Next() // the gateway
	return p
}

// build builds the image with the binary under test.
func (p *pods) build() {
	dir := p.t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o755); err != nil {
		p.t.Fatal(err)
	}
	command(p.t, nil, "cp", root+"/bin/leasehold", dir)
	command(p.t, nil, "docker", "build", "-q", "-t", image, "-f", root+"/packaging/prebuilt.Dockerfile", dir)
}

// makeSecret runs the commands of the page, and sets the owner and the mode that files have in a secret mounted by Kubernetes.
func (p *pods) makeSecret() {
	tool, err := filepath.Abs(root + "/bin")
	if err != nil {
		p.t.Fatal(err)
	}
	shell := exec.Command("bash", "-euc", block(p.t, "operate/kubernetes.md", "leasehold cluster create"))
	shell.Dir, shell.Env = p.keys, append(os.Environ(), "PATH="+tool+":"+os.Getenv("PATH"))
	if out, err := shell.CombinedOutput(); err != nil {
		p.t.Fatalf("%v\n%s", err, out)
	}
	mode := os.FileMode(*p.set.Spec.Template.Spec.Volumes[0].Secret.DefaultMode)
	secret := filepath.Join(p.keys, "keys/secret")
	files, err := filepath.Glob(secret + "/*")
	if err != nil || len(files) != 9 {
		p.t.Fatalf("the secret has %v, want 9 keys (%v)", files, err)
	}
	for _, file := range files {
		if err := errors.Join(os.Chown(file, 0, int(*p.set.Spec.Template.Spec.SecurityContext.FSGroup)), os.Chmod(file, mode)); err != nil {
			p.t.Fatal(err)
		}
	}
	for dir := secret; dir != filepath.Dir(p.keys); dir = filepath.Dir(dir) {
		if err := os.Chmod(dir, 0o755); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *pods) names() (names []string) {
	for i := range int(*p.set.Spec.Replicas) {
		names = append(names, p.set.Name+"-"+strconv.Itoa(i))
	}
	return names
}

func (p *pods) remove() {
	for _, name := range p.names() {
		_, _ = try(nil, "docker", "rm", "-f", name)
		_, _ = try(nil, "docker", "volume", "rm", "-f", volume(name))
	}
	_, _ = try(nil, "docker", "network", "rm", network)
}

func volume(pod string) string { return network + "-" + pod }

// run starts a pod as the manifest describes it, but so that a stall of this machine causes no election.
func (p *pods) run(pod string) {
	p.t.Helper()
	spec, container := p.set.Spec.Template.Spec, p.set.Spec.Template.Spec.Containers[0]
	p.last = p.last.Next()
	args := []string{"run", "-d", "--name", pod, "--hostname", pod, "--network", network, "--ip", p.last.String(),
		"--network-alias", fmt.Sprintf("%s.%s.%s.svc", pod, p.set.Spec.ServiceName, p.set.Namespace),
		"--user", fmt.Sprintf("%d:%d", *spec.SecurityContext.RunAsUser, *spec.SecurityContext.FSGroup),
		"--security-opt", "no-new-privileges:true"}
	if *container.SecurityContext.ReadOnlyRootFilesystem {
		args = append(args, "--read-only")
	}
	for _, capability := range container.SecurityContext.Capabilities.Drop {
		args = append(args, "--cap-drop", string(capability))
	}
	args = append(args, "--memory", strconv.FormatInt(container.Resources.Limits.Memory().Value(), 10))
	for _, variable := range append(p.environment(pod, container.Env), harness.Steady()...) {
		args = append(args, "--env", variable)
	}
	for _, mount := range container.VolumeMounts {
		from := volume(pod)
		if !slices.ContainsFunc(p.set.Spec.VolumeClaimTemplates, func(c corev1.PersistentVolumeClaim) bool {
			return c.Name == mount.Name
		}) {
			from = filepath.Join(p.keys, "keys/secret")
		}
		how := ""
		if mount.ReadOnly {
			how = ":ro"
		}
		args = append(args, "--volume", from+":"+mount.MountPath+how)
	}
	command(p.t, nil, "docker", append(append(args, image), container.Args...)...)
}

// environment expands variables as Kubernetes does: $(NAME) refers to a variable that is defined earlier.
func (p *pods) environment(pod string, list []corev1.EnvVar) (variables []string) {
	values := map[string]string{}
	for _, v := range list {
		value := v.Value
		if v.ValueFrom != nil {
			fields := map[string]string{"metadata.name": pod, "metadata.namespace": p.set.Namespace, "status.podIP": p.last.String()}
			value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		value = regexp.MustCompile(`\$\((\w+)\)`).ReplaceAllStringFunc(value, func(name string) string {
			known, ok := values[strings.Trim(name, "$()")]
			if !ok {
				p.t.Errorf("%s uses %s, which is not set above it", v.Name, name)
			}
			return known
		})
		values[v.Name] = value
		variables = append(variables, v.Name+"="+value)
	}
	return variables
}

func (p *pods) address(pod string) string {
	out := command(p.t, nil, "docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", pod)
	return net.JoinHostPort(strings.TrimSpace(string(out)), "8200")
}

// await waits until a probe of the pod succeeds. It sends the same request as the kubelet.
func (p *pods) await(pod string, probe *corev1.Probe) {
	p.t.Helper()
	address := p.address(pod)
	kubelet := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer kubelet.CloseIdleConnections()
	said := ""
	passes := func() bool {
		resp, err := kubelet.Get(strings.ToLower(string(probe.HTTPGet.Scheme)) + "://" + address + probe.HTTPGet.Path)
		if err != nil {
			said = err.Error()
			return false
		}
		resp.Body.Close()
		said = resp.Status
		return resp.StatusCode >= 200 && resp.StatusCode < 400
	}
	if !harness.Poll(passes) {
		logs, _ := exec.Command("docker", "logs", "--tail=20", pod).CombinedOutput()
		p.t.Fatalf("%s: the probe %s: %s\n%s", pod, probe.HTTPGet.Path, said, logs)
	}
}

// serve adds a pod to the service, or removes it if address is "".
func (p *pods) serve(pod, address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.ready, pod)
	if address != "" {
		p.ready[pod] = address
	}
}

// client returns a stock client that connects through the service.
func (p *pods) client(token string) *vault.Client {
	p.t.Helper()
	config := vault.DefaultConfig()
	config.Address = "https://leasehold.leasehold.svc:8200"
	if err := config.ConfigureTLS(&vault.TLSConfig{CACert: filepath.Join(p.keys, "keys/ca.pem")}); err != nil {
		p.t.Fatal(err)
	}
	config.HttpClient.Transport.(*http.Transport).DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		p.mu.Lock()
		to := ""
		for _, to = range p.ready { // any of them
			break
		}
		p.mu.Unlock()
		return new(net.Dialer).DialContext(ctx, "tcp", to)
	}
	c, err := vault.NewClient(config)
	if err != nil {
		p.t.Fatal(err)
	}
	c.SetToken(token)
	return c
}

// TestPods forms a cluster of the pods and replaces them one after the other, as Kubernetes does for a new image. Each pod gets a
// new address. Clients write through the service all the time: no write fails, and none is lost.
func TestPods(t *testing.T) {
	p := start(t)
	probes := p.set.Spec.Template.Spec.Containers[0]
	for _, pod := range p.names() {
		p.run(pod)
	}
	for _, pod := range p.names() {
		p.await(pod, probes.LivenessProbe)
		p.await(pod, probes.ReadinessProbe)
		p.serve(pod, p.address(pod))
		if logs, _ := exec.Command("docker", "logs", pod).CombinedOutput(); falseWarning.Match(logs) {
			t.Errorf("%s warns of what the manifest does:\n%s", pod, logs)
		}
	}
	var made struct {
		Token string `json:"root_token"`
	}
	out := command(t, nil, "docker", "exec", p.names()[0], "/leasehold", "operator", "init", "-format=json")
	if err := json.Unmarshal(out, &made); err != nil || made.Token == "" {
		t.Fatalf("operator init says %s (%v)", out, err)
	}
	c := p.client(made.Token)
	if err := c.Sys().Mount("jobs", &vault.MountInput{Type: "lease"}); err != nil {
		t.Fatal(err)
	}
	done, ids := make(chan struct{}), make(chan []string)
	for range 4 {
		go p.write(p.client(made.Token), done, ids)
	}
	for _, pod := range slices.Backward(p.names()) {
		p.serve(pod, "")
		command(t, nil, "docker", "stop", "--time", strconv.FormatInt(*p.set.Spec.Template.Spec.TerminationGracePeriodSeconds, 10), pod)
		command(t, nil, "docker", "rm", pod)
		p.run(pod)
		p.await(pod, probes.ReadinessProbe)
		p.serve(pod, p.address(pod))
		before := p.written.Load()
		time.Sleep(time.Duration(p.set.Spec.MinReadySeconds) * time.Second) // as Kubernetes does
		harness.Eventually(t, "writes after "+pod+" was replaced", func() bool { return p.written.Load() >= before+50 })
	}
	close(done)
	for range 4 {
		for _, id := range <-ids {
			if _, err := c.Sys().Lookup(id); err != nil {
				t.Errorf("%s: %v", id, err)
			}
		}
	}
}

// write issues leases until done is closed, and then sends their IDs.
func (p *pods) write(c *vault.Client, done <-chan struct{}, ids chan<- []string) {
	var list []string
	defer func() { ids <- list }()
	for {
		select {
		case <-done:
			return
		case <-time.After(20 * time.Millisecond):
		}
		lease, err := c.Logical().Write("jobs/a", map[string]any{"ttl": "1h"})
		if err != nil {
			p.t.Errorf("a write failed after %d: %v", len(list), err)
			continue
		}
		list = append(list, lease.LeaseID)
		p.written.Add(1)
	}
}
