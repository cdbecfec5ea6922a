//go:build !race

// One goroutine does everything here, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// TestS22_DamagedSnapshotsAreRefused: a damaged snapshot is refused, wherever the damage is, and the present state does not
// change.
func TestS22_DamagedSnapshotsAreRefused(t *testing.T) {
	data := snapshotOf(t, goldenWorld(t).s)
	s := newWorld(t).s
	before, chance := describe(s), rand.New(rand.NewPCG(1, 5))
	refuse := func(what string, damaged []byte) {
		t.Helper()
		if err := s.Restore(bytes.NewReader(damaged)); err == nil {
			t.Fatalf("%s: accepted", what)
		}
	}

	stride := testsize.Pick(13, 1)
	for n := 0; n < len(data); n += stride {
		refuse(fmt.Sprintf("cut to %d of %d bytes", n, len(data)), data[:n])
	}

	for at := 0; at < len(data); at += stride {
		damaged := bytes.Clone(data)
		damaged[at] ^= 1 << chance.IntN(8)
		refuse(fmt.Sprintf("one bit of byte %d flipped", at), damaged)
	}

	for range testsize.Pick(200, 2000) {
		damaged := bytes.Clone(data)
		from := chance.IntN(len(data) - 40)
		to := from + 1 + chance.IntN(30)
		refuse(fmt.Sprintf("bytes %d to %d left out", from, to), append(damaged[:from], damaged[to:]...))
	}

	if err := s.CheckInvariants(); err != nil {
		t.Error(err)
	}
	if after := describe(s); after != before {
		t.Errorf("a refused restore changed the state:\n%s", lineDiff(after, before))
	}

	if err := s.Restore(bytes.NewReader(data)); err != nil {
		t.Errorf("undamaged: %v", err)
	}
}
