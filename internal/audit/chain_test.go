package audit_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/audit"
)

// verify checks the chain in texts, as if they were files.
func verify(head string, texts ...[]byte) (*audit.BrokenError, []*audit.Chain, error) {
	var files []audit.Source
	for i, text := range texts {
		files = append(files, audit.Source{Name: fmt.Sprintf("file%d", i+1), Reader: bytes.NewReader(text)})
	}
	chains, err := audit.Verify(files, head)
	broken, _ := errors.AsType[*audit.BrokenError](err)
	return broken, chains, err
}

// TestT13_AlterationsAreFound makes every kind of change in a log of two files and checks which line is reported.
func TestT13_AlterationsAreFound(t *testing.T) {
	r := newRig(t)
	for i := range 10 {
		r.call(fmt.Sprint("first", i))
	}

	rotated := r.file + ".1"
	if err := errors.Join(os.Rename(r.file, rotated), r.Reopen()); err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		r.call(fmt.Sprint("second", i))
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}

	one, two := slices.Collect(bytes.Lines(r.read(rotated))), slices.Collect(bytes.Lines(r.read(r.file)))
	if len(one) != 20 {
		t.Fatalf("the rotated file has %d lines, want 20", len(one))
	}
	if len(two) != 20 {
		t.Fatalf("the new file has %d lines, want 20", len(two))
	}

	edit := func(lines [][]byte, n int, old, new string) [][]byte {
		out := slices.Clone(lines)
		out[n-1] = bytes.Replace(out[n-1], []byte(old), []byte(new), 1)
		if bytes.Equal(out[n-1], lines[n-1]) {
			t.Fatalf("%q is not in line %d", old, n)
		}
		return out
	}
	swapped := slices.Clone(one)
	swapped[4], swapped[5] = swapped[5], swapped[4]

	for _, c := range []struct {
		name     string
		one, two [][]byte
		file     string // "" if nothing is reported
		line     int
		why      string
	}{
		{"nothing", one, two, "", 0, ""},
		{"the first file is gone: what is left holds", nil, two, "", 0, ""},
		{"an altered line", edit(one, 7, "locks/a", "locks/b"), two, "file1", 8, "altered"},
		{"an altered line with its number", edit(one, 7, `"seq":7`, `"seq":8`), two, "file1", 7, "1 missing"},
		{"the last line of a file altered", edit(one, 20, "200", "204"), two, "file2", 1, "altered"},
		{"a line left out", slices.Delete(slices.Clone(one), 2, 3), two, "file1", 3, "1 missing"},
		{"the end of the first file cut", one[:17], two, "file2", 1, "3 missing"},
		{"two lines swapped", swapped, two, "file1", 5, "1 missing"},
		{"a line twice", slices.Insert(slices.Clone(one), 3, one[2]), two, "file1", 4, "duplicated"},
		{"files in the wrong order", two, one, "file2", 1, "out of order"},
		{"a torn line", append(slices.Clone(one[:19]), one[19][:40]), nil, "file1", 20, "truncated"},
		{"another line put in", slices.Insert(slices.Clone(one), 3, []byte("{}\n")), two, "file1", 4, "not part of a chain"},
		{"a line of something else", slices.Insert(slices.Clone(one), 3, []byte("hello\n")), two, "file1", 4, "not a JSON"},
		{"a beginning that was made up", edit(one, 1, strings.Repeat("0", 64), strings.Repeat("1", 64)), two, "file1", 1, "altered"},
		{"the end cut", one, two[:15], "head", 0, "5 missing at the end"},
		{"the last line altered", one, edit(two, 20, "200", "204"), "head", 0, "is not the one"},
	} {
		broken, chains, err := verify(r.head(), bytes.Join(c.one, nil), bytes.Join(c.two, nil))
		file := c.file
		if file == "head" {
			file = r.head()
		}

		switch {
		case file == "" && err != nil:
			t.Errorf("%s: %v", c.name, err)
		case file == "" && len(chains) != 1:
			t.Errorf("%s: got the chains %+v, want one", c.name, chains)
		case file == "" && chains[0].Node != "n1":
			t.Errorf("%s: the chain is of the node %q, want n1", c.name, chains[0].Node)
		case file == "" && chains[0].Last != 40:
			t.Errorf("%s: the chain ends with record %d, want 40", c.name, chains[0].Last)
		case file != "" && broken == nil:
			t.Errorf("%s: got %v, want a break in %s at line %d: %q", c.name, err, file, c.line, c.why)
		case file != "" && broken.File != file:
			t.Errorf("%s: got %v, want the break in %s", c.name, err, file)
		case file != "" && broken.Line != c.line:
			t.Errorf("%s: got %v, want the break at line %d", c.name, err, c.line)
		case file != "" && !strings.Contains(broken.Why, c.why):
			t.Errorf("%s: got %v, want the reason %q", c.name, err, c.why)
		}
	}
}

