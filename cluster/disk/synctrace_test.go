//go:build integration

package disk

import (
	"bufio"
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// appendDir makes the test binary append to the stores in that directory instead of running tests.
const appendDir = "LEASEHOLD_TEST_APPEND_DIR"

// appends is the number of appends to the database, and then to the journal.
const appends = 20

// TestS21_EveryAppendIsSynced: the store asks the kernel to sync after each append and each vote, before it reports success. The
// test traces system calls, because only a power cut would show whether a file was synced.
func TestS21_EveryAppendIsSynced(t *testing.T) {
	t.Parallel()
	if dir := os.Getenv(appendDir); dir != "" {
		appendAndReport(t, dir)
		return
	}

	if out, err := exec.Command("strace", "-qq", "-f", "-e", "trace=fdatasync", "true").CombinedOutput(); err != nil {
		t.Fatalf("this test needs a working strace (scripts/deps.sh installs it): %v %s", err, out)
	}

	dir := t.TempDir()
	trace := filepath.Join(dir, "trace")
	cmd := exec.Command("strace", "-qq", "-f", "-e", "trace=openat,pwrite64,fdatasync,fsync,write", "-e", "signal=none", "-o", trace,
		os.Args[0], "-test.run=^TestS21_EveryAppendIsSynced$", "-test.count=1")
	cmd.Env = append(os.Environ(), appendDir+"="+filepath.Join(dir, "data"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("append under strace: %v\n%s", err, out)
	}

	text, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}

	acknowledged, syncs := 0, 0
	var journal *regexp.Regexp // a write to the journal, which the kernel syncs because of how the file was opened
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		line := lines.Text()
		if opened := openedToSync.FindStringSubmatch(line); opened != nil {
			journal = regexp.MustCompile(`pwrite64\(` + opened[1] + `,.*= [1-9]`)
		}
		switch {
		case strings.Contains(line, "sync(") && strings.HasSuffix(line, "= 0"), journal != nil && journal.MatchString(line):
			syncs++
		case strings.Contains(line, `"opened\n"`):
			syncs = 0
		case strings.Contains(line, `"appended\n"`), strings.Contains(line, `"voted\n"`):
			acknowledged++
			if syncs == 0 {
				t.Errorf("the store answered write %d before anything was synced", acknowledged)
			}
			syncs = 0
		}
	}

	if acknowledged != 2*appends+1 {
		t.Errorf("saw %d writes answered, want %d:\n%s", acknowledged, 2*appends+1, text)
	}
}

// openedToSync matches a trace of opening the journal, whose writes return when they are on the disk.
var openedToSync = regexp.MustCompile(`openat\(.*raft\.journal\.new", .*O_DSYNC.*= (\d+)`)

// appendAndReport appends, votes, and writes a line after each, as a mark in the trace.
func appendAndReport(t *testing.T, dir string) {
	stores, err := Open(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer stores.Close()
	tell := func(what string, err error) {
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		fmt.Fprintln(os.Stderr, what)
	}
	tell("opened", nil)
	for i := range uint64(2 * appends) {
		if i == appends {
			tell("opened", stores.journaled.renew())
		}
		tell("appended", stores.Log.StoreLogs([]*raft.Log{{Index: i + 1, Term: 1, Data: []byte("entry")}}))
	}
	tell("voted", stores.Stable.SetUint64([]byte("CurrentTerm"), 2))
}
