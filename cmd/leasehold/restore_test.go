package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// site is a cluster of one node. All sites have the same seal key.
type site struct {
	*process
	args      []string
	dir, addr string
}

func newSite(t *testing.T, flags ...string) *site {
	s := new(site)
	s.args, s.dir = single(t, key(7))
	s.args = append(s.args, flags...)
	s.process = startServer(t, s.args...)
	s.addr = s.serves()
	return s
}

func (s *site) stop() {
	_ = s.cmd.Process.Kill()
	s.awaitEnd()
}

// says runs a command, which must end with the code and print something that matches pattern, and returns the submatches.
func (s *site) says(code int, pattern, command string) []string {
	s.t.Helper()
	tool := startTool(s.t, []string{"VAULT_ADDR=http://" + s.addr, "VAULT_TOKEN=root-of-s1"}, strings.Fields(command)...)
	got := tool.awaitEnd()
	found := regexp.MustCompile(pattern).FindStringSubmatch(tool.output())
	if got != code {
		s.t.Fatalf("leasehold %s: exit code = %d, want %d\n%s", command, got, code, tool.output())
	}
	if found == nil {
		s.t.Fatalf("leasehold %s: got\n%s\nwant a match of %q", command, tool.output(), pattern)
	}
	return found
}

// withTarget gives the site a webhook engine, and returns the number of calls that its target has had.
func (s *site) withTarget() *atomic.Int32 {
	calls := new(atomic.Int32)
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		_, _ = w.Write([]byte("{}"))
	}))
	s.t.Cleanup(target.Close)
	s.says(0, "", "secrets enable -path=hooks webhook")
	s.says(0, "", "write hooks/config allowed_hosts=127.0.0.1")
	s.says(0, "",
		"write hooks/roles/ci secret=correct-horse-battery-staple issue_url="+target.URL+" renew_url="+target.URL+" revoke_url="+target.URL)
	return calls
}

const snapshotCommand = "operator raft snapshot "

func (s *site) backUp() string {
	file := filepath.Join(s.t.TempDir(), "backup.snap")
	s.says(0, "", snapshotCommand+"save "+file)
	return file
}

func TestADrillNeverCallsATarget(t *testing.T) {
	t.Parallel()
	backups := t.TempDir()
	production, drill := newSite(t), newSite(t, "-storage-snapshot-dir="+backups, "-storage-snapshot-every=1h")
	calls := production.withTarget()
	id := production.says(0, `\S+`, "write -field=lease_id hooks/creds/ci ttl=1h")[0]
	backup := production.backUp()

	production.says(2, `(?s)own cluster.*Nothing was restored`, snapshotCommand+"restore -drill "+backup)
	drill.says(0, "as a drill", snapshotCommand+"restore -drill "+backup)
	if said := drill.says(0, "(?s).*still a drill.*", snapshotCommand+"restore "+backup)[0]; strings.Contains(said, "reconcile") {
		t.Errorf("a drill is advised to reconcile, which it refuses:\n%s", said)
	}
	drill.says(0, "Success.*nothing is destroyed", snapshotCommand+"release") // although production runs

	drill.stop()
	if err := os.RemoveAll(backups); err != nil { // so a snapshot is due
		t.Fatal(err)
	}
	drill.process = startServer(t, drill.args...)
	drill.addr = drill.serves()
	drill.awaitMatch("this cluster is a drill")

	drill.says(0, `(?m)^Drill +\w`, "status")
	drill.says(0, "revoke_url", "read hooks/roles/ci")
	for _, command := range []string{"write hooks/creds/ci ttl=1h", "lease renew -increment=2h " + id, "lease revoke -sync " + id,
		"lease reconcile -fix hooks", "write hooks/config allowed_hosts=localhost"} {
		drill.says(2, "(?s)this cluster is a drill.*Try: the same command against the real cluster", command)
	}

	ofDrill := drill.backUp()
	production.says(0, `(?m)^Drill +saved in a drill`, snapshotCommand+"inspect "+ofDrill)
	production.says(0, `Leases +\d+\nSeal Key +\w{8}\s*$`, snapshotCommand+"inspect "+backup)
	production.says(2, "is from a drill", snapshotCommand+"restore -force "+ofDrill)
	production.says(1, `there is no \.snap or \.backup file`, snapshotCommand+"restore "+t.TempDir())

	if calls.Load() != 1 {
		t.Errorf("the target had %d calls, want production's one", calls.Load())
	}
	if saved, _ := os.ReadDir(backups); len(saved) > 0 {
		t.Errorf("the drill has saved %v, want nothing", saved)
	}
}

func TestADrillSendsNothingToTheCollector(t *testing.T) {
	t.Parallel()
	collector, err := net.Listen("tcp", "127.0.0.1:0") // the kernel queues its connections, and the few records
	if err != nil {
		t.Fatal(err)
	}
	defer collector.Close()

	production, drill := newSite(t), newSite(t)
	production.says(0, "", "audit enable socket address="+collector.Addr().String())
	backup := production.backUp()
	production.stop()
	if queuedConnections(t, collector) == 0 {
		t.Fatal("production has not connected to the collector")
	}

	drill.says(0, "as a drill", snapshotCommand+"restore -drill "+backup)
	drill.says(0, "", "secrets enable -path=before-restart kv")
	drill.stop()
	drill.process = startServer(t, drill.args...)
	drill.addr = drill.serves()
	drill.says(0, "", "secrets enable -path=after-restart kv")
	drill.stop()

	if n := queuedConnections(t, collector); n > 0 {
		t.Errorf("the drill has connected to the collector %d times", n)
	}
	records, err := os.ReadFile(filepath.Join(drill.dir, "data", "drill-audit-socket.log"))
	if !regexp.MustCompile(`(?s)before-restart.*after-restart`).Match(records) {
		t.Errorf("the drill's file has %q (%v), want both requests", records, err)
	}
}

