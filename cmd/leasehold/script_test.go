package main

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/leasehold/leasehold/cmd/leasehold/cli/clitest"
)

func TestScripts(t *testing.T) { runScripts(t, "testdata") }

// runScripts runs the scripts in a directory. In addition to testscript's own commands they have
//
//	dev                     start a "server -dev", and set VAULT_ADDR and VAULT_TOKEN to its address and root token
//	examples                run the examples of "leasehold -help"
//	exits CODE CMD...       run CMD and check that it exits with exactly CODE
//	keep NAME CMD...        run CMD and set the variable NAME to its output
//	hurt SIGNAL FILE        wait for a process ID in FILE and send SIGNAL to that process
func runScripts(t *testing.T, dir string) {
	testscript.Run(t, testscript.Params{
		Dir: dir,
		Setup: func(env *testscript.Env) error {
			env.Setenv("GORACE", "atexit_sleep_ms=0")
			env.Setenv("HOME", env.WorkDir)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"dev": startDev, "exits": clitest.Exits, "keep": keep, "hurt": hurt, "examples": runExamples,
		},
	})
}

type screen struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

var devLines = regexp.MustCompile(`(?s)export VAULT_ADDR=(\S+)\n.*export VAULT_TOKEN=(\S+)\n`)

func startDev(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: dev")
	}
	var shown screen
	cmd := exec.Command(os.Args[0], "server", "-dev", "-dev-listen-address=127.0.0.1:0")
	cmd.Env = append(os.Environ(), asLeasehold+"=1", "GORACE=atexit_sleep_ms=0")
	cmd.Stdout, cmd.Stderr = &shown, &shown
	ts.Check(cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // it is killed below
	}()
	ts.Defer(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	})
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
		if found := devLines.FindStringSubmatch(shown.String()); found != nil {
			ts.Setenv("VAULT_ADDR", found[1])
			ts.Setenv("VAULT_TOKEN", found[2])
			return
		}
	}
	ts.Fatalf("the server does not serve:\n%s", shown.String())
}

func keep(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: keep NAME CMD...")
	}
	ts.Check(ts.Exec(args[1], args[2:]...))
	ts.Setenv(args[0], string(bytes.TrimSpace([]byte(ts.ReadFile("stdout")))))
}

func hurt(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: hurt SIGNAL FILE")
	}
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); time.Sleep(2 * time.Millisecond) {
		text, err := os.ReadFile(ts.MkAbs(args[1]))
		if err == nil && len(bytes.TrimSpace(text)) > 0 {
			ts.Check(exec.Command("kill", "-"+args[0], string(bytes.TrimSpace(text))).Run())
			return
		}
	}
	ts.Fatalf("%s was never written", args[1])
}
