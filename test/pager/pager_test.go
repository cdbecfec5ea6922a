//go:build system && release

package pager

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// cluster is three real nodes, and what scrapes them.
type cluster struct {
	*harness.Cluster
	scraper
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPagesWithAToken(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "73")
	c.cli(t, "write", "sys/policies/acl/metrics", `policy=path "sys/metrics" { capabilities = ["read"] }`)
	c.token = c.cli(t, "token", "create", "-orphan", "-period=720h", "-policy=metrics", "-field=token")
	c.goThroughIncidents(t)
}

func TestPagesWithoutAToken(t *testing.T) {
	t.Parallel()
	startCluster(t, "74", "LEASEHOLD_LISTENER__TELEMETRY__UNAUTHENTICATED_METRICS_ACCESS=true").goThroughIncidents(t)
}

func startCluster(t *testing.T, ports string, env ...string) *cluster {
	nodes, err := harness.StartPrepared(3, ports, func(string) ([]string, error) { return append(harness.Steady(), env...), nil })
	must(t, err)
	t.Cleanup(nodes.Wipe)

	c := &cluster{Cluster: nodes}
	rules, err := os.ReadFile(c.rulesFile())
	must(t, err)
	c.scraper = scraper{nodes: nodes.Nodes, rules: string(rules)}
	c.cli(t, "secrets", "enable", "-path=slots", "-default-lease-ttl=1h", "lease")
	return c
}

func (c *cluster) rulesFile() string { return filepath.Join(c.Root, "docs/alerts.yml") }

// goThroughIncidents runs each incident on what the one before has left.
func (c *cluster) goThroughIncidents(t *testing.T) {
	for _, incident := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"idle", c.idle},
		{"leases expire steadily", c.busy},
		{"a mass expiry", c.massExpiry},
		{"a database restarts", c.databaseRestart},
		{"a rolling restart", c.rollingRestart},
		{"the token of the scrapes has ended", c.endedToken},
		{"the cluster's rate limit is used up", c.usedUpRate},
		{"the cluster's lease quota is full", c.fullQuota},
		{"the audit collector is down", c.lostCollector},
		{"two nodes are down", c.lostMajority},
	} {
		if !t.Run(incident.name, incident.run) {
			t.Fatal(c.Logs(20))
		}
	}
}

// cli runs a command that must succeed, and returns its output.
func (c *cluster) cli(t *testing.T, args ...string) string {
	t.Helper()
	stdout, stderr, code := c.CLI(args...)
	if code != 0 {
		t.Fatalf("leasehold %s: exit code %d\n%s", strings.Join(args, " "), code, stderr)
	}
	return strings.TrimSpace(stdout)
}

func (c *cluster) script(t *testing.T, verb string, node int) {
	t.Helper()
	_, err := c.Script(verb, strconv.Itoa(node+1))
	must(t, err)
}

// issue creates n leases with one batch.
func (c *cluster) issue(t *testing.T, n int, ttl string) {
	t.Helper()
	item := `{"operation":"issue","path":"slots/s","ttl":"` + ttl + `"}`
	status, body, err := c.Do(0, "POST", "/v1/sys/leases/batch", `{"items":[`+strings.Repeat(item+",", n-1)+item+`]}`)
	if err != nil {
		t.Fatalf("a batch of %d leases: %v", n, err)
	}
	if status != http.StatusOK {
		t.Fatalf("a batch of %d leases: got status %d, want 200: %.300s", n, status, body)
	}
	if strings.Count(body, `"lease_id":"slots`) != n {
		t.Fatalf("a batch of %d leases: got %d leases: %.300s", n, strings.Count(body, `"lease_id":"slots`), body)
	}
}

// awaitNoLeases waits until the leases of issue are gone.
func (c *cluster) awaitNoLeases(t *testing.T) {
	harness.Eventually(t, "the leases to expire", func() bool {
		status, _, _ := c.Do(0, "LIST", "/v1/sys/leases/lookup/slots/s?limit=1", "")
		return status == http.StatusNotFound
	})
}

// awaitEverywhere waits until a series has a value in the scrapes of some nodes.
func (c *cluster) awaitEverywhere(t *testing.T, series, value string, nodes ...int) {
	t.Helper()
	for _, node := range nodes {
		harness.Eventually(t, fmt.Sprintf("%s to be %s at node %d", series, value, node+1), func() bool {
			return c.read(node)[series] == value
		})
	}
}

