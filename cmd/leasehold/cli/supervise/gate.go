//go:build linux || darwin || freebsd

package supervise

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
)

// gated is the first process of a command. It starts as this program, which waits for a byte on a socket, the gate, and only then executes
// the command. So no instruction of the command runs before the process is marked and the watchdog has been told of it.
type gated struct {
	first *os.Process  // the process itself
	tree  processTree  // identifies the command's processes, also to the watchdog
	all   *descendants // finds the command's processes, and remembers what it needs to find their orphans
	ended <-chan error // delivers the result of first
	gate  *os.File     // this process's end of the socket
}

// startGated starts a process that waits for Proceed. helper is gateHelper or childGateHelper.
func startGated(helper string, c Command, attributes *syscall.SysProcAttr) (*gated, error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}

	// The other end is inherited under its own number, which leaves the descriptors that the user passes on as they are.
	syscall.CloseOnExec(ends[0])
	g := &gated{gate: os.NewFile(uintptr(ends[0]), "gate")}

	cmd := helperCommand(append([]string{helper, strconv.Itoa(ends[1]), c.Path}, c.Args...)...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Env, c.Stdin, c.Stdout, c.Stderr
	cmd.SysProcAttr = attributes

	// This process's copy of the other end is closed at once, before another child can inherit it.
	g.ended, err = startProcess(cmd)
	syscall.Close(ends[1])
	if err != nil {
		g.gate.Close()
		return nil, err
	}

	g.first, g.tree = cmd.Process, newProcessTree(cmd.Process.Pid)
	g.all = newDescendants(g.tree)
	return g, nil
}

// Ended delivers the result of the first process, for ExitCode.
func (g *gated) Ended() <-chan error { return g.ended }

// Proceed lets the command start, and waits until it has. If start is false, it ends the first process instead.
func (g *gated) Proceed(start bool) {
	defer g.gate.Close()
	if start {
		// Errors are ignored: if the process is gone, its result tells why. The copy ends when exec closes the other end.
		_, _ = g.gate.Write([]byte{1})
		_, _ = io.Copy(io.Discard, g.gate)
	}
}

// killExcept sends SIGKILL to each process of the command unless spare accepts its command line, and reports whether it has spared any.
func (g *gated) killExcept(spare func(args []string) bool) (spared bool) {
	for _, p := range g.all.find() {
		if spare(p.args()) {
			spared = true
		} else {
			p.signal(syscall.SIGKILL)
		}
	}
	return spared
}

// runGate is what the first process of a command runs. Its arguments are the descriptor of the gate, the path of the executable, and the
// command. It returns only if the command was not started.
func runGate(helper string, args []string) int {
	fd, err := strconv.Atoi(args[0])
	if err != nil {
		return exitFailed
	}

	// Closing the gate at exec tells Proceed that the command has started.
	syscall.CloseOnExec(fd)
	gate := os.NewFile(uintptr(fd), "gate")
	defer gate.Close()

	// The gate opens with one byte. If it is closed instead, the command must not run.
	if n, _ := gate.Read(make([]byte, 1)); n == 0 {
		return ExitNotRunnable
	}

	// After Ctrl-Z the shell would not get its terminal back, and the lock would stay held. So the command of "lock" ignores Ctrl-Z if its
	// input is the terminal and it starts in the foreground.
	if helper == gateHelper && inForeground(os.Stdin) {
		signal.Ignore(syscall.SIGTSTP)
	}

	// A program uses systemd's sockets only if LISTEN_PID names it. The descriptors themselves are inherited.
	if os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getppid()) {
		os.Setenv("LISTEN_PID", strconv.Itoa(os.Getpid()))
		os.Unsetenv("LISTEN_PIDFDID")
	}

	err = syscall.Exec(args[1], args[2:], os.Environ())
	fmt.Fprintf(os.Stderr, "Error starting the command: %s: %v\n", args[1], err)
	return ExitNotRunnable
}

// helperCommand returns a command that runs this program.
func helperCommand(args ...string) *exec.Cmd {
	// /proc/self/exe works even after an upgrade has replaced the file. Without it, the program is found by its path.
	program := "/proc/self/exe"
	if _, err := os.Stat(program); err != nil {
		if program, err = os.Executable(); err != nil {
			program = os.Args[0]
		}
	}

	// The helper shows the program's usual name in a list of processes.
	cmd := exec.Command(program, args...)
	cmd.Args[0] = os.Args[0]
	return cmd
}
