//go:build system

package docs

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// shell is a reader's terminal: one bash in which scripts run in turn, so that each has the variables and functions of those before.
type shell struct {
	t     *testing.T
	input io.Writer
	done  *bufio.Reader // gets a line when a script has ended
	kill  func()

	scripts string // the directory of the scripts and of the file "printed"
	seen    int    // how many bytes of that file were returned
}

// openShell starts a shell in a directory. It reaches this package's cluster unless env says otherwise, and has the function
// "eventually" of testdata/waiting.sh.
func openShell(t *testing.T, dir string, env ...string) *shell {
	t.Helper()
	sh := &shell{t: t, scripts: t.TempDir()}

	cmd := exec.Command("bash")
	cmd.Dir = dir
	cmd.Env = append(cluster.Env(), "PATH="+filepath.Dir(cluster.Bin)+":"+os.Getenv("PATH"), "ROOT="+sh.scripts)
	cmd.Env = append(cmd.Env, env...)

	// Programs that a page has started in the background end with the shell's process group.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	sh.kill = func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	done, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		sh.kill()
		_ = cmd.Wait() // it reports the kill
	})
	sh.input = input
	sh.done = bufio.NewReader(done)

	// Without the trap, a program in the background would keep the pipe open after a command has failed.
	sh.run("trap 'kill 0' EXIT; . '" + filepath.Join(cluster.Root, "test/docs/testdata/waiting.sh") + "'\n" + prelude)
	return sh
}

// run runs a script, and returns what was printed since the last one. The test ends if a command fails.
func (sh *shell) run(script string) string {
	sh.t.Helper()
	file := filepath.Join(sh.scripts, "script")
	if err := os.WriteFile(file, []byte(script), 0o600); err != nil {
		sh.t.Fatal(err)
	}

	timeout := time.AfterFunc(stepLimit, sh.kill)
	defer timeout.Stop()

	printed := filepath.Join(sh.scripts, "printed")
	fmt.Fprintf(sh.input, ". '%s' </dev/null >>'%s' 2>&1\necho\n", file, printed)
	_, ended := sh.done.ReadString('\n')

	all, err := os.ReadFile(printed)
	if err != nil {
		sh.t.Fatal(err)
	}
	out := string(all[sh.seen:])
	sh.seen = len(all)

	if ended != nil {
		sh.t.Fatalf("a command has failed:\n%s\n%s", script, out)
	}
	return out
}

// runFailing runs a script as a reader's shell would: it continues after an error, and curl prints an error response like any other.
func (sh *shell) runFailing(script string) string {
	sh.t.Helper()
	return sh.run("set +e; unset -f curl\n" + script + prelude)
}

// guide says how to follow a page on this machine.
type guide struct {
	page string   // the page's path below docs/
	with []string // pairs of a text of the page, such as a host name, and what stands for it here

	// before has what happens between the blocks without the reader, such as an outage. The key is a text that only the next block has.
	before map[string]func()

	// sql runs a block of SQL, as the database's administrator would. Without it, those blocks are not run.
	sql func(statements string)
}

// follow runs the page's blocks marked sh in order, and compares what each prints with the block of output after it. A block without
// one must print no warning. It returns all that was printed.
func (sh *shell) follow(g guide) string {
	sh.t.Helper()
	name := "docs/" + g.page
	return sh.followDocument(document{name, read(sh.t, name)}, g)
}

func (sh *shell) followDocument(page document, g guide) string {
	sh.t.Helper()
	name := page.name
	page.text = fillIn(sh.t, page.text, g.with)

	events := make(map[int]func())
	for text, event := range g.before {
		events[step{page: g.page, block: text}.find(sh.t).line] = event
	}

	var all strings.Builder
	for _, b := range page.allBlocks(sh.t) {
		if event := events[b.line]; event != nil {
			event()
		}
		if b.kind == "sql" && g.sql != nil {
			g.sql(b.text)
		}
		if b.kind != "sh" {
			continue
		}

		run := sh.run
		if b.above == failsMark {
			run = sh.runFailing
		}
		printed := run(b.text)
		all.WriteString(printed)

		b.checkOutput(sh.t, name, printed)
		if b.output == "" && strings.Contains(printed, "WARNING") {
			sh.t.Errorf("%s:%d prints a warning that the page does not show:\n%s", name, b.line, printed)
		}
	}
	return all.String()
}

// checkOutput compares what a block has printed with what the page shows after it, if anything.
func (b block) checkOutput(t *testing.T, page, printed string) {
	t.Helper()
	if b.output != "" && !shows(b.output, printed) {
		t.Errorf("%s:%d prints\n%s\nbut the page shows\n%s", page, b.line, printed, b.output)
	}
}

// developmentShell starts a development server, and returns a shell in an empty directory that has its root token.
func developmentShell(t *testing.T, env ...string) *shell {
	t.Helper()
	dir := t.TempDir()
	env = append(env, "HOME="+dir, "VAULT_ADDR=http://"+startDevelopmentServer(t), "VAULT_TOKEN=dev")
	return openShell(t, dir, env...)
}
