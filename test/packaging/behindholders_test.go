//go:build system && release

package packaging

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// holderKinds are the ways to hold a lock or a lease. start returns a function that ends the holder, and reports whether it has
// noticed a loss.
var holderKinds = []struct {
	name, mount string
	start       func(ctx context.Context, t *testing.T, b balancer, path string, ttl time.Duration) (end func() error)
}{
	{"a lock of client", "locks", holdLock},
	{"lock", "locks", func(ctx context.Context, t *testing.T, b balancer, path string, ttl time.Duration) func() error {
		return holdByCommand(ctx, t, b.cli(t, "lock", "-ttl="+ttl.String(), path))
	}},
	{"a lease of client", "slots", holdLease},
	{"run", "slots", func(ctx context.Context, t *testing.T, b balancer, path string, ttl time.Duration) func() error {
		return holdByCommand(ctx, t, b.cli(t, "run", "-lease="+path, "ttl="+ttl.String()))
	}},
}

func holdLock(ctx context.Context, t *testing.T, b balancer, path string, ttl time.Duration) func() error {
	held, err := b.ownClient(t).Lock(path, client.LockConfig{TTL: ttl}).Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return func() error {
		defer held.Release() // if that fails, it expires
		return held.Err()
	}
}

func holdLease(ctx context.Context, t *testing.T, b balancer, path string, ttl time.Duration) func() error {
	c := b.ownClient(t)
	secret, err := c.Issue(ctx, path, client.IssueRequest{TTL: ttl.String()})
	if err != nil {
		t.Fatal(err)
	}
	renewer, err := c.KeepRenewed(ctx, secret, client.RenewerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	return func() error {
		defer renewer.Stop()
		select {
		case <-renewer.Done():
			return fmt.Errorf("the renewer has ended: %v", renewer.Err())
		default:
			return nil
		}
	}
}

// holdByCommand has lock or run start a program that runs until its input ends. It must start once, and get to its end.
func holdByCommand(ctx context.Context, t *testing.T, cmd *exec.Cmd) func() error {
	cmd.Args = append(cmd.Args, "--", "sh", "-c", "echo BEGIN; read -r line; echo END")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}

	ctx, kill := context.WithCancel(ctx)
	p := startProcess(ctx, t, cmd)
	return func() error {
		in.Close()
		defer time.AfterFunc(harness.WaitLimit, kill).Stop()
		if err := p.wait(); err != nil {
			return err
		}
		switch out := p.output.String(); {
		case strings.Count(out, "BEGIN\n") != 1:
			return fmt.Errorf("the program began %d times, want once: %s", strings.Count(out, "BEGIN\n"), out)
		case !strings.Contains(out, "END\n"):
			return fmt.Errorf("the program was interrupted before its end: %s", out)
		}
		return nil
	}
}

// process is a running command.
type process struct {
	cmd    *exec.Cmd
	output bytes.Buffer // read only after wait
}

// startProcess starts a command, which is killed when ctx ends.
func startProcess(ctx context.Context, t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd}
	cmd.Stdout, cmd.Stderr = &p.output, &p.output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() }) // it may have exited already
	return p
}

func (p *process) wait() error {
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("%w: %s", err, p.output.String())
	}
	return nil
}
