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

// processTree identifies the processes of a command: its group and, on Linux, the descendants that have left the group but not the
// session, as timeout(1) and shells with job control do. It has no state, so that the watchdog finds the same processes.
type processTree struct {
	group, session int
	started        uint64 // when the first process was started; 0 if that is not known
}

// Group is a command in a process group of its own. Its first process is this program, which waits at a gate and only then
// becomes the command, so no instruction of the command runs before the watchdog knows the group.
type Group struct {
	tree     processTree
	ended    chan error
	gate     *os.File
	terminal *terminalLoan
	untie    func()
}

// StartGroup starts the first process of a group, which waits for Proceed. The caller must call Close.
func StartGroup(c Command) (*Group, error) {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	// The other end is inherited under its own number, which leaves the descriptors that the user passes on as they are.
	syscall.CloseOnExec(ends[0])
	g := &Group{ended: make(chan error, 1), gate: os.NewFile(uintptr(ends[0]), "gate")}
	cmd := helperCommand(append([]string{gateHelper, strconv.Itoa(ends[1]), c.Path}, c.Args...)...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Env, c.Stdin, c.Stdout, c.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	syscall.Close(ends[1]) // before another child can inherit it
	if err != nil {
		g.gate.Close()
		return nil, err
	}
	g.tree = newProcessTree(cmd.Process.Pid)
	g.terminal = lendTerminal(g.tree.group, cmd.Stdin, cmd.Stdout)
	g.untie = tieToThisProcess(g.tree.group)
	go func() { g.ended <- cmd.Wait() }()
	return g, nil
}

// Ended delivers the result of the first process, for ExitCode.
func (g *Group) Ended() <-chan error { return g.ended }

// Proceed lets the command start, and waits until it has. If start is false, it ends the first process instead.
func (g *Group) Proceed(start bool) {
	defer g.gate.Close()
	if start {
		_, _ = g.gate.Write([]byte{1})     // if the process is gone, its end tells why
		_, _ = io.Copy(io.Discard, g.gate) // exec closes the other end
	}
}

// Signal sends a signal to all processes of the command.
func (g *Group) Signal(s os.Signal) { g.tree.signal(s.(syscall.Signal)) }

// Forward passes on a signal to the group. A stopped process acts on one that asks it to end only when it is continued.
func (g *Group) Forward(s os.Signal) {
	if s == os.Interrupt {
		g.terminal.pauseWatch()
	}
	g.tree.signalGroup(s.(syscall.Signal))
	if AsksToEnd(s) {
		g.tree.signalGroup(syscall.SIGCONT)
	}
}

// Alive reports whether any process of the command is left.
func (g *Group) Alive() bool { return g.tree.alive() }

// Interrupted takes the terminal back, so that a later Ctrl-C reaches this process and its caller, and reports whether there was one
// while the group had it. It must be called when the first process has ended.
func (g *Group) Interrupted() bool {
	g.terminal.end()
	return g.terminal.stopWatch()
}

// Close takes the terminal back. On Linux it also kills what is left of the group.
func (g *Group) Close() {
	g.untie()
	g.terminal.end()
}

// runGate is the first process of a group. Its arguments are the descriptor of the gate, the executable, and the command.
func runGate(args []string) int {
	fd, err := strconv.Atoi(args[0])
	if err != nil {
		return exitFailed
	}
	syscall.CloseOnExec(fd)
	gate := os.NewFile(uintptr(fd), "gate")
	defer gate.Close()
	if n, _ := gate.Read(make([]byte, 1)); n == 0 {
		return ExitNotRunnable
	}
	if inForeground(os.Stdin) {
		signal.Ignore(syscall.SIGTSTP) // after Ctrl-Z the shell would not get its terminal back, and the lock would stay held
	}
	err = syscall.Exec(args[1], args[2:], os.Environ())
	fmt.Fprintf(os.Stderr, "Error starting the command: %s: %v\n", args[1], err)
	return ExitNotRunnable
}

// helperCommand returns a command that runs this program.
func helperCommand(args ...string) *exec.Cmd {
	program := "/proc/self/exe" // it is there also after an upgrade has replaced the file
	if _, err := os.Stat(program); err != nil {
		if program, err = os.Executable(); err != nil {
			program = os.Args[0]
		}
	}
	cmd := exec.Command(program, args...)
	cmd.Args[0] = os.Args[0]
	return cmd
}

// sessionOf returns the session of a process, or of this one for 0. It is -1 if the process is gone.
func sessionOf(pid int) int {
	session, _, _ := syscall.RawSyscall(syscall.SYS_GETSID, uintptr(pid), 0, 0)
	return int(session)
}