// TestTheChainGoesOn checks that the chain continues after orderly restarts, crashes and rotation, also with a restart
// right after it.
func TestTheChainGoesOn(t *testing.T) {
	r := newRig(t)
	r.call("a")
	r.restart()
	r.call("b")
	r.open() // as after a kill: nothing was closed
	r.call("c")

	first := r.file + ".1"
	if err := os.Rename(r.file, first); err != nil {
		t.Fatal(err)
	}
	if err := r.Reopen(); err != nil {
		t.Fatal(err)
	}
	r.open() // as after a kill, before anything was written to the new file
	r.call("d")

	broken, chains, err := verify("", r.read(first), r.read(r.file))
	switch {
	case broken != nil || err != nil:
		t.Errorf("verify: %v", err)
	case len(chains) != 1:
		t.Errorf("got the chains %+v, want one", chains)
	case chains[0].First != 1:
		t.Errorf("the chain begins with record %d, want 1", chains[0].First)
	case chains[0].Last != 8:
		t.Errorf("the chain ends with record %d, want 8", chains[0].Last)
	}
	if bytes.Contains(r.serverLog.Bytes(), []byte("ERROR")) {
		t.Errorf("the node's log: %s", r.serverLog.String())
	}
}

// TestACutEndIsTold checks that lines removed while the node is down are detected when it starts, and by every later Verify.
func TestACutEndIsTold(t *testing.T) {
	r := newRig(t)
	for i := range 3 {
		r.call(fmt.Sprint(i))
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}

	lines := slices.Collect(bytes.Lines(r.read(r.file)))
	if err := os.WriteFile(r.file, bytes.Join(lines[:4], nil), 0o600); err != nil {
		t.Fatal(err)
	}

	r.open()
	r.call("after")
	if err := r.Altered(); !strings.Contains(fmt.Sprint(err), "records 5 to 6 are missing") {
		t.Errorf("listed as altered: %v", err)
	}
	if !strings.Contains(r.serverLog.String(), "the end of an audit log is missing") {
		t.Errorf("the node's log does not say that the end is missing: %s", r.serverLog.String())
	}
	if !strings.Contains(r.serverLog.String(), "last_record=4 written=6") {
		t.Errorf("the node's log lacks last_record=4 written=6: %s", r.serverLog.String())
	}
	switch broken, _, err := verify("", r.read(r.file)); {
	case broken == nil:
		t.Errorf("verify: got %v, want a broken chain", err)
	case broken.Line != 5:
		t.Errorf("verify: got %v, want the break at line 5", err)
	case !strings.Contains(broken.Why, "2 missing"):
		t.Errorf("verify: got %v, want 2 missing", err)
	}
}

// TestNodesWriteToOneFile checks that the nodes of one machine can write to one file. Each continues its own chain, even if
// the device was disabled in between and its head removed.
func TestNodesWriteToOneFile(t *testing.T) {
	first := newRig(t)
	for round := range 3 {
		for _, node := range []string{"n1", "n2", "n3"} {
			r := &rig{t: t, dir: t.TempDir(), file: first.file}
			r.cfg = first.cfg
			r.cfg.Node, r.cfg.Dir = node, filepath.Join(r.dir, "heads")
			r.open()
			for i := range round + 1 {
				r.call(fmt.Sprint(node, i))
			}
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}

	broken, chains, err := verify("", first.read(first.file))
	switch {
	case broken != nil || err != nil:
		t.Errorf("verify: %v, %v", broken, err)
	case len(chains) != 3:
		t.Errorf("got the chains %+v, want three", chains)
	case chains[0].Last != 12:
		t.Errorf("the first chain ends with record %d, want 12", chains[0].Last)
	}
}

// TestATornLineStandsAlone checks the case that a file ends in half a record after a power failure. The next record begins
// on a new line, and Verify reports the incomplete one.
func TestATornLineStandsAlone(t *testing.T) {
	r := newRig(t)
	r.call("a")
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}

	text := r.read(r.file)
	if err := os.WriteFile(r.file, append(text, text[:50]...), 0o600); err != nil {
		t.Fatal(err)
	}

	r.open()
	r.call("b")
	lines := slices.Collect(bytes.Lines(r.read(r.file)))
	if len(lines) != 5 {
		t.Fatalf("%d lines, want 5", len(lines))
	}

	broken, _, err := verify("", r.read(r.file))
	switch {
	case broken == nil:
		t.Errorf("verify: got %v, want a broken chain", err)
	case broken.Line != 3:
		t.Errorf("verify: got %v, want the break at line 3", err)
	case !strings.Contains(broken.Why, "not a complete record"):
		t.Errorf("verify: got %v, want it to say that the record is not complete", err)
	}
	if broken, _, err := verify("", bytes.Join(slices.Delete(lines, 2, 3), nil)); broken != nil {
		t.Errorf("without the half line: %v", err)
	}
}

