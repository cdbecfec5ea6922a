//go:build integration

package cli_test

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

const (
	underLock = "leasehold lock locks/a -- "
	underRun  = "leasehold run -lease=locks/a -- "
	idle      = `while :; do sleep 0.05; done` // a shell may miss a signal that arrives just before it blocks
	prompting = `printf "(yes/no): "; ` + idle
	// leftover leaves a process behind that prompts when it is asked to end, and that only SIGINT ends.
	leftover = `trap exit USR1; env --default-signal=INT sh -c "trap \"printf \\\"(yes/no): \\\"\" TERM; kill -USR1 $$; ` + idle +
		`" 2>&- & ` + idle
	nextStep = `; echo "next step after $?"`
)

// interruptibleChildren undoes an inherited SIG_IGN, with which no shell could be interrupted.
func interruptibleChildren(t *testing.T) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, os.Interrupt)
	t.Cleanup(func() { signal.Stop(caught) })
}

// dash ends when it gets SIGINT. bash also needs its command to have ended by that signal.
func TestCtrlCStopsTheCallingScript(t *testing.T) {
	interruptibleChildren(t)
	for name, step := range map[string]string{
		"the command has the terminal":    underLock + `sh -c '` + prompting + `'`,
		"the command handles the signal":  underLock + `sh -c 'trap "exit 130" INT; ` + prompting + `'`,
		"the command exits with 1":        underLock + `sh -c 'trap "exit 1" INT; ` + prompting + `'`,
		"the command exits with 0":        underLock + `sh -c 'trap "exit 0" INT; ` + prompting + `'`,
		"a leased command exits with 1":   underRun + `sh -c 'trap "exit 1" INT; ` + prompting + `'`,
		"a leftover is being ended":       `leasehold lock -kill-after=50s locks/a -- sh -c '` + leftover + `'`,
		"the command has other input":     underLock + `sh -c '` + prompting + `' </dev/null`,
		"the command is under two locks":  underLock + underLock + `sh -c '` + prompting + `'`,
		"the command has a lease instead": underRun + `sh -c '` + prompting + `'`,
	} {
		for _, shell := range []string{"dash", "bash"} {
			t.Run(shell+", "+name, func(t *testing.T) {
				var released atomic.Bool
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if strings.Contains(r.URL.Path, "/revoke/") {
						released.Store(true)
					}
					io.WriteString(w, grant)
				}))
				defer server.Close()

				term := openTerminal(t)
				term.shell = shell
				shown, code := term.run(t, server.URL, "\x03", "-c", step+nextStep)
				if code != -1 {
					t.Errorf("the script exits with %d, want it ended by the signal:\n%s", code, shown)
				}
				if strings.Contains(shown, "next step") {
					t.Errorf("the script goes on to its next step:\n%s", shown)
				}
				if shell == "bash" && !released.Load() {
					t.Error("the script has ended before the release")
				}
			})
		}
	}
}

func TestCtrlCDuringTheReleaseStopsTheCallingScript(t *testing.T) {
	interruptibleChildren(t)
	for _, step := range []string{underLock, underRun} {
		term := openTerminal(t)
		term.shell = "bash"
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if !strings.Contains(r.URL.Path, "/revoke/") {
				io.WriteString(w, grant)
				return
			}
			for r.Context().Err() == nil { // the first ones do not end the release
				io.WriteString(term.keyboard, "\x03")
				time.Sleep(100 * time.Millisecond)
			}
		}))

		// The trap makes the test see how the command has ended, since a later Ctrl-C would end the script in any case.
		shown, _ := term.run(t, server.URL, "", "-c", `trap : INT; stty noflsh; `+step+"true"+nextStep)
		if !strings.Contains(shown, "after 130") {
			t.Errorf("%s: got\n%s\nwant the end by SIGINT", step, shown)
		}
		server.Close()
	}
}

func TestALeasedCommandThatSucceedsAfterCtrlCKeepsItsCode(t *testing.T) {
	interruptibleChildren(t)
	term := openTerminal(t)
	term.shell = "bash"
	step := underRun + `sh -c 'trap "exit 0" INT; ` + prompting + `'`
	if shown, _ := term.run(t, grantingServer(t).URL, "\x03", "-c", step+nextStep); !strings.Contains(shown, "next step after 0") {
		t.Errorf("got\n%s\nwant the next step after 0", shown)
	}
}

func TestASIGINTFromKillKeepsTheCodeOfTheCommand(t *testing.T) {
	interruptibleChildren(t)
	server := grantingServer(t)
	const command = `sh -c 'trap "exit 7" INT; kill -INT $PPID; ` + idle + `'`
	for _, step := range []string{underLock + command, underLock + command + " </dev/null", underRun + command + " </dev/null"} {
		term := openTerminal(t)
		term.shell = "bash"
		if shown, _ := term.run(t, server.URL, "", "-c", step+nextStep); !strings.Contains(shown, "next step after 7") {
			t.Errorf("%s: got\n%s\nwant the next step after 7", step, shown)
		}
	}
}

func TestCtrlCDuringTheWaitStopsTheCallingScript(t *testing.T) {
	interruptibleChildren(t)
	for _, step := range []string{underLock, underRun} {
		term := openTerminal(t)
		term.shell = "bash"
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			io.WriteString(term.keyboard, "\x03")
			<-r.Context().Done()
		}))

		shown, code := term.run(t, server.URL, "", "-c", step+"true"+nextStep)
		if code != -1 {
			t.Errorf("%s: the script exits with %d, want it ended by the signal:\n%s", step, code, shown)
		}
		if strings.Contains(shown, "next step") {
			t.Errorf("%s: the script goes on to its next step:\n%s", step, shown)
		}
		server.Close()
	}
}

// Only a SIGINT that the terminal would have sent to the script as well may reach it.
func TestOtherInterruptsLeaveTheCallingScriptAlone(t *testing.T) {
	interruptibleChildren(t)
	server := grantingServer(t)
	for command, want := range map[string]string{
		"exit 130":                          "130",
		"kill -INT $$":                      "130",
		"kill -INT $PPID; " + idle:          "130",
		"exec timeout -s INT 0.1 sleep 600": "124",
	} {
		term := openTerminal(t)
		term.shell = "dash"
		shown, _ := term.run(t, server.URL, "", "-c", underLock+`sh -c '`+command+`'`+nextStep)
		if !strings.Contains(shown, "next step after "+want) {
			t.Errorf("%s: got\n%s\nwant the next step after %s", command, shown, want)
		}
	}
}

// A CI system cancels a job with a SIGINT to its process group.
func TestSIGINTWithoutATerminal(t *testing.T) {
	interruptibleChildren(t)
	const command = `sh -c 'echo running; ` + idle + `'`
	server := grantingServer(t)

	for script, want := range map[string]int{
		underLock + command + nextStep: -1,
		underRun + command + nextStep:  -1,
		"exec " + underLock + command:  130, // a session leader
		"exec " + underRun + command:   130,
	} {
		cmd := exec.Command("bash", "-c", script)
		cmd.Env = append(os.Environ(), "HOME="+t.TempDir(), "VAULT_TOKEN=hvs.test", "VAULT_ADDR="+server.URL, "GORACE=atexit_sleep_ms=0")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		output, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}

		lines := bufio.NewReader(output)
		_, _ = lines.ReadString('\n')
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
		rest, _ := io.ReadAll(lines)
		_ = cmd.Wait()

		if cmd.ProcessState.ExitCode() != want {
			t.Errorf("%s: got %v, want the exit code %d", script, cmd.ProcessState, want)
		}
		if len(rest) > 0 {
			t.Errorf("%s: output after the signal = %q, want none", script, rest)
		}
	}
}
