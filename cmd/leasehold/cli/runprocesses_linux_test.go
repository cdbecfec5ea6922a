package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// serverScript stands for a server behind a start script. A file lock is its port, and its argument is what it does at SIGTERM.
const serverScript = `exec 9>port; flock -n 9 || echo "port in use"
trap "$1" TERM; echo "serving $LEASE_ID"; while test -e port; do sleep 0.05; done`

// service is "leasehold run" with a server whose leases, a/1, a/2 and so on, end only when the test revokes them.
type service struct {
	t               *testing.T
	cmd             *exec.Cmd
	issued, revoked atomic.Int32 // the numbers of the last such leases
	refusing        atomic.Bool  // no lease is issued
	released        atomic.Bool  // a revocation has arrived
	hanging         atomic.Bool  // revocations get no response
	exited          atomic.Bool
}

func newService(t *testing.T, script string, flags ...string) *service {
	s := &service{t: t}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.cmd = exec.Command("leasehold", append(append([]string{"run", "-path=a"}, flags...), "--", "sh", "-c", script)...)
	s.cmd.Dir, s.cmd.SysProcAttr = t.TempDir(), &syscall.SysProcAttr{Setsid: true}
	s.cmd.Env = append(os.Environ(), "HOME="+s.cmd.Dir, "VAULT_TOKEN=hvs.test", "VAULT_ADDR="+server.URL, "GORACE=atexit_sleep_ms=0")
	if err := os.WriteFile(filepath.Join(s.cmd.Dir, "server"), []byte(serverScript), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// newLockedService runs the script under "leasehold lock" instead.
func newLockedService(t *testing.T, script string, flags ...string) *service {
	s := newService(t, script)
	s.cmd.Args = slices.Concat([]string{"leasehold", "lock", "locks/a"}, flags, []string{"--", "sh", "-c", script})
	s.cmd.Env = append(s.cmd.Env, "VAULT_ADDR="+grantingServer(t).URL)
	return s
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const lease = `{"lease_id":"a/%d","renewable":true,"lease_duration":40,"data":{"ttl":40}}` // checked every 2 s
	switch path := r.URL.Path; {
	case path == "/v1/a" && s.refusing.Load():
		http.Error(w, `{"errors":["unknown role"]}`, http.StatusBadRequest)
	case path == "/v1/a":
		fmt.Fprintf(w, lease, s.issued.Add(1))
	case strings.Contains(path, "/revoke") && s.hanging.Load():
		_, _ = io.Copy(io.Discard, r.Body) // until then the server does not notice that the client has left
		<-r.Context().Done()
	case strings.Contains(path, "/revoke"):
		s.released.Store(true)
		io.WriteString(w, `{}`)
	case strings.Contains(path, "/auth/"):
		io.WriteString(w, `{"data":{"ttl":0}}`)
	case s.revoked.Load() == s.issued.Load():
		http.Error(w, `{"errors":["lease not found"]}`, http.StatusBadRequest)
	default:
		fmt.Fprintf(w, lease, s.issued.Load())
	}
}

func (s *service) start() {
	output, err := os.Create(filepath.Join(s.cmd.Dir, "output"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer output.Close()
	s.cmd.Stdout, s.cmd.Stderr = output, output
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		_ = s.cmd.Wait()
		s.exited.Store(true)
	}()
	s.t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		s.t.Logf("output:\n%s", s.output())
	})
}

func (s *service) output() string {
	text, _ := os.ReadFile(filepath.Join(s.cmd.Dir, "output"))
	return string(text)
}

func (s *service) await(text string) {
	s.t.Helper()
	harness.Eventually(s.t, text, func() bool { return strings.Contains(s.output(), text) })
}

func (s *service) portIsFree() bool {
	return exec.Command("flock", "-n", filepath.Join(s.cmd.Dir, "port"), "true").Run() == nil
}

// exitsWith also checks that there never were two servers, and that none is left.
func (s *service) exitsWith(want int) {
	s.t.Helper()
	harness.Eventually(s.t, "run exits", s.exited.Load)
	if got := s.cmd.ProcessState.ExitCode(); got != want {
		s.t.Errorf("got the exit code %d, want %d", got, want)
	}
	if !s.portIsFree() {
		s.t.Error("the port is still in use: a server has outlived its lease")
	}
	if strings.Contains(s.output(), "port in use") {
		s.t.Error("a server found its port in use: the one before has outlived its lease")
	}
}

func TestRunEndsAllProcessesOfItsCommand(t *testing.T) {
	t.Parallel()
	const orderly, stubborn = `sh server "sleep 0.2; echo cleaned up; exit"; exit 9`, `sh server ""; exit 9`

	for _, test := range []struct {
		name, script, flags string
		then                func(*service)
	}{
		{"the lease is lost", orderly, "-kill-after=1h", func(s *service) {
			s.revoked.Store(1)
			s.exitsWith(2)
			s.await("cleaned up")
		}},
		{"the lease is replaced", stubborn, "-restart -kill-after=300ms", func(s *service) {
			s.revoked.Store(1)
			s.await("serving a/2")
			_ = s.cmd.Process.Signal(syscall.SIGTERM)
			s.exitsWith(143)
		}},
		{"run is stopped", orderly, "-kill-after=1h", func(s *service) {
			_ = s.cmd.Process.Signal(syscall.SIGTERM)
			s.exitsWith(143)
			s.await("cleaned up")
		}},
		{"run is killed", `trap "" HUP; ` + stubborn, "", func(s *service) {
			_ = s.cmd.Process.Kill()
			harness.Eventually(s.t, "the server ends", s.portIsFree)
		}},
		{"not for a reload", `trap "echo reloaded" USR1; sh server "echo cleaned up; exit" & while test -e server; do sleep 0.05; done`,
			"-kill-after=1h", func(s *service) {
				_ = s.cmd.Process.Signal(syscall.SIGUSR1)
				s.await("reloaded")
				_ = s.cmd.Process.Signal(syscall.SIGTERM)
				s.await("cleaned up")
			}},
	} {
		for _, atTerminal := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, terminal %t", test.name, atTerminal), func(t *testing.T) {
				t.Parallel()
				s := newService(t, test.script, strings.Fields(test.flags)...)
				if atTerminal {
					s.cmd.Stdin, s.cmd.SysProcAttr.Setctty = openTerminal(t).device, true
				}

				s.start()
				s.await("serving a/1")
				test.then(s)
			})
		}
	}
}

