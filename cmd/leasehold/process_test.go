package main

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
	"github.com/leasehold/leasehold/scripts/loadgen/workload"
	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/test/harness"
)

// asLeasehold is the variable that makes the test binary run as the leasehold command.
const asLeasehold = "TEST_AS_LEASEHOLD"

func TestMain(m *testing.M) {
	if os.Getenv(asLeasehold) != "" {
		config.MinMemoryLimit = collectorFloor // so that fullMemory has little to fill
		os.Exit(run(os.Args[1:]))
	}

	// The load generator's scripts need a server, and here they cost no further binary.
	testscript.Main(m, map[string]func(){
		"leasehold": func() { os.Exit(run(os.Args[1:])) },
		"loadgen":   func() { command.Main(workload.Commands()) },
	})
}

// process is a process of leasehold: a node, or any other command.
type process struct {
	t    testing.TB
	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended
	code int

	mu   sync.Mutex // guards text
	text bytes.Buffer
}

// startServer runs "leasehold server" with args, and collects its standard output and standard error.
func startServer(t testing.TB, args ...string) *process {
	t.Helper()
	return startTool(t, nil, append([]string{"server"}, args...)...)
}

// startTool runs leasehold with any arguments and additional environment variables.
func startTool(t testing.TB, env []string, args ...string) *process {
	t.Helper()
	return startProcess(t, leaseholdCommand(env, args...))
}

// userSetting matches the variables with which whoever runs the tests may have set up a server or a client of their own.
var userSetting = regexp.MustCompile(`^(LEASEHOLD|VAULT|BAO|OTEL)_`)

// raceOptions keep a process with the race detector from waiting for a second before it exits.
const raceOptions = "atexit_sleep_ms=0"

func leaseholdCommand(env []string, args ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = slices.Concat(slices.DeleteFunc(os.Environ(), userSetting.MatchString),
		[]string{asLeasehold + "=1", "GORACE=" + raceOptions, "LEASEHOLD_DRAIN_TIME=0s"}, env)
	return cmd
}

// startProcess runs a command until it ends, or the test does.
func startProcess(t testing.TB, cmd *exec.Cmd) *process {
	t.Helper()
	s := &process{t: t, cmd: cmd, done: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = s, s
	cmd.WaitDelay = harness.WaitLimit // a child that it leaves behind keeps the output open
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	go func() {
		defer close(s.done)
		err := cmd.Wait()
		s.code = cmd.ProcessState.ExitCode()
		if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
			s.code = -1
		}
	}()

	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-s.done
		if strings.Contains(s.output(), "WARNING: DATA RACE") { // a process that is killed has no exit code that says so
			t.Errorf("leasehold %s:\n%s", strings.Join(cmd.Args[1:], " "), s.output())
		}
	})
	return s
}

// Write implements io.Writer.
func (s *process) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *process) output() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// awaitMatch waits until the output matches and returns the submatches.
func (s *process) awaitMatch(pattern string) []string {
	s.t.Helper()
	re := regexp.MustCompile(pattern)
	harness.Poll(func() bool { return s.ended() || re.MatchString(s.output()) })
	found := re.FindStringSubmatch(s.output())
	if found == nil {
		s.t.Fatalf("the process (ended: %t) did not print %q:\n%s", s.ended(), pattern, s.output())
	}
	return found
}

func (s *process) ended() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// awaitEnd returns the exit code. A process that hangs is made to print its goroutines.
func (s *process) awaitEnd() int {
	s.t.Helper()
	select {
	case <-s.done:
	case <-time.After(harness.WaitLimit):
		_ = s.cmd.Process.Signal(syscall.SIGQUIT) // it may have ended just now
		harness.Poll(s.ended)
		s.t.Fatalf("the process does not end:\n%s", s.output())
	}
	return s.code
}

// refused runs a server that must refuse to start, with every text in its output.
func refused(t *testing.T, args []string, texts ...string) {
	t.Helper()
	s := startServer(t, args...)
	if code := s.awaitEnd(); code != 1 {
		t.Errorf("exit code: got %d, want 1", code)
	}
	for _, want := range texts {
		if !strings.Contains(s.output(), want) {
			t.Errorf("got:\n%s\nwant in it:\n%s", s.output(), want)
		}
	}
}

// get sends a request and returns status and body; the status is 0 if there is no response.
func get(url, token string) (int, string) {
	req, err := http.NewRequest("GET", url, nil)
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("X-Vault-Token", token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(text)
}

// longForwardHold lets requests wait for a leader that is getting ready, for example after a restore, even if the machine stalls meanwhile.
const longForwardHold = "-forward-hold=30s"

// single returns the configuration of a cluster of one node in a directory of the test.
func single(t *testing.T, key string) (args []string, dir string) {
	t.Helper()
	dir = t.TempDir()
	keyFile := filepath.Join(dir, "seal.key")
	if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"-node-id=s1", "-bootstrap-expect=1", "-bootstrap-root-token=root-of-s1", "-listener-address=127.0.0.1:0",
		"-listener-cluster-address=127.0.0.1:0", "-storage-path=" + filepath.Join(dir, "data"),
		"-seal-key-file=" + keyFile, longForwardHold}, dir
}

func key(fill byte) string { return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{fill}, 32)) }

// serves waits until a single server is initialized and returns its address.
func (s *process) serves() string {
	s.t.Helper()
	addr := s.awaitMatch(`listening on (127\.0\.0\.1:\d+)`)[1]
	initialized := func() bool {
		status, _ := get("http://"+addr+"/v1/auth/token/lookup-self", "root-of-s1")
		return status == http.StatusOK
	}
	if !harness.Poll(initialized) {
		s.t.Fatalf("the server is not initialized:\n%s", s.output())
	}
	return addr
}

// startDev starts a "server -dev", and returns its address and root token once it serves.
func startDev(t testing.TB) (address, token string) {
	t.Helper()
	s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", longForwardHold)
	found := s.awaitMatch(`(?s)export VAULT_ADDR=(\S+)\n.*export VAULT_TOKEN=(\S+)\n`)
	return found[1], found[2]
}
