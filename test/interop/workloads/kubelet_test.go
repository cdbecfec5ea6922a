//go:build system || faults

package workloads

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/test/harness"
)

// serviceLag is how long a deleted pod still gets new connections, as with a busy kube-proxy. It exceeds drain_time, so that calls fail
// without preStop.
const serviceLag = 8 * time.Second

const openShiftID int64 = 1000730000 // the user and the group of volumes, for a pod that names none

var falseWarning = regexp.MustCompile(`.*(chmod 600|environment variable is ignored).*`)

// pod is a running container. Unlike a kubelet, the test does not restart one that exits.
type pod struct {
	name, dnsName string
	ip            netip.Addr
	spec          corev1.PodSpec
	ready         atomic.Bool
	stopProbes    func()
}

func (p *pod) container() string { return network + "-" + p.name }
func (p *pod) address() string   { return netip.AddrPortFrom(p.ip, 8200).String() }
func (p *pod) fsGroup() int      { return int(*cmp.Or(p.spec.SecurityContext.FSGroup, new(openShiftID))) }

// start runs a pod at a new address as the manifest describes it, but so that a stall of this machine causes no election.
func (c *cluster) start(t *testing.T, name string) {
	c.last = c.last.Next()
	p := &pod{name: name, ip: c.last, spec: c.set.Spec.Template.Spec,
		dnsName: fmt.Sprintf("%s.%s.%s.svc.cluster.local.", name, c.set.Spec.ServiceName, c.set.Namespace)}
	node, ids := p.spec.Containers[0], p.spec.SecurityContext
	args := []string{"run", "-d", "--name", p.container(), "--hostname", name, "--network", network, "--ip", p.ip.String(),
		"--user", fmt.Sprintf("%d:%d", *cmp.Or(ids.RunAsUser, new(openShiftID)), *cmp.Or(ids.RunAsGroup, new(int64))),
		"--group-add", fmt.Sprint(p.fsGroup()), "--security-opt", "no-new-privileges:true", "--no-healthcheck",
		fmt.Sprint("--read-only=", *node.SecurityContext.ReadOnlyRootFilesystem),
		"--memory", fmt.Sprint(node.Resources.Limits.Memory().Value()),
		"--volume", c.dir + "/resolv.conf:/etc/resolv.conf:ro", "--env", "AWS_EC2_METADATA_DISABLED=true"}
	for _, capability := range node.SecurityContext.Capabilities.Drop {
		args = append(args, "--cap-drop", string(capability))
	}
	for _, from := range node.EnvFrom {
		for key, value := range c.secrets[from.SecretRef.Name] {
			args = append(args, "--env", key+"="+string(value))
		}
	}
	for _, variable := range append(environment(t, c.set, name, p.ip.String()), harness.Steady()...) {
		args = append(args, "--env", variable)
	}
	for _, m := range node.VolumeMounts {
		args = append(args, "--mount", fmt.Sprintf("type=bind,src=%s,dst=%s,readonly=%t", c.volume(t, p, m.Name), m.MountPath, m.ReadOnly))
	}
	c.projectSecrets(t, p)
	command(t, nil, "docker", append(append(args, image), node.Args...)...)

	ctx, cancel := context.WithCancel(context.Background())
	var probes sync.WaitGroup
	probes.Go(func() { p.watch(ctx) })
	p.stopProbes = func() {
		cancel()
		probes.Wait()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pods[name] = p
}

// environment expands variables as Kubernetes does: $(NAME) refers to a variable that is defined earlier.
func environment(t *testing.T, set *appsv1.StatefulSet, pod, ip string) (variables []string) {
	fields := map[string]string{"metadata.name": pod, "metadata.namespace": set.Namespace, "status.podIP": ip}
	values := map[string]string{}
	for _, v := range set.Spec.Template.Spec.Containers[0].Env {
		if _, twice := values[v.Name]; twice {
			t.Errorf("%s is set twice", v.Name)
		}
		if v.ValueFrom != nil {
			v.Value = fields[v.ValueFrom.FieldRef.FieldPath]
		}
		values[v.Name] = regexp.MustCompile(`\$\((\w+)\)`).ReplaceAllStringFunc(v.Value, func(name string) string {
			known, ok := values[strings.Trim(name, "$()")]
			if !ok {
				t.Errorf("%s uses %s, which is not set above it", v.Name, name)
			}
			return known
		})
		variables = append(variables, v.Name+"="+values[v.Name])
	}
	return variables
}

// watch follows the readiness probe, once the two others have passed.
func (p *pod) watch(ctx context.Context) {
	node := p.spec.Containers[0]
	started, failures := false, int32(0)
	first := time.Now().Add(time.Duration(node.ReadinessProbe.InitialDelaySeconds) * time.Second)
	for {
		started = started || (p.passes(node.StartupProbe) && p.passes(node.LivenessProbe))
		if started && time.Now().After(first) && p.passes(node.ReadinessProbe) {
			failures = 0
			p.ready.Store(true)
		} else if failures++; failures >= node.ReadinessProbe.FailureThreshold {
			p.ready.Store(false)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(node.ReadinessProbe.PeriodSeconds) * time.Second):
		}
	}
}

// passes sends the same request as the kubelet.
func (p *pod) passes(probe *corev1.Probe) bool {
	kubelet := &http.Client{
		Timeout:   time.Duration(probe.TimeoutSeconds) * time.Second,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	}
	resp, err := kubelet.Get(strings.ToLower(string(probe.HTTPGet.Scheme)) + "://" + p.address() + probe.HTTPGet.Path)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode >= 200 && resp.StatusCode < 400
}

// stop deletes pods at the same time. Each must exit in order within its grace period.
func (c *cluster) stop(t *testing.T, pods ...*pod) {
	var wg sync.WaitGroup
	defer wg.Wait()

	for _, p := range pods {
		p.stopProbes()
		var endpoint sync.WaitGroup
		endpoint.Go(func() {
			time.Sleep(serviceLag)
			p.ready.Store(false)
		})

		wg.Go(func() {
			preStop := p.spec.Containers[0].Lifecycle.PreStop.Sleep.Seconds
			time.Sleep(time.Duration(preStop) * time.Second)
			grace := fmt.Sprint(*p.spec.TerminationGracePeriodSeconds - preStop)
			if _, err := try(nil, "docker", "stop", "-t", grace, p.container()); err != nil {
				t.Error(err)
			} else if code, err := try(nil, "docker", "wait", p.container()); string(code) != "0\n" {
				t.Errorf("%s exits with %s (%v)", p.name, code, err)
			}

			endpoint.Wait()
			c.remove(t, p)
		})
	}
}

// remove kills a pod if it still runs, and checks its log.
func (c *cluster) remove(t *testing.T, p *pod) {
	p.stopProbes()
	log, _ := exec.Command("docker", "logs", p.container()).CombinedOutput()
	if line := falseWarning.Find(log); line != nil {
		t.Errorf("%s warns of what the manifest does: %s", p.name, line)
	}
	if t.Failed() {
		t.Logf("the log of %s ends with:\n%s", p.name, log[max(0, len(log)-12000):])
	}
	if _, err := try(nil, "docker", "rm", "-f", p.container()); err != nil {
		t.Error(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pods, p.name)
}