// queuedConnections empties the queue of a listener. A connection of its own marks the end.
func queuedConnections(t *testing.T, l net.Listener) int {
	last, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer last.Close()
	for n := 0; ; n++ {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		if conn.RemoteAddr().String() == last.LocalAddr().String() {
			return n
		}
	}
}

func TestAReleaseWaitsForTheOldClusterAndCanExtend(t *testing.T) {
	t.Parallel()
	old, next := newSite(t), newSite(t)
	calls := old.withTarget()
	id := old.says(0, `\S+`, "write -field=lease_id hooks/creds/ci ttl=1h")[0]
	backup := old.backUp()
	next.says(0, `Leases +2\n`, snapshotCommand+"inspect "+backup) // with that of the root token
	next.says(0, "restored and held", snapshotCommand+"restore -force "+backup)
	next.says(2, old.addr+" responds as another running cluster", snapshotCommand+"release -extend")
	next.says(2, "Code: 409", "delete sys/storage/raft/hold")
	expiry := func() time.Time {
		at, err := time.Parse(time.RFC3339Nano, next.says(0, `\S+`, "lease lookup -field=expire_time "+id)[0])
		if err != nil {
			t.Fatal(err)
		}
		return at
	}
	before := expiry()
	next.says(0, `(?s)destroyed: 0\..*extended: 1\..*Success`, snapshotCommand+"release -force")
	if after := expiry(); !after.After(before) {
		t.Errorf("the lease ends at %v, and did at %v", after, before)
	}
	next.says(0, "^There is no hold", snapshotCommand+"release")

	old.stop()
	next.says(0, "restored and held", snapshotCommand+"restore "+backup)
	next.says(0, "", "lease revoke "+id)
	if calls.Load() != 1 {
		t.Errorf("the target had %d calls before the release, want 1", calls.Load())
	}
	next.says(0, `(?s)hooks/: 1, destroyed at the target.*destroyed: 1\..*Success`, snapshotCommand+"release")
}

func TestARestoreChecksFirstAndCanBeUndone(t *testing.T) {
	t.Parallel()
	old, next := newSite(t), newSite(t)
	logs := t.TempDir()
	old.says(0, "", "audit enable file file_path="+filepath.Join(logs, "audit.log"))
	backup := old.backUp()
	old.stop()
	if err := os.RemoveAll(logs); err != nil {
		t.Fatal(err)
	}

	next.says(0, "", "secrets enable -path=own lease")
	next.says(2, `(?s)s1 cannot use the audit device file/.*audit\.log.*Nothing was restored`, snapshotCommand+"restore -force "+backup)

	if err := os.Mkdir(logs, 0o700); err != nil {
		t.Fatal(err)
	}
	previous := next.says(0, `saved in (\S+) on s1`, snapshotCommand+"restore -force "+backup)[1]
	next.says(0, "Previous State +"+regexp.QuoteMeta(previous), "status")

	for range 3 { // further attempts do not displace it
		next.says(0, "restored and held", snapshotCommand+"restore "+backup)
	}
	next.says(0, "restored and held", snapshotCommand+"restore -force "+previous)
	next.says(0, "own/", "secrets list")
}

// TestARestoreUnderAnotherSealKeyCanBeUndone: the snapshot is put under the key in use, which clears the disk as any change of the
// key does.
func TestARestoreUnderAnotherSealKeyCanBeUndone(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(keys, []byte(key(8)+"\n"+key(7)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	old, next := newSite(t), newSite(t, "-seal-key-file="+keys)
	previous := next.says(0, `saved in (\S+) on s1`, snapshotCommand+"restore -force "+old.backUp())[1]
	next.awaitMatch("was removed from the disk")
	next.says(0, "Leases", snapshotCommand+"inspect "+previous)

	next.says(0, "", "operator seal-key use "+old.says(0, `\b[0-9a-f]{8}\b`, "operator seal-key status")[0])
	next.awaitMatch("(?s)was removed from the disk.*was removed from the disk")
	if _, err := os.Stat(previous); err == nil {
		t.Error("a state that the replaced key opens is still on the disk")
	}
}

func TestAHeldCopyLeavesTheAccountsOfItsOriginalAlone(t *testing.T) {
	t.Parallel()
	old, next := newSite(t), newSite(t)
	old.says(0, "", "secrets enable database")
	old.says(0, "", "secrets enable rabbitmq")
	backup := old.backUp()
	const rotate, refused, reachesEngine = "write -f database/rotate-root/main", "(?s)409.*were not rotated", `(?s)Code: 400.*main`
	for range 2 { // the second time, the snapshot has the ID of the cluster
		next.says(0, "restored and held", snapshotCommand+"restore -force "+backup)
		next.says(2, refused, rotate)
	}
	next.says(2, refused, "write -f rabbitmq/config/rotate-root")
	next.says(0, "", "write database/config/other plugin_name=postgresql-database-plugin verify_connection=false "+
		"connection_url=postgres://127.0.0.1:1/app username=admin password=corrected")
	next.says(0, "Success", snapshotCommand+"release -force")
	next.says(2, reachesEngine, rotate)
	old.says(0, "restored and held", snapshotCommand+"restore "+backup)
	old.says(2, reachesEngine, rotate) // nobody else has its accounts, as far as it knows
}
