//go:build system && release

package docs

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

const (
	sharedName = "leasehold.example.com"
	loadPause  = 100 * time.Millisecond
	// heldTTL is shorter than a long life, and longer than any outage that a life may cause on a busy machine.
	heldTTL = 2 * time.Minute
)

// startBalancer starts HAProxy at $NET.100. It passes TLS through, so the nodes must serve the shared name.
func (l *life) startBalancer() {
	config := `global
  maxconn 200
  nbthread 1
listen leasehold
  bind ` + l.net + `.100:8200
  mode tcp
  timeout connect 5s
  timeout client 2m
  timeout server 2m
  timeout check 10s
  retries 7
  option redispatch 1
  option httpchk GET /v1/sys/health?standbyok=true&uninitcode=200
  option allbackups
  default-server inter 500ms rise 1 fall 1 verify none
`
	for i := 1; i <= machines; i++ {
		config += fmt.Sprintf("  server n%d %s.%[1]d:8200 check check-ssl\n", i, l.net)
		config += fmt.Sprintf("  server electing%d %s.%[1]d:8200 backup\n", i, l.net)
	}
	l.write("haproxy.cfg", config)

	balancer := exec.CommandContext(l.t.Context(), "/usr/sbin/haproxy", "-db", "-f", filepath.Join(l.dir, "haproxy.cfg"))
	check(l.t, balancer.Start())
	l.t.Cleanup(func() { _ = balancer.Wait() }) // it is killed
}

// connect returns a client of the balancer, which follows the CAs that the operator publishes.
func (l *life) connect(token string) *client.Client {
	c, err := client.New(client.Config{Address: "https://" + l.net + ".100:8200", Token: token,
		TLS: client.TLSConfig{CACert: filepath.Join(l.dir, "cluster/ca.pem"), ServerName: sharedName}})
	check(l.t, err)
	return c
}

// load issues leases, and renews a lock and a few short ones. Calls may fail while a machine dies, but no lease may be lost.
type load struct {
	t      *testing.T
	token  string
	client *client.Client
	stop   func()
	rounds atomic.Int64 // in which no call failed

	// These belong to run until stop returns.
	lock   string
	held   []string
	issued []string
	failed int
}

func (l *life) startLoad() *load {
	d := &load{t: l.t, token: l.sh("leasehold token create -orphan -field=token 2>/dev/null")}
	d.client = l.connect(d.token)
	for _, path := range []string{"mutexes/held", "slots/held", "slots/held", "slots/held"} {
		secret, err := d.client.Write(l.t.Context(), path, map[string]any{"ttl": heldTTL.String()})
		check(l.t, err)
		d.held = append(d.held, secret.LeaseID)
	}
	d.lock = d.held[0]
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() { d.run(ctx) })
	d.stop = func() {
		cancel()
		running.Wait()
	}
	l.t.Cleanup(d.stop)
	return d
}

func (d *load) run(ctx context.Context) {
	for round := 0; ctx.Err() == nil; round++ {
		secret, err := d.client.Write(ctx, "slots/load", map[string]any{"ttl": "3h"})
		if err == nil {
			d.issued = append(d.issued, secret.LeaseID)
			_, err = d.client.RenewLease(ctx, d.held[round%len(d.held)], heldTTL)
		}
		if err == nil {
			d.rounds.Add(1)
		} else if ctx.Err() == nil {
			d.failed++
			d.t.Logf("a call has failed: %v", err)
		}
		time.Sleep(loadPause)
	}
}

func (d *load) awaitProgress() {
	d.t.Helper()
	before := d.rounds.Load()
	harness.Eventually(d.t, "clients are served", func() bool { return d.rounds.Load() > before })
}

// checkAll looks every lease up, and returns when each was issued.
func (d *load) checkAll() map[string]time.Time {
	issued := make(map[string]time.Time)
	for _, id := range append(d.held, d.issued...) {
		found, err := d.client.LookupLease(d.t.Context(), id)
		if err != nil {
			d.t.Fatalf("%s was lost: %v", id, err)
		}
		if found.Data.TTL <= 0 {
			d.t.Fatalf("%s was lost: its TTL is %d, want more than 0", id, found.Data.TTL)
		}
		issued[id] = found.Data.IssueTime
	}
	d.t.Logf("%d leases were kept, and %d calls failed", len(issued), d.failed)
	return issued
}

// checkRecovered checks the leases that are older than the backup. The lock must not be renewed (S30).
func (d *load) checkRecovered(c *client.Client, issued map[string]time.Time, backup time.Time) {
	for _, id := range d.held {
		if _, err := c.RenewLease(d.t.Context(), id, time.Hour); (err != nil) != (id == d.lock) {
			d.t.Errorf("the renewal of %s after the recovery: %v", id, err)
		}
	}

	// The writer waits for each lease, so only the last one before the backup's time may have been in flight.
	recovered := 0
	for ; recovered+1 < len(d.issued) && issued[d.issued[recovered+1]].Before(backup); recovered++ {
		found, err := c.LookupLease(d.t.Context(), d.issued[recovered])
		if err != nil {
			d.t.Fatalf("%s is older than the backup, but was not recovered: %v", d.issued[recovered], err)
		}
		if found.Data.TTL <= 0 {
			d.t.Fatalf("%s is older than the backup, but its TTL is %d, want more than 0", d.issued[recovered], found.Data.TTL)
		}
	}

	if recovered == 0 {
		d.t.Error("no lease is older than the backup")
	}
	d.t.Logf("%d leases were recovered", recovered)
}
