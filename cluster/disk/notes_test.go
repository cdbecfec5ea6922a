package disk

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// known returns a progress whose record takes some sectors.
func known(committed uint64, sectors int) Progress {
	return Progress{Committed: committed, Seen: map[string]Report{"n1": {Disk: strings.Repeat("d", 512*sectors), Index: committed}}}
}

// progressIn returns what a node knows that starts with this file.
func progressIn(t *testing.T, notes []byte) Progress {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "notes"), notes, 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := (&Stores{Progress: newNotesFile(dir)}).LoadProgress()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestNotesSurviveAPowerCut: a power cut during a save leaves any of the sectors that were being written. The node then still has what
// it knew before, or what it was saving, and the file keeps its size.
func TestNotesSurviveAPowerCut(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	dir := t.TempDir()
	stores := &Stores{Progress: newNotesFile(dir)}

	var before Progress
	var old []byte
	for i := range uint64(40) {
		next := known(i+1, 1+rng.IntN(10))
		if err := stores.SaveProgress(next, false); err != nil {
			t.Fatal(err)
		}

		written, err := os.ReadFile(filepath.Join(dir, "notes"))
		if err != nil {
			t.Fatalf("read the file after save %d: %v", i+1, err)
		}
		if i > 0 && len(written) != len(old) {
			t.Fatalf("after save %d the file has %d bytes, want %d as before", i+1, len(written), len(old))
		}

		for range 10 {
			if i == 0 {
				break // the file is created at once
			}

			const sector = 512
			left := bytes.Clone(old)
			for at := 0; at < len(left); at += sector {
				if rng.IntN(2) == 0 {
					copy(left[at:at+sector], written[at:])
				}
			}

			if got := progressIn(t, left); !reflect.DeepEqual(got, before) && !reflect.DeepEqual(got, next) {
				t.Fatalf("save %d was cut: got the progress of %d", i+1, got.Committed)
			}
		}

		before, old = next, written
	}
}

// earlierSave writes as releases did that had a single record in the file.
func earlierSave(t *testing.T, path string, p Progress) {
	t.Helper()
	text, err := json.Marshal(p)
	if err == nil {
		err = overwrittenFile(path).Save(append(fmt.Appendf(nil, "%08x %08x\n", len(text), crc32.ChecksumIEEE(text)), text...), false)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestNotesOfEarlierReleases: the record of an earlier release is read, also if a later release had used the file before it.
func TestNotesOfEarlierReleases(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "notes")
	expect := func(when string, want Progress) *Stores {
		t.Helper()
		stores := &Stores{Progress: newNotesFile(dir)}
		if got, err := stores.LoadProgress(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got the progress of %d, %v, want that of %d", when, got.Committed, err, want.Committed)
		}
		return stores
	}

	expect("without a file", Progress{})

	earlierSave(t, path, known(1, 2))
	earlierSave(t, path, known(2, 1))
	at := uint64(2)
	for saves := range 5 { // the earlier release overwrites the older record, or the newer one
		stores := expect("after the earlier release", known(at, 1))

		for range saves {
			at++
			if err := stores.SaveProgress(known(at, 1), false); err != nil {
				t.Fatal(err)
			}
		}

		at++
		if err := stores.SaveProgress(known(at, 3), true); err != nil { // a node that stops
			t.Fatal(err)
		}
		expect("after this release", known(at, 3))

		at++
		earlierSave(t, path, known(at, 1))
	}
}
