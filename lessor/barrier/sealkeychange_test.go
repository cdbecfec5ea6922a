package barrier_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

func newSealKey(t *testing.T) *seal.StaticKey {
	t.Helper()
	key, err := seal.NewStaticKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// having returns members that reported these keys.
func having(keys ...string) []barrier.SealKeyMember {
	return []barrier.SealKeyMember{{ID: "n1", Answered: true, Keys: keys}, {ID: "n2", Answered: true, Keys: keys}}
}

// secrets stores a sealed value at every kind of place, and returns the number of values.
func secrets(t *testing.T, w *lessortest.World) int {
	t.Helper()
	m := w.Enable("fake/", "fake", lease.MountConfig{})
	plain := w.Enable("locks/", "lease", lease.MountConfig{})
	for range 300 {
		w.Issue(plain, "a", w.Root(), map[string]any{"data": map[string]any{"for": "its owner"}, "keep_data": true})
	}
	w.Issue(m, "creds/x", w.Root(), nil)
	if err := w.Barrier.Store(m.ID).Put(t.Context(), "config", []byte("a password")); err != nil {
		t.Fatal(err)
	}
	err := w.AuditDevices.Enable(t.Context(), mounts.AuditRequest{Path: "file", Type: "file"}, func(audit.Device) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return 303
}

// resealed runs the Resealer until no value is left for it.
func resealed(t *testing.T, w *lessortest.World, l *core.Core) {
	t.Helper()
	ctx, stop := context.WithCancel(lessortest.Patient(t))
	ended := make(chan error, 1)
	go func() { ended <- l.Resealer.Run(ctx) }()
	for left := 1; left > 0; time.Sleep(time.Millisecond) {
		w.State.Read(func(v *fsm.View) { left = v.Outdated() })
		if ctx.Err() != nil {
			t.Fatalf("%d values are left", left)
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// stored returns all sealed values by the place that they are sealed for.
func stored(w *lessortest.World, mountID string) map[string][]byte {
	all := make(map[string][]byte)
	w.State.Read(func(v *fsm.View) {
		v.Ascend("", "", func(l *lease.Lease) bool {
			all[seal.LeasePath(l.ID, "internal")], all[seal.LeasePath(l.ID, "data")] = l.Internal(), []byte(l.Data)
			return true
		})
		all[seal.MountPath(mountID, "config")], _ = v.Entry(mountID, "config")
		for _, d := range v.AuditDevices() {
			all[seal.AuditPath(d.ID)] = d.Key
		}
	})
	for path, blob := range all {
		if len(blob) == 0 {
			delete(all, path)
		}
	}
	return all
}

// TestTheSealKeyIsReplaced checks that only the new key opens values that are stored after the change, and that everything
// keeps working.
func TestTheSealKeyIsReplaced(t *testing.T) {
	w := lessortest.New(t)
	want := secrets(t, w)
	var mountID string
	w.State.Read(func(v *fsm.View) { mountID = v.MountOf("", "fake/").ID })
	old, anew := w.SealKey, newSealKey(t)
	before, err := w.Barrier.Keyring()
	if err != nil {
		t.Fatal(err)
	}
	both := seal.StaticKeys{old, anew}
	if err := w.Barrier.SetSealKeys(both); err != nil {
		t.Fatal(err)
	}
	if err := w.SealKeyChange.Use(t.Context(), anew.ID(), having(both.IDs()...)); err != nil {
		t.Fatal(err)
	}
	w.Issue(w.Enable("later/", "lease", lease.MountConfig{}), "a", w.Root(),
		map[string]any{"data": map[string]any{"x": "y"}, "keep_data": true})

	status, err := w.SealKeyChange.Status(having(both.IDs()...))
	if err != nil {
		t.Fatalf("status: %v", err)
	}
	if status.Key != anew.ID() {
		t.Fatalf("key in use = %s, want the new one, %s", status.Key, anew.ID())
	}
	if status.State != barrier.SealKeySealing {
		t.Fatalf("state = %v, want %v", status.State, barrier.SealKeySealing)
	}
	if status.Left != want {
		t.Fatalf("values left to be resealed = %d, want %d", status.Left, want)
	}
	if status.Change.Total != want {
		t.Fatalf("total of the change = %d, want %d", status.Change.Total, want)
	}
	lessortest.WantError(t, w.SealKeyChange.Finish(t.Context(), having(both.IDs()...)), lease.Conflict,
		"303 of 303 values are still to be resealed")

	resealed(t, w, w.Core)

	var wrapped []byte
	w.State.Read(func(v *fsm.View) { wrapped = v.Cluster().Keyring })
	if ring, err := seal.Unwrap(old, wrapped); err == nil {
		t.Errorf("the old key opens %v", ring)
	}
	next := core.New(core.Config{State: w.State, Proposer: w.Proposer, Now: w.Clock.Now, Wall: w.Clock.Wall, SealKey: anew})
	ring, err := next.Barrier.Keyring()
	if err != nil {
		t.Fatal(err)
	}
	all := stored(w, mountID)
	for path, blob := range all {
		if _, err := before.Open(path, blob); err == nil {
			t.Errorf("%s opens with the old keyring", path)
		}
		if _, err := ring.Open(path, blob); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}

	if len(all) != want+1 {
		t.Errorf("got %d sealed values, want %d", len(all), want+1)
	}
	switch got := w.Token(lessortest.RootToken); {
	case got == nil:
		t.Error("the root token is not known any more")
	case ring.HashToken(lessortest.RootToken) != got.Hash:
		t.Errorf("the root token's hash = %v, want %v", got.Hash, ring.HashToken(lessortest.RootToken))
	}
	switch value, ok, err := next.Barrier.Store(mountID).Get("config"); {
	case !ok:
		t.Errorf("the mount's value is not found (error: %v)", err)
	case err != nil:
		t.Errorf("the mount's value: %v", err)
	case !bytes.Equal(value, []byte("a password")):
		t.Errorf("the mount's value = %q, want %q", value, "a password")
	}
}

// TestWhatCannotBeOpenedIsToldOfNowAndThen checks that a damaged value stays, does not fill the log and does not cause
// constant scans of the state.
func TestWhatCannotBeOpenedIsToldOfNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w := lessortest.NewWith(t, lessortest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		m := w.Enable("fake/", "fake", lease.MountConfig{})
		for _, key := range []string{"broken", "whole"} {
			if err := w.Barrier.Store(m.ID).Put(t.Context(), key, []byte("text")); err != nil {
				t.Fatal(err)
			}
		}

		var blob []byte
		w.State.Read(func(v *fsm.View) { blob, _ = v.Entry(m.ID, "broken") })
		blob = bytes.Clone(blob)
		blob[len(blob)-1]++
		if _, err := w.Proposer.Propose(t.Context(), &command.PutEntry{MountId: m.ID, Key: "broken", Value: blob}); err != nil {
			t.Fatal(err)
		}

		both := seal.StaticKeys{w.SealKey, newSealKey(t)}
		if err := w.Barrier.SetSealKeys(both); err != nil {
			t.Fatal(err)
		}
		if err := w.SealKeyChange.Use(t.Context(), both[1].ID(), having(both.IDs()...)); err != nil {
			t.Fatal(err)
		}

		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		stuck := make(chan error, 1)
		time.AfterFunc(time.Minute, func() { stuck <- w.Resealer.Stuck() })
		if err := w.Resealer.Run(ctx); err != nil {
			t.Fatal(err)
		}

		during, after := <-stuck, w.Resealer.Stuck()
		if during == nil {
			t.Error("no problem is reported during the leadership, want one")
		}
		if after != nil {
			t.Errorf("problem after the leadership = %v, want none", after)
		}

		var left int
		w.State.Read(func(v *fsm.View) { left = v.Outdated() })
		if left != 1 {
			t.Errorf("%d values are left, want only the broken one", left)
		}
		if told := strings.Count(log.String(), "cannot be opened"); told < 5 || told > 20 {
			t.Errorf("the broken value was told of %d times within an hour, want 5 to 20", told)
		}
	})
}

// TestTheSealKeyChangeWaitsForAll checks that a step is refused, with what is missing, as long as it would harm a member.
func TestTheSealKeyChangeWaitsForAll(t *testing.T) {
	w := lessortest.New(t)
	secrets(t, w)
	old, anew := w.SealKey.ID(), newSealKey(t)
	use := func(members []barrier.SealKeyMember) error {
		return w.SealKeyChange.Use(t.Context(), anew.ID(), members)
	}
	finish := func(members []barrier.SealKeyMember) error { return w.SealKeyChange.Finish(t.Context(), members) }

	lessortest.WantError(t, finish(having(old)), lease.Conflict, "never changed")

	members := having(old, anew.ID())
	members[1].Keys = []string{old}
	lessortest.WantError(t, use(members), lease.Conflict, "the key "+anew.ID()+" is not on n2: add it")
	members[1] = barrier.SealKeyMember{ID: "n2"}
	lessortest.WantError(t, use(members), lease.Unavailable, "n2 does not respond")

	if err := w.Barrier.SetSealKeys(seal.StaticKeys{anew}); err == nil {
		t.Error("a node forgot the key in use")
	}
	if err := w.Barrier.SetSealKeys(seal.StaticKeys{anew, w.SealKey}); err != nil {
		t.Fatal(err)
	}

	for range 2 { // the second call has no effect
		if err := use(having(old, anew.ID())); err != nil {
			t.Fatal(err)
		}
	}
	resealed(t, w, w.Core)

	members = having(anew.ID())
	var clear uint64
	w.State.Read(func(v *fsm.View) { clear = v.Cluster().SealChange.Clear })
	members[0].Cleared = clear
	lessortest.WantError(t, finish(members), lease.Conflict, "n2 is still removing data sealed with the old key from its disk")
	members[1].Answered = false
	lessortest.WantError(t, finish(members), lease.Conflict, "n2 does not respond")

	members[1].Answered, members[1].Cleared = true, clear
	for range 2 {
		if err := finish(members); err != nil {
			t.Fatal(err)
		}
	}
	switch s, err := w.SealKeyChange.Status(members); {
	case err != nil:
		t.Errorf("status: %v", err)
	case s.State != barrier.SealKeyFinished:
		t.Errorf("state = %v, want %v", s.State, barrier.SealKeyFinished)
	case s.Change.Finished == 0:
		t.Errorf("the change %+v has no time at which it finished", s.Change)
	}
}

// TestAReplacedSealKeyMakesNoRootToken checks that a replaced seal key no longer gives any access.
func TestAReplacedSealKeyMakesNoRootToken(t *testing.T) {
	w := lessortest.New(t)
	anew := newSealKey(t)
	both := seal.StaticKeys{w.SealKey, anew}
	if err := w.Barrier.SetSealKeys(both); err != nil {
		t.Fatal(err)
	}
	try := func(key *seal.StaticKey) error {
		request, _, err := key.NewRootRequest(rand.Reader, w.Clock.Wall())
		if err != nil {
			t.Fatal(err)
		}
		_, err = w.Tokens.GenerateRoot(t.Context(), request, netip.Addr{})
		return err
	}

	lessortest.WantError(t, try(anew), lease.Denied, "not made with the seal key")

	if err := w.SealKeyChange.Use(t.Context(), anew.ID(), having(both.IDs()...)); err != nil {
		t.Fatal(err)
	}
	lessortest.WantError(t, try(w.SealKey), lease.Denied, "not made with the seal key")
	if err := try(anew); err != nil {
		t.Error(err)
	}
}

// TestASnapshotOfAnOldKeyIsPutUnderTheKeyInUse checks that a restore brings back neither a replaced seal key nor its data keys.
func TestASnapshotOfAnOldKeyIsPutUnderTheKeyInUse(t *testing.T) {
	w := lessortest.New(t)
	secrets(t, w)
	var saved bytes.Buffer
	if err := w.State.Snapshot().Write(&saved); err != nil {
		t.Fatal(err)
	}

	anew := newSealKey(t)
	both := seal.StaticKeys{w.SealKey, anew}
	if err := w.Barrier.SetSealKeys(both); err != nil {
		t.Fatal(err)
	}
	if err := w.SealKeyChange.Use(t.Context(), anew.ID(), having(both.IDs()...)); err != nil {
		t.Fatal(err)
	}

	state := fsm.New()
	if err := state.Restore(&saved); err != nil {
		t.Fatal(err)
	}

	taken := w.Clock.Now()
	w.Clock.Advance(time.Hour)
	if err := w.SealKeyChange.AdoptSnapshot(state); err != nil {
		t.Fatal(err)
	}

	state.Read(func(v *fsm.View) {
		if v.Now() > taken {
			t.Error("the time of the snapshot has moved, so its leases would not get the lost time back")
		}
		ring, err := seal.Unwrap(anew, v.Cluster().Keyring)
		switch {
		case err != nil:
			t.Errorf("opening the keyring with the new key: %v", err)
		case ring.Version() != 2:
			t.Errorf("data key = %d, want 2", ring.Version())
		}
		if v.Outdated() != 303 {
			t.Errorf("values to be resealed = %d, want 303", v.Outdated())
		}
	})
	if ids := w.Barrier.SealKeyIDs(); !slices.Equal(ids, both.IDs()) {
		t.Errorf("got keys %v", ids)
	}
}
