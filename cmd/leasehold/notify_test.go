package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/test/harness"
)

// notifySocket is the socket of a service manager, as systemd makes it for a unit of Type=notify.
type notifySocket struct {
	t        *testing.T
	conn     *net.UnixConn
	path     string
	messages []string // all messages, in order
}

func listenNotify(t *testing.T) *notifySocket {
	t.Helper()
	dir, err := os.MkdirTemp("", "notify") // the path of a socket is limited to 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "socket")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		os.RemoveAll(dir)
	})
	return &notifySocket{t: t, conn: conn, path: path}
}

// await reads messages until one matches, and returns those before it.
func (s *notifySocket) await(pattern string) []string {
	s.t.Helper()
	re, first := regexp.MustCompile(pattern), len(s.messages)
	if err := s.conn.SetReadDeadline(time.Now().Add(harness.WaitLimit)); err != nil {
		s.t.Fatal(err)
	}
	for buf := make([]byte, 4096); ; {
		n, err := s.conn.Read(buf)
		if err != nil {
			s.t.Fatalf("no message matches %q: %v\nbefore: %q", pattern, err, slices.Compact(s.messages))
		}
		s.messages = append(s.messages, string(buf[:n]))
		if re.MatchString(string(buf[:n])) {
			return s.messages[first : len(s.messages)-1]
		}
	}
}

// singleNodeArgs returns the arguments of a node on loopback, with its data and key in a directory of the test.
func singleNodeArgs(t *testing.T, more ...string) []string {
	t.Helper()
	dir := t.TempDir()
	key := filepath.Join(dir, "seal.key")
	if err := os.WriteFile(key, []byte("MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="), 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"server", "-node-id=n1", "-listener-address=127.0.0.1:0", "-listener-cluster-address=127.0.0.1:0",
		"-storage-path=" + filepath.Join(dir, "data"), "-seal-key-file=" + key}, more...)
}

// TestServiceManagerIsNotified: the manager of a unit of Type=notify is informed when the node is ready, that it is
// alive, when a reload begins and ends, and when the node stops.
func TestServiceManagerIsNotified(t *testing.T) {
	t.Parallel()
	manager := listenNotify(t)
	s := startTool(t, []string{"NOTIFY_SOCKET=" + manager.path, "WATCHDOG_USEC=300000"}, singleNodeArgs(t, "-bootstrap-expect=1")...)

	early := manager.await(`^READY=1\nSTATUS=leading an uninitialized cluster`)
	for _, m := range early {
		if strings.Contains(m, "READY") {
			t.Errorf("%q was told before the node served", m)
		}
	}
	manager.await(`^WATCHDOG=1$`)
	manager.await(`^WATCHDOG=1$`)

	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	manager.await(`^RELOADING=1\nMONOTONIC_USEC=\d+$`)
	s.awaitMatch(`msg=reloading .*log_level=info`)
	manager.await(`^READY=1$`)

	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	manager.await(`^STOPPING=1\nSTATUS=stopping: .*signal`)
	if code := s.awaitEnd(); code != 0 {
		t.Errorf("exit code: got %d, want 0:\n%s", code, s.output())
	}
}

// TestServiceManagerWaitsForOthers: the first of three nodes cannot be ready yet, and reports that. After a while it
// counts as started nevertheless, so that the second one can be started after it.
func TestServiceManagerWaitsForOthers(t *testing.T) {
	t.Parallel()
	manager := listenNotify(t)
	startTool(t, []string{"NOTIFY_SOCKET=" + manager.path}, singleNodeArgs(t, "-bootstrap-expect=3",
		"-gossip-address=127.0.0.1:0", "-gossip-retry-join="+harness.Refused(t))...)
	early := manager.await(`^READY=1\nSTATUS=waiting for a leader$`)
	if len(early) > 0 {
		t.Errorf("%q was told before", early)
	}
}

func TestServiceManagerShowsThatANodeWaitsForItsKeySource(t *testing.T) {
	t.Parallel()
	manager := listenNotify(t)
	env := []string{"NOTIFY_SOCKET=" + manager.path, "LEASEHOLD_SEAL__TRANSIT__ADDRESS=http://" + harness.Refused(t),
		"LEASEHOLD_SEAL__TRANSIT__TOKEN=token", "LEASEHOLD_SEAL__TRANSIT__KEY_NAME=leasehold"}
	startTool(t, env, "server", "-node-id=n1", "-bootstrap-expect=1", "-listener-address=127.0.0.1:0",
		"-listener-cluster-address=127.0.0.1:0", "-storage-path="+t.TempDir())

	manager.await(`^STATUS=waiting for a source of the seal key: .*transit.*refused`)
}

func TestServiceManagerShowsWhyANodeHasNotStarted(t *testing.T) {
	t.Parallel()
	for arg, want := range map[string]string{"-log-level=loud": "loud", "-seal-key-file=/no/such/file": "/no/such/file"} {
		manager := listenNotify(t)
		startTool(t, []string{"NOTIFY_SOCKET=" + manager.path}, singleNodeArgs(t, "-bootstrap-expect=1", arg)...)
		manager.await(`^STATUS=failed: .*` + want + `.*$`)
	}
}

// TestServiceManagerIsGone: a socket without a reader is logged once, and the node keeps running.
func TestServiceManagerIsGone(t *testing.T) {
	t.Parallel()
	gone := filepath.Join(t.TempDir(), "gone")
	s := startTool(t, []string{"NOTIFY_SOCKET=" + gone, "WATCHDOG_USEC=30000"}, singleNodeArgs(t, "-bootstrap-expect=1")...)
	s.awaitMatch(`cannot be notified of this node's status.*` + regexp.QuoteMeta(gone))
	time.Sleep(100 * time.Millisecond) // ten keep-alives
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if code := s.awaitEnd(); code != 0 {
		t.Errorf("exit code: got %d, want 0", code)
	}
	if n := strings.Count(s.output(), "cannot be notified"); n != 1 {
		t.Errorf("told of %d times, want once:\n%s", n, s.output())
	}
}

// TestUnit: the systemd unit of the package fits the program: everything that it refers to exists, and the server's
// stop timeout is shorter than systemd's.
func TestUnit(t *testing.T) {
	text, err := os.ReadFile("../../packaging/leasehold.service")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	for _, want := range []string{
		"Type=notify", "User=leasehold", "StateDirectory=leasehold", "ExecReload=/bin/kill -HUP $MAINPID",
		"Restart=on-failure", "StartLimitIntervalSec=0", // a node waits for its network by being started again
		"ExecStart=/usr/bin/leasehold server -config=/etc/leasehold/leasehold.hcl",
		fmt.Sprint("RestartPreventExitStatus=", exitRemoved),
		fmt.Sprintf("TimeoutStopSec=%d", int((config.Default().DrainTime + stopGrace + 10*time.Second).Seconds())),
	} {
		if !slices.Contains(lines, want) {
			t.Errorf("packaging/leasehold.service has no line %q", want)
		}
	}
}