func (c *cluster) idle(t *testing.T) {
	c.wantPages(t, c.recordState(10, func() { time.Sleep(50 * time.Millisecond) }).asState())
}

// busy writes between any two scrapes. So a stall of the machine shows in one of them at most, as it would if they were a minute apart.
func (c *cluster) busy(t *testing.T) {
	renewSupply := func() {
		for range 25 {
			c.issue(t, 1, "1s")
		}
	}
	for begin := time.Now(); time.Since(begin) < time.Second; {
		renewSupply()
	}

	c.wantPages(t, c.recordState(40, renewSupply).asState())
}

func (c *cluster) massExpiry(t *testing.T) {
	c.wantPages(t, c.recordEvent(func() {
		for range 4 {
			c.issue(t, 5000, "2s")
		}
		c.awaitNoLeases(t)
	}).asEvent())
}

func (c *cluster) databaseRestart(t *testing.T) {
	db := dbtest.StartPostgres(t)
	c.cli(t, "secrets", "enable", "-path=db", "database")
	c.cli(t, "write", "db/config/main", "plugin_name=postgresql-database-plugin", "allowed_roles=*",
		"connection_url="+db.URL(db.Addr), "username="+db.User, "password="+db.Password)
	c.cli(t, "write", "db/roles/app", "db_name=main", "default_ttl=1h", `creation_statements=CREATE ROLE "{{name}}" LOGIN`)

	// One user is alive at the restart, and one is gone. The leader looks for both afterwards.
	var ended struct {
		LeaseID string `json:"lease_id"`
	}
	c.cli(t, "read", "db/creds/app")
	must(t, json.Unmarshal([]byte(c.cli(t, "read", "-format=json", "db/creds/app")), &ended))
	c.cli(t, "lease", "revoke", "-sync", ended.LeaseID)

	r := c.recordEvent(func() {
		must(t, db.Restart(false))
		harness.Eventually(t, "a comparison after the restart", func() bool {
			_, _, code := c.CLI("lease", "reconcile", "db")
			return code == 0
		})
	})
	c.cli(t, "secrets", "disable", "db")
	c.wantPages(t, r.asEvent())
}

func (c *cluster) rollingRestart(t *testing.T) {
	c.wantPages(t, c.recordEvent(func() { c.restartEach(t) }).asEvent())
}

func (c *cluster) restartEach(t *testing.T) {
	for node := range c.Nodes {
		c.script(t, "stop", node)
		c.script(t, "start", node)
		harness.Eventually(t, "the node to be ready", func() bool {
			status, _, _ := c.Do(node, "GET", "/v1/sys/health?standbyok=true&voter=true", "")
			return status == http.StatusOK
		})
	}
	c.awaitEverywhere(t, "leasehold_has_leader", "1", 0, 1, 2)
}

func (c *cluster) endedToken(t *testing.T) {
	if c.token == "" {
		return
	}

	// Nobody must be told that there is no leader.
	ended := c.scraper
	ended.token = c.cli(t, "token", "create", "-policy=metrics", "-field=token")
	c.cli(t, "token", "revoke", ended.token)
	c.wantPages(t, ended.recordState(1, func() {}).asState(), "LeaseholdNodeDown")
}

func (c *cluster) usedUpRate(t *testing.T) {
	c.cli(t, "write", "sys/quotas/rate-limit/all", "rate=1", "interval=1h", "group_by=none")
	refuseEverywhere := func() {
		for node := range c.Nodes {
			harness.Eventually(t, "a call to be refused", func() bool {
				status, _, _ := c.Do(node, "GET", "/v1/sys/mounts", "")
				return status == http.StatusTooManyRequests
			})
		}
	}
	refuseEverywhere()

	// Counters must keep rising, so the recording is long enough for a whole replay.
	c.wantPages(t, c.recordState(41, refuseEverywhere).asState(), "LeaseholdCallsFail")

	refuseEverywhere()
	if members, stderr, _ := c.CLI("operator", "members"); !strings.Contains(members+stderr, "the rate limit all is used up") {
		t.Errorf("operator members does not name the cause:\n%s%s", members, stderr)
	}
	c.cli(t, "status")
	c.cli(t, "delete", "sys/quotas/rate-limit/all")
	c.awaitEverywhere(t, `leasehold_problem{kind="cluster_quota"}`, "0", 0, 1, 2)
}

