package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/test/harness"
)

// stalledLog blocks writes until flows is closed.
type stalledLog struct {
	flows chan struct{}
	text  bytes.Buffer
}

func (s *stalledLog) Write(p []byte) (int, error) {
	<-s.flows
	return s.text.Write(p)
}

func TestAStalledLogDelaysNobodyAndCountsItsLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader := &stalledLog{flows: make(chan struct{})}
		var dropped, reported int
		b := &logBuffer{to: reader, dropped: func(n int) { dropped += n }, resumed: func(n int) { reported += n }}
		const lines = logBufferBytes/1000 + 100
		begun := time.Now()
		for i := range lines {
			fmt.Fprintf(b, "%999d\n", i)
		}
		b.flush()
		if took := time.Since(begun); took != flushLimit {
			t.Errorf("writing and flushing took %s, want %s", took, flushLimit)
		}

		close(reader.flows)
		b.flush()
		if dropped == 0 {
			t.Errorf("none of %d lines was dropped, want some", lines)
		}
		if reported != dropped {
			t.Errorf("%d lines were reported as dropped, want %d", reported, dropped)
		}
		if written := len(strings.Fields(reader.text.String())); written+dropped != lines {
			t.Errorf("%d lines were written and %d dropped, want %d in all", written, dropped, lines)
		}
	})
}

func TestAServerOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()

	banner := &process{t: t}
	cmd := leaseholdCommand(nil, "server", "-dev", "-dev-listen-address=127.0.0.1:0", "-log-level=debug")
	cmd.Stdout, cmd.Stderr = banner, w
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()

	found := banner.awaitMatch(`VAULT_ADDR=(\S+)\s+export VAULT_TOKEN=(\S+)\s`)
	harness.Eventually(t, "dropped lines to be counted", func() bool {
		_, text := get(found[1]+"/v1/sys/metrics?format=prometheus", found[2])
		values := selectSeries(text, "leasehold_log_lines_dropped_total", nil)
		return len(values) == 1 && values[0] > 0
	})

	if err := errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait()); err != nil {
		t.Errorf("stopping: %v", err)
	}
}

// The capture lasts as long as the process, so it gets one of its own.
func TestLibrariesWriteThroughTheLog(t *testing.T) {
	const asChild = "TEST_CAPTURE_STDERR"
	if os.Getenv(asChild) != "" {
		library := log.New(os.Stderr, "", 0)
		out, err := openServerOutput(config.Default(), io.Discard, os.Stderr)
		if err != nil {
			t.Fatal(err)
		}
		defer out.close()
		library.Print("hello")
		return
	}
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), asChild+"=1")
	if text, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(text, []byte("text=hello")) {
		t.Errorf("got %q, %v, want the library's message as a line of the log", text, err)
	}
}