func TestRunLeavesBackgroundProcessesExceptUnderALock(t *testing.T) {
	for lock, want := range map[string]bool{"": false, "locks/a/1": true} {
		s := newService(t, `sh server exit & until grep -q serving output; do sleep 0.05; done`)
		s.cmd.Env = append(s.cmd.Env, "LOCK_LEASE_ID="+lock)
		s.start()
		harness.Eventually(t, "run exits", s.exited.Load)
		if got := s.portIsFree(); got != want {
			t.Errorf("under the lock %q the server has ended: got %t, want %t", lock, got, want)
		}
	}
}

func TestRunRemainsOneJobOfTheShell(t *testing.T) {
	const run, ask = `leasehold run -lease=locks/a -- sh -c `, `printf "(yes/no): " >&2; read answer </dev/tty; echo "got $answer"`
	for name, test := range map[string]struct{ script, typed string }{
		"input":         {run + `'` + ask + `'`, "yes\n"},
		"Ctrl-Z and fg": {run + `'` + ask + `'; test $? = 148 && fg`, "\x1ayes\n"},
		"a pager":       {run + `'stty echo; exec yes' | { read line; ` + ask + `; }`, "yes\n"},
	} {
		term := openTerminal(t)
		term.shell = "bash"
		shown, code := term.run(t, grantingServer(t).URL, test.typed, "-c", "set -m; "+test.script)
		if code != 0 {
			t.Errorf("%s: exit code = %d, want 0\n%s", name, code, shown)
		}
		if !strings.Contains(shown, "got yes") {
			t.Errorf("%s: got\n%s\nwant the answer, got yes", name, shown)
		}
	}
}
