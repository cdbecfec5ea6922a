package cli_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/leasehold/leasehold/test/harness"
)

// terminal is a pseudo-terminal: the test types by writing to keyboard, and reads the screen from it.
type terminal struct {
	keyboard, device *os.File
	stdin            *os.File // is the command's standard input, if not nil
	stdout           *os.File // receives the command's standard output, if not nil
	shell            string   // if set, it is run with the arguments instead of leasehold
}

func openTerminal(t *testing.T) *terminal {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close() })
	var number, unlocked int32
	ioctl(t, keyboard, syscall.TIOCSPTLCK, unsafe.Pointer(&unlocked))
	ioctl(t, keyboard, syscall.TIOCGPTN, unsafe.Pointer(&number))
	device, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { device.Close() })
	return &terminal{keyboard: keyboard, device: device}
}

func ioctl(t *testing.T, file *os.File, verb uintptr, value unsafe.Pointer) {
	t.Helper()
	raw, err := file.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var errno syscall.Errno
	err = raw.Control(func(fd uintptr) {
		_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, fd, verb, uintptr(value))
	})
	if err != nil {
		t.Fatalf("reach the file for ioctl %#x: %v", verb, err)
	}
	if errno != 0 {
		t.Fatalf("ioctl %#x: %v", verb, errno)
	}
}

// shows reports whether the terminal has echo turned on.
func (term *terminal) shows(t *testing.T) bool {
	t.Helper()
	var mode syscall.Termios
	ioctl(t, term.device, syscall.TCGETS, unsafe.Pointer(&mode))
	return mode.Lflag&syscall.ECHO != 0
}

// run starts the command on the terminal, types text at the first prompt, and returns everything on the screen and
// the exit code.
func (term *terminal) run(t *testing.T, address, text string, args ...string) (shown string, code int) {
	t.Helper()
	return term.runWith(t, nil, address, text, args...)
}

func (term *terminal) runWith(t *testing.T, env []string, address, text string, args ...string) (shown string, code int) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	cmd := &exec.Cmd{
		Path: exe, Args: append([]string{"leasehold"}, args...),
		Env: append(env, "HOME="+t.TempDir(), "VAULT_TOKEN=hvs.test", "VAULT_ADDR="+address, "GORACE=atexit_sleep_ms=0",
			"PATH="+os.Getenv("PATH")),
		Stdin: term.device, Stdout: term.device, Stderr: term.device,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Setctty: true},
	}
	if term.shell != "" {
		shell := exec.Command(term.shell, args...)
		cmd.Path, cmd.Args = shell.Path, shell.Args
	}
	if term.stdin != nil {
		cmd.Stdin, cmd.SysProcAttr.Ctty = term.stdin, 2
	}
	if term.stdout != nil {
		cmd.Stdout = term.stdout
	}

	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	var screen []byte
	if err := term.keyboard.SetReadDeadline(time.Now().Add(harness.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Wait()
		io.WriteString(term.device, "\x00") // marks the end of the output
	}()

	for typed := false; !strings.HasSuffix(string(screen), "\x00"); {
		screen = slices.Grow(screen, 4096)
		n, err := term.keyboard.Read(screen[len(screen):cap(screen)])
		if err != nil {
			t.Fatalf("after %q: %v", screen, err)
		}
		screen = screen[:len(screen)+n]
		hidden, open := strings.HasSuffix(string(screen), "hidden): "), strings.HasSuffix(string(screen), "(yes/no): ")
		if !typed && (hidden || open) {
			typed = true
			if term.shows(t) != open {
				t.Errorf("the terminal shows what is typed now: got %t, want %t", !open, open)
			}
			io.WriteString(term.keyboard, text)
		}
	}

	<-ended
	return string(screen), cmd.ProcessState.ExitCode()
}

// A password is typed without echo, and the terminal's mode is restored, also after an interrupt.
func TestPromptIsNotShown(t *testing.T) {
	var sent atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent.Store(string(body))
		io.WriteString(w, `{"auth":{"client_token":"hvs.ann"}}`)
	}))
	defer server.Close()

	for _, test := range []struct {
		name, typed, sent, shown string
		code                     int
	}{
		{"a password", "correct horse\n", `{"password":"correct horse"}`, "You are now authenticated", 0},
		{"a password and the end of input", "correct horse\x04\x04", `{"password":"correct horse"}`, "You are now authenticated", 0},
		{"corrections", "wrong\x15correct mule\x17horsé\x7fe\r", `{"password":"correct horse"}`, "You are now authenticated", 0},
		{"an arrow", "correct hore\x1b[Ds\r", `{"password":"correct horse"}`, "You are now authenticated", 0},
		{"an interrupt", "correct\x03", "", "interrupted", 1},
		{"a tab", "ann\tcorrect horse\r", "", "cannot be typed here", 1},
		{"another encoding", "correct hors\xe9s\r", "", "cannot be typed here", 1},
		{"a stray Esc", "\x1b2024-correct horse\r", "", "cannot be typed here", 1},
		{"too much", strings.Repeat("x", 5000) + "\r", "", "cannot be typed here", 1},
		{"nothing", "\n", "", "Nothing was typed", 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			term := openTerminal(t)
			sent.Store("")
			shown, code := term.run(t, server.URL, test.typed, "login", "-method=userpass", "username=ann")

			if sent.Load() != test.sent {
				t.Errorf("sent %s, want %s", sent.Load(), test.sent)
			}
			if code != test.code {
				t.Errorf("exit code = %d, want %d\n%s", code, test.code, shown)
			}
			if !strings.Contains(shown, test.shown) {
				t.Errorf("got\n%s\nwant %q in it", shown, test.shown)
			}
			if strings.Contains(shown, "correct") {
				t.Errorf("the password was shown:\n%s", shown)
			}
			if !term.shows(t) {
				t.Error("the terminal does not show again what is typed")
			}
		})
	}
}

// A command that waits for a job shows the progress on a terminal, unless plain output was requested.
func TestProgressIsShown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			w.Header().Set("X-Leasehold-Job", "7")
			w.WriteHeader(http.StatusAccepted)
			return
		}
		io.WriteString(w, `{"data":{"id":"7","state":"finished","total":3,"done":3}}`)
	}))
	defer server.Close()

	const progress = "finished: 3 found, 3 done, 0 failed"
	for _, test := range []struct {
		args  []string
		shown bool
	}{
		{[]string{"lease", "tidy", "-wait"}, true},
		{[]string{"lease", "tidy", "-wait", "-format=json"}, false},
	} {
		shown, code := openTerminal(t).run(t, server.URL, "", test.args...)
		if code != 0 {
			t.Errorf("%q: exit code = %d, want 0\n%s", test.args, code, shown)
		}
		if strings.Contains(shown, progress) != test.shown {
			t.Errorf("%q: got\n%s\nwant the progress: %v", test.args, shown, test.shown)
		}
	}
}
