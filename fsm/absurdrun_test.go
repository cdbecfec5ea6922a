//go:build !race

// One goroutine does everything here, so the race detector could find nothing, and would take ten times as long.

package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// TestS19_AbsurdCommands: no command, however absurd, panics, breaks an invariant, or leads to a state that cannot be restored
// from its own snapshot.
func TestS19_AbsurdCommands(t *testing.T) {
	const steps = 60
	rounds := testsize.Pick(50, 400)
	base := goldenWorld(t)
	names := []string{"", "x", "a/b", "/", "..", "n1", "ns1", "key", rootHash, "t1", "t2", "t3", "t4", "new1", "new2", "acc-new",
		tokenMount, plainMount, otherMount, targetMnt, "m-new", "auth/token/", "locks/", "team/", "new/", "sub/team/",
		"db", "db/creds", "locks/b/1", "locks/new/1", "db/creds/new/1", "auth/token/create/ht2", "db/creds/claimed/1",
		"db/creds/irrevocable/1", "db/creds/open/1", "db/creds/active/1", "root", "config/main", "with\x00nul", "ünï",
		"ns3", "ns4", "ns9", "apps/", "apps/sub/", "apps/sub/new/", "auth/login/", "m-ns4", "m-login", "m-token-ns3", "t5", "t6",
		"sys/wrapping/wrap", "auth/login/x/hnew1", "long", "swap/new"}
	snapshot := snapshotOf(t, base.s)

	for seed := range uint64(rounds) {
		a := absurd{rand.New(rand.NewPCG(seed, 2)), names}
		s := fsm.New()
		if seed%4 != 0 { // sometimes the state is empty
			if err := s.Restore(bytes.NewReader(snapshot)); err != nil {
				t.Fatal(err)
			}
		}

		var said []string
		for step := range steps {
			numbers := fsm.CommandNumbers()
			cmd := fsm.NewCommand(numbers[a.IntN(len(numbers))])
			a.fill(cmd.ProtoReflect())
			if l, ok := cmd.(*command.Lineage); ok {
				s.Read(func(v *fsm.View) { l.Restore = v.Lineage() }) // another lineage would stop the node
			}

			said = append(said, fmt.Sprintf("%T{%v}", cmd, cmd))
			w := &world{t: t, s: s, now: anyTime(a), index: s.Applied()}
			func() {
				defer func() {
					if p := recover(); p != nil {
						t.Fatalf("seed %d step %d: %s panics: %v", seed, step, said[step], p)
					}
				}()
				w.do(cmd)
			}()

			if step != steps-1 && (uint64(step)+seed)%5 != 0 { // the check takes much longer than a command
				continue
			}
			if err := s.CheckInvariants(); err != nil {
				t.Fatalf("seed %d step %d: %q: %v", seed, step, said[max(0, step-4):], err)
			}
		}

		restored := fsm.New()
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, s))); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got, want := describe(restored), describe(s); got != want {
			t.Fatalf("seed %d: restored, the state differs:\n%s", seed, lineDiff(got, want))
		}
	}
}

// anyTime returns an arbitrary log time.
func anyTime(a absurd) lease.Time {
	return []lease.Time{0, -5, 1, start, start.Add(1e9), start.Add(3600e9)}[a.IntN(6)]
}
