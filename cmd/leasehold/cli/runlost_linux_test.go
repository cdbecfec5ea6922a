//go:build integration

package cli_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

func TestOnLostAppliesWithoutAReplacement(t *testing.T) {
	t.Parallel()
	lose := func(t *testing.T, flags ...string) *service {
		t.Parallel()
		s := newService(t, `sh server exit; exit 9`, append(flags, "-restart", "-kill-after=1s")...)
		s.start()
		s.await("serving a/1")
		s.refusing.Store(true)
		s.revoked.Store(1)
		s.await("Lost: the lease a/1")
		return s
	}

	t.Run("run gives up", func(t *testing.T) {
		s := lose(t)
		s.exitsWith(2)
		s.await("The command was not restarted")
		s.await("have a supervisor such as systemd start \"run\" again, or let it try for longer with wait=")
	})

	t.Run("a lease within the wait restarts the command", func(t *testing.T) {
		s := lose(t, "wait=1h")
		harness.Eventually(t, "the server ends", s.portIsFree)
		s.refusing.Store(false)
		s.await("serving a/2")
	})

	t.Run("a signal ends the wait", func(t *testing.T) {
		s := lose(t, "wait=1h")
		harness.Eventually(t, "the server ends", s.portIsFree)
		_ = s.cmd.Process.Signal(syscall.SIGTERM)
		s.exitsWith(143)
	})

	t.Run("ignore keeps the command until there is a lease", func(t *testing.T) {
		s := lose(t, "-on-lost=ignore")
		if s.portIsFree() {
			t.Error("the server was stopped")
		}
		s.refusing.Store(false)
		s.await("serving a/2")
	})
}

// The lease of the inner "run" lasts 40 s, and it would try to revoke it for that long.
func TestANestedRunThatCannotRevokeIsKilledInTheEnd(t *testing.T) {
	t.Parallel()
	command, inner := innerRun(t, `exec sh server ""`)
	inner.hanging.Store(true)
	s := newService(t, "exec "+command, "-kill-after=200ms")
	s.start()
	s.await("serving")

	stopped := time.Now()
	s.revoked.Store(1)
	s.exitsWith(2)
	if time.Since(stopped) > 30*time.Second {
		t.Error("the outer run has waited until the inner one gave up")
	}
}
