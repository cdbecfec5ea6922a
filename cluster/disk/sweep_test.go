//go:build !race

// These tests open thousands of damaged files, one after the other. The race detector would only slow them down.

package disk

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// TestS22_DamagedPages damages the pages of a log in many ways. Either this is found before the log is opened, or the log can be
// read and written: the library ends the process if it meets a damaged page.
func TestS22_DamagedPages(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	editLog(t, path, func(logs *bbolt.Bucket) error { return addEntries(logs, 0, 400) })
	editLog(t, path, replaceEntries)
	if err := probeLog(path); err != nil {
		t.Fatalf("a log without damage: %v", err)
	}

	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	const sector = 512
	page := os.Getpagesize()
	pages := len(whole) / page
	flip := func(b []byte, rng *rand.Rand, at int) { b[at] ^= byte(1 + rng.IntN(255)) }
	for name, damage := range map[string]func(b []byte, rng *rand.Rand){
		"bytes": func(b []byte, rng *rand.Rand) {
			for range 20 {
				flip(b, rng, 2*page+rng.IntN(len(b)-2*page))
			}
		},
		"headers": func(b []byte, rng *rand.Rand) {
			for range 5 {
				flip(b, rng, (2+rng.IntN(pages-2))*page+rng.IntN(64))
			}
		},
		"a page in the place of another": func(b []byte, rng *rand.Rand) {
			from, to := 2+rng.IntN(pages-2), 2+rng.IntN(pages-2)
			copy(b[to*page:(to+1)*page], whole[from*page:])
		},
		"an old header": func(b []byte, rng *rand.Rand) {
			clear(b[(2+rng.IntN(pages-2))*page+8:][:8])
		},
		"an empty sector": func(b []byte, rng *rand.Rand) {
			at := 2*page/sector + rng.IntN(len(b)/sector-2*page/sector)
			clear(b[at*sector : (at+1)*sector])
		},
		"the end is missing": func(b []byte, rng *rand.Rand) {
			clear(b[(pages/2+rng.IntN(pages/2))*page:])
		},
	} {
		t.Run(name, func(t *testing.T) {
			found := 0
			for seed := range uint64(60) {
				b := bytes.Clone(whole)
				damage(b, rand.New(rand.NewPCG(seed, 0)))
				file := filepath.Join(t.TempDir(), "raft.db")
				if err := os.WriteFile(file, b, 0o600); err != nil {
					t.Fatal(err)
				}

				if err := probeLog(file); err != nil {
					found++
					if !strings.Contains(err.Error(), file+" is damaged") {
						t.Errorf("seed %d: got %v, want it to name the file", seed, err)
					}
					continue
				}
				editLog(t, file, replaceEntries)
			}

			if found == 0 {
				t.Error("no damage was found")
			}
			t.Logf("%d of 60 were found, the others do no harm", found)
		})
	}
}

// TestS22_EveryByteOfTheDatabase changes the bytes of a database one at a time. It is refused, or has the same content.
func TestS22_EveryByteOfTheDatabase(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := mustOpen(t, dir)
	fill(t, s.Log, s.Stable, 5, 10)
	want, err := content(s.Log, s.Stable)
	must(t, err, s.Close())

	path := filepath.Join(dir, logName)
	whole, err := os.ReadFile(path)
	must(t, err)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	defer file.Close()

	rng, refused := rand.New(rand.NewPCG(1, 2)), 0
	for at, b := range whole {
		if len(bytes.Trim(whole[max(at-8, 0):min(at+8, len(whole))], "\x00")) == 0 {
			continue // most of each page is empty
		}

		_, err := file.WriteAt([]byte{b ^ 1<<rng.IntN(8)}, int64(at))
		must(t, err)
		if got, err := readChecked(path); err != nil {
			refused++
			if !strings.Contains(err.Error(), path+" is damaged") {
				t.Errorf("byte %d: got %v, want it to name the file", at, err)
			}
		} else if got != want {
			t.Errorf("byte %d: got\n%swant\n%s", at, got, want)
		}

		_, err = file.WriteAt([]byte{b}, int64(at))
		must(t, err)
	}

	if refused < 1000 {
		t.Errorf("only %d changes were refused", refused)
	}
}

// readChecked reads a database after the checks of Open, without writing to it.
func readChecked(path string) (string, error) {
	if err := probeLog(path); err != nil {
		return "", err
	}
	if _, err := checkContent(path); err != nil {
		return "", err
	}
	db, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: readOnly})
	if err != nil {
		return "", err
	}
	defer db.Close()
	return content(checkedLog{db, path}, checkedStable{db, path})
}

// TestS22_EveryBitOfMeta: the snapshot is refused, and keeps its place in the list.
func TestS22_EveryBitOfMeta(t *testing.T) {
	dir, newest := withSnapshots(t, 1, 3, 6)
	path := filepath.Join(newest, metaName)
	whole, err := os.ReadFile(path)
	must(t, err)
	s, err := openSnapshots(dir, quiet)
	must(t, err)

	for bit := range 8 * len(whole) {
		changed := bytes.Clone(whole)
		changed[bit/8] ^= 1 << (bit % 8)
		must(t, os.WriteFile(path, changed, 0o600))
		clear(s.damaged)

		list, err := s.List()
		switch {
		case err != nil:
			t.Fatalf("list with %s: %v", changed, err)
		case len(list) != 2:
			t.Fatalf("list with %s = %v, want two snapshots", changed, list)
		case list[0].Index != 6:
			t.Fatalf("index of the newest snapshot with %s = %d, want 6", changed, list[0].Index)
		case s.verify(list[0].ID) == nil:
			t.Fatalf("%s is accepted", changed)
		}
	}
}
