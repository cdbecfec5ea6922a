package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/test/harness"
)

// watchedServer is a server in a process of its own, whose series are watched.
type watchedServer struct {
	t      *testing.T
	client *http.Client
	url    string
}

func watchServer(t *testing.T, w *seriesWatch, client *http.Client, args ...string) watchedServer {
	t.Helper()
	w.server = startServer(t, append(args, "-listener-telemetry-unauthenticated-metrics-access")...)
	s := watchedServer{t, client, w.server.awaitURL()}
	harness.Eventually(t, "the server to be initialized", func() bool {
		status, _ := s.try("GET", "auth/token/lookup-self", "")
		return status == http.StatusOK
	})
	w.scrape = func() string { return s.must("GET", "sys/metrics?format=prometheus", "") }
	return s
}

// try returns the status 0 if there is no response.
func (s watchedServer) try(method, path, body string) (status int, text string) {
	req, err := http.NewRequest(method, s.url+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("X-Vault-Token", "root-of-s1")
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(answer)
}

func (s watchedServer) must(method, path, body string) string {
	s.t.Helper()
	status, text := s.try(method, path, body)
	if status/100 != 2 {
		s.t.Fatalf("%s %s: got %d %s", method, path, status, text)
	}
	return text
}

func failingTarget(t *testing.T, w *seriesWatch) {
	const mount = `mount="hooks/"`
	var failure atomic.Int32
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if status := failure.Load(); status != 0 {
			w.WriteHeader(int(status))
		}
		_, _ = io.WriteString(w, `{"data":{}}`) // the caller may have left
	}))
	t.Cleanup(target.Close)
	p := newPKI(t)
	p.Write("n1", cert.Request{Node: "n1", Now: time.Now().Add(-5 * day), Lifetime: 6 * day})
	s := watchServer(t, w, p.client(""), p.secured()...)
	w.await(`leasehold_problem{kind="certificate_ends"}`, equal(1))
	w.await("leasehold_is_leader", equal(1))
	w.await("leasehold_has_leader", equal(1))
	w.await("vault_raft_state_candidate", above(0))
	w.await("process_start_time_seconds", above(0))
	for _, which := range []string{`certificate="listener"`, `certificate="cluster_tls"`} {
		w.await("leasehold_certificate_expiration_timestamp_seconds", func(end float64) bool {
			return (time.Until(time.Unix(int64(end), 0)) - day).Abs() < time.Hour
		}, which)
	}

	s.must("POST", "sys/mounts/hooks", `{"type":"webhook"}`)
	s.must("POST", "hooks/config", `{"allowed_hosts":["127.0.0.1"]}`)
	s.must("POST", "hooks/roles/ci", fmt.Sprintf(`{"issue_url":%q,"revoke_url":%[1]q,"secret":"correct horse battery staple"}`, target.URL))
	harness.Eventually(t, "a lease of a second", func() bool { // it is refused if the call of the target takes three
		status, _ := s.try("POST", "hooks/creds/ci", `{"ttl":"1s"}`)
		return status == http.StatusOK
	})
	w.await("leasehold_expiry_ended_seconds_bucket", above(0))
	harness.Eventually(t, "the revocation to be the last call", func() bool {
		return strings.Contains(s.must("GET", "sys/mounts/hooks", ""), `"kind":"revoke","result":"ok"`)
	})
	w.await("leasehold_expiry_destroyed_seconds_bucket", above(0), mount)
	w.await("leasehold_http_request_duration_seconds_count", above(0))
	s.must("POST", "sys/mounts/hooks/freeze", `{"reason":"backup"}`)
	w.await("leasehold_mount_frozen", equal(1), mount)
	s.must("POST", "sys/mounts/hooks/thaw", "")

	s.must("POST", "hooks/creds/ci", `{"ttl":"1h"}`)
	failure.Store(http.StatusForbidden)
	s.must("PUT", "sys/leases/revoke-prefix/hooks", `{"sync":false}`)
	w.await(`leasehold_revocations_total{result="failed"}`, above(0), mount)
	w.await("vault_expire_num_irrevocable_leases", equal(1))
	w.await("leasehold_mount_undestroyed_seconds", above(0), mount)

	failure.Store(http.StatusServiceUnavailable)
	for range 8 { // each failed issue is rolled back, which fails too
		s.try("POST", "hooks/creds/ci", "")
	}
	w.await(`leasehold_http_request_duration_seconds_count{code=~"5..", route!="sys/health"}`, above(0))
	w.await("leasehold_backend_up", equal(0), mount)
}

