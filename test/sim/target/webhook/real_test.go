//go:build integration

package webhook_test

import (
	"bufio"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/test/sim/target/httphost/hosttest"
	"github.com/leasehold/leasehold/test/sim/target/webhook"
)

func TestContractOfTheExample(t *testing.T) {
	setup := webhook.Setup{URL: "http://" + startExample(t)}
	for name, test := range contract {
		t.Run(name, func(t *testing.T) {
			dialer := dialtest.New(t)
			s := &service{T: t, mount: hosttest.NewMount(t, newEngine(dialer), setup), setup: setup, dialer: dialer}
			s.probe.Works = s.exists // the example has neither logins nor rights
			test(s)
		})
	}
}

func (s *service) exists(user, _ string) bool {
	for _, item := range s.list(user[:strings.LastIndex(user, "-")], "", 100).Items {
		if item.Name == user {
			return true
		}
	}
	return false
}

// startExample runs examples/webhook-go until the end of the test, and returns its address.
func startExample(t *testing.T) string {
	program := filepath.Join(t.TempDir(), "webhook-go")
	build := exec.Command("go", "build", "-buildvcs=false", "-o", program, "github.com/leasehold/leasehold/examples/webhook-go")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	cmd := exec.CommandContext(t.Context(), program)
	cmd.Env = []string{"WEBHOOK_SECRET=" + webhook.SigningKey, "WEBHOOK_LISTEN=127.0.0.1:0"}
	log, err := cmd.StderrPipe()
	hosttest.Must(t, err)
	hosttest.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	line, err := bufio.NewReader(log).ReadString('\n')
	_, addr, found := strings.Cut(strings.TrimSpace(line), "listening on ")
	if !found {
		t.Fatalf("the example printed %q, %v, want its address", line, err)
	}

	// The example logs every call, and would block once the pipe is full.
	go io.Copy(io.Discard, log)
	return addr
}
