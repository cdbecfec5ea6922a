package mounts_test

import (
	"context"
	"crypto/rand"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/keylock"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
)

// slowUpdates takes a second to put a change of a namespace's metadata into the log.
type slowUpdates struct{ replica.Proposer }

func (p slowUpdates) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if _, ok := cmd.(*command.PutNamespace); ok {
		time.Sleep(time.Second)
	}
	return p.Proposer.Propose(ctx, cmd)
}

// slowTeam returns a World that has the namespace "team", and slow updates. It must be called within synctest.
func slowTeam(t *testing.T) *lessortest.World {
	w := lessortest.New(t)
	if _, err := w.Namespaces.Put(t.Context(), "", "team", nil); err != nil {
		t.Fatal(err)
	}
	slow := &replica.Replica{State: w.State, Proposer: slowUpdates{w.Proposer}, Now: w.Clock.Now, Rand: rand.Reader}
	w.Namespaces = mounts.NewNamespaces(slow, keylock.New(100))
	return w
}

// beginPatch begins to set one entry of the metadata of "team". It returns when that call waits or has ended.
func beginPatch(t *testing.T, w *lessortest.World, key, value string) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := w.Namespaces.Patch(t.Context(), "", "team", map[string]*string{key: &value})
		done <- err
	}()
	synctest.Wait()
	return done
}

func TestAnUpdateDoesNotBringBackADeletedNamespace(t *testing.T) {
	for _, first := range []string{"update", "deletion"} {
		t.Run("the "+first+" begins first", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := slowTeam(t)
				var updated <-chan error
				if first == "update" {
					updated = beginPatch(t, w, "owner", "core")
				}
				if _, err := w.Namespaces.Delete(t.Context(), "", "team"); err != nil {
					t.Fatal(err)
				}
				if first == "deletion" {
					updated = beginPatch(t, w, "owner", "core")
				}
				w.Settle()

				if err := <-updated; (err == nil) != (first == "update") {
					t.Errorf("the update got %v; want it to succeed only if it began first", err)
				}
				w.State.Read(func(v *fsm.View) {
					if ns := v.NamespaceByPath("team"); ns != nil {
						t.Errorf("the namespace is back: %+v", ns)
					}
				})
			})
		})
	}
}

func TestTwoPatchesOfANamespaceBothCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := slowTeam(t)
		first := beginPatch(t, w, "owner", "core")

		// The second one spells the name differently.
		cost := "42"
		if _, err := w.Namespaces.Patch(t.Context(), "", "team/", map[string]*string{"cost": &cost}); err != nil {
			t.Fatal(err)
		}
		if err := <-first; err != nil {
			t.Fatal(err)
		}

		w.State.Read(func(v *fsm.View) {
			want := map[string]string{"owner": "core", "cost": "42"}
			if got := v.NamespaceByPath("team").Metadata; !maps.Equal(got, want) {
				t.Errorf("got metadata %v, want %v", got, want)
			}
		})
	})
}
