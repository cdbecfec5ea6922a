//go:build system || faults

package workloads

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
)

const (
	image   = "leasehold-workloads-test"
	network = "leasehold-workloads-test"
)

// readyLimit ends the wait for pods that never become ready. It allows for cached DNS answers and a slow machine.
const readyLimit = 4 * time.Minute

// cluster stands in for Kubernetes, by the rules in docs/internals/decisions/0026-kubernetes.md. Its pods are containers.
type cluster struct {
	dir     string     // has the volumes
	gateway netip.Addr // where pods reach the test's servers
	last    netip.Addr // the address that was last given to a pod
	objects []any      // the objects of the installed release
	set     *appsv1.StatefulSet
	secrets map[string]map[string][]byte

	dnsStalled atomic.Bool

	mu          sync.Mutex // guards the fields below
	pods        map[string]*pod
	connections int // through the Service
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{dir: t.TempDir(), secrets: map[string]map[string][]byte{}, pods: map[string]*pod{}}
	build := t.TempDir()
	must(t, os.Mkdir(filepath.Join(build, "data"), 0o755))
	command(t, nil, "cp", root+"/bin/leasehold", build)
	command(t, nil, "docker", "build", "-q", "-t", image, "-f", root+"/packaging/prebuilt.Dockerfile", build)

	t.Cleanup(func() {
		for _, p := range c.list() {
			c.remove(t, p)
		}
		removeNetwork()
		_, _ = try(nil, "docker", "rmi", "-f", image)
	})

	removeNetwork() // a killed run may have left it behind
	command(t, nil, "docker", "network", "create", network)
	// A pod is told its address, and Docker lets the caller choose one only in a subnet that the caller has named.
	subnet := strings.TrimSpace(string(command(t, nil, "docker", "network", "inspect", "-f", "{{(index .IPAM.Config 0).Subnet}}", network)))
	command(t, nil, "docker", "network", "rm", network)
	command(t, nil, "docker", "network", "create", "--subnet", subnet, network)
	c.gateway = netip.MustParsePrefix(subnet).Addr().Next()
	c.last = c.gateway

	serveDNS(t, c.gateway, &c.dnsStalled, c.resolve)
	const resolver = "nameserver %s\nsearch leasehold.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
	must(t, os.WriteFile(c.dir+"/resolv.conf", fmt.Appendf(nil, resolver, c.gateway), 0o644))
	return c
}

func removeNetwork() {
	left, _ := try(nil, "docker", "ps", "-aq", "--filter", "name=^"+network)
	for _, id := range strings.Fields(string(left)) {
		_, _ = try(nil, "docker", "rm", "-f", id)
	}
	_, _ = try(nil, "docker", "network", "rm", network)
}

// list returns the pods, sorted by name.
func (c *cluster) list() []*pod {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.pods), func(a, b *pod) int { return strings.Compare(a.name, b.name) })
}

func (c *cluster) pod(name string) *pod {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pods[name]
}

func (c *cluster) ready() []*pod {
	return slices.DeleteFunc(c.list(), func(p *pod) bool { return !p.ready.Load() })
}

func (c *cluster) awaitReady(t *testing.T) {
	t.Helper()
	for begin := time.Now(); len(c.ready()) != int(*c.set.Spec.Replicas); time.Sleep(100 * time.Millisecond) {
		if time.Since(begin) > readyLimit {
			t.Fatalf("%d of %d pods are ready", len(c.ready()), *c.set.Spec.Replicas)
		}
	}
}

// reconcile is the controller of a StatefulSet with Parallel and OnDelete: it starts missing pods, and stops all surplus ones at once.
func (c *cluster) reconcile(t *testing.T) {
	replicas := int(*c.set.Spec.Replicas)
	for i := range replicas {
		if name := fmt.Sprintf("%s-%d", c.set.Name, i); c.pod(name) == nil {
			c.start(t, name)
		}
	}
	c.stop(t, c.list()[replicas:]...)
}

// allowsEviction reports whether the disruption budget lets a ready pod go.
func (c *cluster) allowsEviction(t *testing.T) bool {
	return len(c.ready()) > int(*c.set.Spec.Replicas)-find[policyv1.PodDisruptionBudget](t, c.objects).Spec.MaxUnavailable.IntValue()
}

// resolve is the headless Service.
func (c *cluster) resolve(name string) netip.Addr {
	for _, p := range c.list() {
		if p.dnsName == name {
			return p.ip
		}
	}
	return netip.Addr{}
}

// dialService is the clients' Service: new connections go to the ready pods in turn, and existing ones stay.
func (c *cluster) dialService(ctx context.Context, _, _ string) (net.Conn, error) {
	ready := c.ready()
	if len(ready) == 0 {
		return nil, errors.New("the Service has no ready pod")
	}
	c.mu.Lock()
	c.connections++
	p := ready[c.connections%len(ready)]
	c.mu.Unlock()
	return new(net.Dialer).DialContext(ctx, "tcp", p.address())
}
