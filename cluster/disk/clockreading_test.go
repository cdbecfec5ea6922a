package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// after returns a log time, later than a fixed one by the given duration.
func after(later time.Duration) lease.Time { return lease.Time(1e18).Add(later) }

func TestAReadingIsReadBackWholeOrNotAtAll(t *testing.T) {
	store := newClockFile(t.TempDir())
	if text, err := store.Load(); err != nil || decodeReading(text) != nil {
		t.Errorf("without a file: got %q, %v, want nothing", text, err)
	}

	for _, want := range []ClockReading{{after(0), after(time.Hour)}, {1, -5}, {after(time.Minute), 0}} {
		if err := store.Save(want.encode(), want.Wall == 0); err != nil {
			t.Fatal(err)
		}
		text, err := store.Load()
		switch got := decodeReading(text); {
		case err != nil:
			t.Errorf("load %v: %v", want, err)
		case got == nil:
			t.Errorf("%q holds no reading, want %v", text, want)
		case *got != want:
			t.Errorf("reading = %v, want %v", *got, want)
		}

		for i := range text {
			damaged := append([]byte(nil), text...)
			damaged[i] ^= 1
			if got := decodeReading(damaged); got != nil {
				t.Errorf("byte %d flipped: got %v, want nothing", i, *got)
			}
		}

		if got := decodeReading(text[:len(text)/2]); got != nil {
			t.Errorf("cut: got %v, want nothing", *got)
		}
	}
}

// syncedStore records which readings were synced.
type syncedStore struct {
	memoryFile
	synced []bool
	err    error
}

func (s *syncedStore) Save(text []byte, sync bool) error {
	s.synced = append(s.synced, sync)
	return errors.Join(s.err, s.memoryFile.Save(text, sync))
}

// TestReadingsAreSyncedWhenAClockWasSet: a reading is synced if the older one, which a power cut would bring back, differs too
// much or is too old.
func TestReadingsAreSyncedWhenAClockWasSet(t *testing.T) {
	store := new(syncedStore)
	notes := clockWriter{store: store}
	steps := []struct {
		log, wall time.Duration
		fails     bool
		want      bool
	}{
		{0, 0, false, true},
		{time.Second, time.Second, false, false},
		{10 * time.Second, 10*time.Second + time.Millisecond, false, false},
		{10 * time.Second, time.Hour, false, true}, // NTP
		{20 * time.Second, time.Hour + 10*time.Second, false, false},
		{30 * time.Second, time.Hour + 10*time.Second, true, true}, // log time has advanced, and the disk fails
		{30 * time.Second, time.Hour + 10*time.Second, false, true},
		{91 * time.Second, time.Hour + 71*time.Second, false, true}, // a minute later
	}

	for i, step := range steps {
		store.err = nil
		if step.fails {
			store.err = os.ErrPermission
		}

		err := notes.save(ClockReading{after(step.log), after(step.wall)})
		if got := store.synced[len(store.synced)-1]; got != step.want {
			t.Errorf("step %d: synced = %v, want %v", i, got, step.want)
		}
		if (err != nil) != step.fails {
			t.Errorf("step %d: error = %v, want one: %v", i, err, step.fails)
		}
	}
}

func TestAClockFileIsWrittenOver(t *testing.T) {
	dir := t.TempDir()
	store := newClockFile(dir)
	for i := range 3 {
		if err := store.Save(ClockReading{lease.Time(i + 1), 5}.encode(), false); err != nil {
			t.Fatal(err)
		}
	}
	info, err := os.Stat(filepath.Join(dir, "clock"))
	if err != nil || info.Size() != int64(len(ClockReading{}.encode())) {
		t.Errorf("got %v, %v, want one reading", info, err)
	}
}