func snapshotsAndRestore(t *testing.T, w *seriesWatch) {
	args, dir := single(t, key(1))
	// The link is replaced by a file in one step. After two, the server might have made the directory again in between.
	archives, file := filepath.Join(dir, "archives"), filepath.Join(dir, "file")
	if err := errors.Join(os.Symlink(t.TempDir(), archives), os.WriteFile(file, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	s := watchServer(t, w, http.DefaultClient, append(args, "-storage-snapshot-dir="+archives, "-storage-snapshot-every=1s")...)
	w.await(`leasehold_scheduled_snapshots_total{result="ok"}`, above(0))
	w.await("leasehold_last_backup_timestamp_seconds", above(0))
	w.await("leasehold_scheduled_snapshot_last_timestamp_seconds", above(0))
	w.await("leasehold_scheduled_snapshot_period_seconds", equal(1))
	w.await("leasehold_log_time_seconds", above(0))
	if err := os.Rename(file, archives); err != nil {
		t.Fatal(err)
	}
	w.await(`leasehold_scheduled_snapshots_total{result="error"}`, above(0))
	w.await(otherProblems, equal(1), `kind="backup_fails"`)

	s.must("POST", "sys/mounts/locks", `{"type":"lease"}`)
	s.must("POST", "sys/storage/raft/snapshot", s.must("GET", "sys/storage/raft/snapshot", ""))
	w.await("leasehold_restore_held", equal(1))
	s.must("POST", "locks/a", `{"ttl":"1s"}`) // the hold keeps the leader from ending it
	w.await("leasehold_mount_overdue", equal(1), `mount="locks/"`)
	w.await("leasehold_mount_undestroyed_seconds", above(0), `mount="locks/"`)
}

func lostCollector(t *testing.T, w *seriesWatch) {
	collector, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	args, _ := single(t, key(1))
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("PUT", "sys/audit/socket", fmt.Sprintf(`{"type":"socket","options":{"address":%q}}`, collector.Addr()))

	// Closing the listener resets the connection that it has never accepted.
	collector.Close()
	harness.Eventually(t, "a call to fail", func() bool {
		status, _ := s.try("GET", "sys/mounts", "")
		return status == http.StatusInternalServerError
	})
	w.await(problemsThatFailCalls, equal(1), `kind="audit_down"`)
}

func usedUpRate(t *testing.T, w *seriesWatch) {
	args, _ := single(t, key(1))
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("POST", "sys/quotas/rate-limit/all", `{"rate":1,"interval":"1h","group_by":"none"}`)
	for range 2 {
		s.try("GET", "sys/mounts", "")
	}
	w.await(`leasehold_problem{kind="cluster_quota"}`, equal(1))
	w.await(`leasehold_http_request_duration_seconds_count{code="429"}`, above(0))
}

func fullQuota(t *testing.T, w *seriesWatch) {
	args, _ := single(t, key(1))
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("POST", "sys/mounts/slots", `{"type":"lease"}`)
	s.must("POST", "slots/a", "")
	s.must("POST", "sys/auth/userpass", `{"type":"userpass"}`)
	s.must("POST", "auth/userpass/users/app", `{"password":"correct horse"}`)
	s.must("POST", "sys/quotas/lease-count/all", `{"max_leases":1}`)

	for range 2 {
		s.try("POST", "auth/userpass/login/app", `{"password":"correct horse"}`)
	}

	for _, series := range []string{"vault_quota_lease_count_violation", "vault_expire_register_count", "vault_expire_register_auth_count"} {
		w.await(series, above(0))
	}
}

func restoredAsDrill(t *testing.T, w *seriesWatch) {
	production := newSite(t)
	args, _ := single(t, key(7))
	s := watchServer(t, w, http.DefaultClient, args...)
	s.must("GET", "sys/storage/raft/snapshot", "")
	w.await("leasehold_last_backup_timestamp_seconds", above(0))
	backup, err := os.ReadFile(production.backUp())
	if err != nil {
		t.Fatal(err)
	}
	s.must("POST", "sys/storage/raft/snapshot-drill", string(backup))
	w.await("leasehold_drill", equal(1))
	w.await("leasehold_last_backup_timestamp_seconds", equal(0)) // that backup was of another cluster
}

func scrapeRegistry(reg *telemetry.Registry) string {
	answer := httptest.NewRecorder()
	reg.Prometheus().ServeHTTP(answer, httptest.NewRequest("GET", "/", nil))
	return answer.Body.String()
}

// watchCluster starts three nodes in this process, and watches the series of the one that leads. They cannot run under synctest, since
// raft's metrics go to one sink for the whole process.
func watchCluster(t *testing.T, w *seriesWatch, configure func(cfg *cluster.Config)) *clustertest.Cluster {
	registries := map[string]*telemetry.Registry{}
	c := clustertest.Start(t, 3, clustertest.Options{TCP: true, Disk: true, Configure: func(cfg *cluster.Config) {
		cfg.Metrics = telemetry.New("")
		cfg.Metrics.AddLibraries()
		registries[cfg.NodeID] = cfg.Metrics
		configure(cfg)
	}})
	w.scrape = func() string { return scrapeRegistry(registries[c.WaitLeader().ID()]) }
	return c
}

// writeToCluster writes an entry through whichever node is the leader.
func writeToCluster(t *testing.T, c *clustertest.Cluster) {
	c.Wait("a write", func() bool {
		_, err := c.WaitLeader().Propose(t.Context(), &command.PutPolicy{Name: "p", Text: "x"})
		return err == nil
	})
}

// slowLog is a log whose appends take longer by delay, in nanoseconds.
type slowLog struct {
	raft.LogStore
	delay *atomic.Int64
}

func (l slowLog) StoreLogs(entries []*raft.Log) error {
	time.Sleep(time.Duration(l.delay.Load()))
	return l.LogStore.StoreLogs(entries)
}

func slowDiskAndLostMember(t *testing.T, w *seriesWatch) {
	var delay atomic.Int64
	c := watchCluster(t, w, func(cfg *cluster.Config) {
		cfg.WrapLogStore = func(log raft.LogStore) raft.LogStore { return slowLog{log, &delay} }
	})
	w.await("vault_raft_peers", equal(3))
	w.await("leasehold_failure_tolerance", equal(1))
	scrape := w.scrape
	w.scrape = func() string {
		writeToCluster(t, c)
		return scrape()
	}
	delay.Store(int64(550 * time.Millisecond))
	w.await(`vault_raft_leader_dispatchLog{quantile="0.99"}`, above(500))
	w.await(`vault_raft_rpc_appendEntries_storeLogs{quantile="0.99"}`, above(500))
	delay.Store(0)

	lost := "n1"
	if c.WaitLeader().ID() == lost {
		lost = "n2"
	}
	c.Stop(lost)
	w.await("leasehold_peer_lag_entries", above(5), `peer="`+lost+`"`)
	w.await("leasehold_peer_healthy", equal(0), `peer="`+lost+`"`)
	w.await("leasehold_failure_tolerance", equal(0))
	w.await("leasehold_state_age_seconds", func(age float64) bool { return age >= 0 })
}

func differingState(t *testing.T, w *seriesWatch) {
	stray, err := fsm.EncodeCommand(&command.PutPolicy{Name: "never in the log"})
	if err != nil {
		t.Fatal(err)
	}

	c := watchCluster(t, w, func(cfg *cluster.Config) {
		cfg.CompareInterval = 200 * time.Millisecond
		if cfg.NodeID != "n3" {
			return
		}
		cfg.CompareInterval = time.Hour // as the leader it would stop itself, and the others would not know why
		if _, err := cfg.State.Apply(0, fsm.EncodeEntry(1, [][]byte{stray})); err != nil {
			t.Fatal(err)
		}
	})

	scrape := w.scrape
	w.scrape = func() string {
		if leader := c.WaitLeader(); leader.ID() == "n3" {
			_ = leader.StepDown(t.Context()) // it is tried again
		}
		return scrape()
	}
	w.await("leasehold_peer_state_differs", equal(1), `peer="n3"`)
}

func twoClusters(t *testing.T, w *seriesWatch) {
	var first cluster.Config
	c := watchCluster(t, w, func(cfg *cluster.Config) {
		if cfg.NodeID == "n1" {
			first = *cfg
		}
	})
	writeToCluster(t, c)
	c.Wait("n1 to know its cluster", func() bool {
		identity, _ := os.ReadFile(filepath.Join(first.DataDir, "identity.json"))
		return strings.Contains(string(identity), "cluster_id")
	})

	c.Stop("n1")
	peers := filepath.Join(first.DataDir, "raft", "peers.json")
	list := fmt.Sprintf(`[{"id": "n1", "address": %q}]`, first.PeerBind)
	if err := errors.Join(os.MkdirAll(filepath.Dir(peers), 0o700), os.WriteFile(peers, []byte(list), 0o600)); err != nil {
		t.Fatal(err)
	}
	c.Restart("n1")

	w.scrape = func() string { return scrapeRegistry(first.Metrics) }
	w.await(`leasehold_problem{kind="two_clusters"}`, equal(1))
}

func longOutage(t *testing.T, w *seriesWatch) {
	var outage atomic.Int64
	c := watchCluster(t, w, func(cfg *cluster.Config) {
		cfg.Wall = func() time.Time { return time.Now().Round(0).Add(time.Duration(outage.Load())) }
	})
	writeToCluster(t, c)
	c.WaitApplied()
	for _, id := range []string{"n1", "n2", "n3"} {
		c.Stop(id)
	}
	outage.Store(int64(15 * day))
	c.Restart("n1")
	c.Restart("n2")
	w.await("leasehold_log_time_offset_seconds", offBy(day.Seconds()))
	w.await("leasehold_log_time_unconfirmed_seconds", above(day.Seconds()))
}

// malformedEntry hands the bytes to the state itself, since no node would write them.
func malformedEntry(t *testing.T, w *seriesWatch) {
	world, reg := lessortest.New(t), telemetry.New("")
	core.New(core.Config{State: world.State, Proposer: world.Proposer, Now: world.Clock.Now, Wall: world.Clock.Wall,
		Backends: world.Backends, SealKey: world.SealKey, Metrics: reg})
	w.scrape = func() string { return scrapeRegistry(reg) }
	if _, err := world.State.Apply(world.State.Applied()+1, []byte{1}); err != nil {
		t.Fatal(err)
	}
	w.await("leasehold_malformed_commands", equal(1))
}

// overdueRotation schedules the rotation of an account at a server that is down, and lets an hour of log time pass.
func overdueRotation(t *testing.T, w *seriesWatch) {
	world, reg := lessortest.NewWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))}), telemetry.New("")
	leader := core.New(core.Config{State: world.State, Proposer: world.Proposer, Now: world.Clock.Now, Wall: world.Clock.Wall,
		Backends: world.Backends, SealKey: world.SealKey, Metrics: reg})
	w.scrape = func() string { return scrapeRegistry(reg) }
	req := world.Request(world.Enable("db", "database", lease.MountConfig{}), backend.Write, "config/main")
	req.Params = map[string]any{"plugin_name": "postgresql-database-plugin", "username": "keeper", "password": "first-password",
		"connection_url": "postgresql://{{username}}:{{password}}@" + harness.Refused(t) + "/app", "verify_connection": false,
		"rotation_period": "10m"}
	if _, err := leader.Router.Handle(t.Context(), req); err != nil {
		t.Fatal(err)
	}
	world.Clock.Advance(time.Hour)
	done := make(chan error)
	go func() { done <- leader.Periodic.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	w.await("leasehold_rotations_overdue", equal(1))
	w.await(`leasehold_rotations_total{result="failed"}`, above(0))
}