// TestManyAtOnce checks that concurrent callers produce one chain of complete records.
func TestManyAtOnce(t *testing.T) {
	r := newRig(t)
	const callers, calls = 32, 50

	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			for k := range calls {
				c := &audit.Request{ID: fmt.Sprint(i, "-", k), Path: strings.Repeat("x", k*100), Data: []byte(`{"a":"b"}`)}
				if err := errors.Join(r.Request(c, ""), r.Response(c, &audit.Response{Status: 204})); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()

	broken, chains, err := verify("", r.read(r.file))
	switch {
	case broken != nil || err != nil:
		t.Errorf("verify: %v", err)
	case len(chains) != 1:
		t.Errorf("got the chains %+v, want one", chains)
	case chains[0].Lines != 2*callers*calls:
		t.Errorf("the chain has %d lines, want %d", chains[0].Lines, 2*callers*calls)
	}
}

// TestNodesShareAFile checks that the lines of several nodes, collected in one file, form one chain per node.
func TestNodesShareAFile(t *testing.T) {
	a, b := newRig(t), newRig(t)
	b.Close()
	b.cfg.Node = "n2"
	b.open()
	a.call("a")
	b.call("b")
	both := slices.Concat(slices.Collect(bytes.Lines(a.read(a.file))), slices.Collect(bytes.Lines(b.read(b.file))))
	both[1], both[2] = both[2], both[1]
	broken, chains, err := verify("", bytes.Join(both, nil))
	switch {
	case broken != nil || err != nil:
		t.Errorf("verify: %v", err)
	case len(chains) != 2:
		t.Errorf("got the chains %+v, want two", chains)
	}
}

// TestLastLine uses lines that are longer than the block that is read at once.
func TestLastLine(t *testing.T) {
	for _, size := range []int{0, 1, 100, 64 << 10, 64<<10 + 1, 200_000} {
		for _, torn := range []string{"", "x", strings.Repeat("x", 70_000)} {
			for _, before := range []string{"", "first\n"} {
				line := strings.Repeat("y", size)
				path := filepath.Join(t.TempDir(), "f")
				if err := os.WriteFile(path, []byte(before+line+"\n"+torn), 0o600); err != nil {
					t.Fatal(err)
				}
				f, err := os.Open(path)
				if err != nil {
					t.Fatal(err)
				}

				got, isTorn, err := audit.LastLine(f, int64(len(before)+size+1+len(torn)))
				if string(got) != line {
					t.Errorf("line of %d, %d behind it: got %d other bytes", size, len(torn), len(got))
				}
				if isTorn != (torn != "") {
					t.Errorf("line of %d, %d behind it: torn = %v, want %v", size, len(torn), isTorn, torn != "")
				}
				if err != nil {
					t.Errorf("line of %d, %d behind it: %v", size, len(torn), err)
				}
				f.Close()
			}
		}
	}
}

func TestTheChainOfAStreamGoesOnAfterAKill(t *testing.T) {
	r, stream := newRig(t), new(valve)
	for range 4 {
		r.open()
		r.SetSink(r.device().Path, stream)
		r.call("a")
		r.call("b")
	}
	switch broken, chains, err := verify("", bytes.Join(stream.lines(), nil)); {
	case broken != nil || err != nil:
		t.Errorf("verify: %v, %v", broken, err)
	case chains[0].Last != 16:
		t.Errorf("the chain ends with record %d, want 16", chains[0].Last)
	}
}
