// Package command is the command line of the load generator. It finds a command, parses its flags, and runs it until a signal arrives.
package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
)

// Run is a command whose flags have been parsed. It prints its results to standard output.
type Run func(context.Context) error

// Command is one command of the load generator.
type Command struct {
	Name    string // one word or several
	Summary string // empty for a command that only Child starts
	Details string // the rest of its help

	// Define adds the command's flags to a set, and returns the function that uses them.
	Define func(*flag.FlagSet) Run
}

// Main runs the command that the process's arguments name, and exits.
func Main(groups ...[]Command) {
	// The first signal lets the command tidy up, and a second one ends the process.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)

	if err := run(ctx, slices.Concat(groups...), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "loadgen:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func run(ctx context.Context, commands []Command, args []string) error {
	for _, c := range commands {
		words := strings.Fields(c.Name)
		if len(args) >= len(words) && slices.Equal(args[:len(words)], words) {
			return c.run(ctx, args[len(words):])
		}
	}

	list := tabwriter.NewWriter(os.Stderr, 0, 0, 3, ' ', 0)
	for _, c := range commands {
		if c.Summary != "" {
			fmt.Fprintf(list, "  %s\t%s\n", c.Name, c.Summary)
		}
	}
	return errors.Join(list.Flush(), errors.New("name one of these commands; -h after it lists its flags"))
}

func (c Command) run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet(c.Name, flag.ExitOnError)
	flags.Usage = func() {
		fmt.Fprintf(os.Stderr, "%s\n\n", strings.TrimSpace(c.Summary+".\n\n"+c.Details))
		flags.PrintDefaults()
	}
	run := c.Define(flags)

	// With ExitOnError, Parse does not return an error.
	_ = flags.Parse(args)
	if flags.NArg() > 0 {
		return fmt.Errorf("%q is not a flag: -h lists them", flags.Arg(0))
	}
	return run(ctx)
}

// Child returns a process that runs this program again.
func Child(args ...string) *exec.Cmd {
	cmd := Process("/proc/self/exe", args...)
	cmd.Args[0] = os.Args[0]
	return cmd
}

// Process returns a process that the kernel kills when this one ends, so that none is left behind.
func Process(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// Progress prints a line to standard error, which keeps it apart from the results.
func Progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }
