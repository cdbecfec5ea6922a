package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/server/config"
)

func TestEachLevelHasItsPriorityInTheJournal(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var out bytes.Buffer
		log, _ := newLogger(config.Config{LogLevel: "debug", LogFormat: format}, journalWriter{&out})
		log.Debug("first")
		log.Info("second", "level", "ERROR")
		log.Warn("third\nline")
		log.Error("fourth")

		if !regexp.MustCompile(`^<7>.*first.*\n[^<].*second.*\n<4>.*third.*\n<3>.*fourth.*\n$`).Match(out.Bytes()) {
			t.Errorf("%s: got\n%s\nwant the priorities 7, none, 4 and 3", format, &out)
		}
	}
}

// A shell that was started by a unit passes JOURNAL_STREAM on, so the variable counts only if it names standard error.
func TestPrioritiesAreWrittenOnlyToTheJournal(t *testing.T) {
	t.Parallel()
	withoutKey := singleNodeArgs(t, "-bootstrap-expect=1", "-seal-key-file=/no/such/file")

	for _, c := range []struct {
		args      []string
		isJournal bool
		want      string
	}{
		{withoutKey, false, `(?ms)^time=\S+ level=WARN .*^Error: `},
		{withoutKey, true, `(?ms)^<4>time=\S+ level=WARN .*^<3>Error: `},
		{[]string{"server", "-config=/no/such/file"}, true, `^<3>Error: `},
		{[]string{"validate", "/no/such/file"}, true, `^<3>Error: `},
	} {
		stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		defer stderr.Close()

		var stream syscall.Stat_t
		if c.isJournal {
			if err := syscall.Stat(stderr.Name(), &stream); err != nil {
				t.Fatal(err)
			}
		}
		cmd := leaseholdCommand([]string{fmt.Sprintf("JOURNAL_STREAM=%d:%d", stream.Dev, stream.Ino), "LEASEHOLD_NO_SUCH_SETTING=1"}, c.args...)
		cmd.Stderr = stderr
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != 1 {
			t.Errorf("%q: got %v, want the exit code 1", c.args, err)
		}

		if got, _ := os.ReadFile(stderr.Name()); !regexp.MustCompile(c.want).Match(got) {
			t.Errorf("%q: got\n%s\nwant %s", c.args, got, c.want)
		}
	}
}

func TestARemovedNodeHasItsOwnExitCode(t *testing.T) {
	out, err := openServerOutput(config.Default(), io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer out.close()

	if got := out.report(cluster.ErrRemoved); got != kit.ExitCode(exitRemoved) {
		t.Errorf("got %v, want exit %d", got, exitRemoved)
	}
}
