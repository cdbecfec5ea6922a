package main

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster/disk"
	"github.com/leasehold/leasehold/test/harness"
)

func TestASecondSignalSkipsTheDrain(t *testing.T) {
	t.Parallel()
	args, _ := single(t, key(1))
	s := startServer(t, append(args, "-drain-time=10m")...)
	api := "http://" + s.serves() + "/v1/"

	s.cmd.Process.Signal(syscall.SIGTERM)
	harness.Eventually(t, "the health check fails", func() bool {
		status, _ := get(api+"sys/health", "")
		return status == http.StatusServiceUnavailable
	})

	time.Sleep(signalInterval + signalEcho) // from then on, a second signal kills other commands
	if status, body := get(api+"sys/mounts", "root-of-s1"); status != http.StatusOK {
		t.Errorf("during the drain: got %d %s, want 200", status, body)
	}

	s.cmd.Process.Signal(syscall.SIGTERM)
	if code := s.awaitEnd(); code != 0 {
		t.Errorf("exit code = %d, want 0:\n%s", code, s.output())
	}
	if !strings.Contains(s.output(), "msg=stopped") {
		t.Errorf("got\n%s\nwant msg=stopped, of an orderly stop", s.output())
	}
}

func TestADevelopmentServerDoesNotDrain(t *testing.T) {
	t.Parallel()
	s := startServer(t, "-dev", "-dev-listen-address=127.0.0.1:0", "-drain-time=10m")
	s.awaitMatch("In another terminal")
	s.cmd.Process.Signal(syscall.SIGTERM)
	if code := s.awaitEnd(); code != 0 {
		t.Errorf("got the exit code %d, want 0:\n%s", code, s.output())
	}
}

// failsWhileDraining is a node that has a fatal error during its drain.
type failsWhileDraining struct {
	fail   func()
	closed bool
}

func (n *failsWhileDraining) Drain(ctx context.Context) {
	n.fail()
	<-ctx.Done()
}

func (n *failsWhileDraining) Close(context.Context) error {
	n.closed = true
	return nil
}

func TestAFatalErrorEndsTheDrainAndIsReported(t *testing.T) {
	defer signal.Reset(os.Interrupt, syscall.SIGTERM)
	for fatal, closes := range map[error]bool{errors.New("the state differs"): true, disk.ErrStalled: false} {
		healthy, fail := context.WithCancelCause(t.Context())
		n := &failsWhileDraining{fail: func() { fail(fatal) }}
		if err := stopNode(healthy, n, time.Hour, slog.New(slog.DiscardHandler)); err != fatal {
			t.Errorf("got %v, want %v", err, fatal)
		}
		if n.closed != closes {
			t.Errorf("%v: closed = %t, want %t", fatal, n.closed, closes)
		}
	}
}