// fullQuota refuses every new lease, although that is a small part of all calls.
func (c *cluster) fullQuota(t *testing.T) {
	c.cli(t, "write", "sys/policies/acl/app", `policy=path "slots/*" { capabilities = ["update"] }`)
	token := c.cli(t, "token", "create", "-policy=app", "-field=token")
	c.cli(t, "write", "sys/quotas/lease-count/all", "max_leases=1")

	useAndAskForMore := func() {
		for range 20 {
			c.wantStatus(t, "GET", "auth/token/lookup-self", token, http.StatusOK)
		}
		c.wantStatus(t, "POST", "slots/s", token, http.StatusTooManyRequests)
	}
	useAndAskForMore()
	c.wantPages(t, c.recordState(41, useAndAskForMore).asState(), "LeaseholdCallsFail")

	c.cli(t, "delete", "sys/quotas/lease-count/all")
	c.awaitEverywhere(t, `leasehold_problem{kind="cluster_quota"}`, "0", 0, 1, 2)
}

// wantStatus makes a call at the first node, and checks its status.
func (c *cluster) wantStatus(t *testing.T, method, path, token string, status int) {
	t.Helper()
	req, err := http.NewRequest(method, c.Nodes[0]+"/v1/"+path, nil)
	must(t, err)
	req.Header.Set("X-Vault-Token", token)

	resp, err := scrapeClient.Do(req)
	must(t, err)
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != status {
		t.Fatalf("%s %s: got %d %s, want %d", method, path, resp.StatusCode, body, status)
	}
}

func (c *cluster) lostCollector(t *testing.T) {
	socket := filepath.Join(c.Dir, "collector")
	stop := startCollector(t, socket)
	c.cli(t, "audit", "enable", "socket", "socket_type=unix", "address="+socket)
	stop()

	// Each node finds out with its own calls.
	for node := range c.Nodes {
		harness.Eventually(t, "calls to fail", func() bool {
			status, _, _ := c.Do(node, "GET", "/v1/sys/mounts", "")
			return status == http.StatusInternalServerError
		})
	}
	c.awaitEverywhere(t, `leasehold_problem{kind="audit_down"}`, "1", 0, 1, 2)
	c.wantPages(t, c.recordState(10, func() { time.Sleep(100 * time.Millisecond) }).asState(), "LeaseholdCallsFail")

	// The first commands of on-call lead to the cause.
	for _, command := range [][]string{{"status"}, {"operator", "members"}} {
		if stdout, stderr, _ := c.CLI(command...); !strings.Contains(stdout+stderr, "no audit device") {
			t.Errorf("leasehold %s does not name the cause:\n%s%s", strings.Join(command, " "), stdout, stderr)
		}
	}

	startCollector(t, socket)
	c.awaitEverywhere(t, `leasehold_problem{kind="audit_down"}`, "0", 0, 1, 2)
	harness.Eventually(t, "the device to be disabled", func() bool {
		// An attempt that has failed may have disabled it.
		_, stderr, code := c.CLI("audit", "disable", "socket")
		return code == 0 || strings.Contains(stderr, "Nothing was disabled")
	})
}

// startCollector starts a collector that discards audit records. stop closes its socket and its connections.
func startCollector(t *testing.T, path string) (stop func()) {
	listener, err := net.Listen("unix", path)
	must(t, err)
	running, stop := context.WithCancel(t.Context())
	context.AfterFunc(running, func() { listener.Close() })

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(running, func() { conn.Close() })
			go io.Copy(io.Discard, conn)
		}
	}()
	return stop
}

func (c *cluster) lostMajority(t *testing.T) {
	leader, err := c.Leader()
	must(t, err)
	left := (leader + 1) % 3
	c.script(t, "kill", (leader+2)%3)
	c.script(t, "kill", leader)

	c.awaitEverywhere(t, "leasehold_has_leader", "0", left)
	c.wantPages(t, c.recordState(3, func() {}).asState(), "LeaseholdNoLeader", "LeaseholdNodeDown")
}
