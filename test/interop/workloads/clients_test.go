//go:build system || faults

package workloads

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	vault "github.com/hashicorp/vault/api"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/test/harness"
)

func trust(ca []byte, serverName string) *tls.Config {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: pool, ServerName: serverName}
}

// client returns a stock client that connects through the Service, and repeats no call.
func (o *operator) client(t *testing.T, transport *http.Transport) *vault.Client {
	transport.DialContext, transport.TLSClientConfig = o.dialService, trust(read(t, o.home+"/"+o.caFile), "")
	t.Cleanup(transport.CloseIdleConnections)
	c, err := vault.NewClient(&vault.Config{
		Address: "https://leasehold.leasehold.svc.cluster.local:8200", HttpClient: &http.Client{Transport: transport},
		MaxRetries: 0, Timeout: harness.WaitLimit,
	})
	must(t, err)
	c.SetToken(o.token)
	return c
}

// unnoticed returns a step during which clients issue leases, over new and lasting connections to every pod. No call may fail.
func (o *operator) unnoticed(step func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		o.awaitReady(t)
		var done atomic.Bool
		var wg sync.WaitGroup
		var mu sync.Mutex // guards o.leases
		issue := func(c *vault.Client) {
			lease, err := c.Logical().Write("jobs/a", map[string]any{"ttl": "2h"})
			if err != nil {
				t.Errorf("a call failed at %s: %v", time.Now().Format(time.StampMilli), err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			o.leases = append(o.leases, lease.LeaseID)
		}

		defer wg.Wait()
		defer done.Store(true)
		for _, kind := range []string{"HTTP/1", "HTTP/2", "new connections"} {
			for range o.list() {
				c := o.client(t, &http.Transport{ForceAttemptHTTP2: kind == "HTTP/2", DisableKeepAlives: kind == "new connections"})
				issue(c)
				wg.Go(func() {
					for !done.Load() {
						time.Sleep(200 * time.Millisecond)
						issue(c)
					}
				})
			}
		}

		step(t)
		o.awaitReady(t)
	}
}

// checkLeases checks that the cluster has exactly the leases that clients were given.
func (o *operator) checkLeases(t *testing.T) {
	list, err := o.client(t, &http.Transport{}).Logical().List("sys/leases/lookup/jobs/a")
	must(t, err)
	var got []string
	for _, key := range list.Data["keys"].([]any) {
		got = append(got, "jobs/a/"+key.(string))
	}
	slices.Sort(got)
	slices.Sort(o.leases)
	if !slices.Equal(got, o.leases) {
		t.Errorf("the cluster's %d leases are not the %d that were issued", len(got), len(o.leases))
	}
}

func (o *operator) voters(t *testing.T) (n int) {
	raft, err := o.client(t, &http.Transport{}).Logical().Read("sys/storage/raft/configuration")
	must(t, err)
	for _, server := range raft.Data["config"].(map[string]any)["servers"].([]any) {
		if server.(map[string]any)["voter"] == true {
			n++
		}
	}
	return n
}

// checkBudget checks that Kubernetes would allow an eviction only if each pod votes, and nothing else does.
func (o *operator) checkBudget(t *testing.T) {
	if !o.allowsEviction(t) {
		return
	}
	if voters, pods := o.voters(t), len(o.list()); voters != pods {
		t.Errorf("the budget allows an eviction with %d pods and %d voters", pods, voters)
	}
}

// awaitCertificates waits until each pod serves the certificate that wanted returns for its name.
func (o *operator) awaitCertificates(t *testing.T, wanted func(pod string) []byte) {
	for _, p := range o.list() {
		want, _ := pem.Decode(wanted(p.name))
		harness.Eventually(t, p.name+" serves its certificate", func() bool {
			conn, err := tls.Dial("tcp", p.address(), trust(read(t, o.home+"/"+o.caFile), p.dnsName))
			must(t, err)
			defer conn.Close()
			return bytes.Equal(conn.ConnectionState().PeerCertificates[0].Raw, want.Bytes)
		})
	}
}

// scrape reads each pod's metrics as the ServiceMonitor describes.
func (o *operator) scrape(t *testing.T) {
	monitor := find[monitoringv1.ServiceMonitor](t, o.objects).Spec
	for _, s := range findAll[corev1.Service](o.objects) {
		if got, want := matches(monitor.Selector.MatchLabels, s.Labels), s.Spec.PublishNotReadyAddresses; got != want {
			t.Errorf("the monitor selects %s: got %v, want %v", s.Name, got, want)
		}
	}

	e := monitor.Endpoints[0]
	ca := o.publicCAs
	if named := e.TLSConfig.CA.Secret; named != nil {
		ca = o.secrets[named.Name][named.Key]
	}
	prometheus := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: trust(ca, *e.TLSConfig.ServerName)}}

	for _, p := range o.list() {
		resp, err := prometheus.Get(string(*e.Scheme) + "://" + p.address() + e.Path + "?" + url.Values(e.Params).Encode())
		must(t, err)
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if !bytes.Contains(body, []byte("\nleasehold_is_leader ")) {
			t.Errorf("%s: got %s, %.200s (%v), want metrics", p.name, resp.Status, body, err)
		}
	}
}
