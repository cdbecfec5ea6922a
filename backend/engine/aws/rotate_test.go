package aws_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/internal/lease"
)

// rotate rotates the root key of a mount on one of its nodes.
func (m *mount) rotate() (string, error) {
	resp, err := m.node().Handle(m.Context(), m.request(backend.Write, "config/rotate-root", nil))
	if err != nil {
		return "", err
	}
	if len(resp.Data) != 1 {
		m.Errorf("rotate-root answers %v, want the access key alone", resp.Data)
	}
	return resp.Data["access_key"].(string), nil
}

// usable makes sure that the mount works with the key in its config.
func (m *mount) usable() {
	m.Helper()
	l, _ := m.issue("creds/full", nil)
	m.end(l)
}

func (m *mount) rootKeys() []string {
	var ids []string
	for _, key := range m.server.OperatorKeys() {
		ids = append(ids, key.ID)
	}
	return ids
}

func TestRotateRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		before := m.server.Key.ID
		id, err := m.rotate()
		if err != nil {
			t.Fatal(err)
		}
		keys := m.rootKeys()
		if id == before {
			t.Errorf("rotated to %s, want a new key", id)
		}
		if !slices.Equal(keys, []string{id}) {
			t.Errorf("keys at AWS = %v, want only %s", keys, id)
		}
		if m.read("config/root")["access_key"] != id {
			t.Errorf("the config shows the key %v, want %s", m.read("config/root")["access_key"], id)
		}
		m.usable()

		m.write("config/root", map[string]any{"access_key": "", "secret_key": ""})
		if _, err := m.rotate(); code(err) != lease.Invalid {
			t.Errorf("without a key: got %v, want it refused", err)
		}
	})
}

func TestScheduledRotateRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		backendtest.ScheduledRoot(t, m.engine.Spec(), "config/root", m.request)
		if keys := m.rootKeys(); len(keys) != 1 || keys[0] == m.server.Key.ID {
			t.Errorf("at AWS are the keys %v, want only a new one", keys)
		}
		_, err := m.handle(backend.Write, "config/root", map[string]any{"access_key": "", "secret_key": ""})
		if code(err) != lease.Invalid {
			t.Errorf("a schedule without a key: got %v, want it refused", err)
		}
	})
}

// IAM allows two keys. If both exist, the operator has to delete one first.
func TestRotateRootWithTwoKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.AddOperatorKey()
		before := m.rootKeys()
		_, err := m.rotate()
		if code(err) != lease.Invalid {
			t.Errorf("code of %v = %v, want Invalid", err, code(err))
		}
		if !strings.Contains(message(err), "two access keys already") {
			t.Errorf("got %v, want that there are two access keys already", err)
		}
		if !slices.Equal(m.rootKeys(), before) {
			t.Errorf("keys = %v, want %v to stay", m.rootKeys(), before)
		}
		if _, err := m.rotate(); code(err) != lease.Invalid {
			t.Errorf("again: got %v, want the same", err)
		}
		m.usable()
	})
}

// cutStore fails from the nth change on, before or after the change is made, until it is repaired.
type cutStore struct {
	*backendtest.Store
	mu    sync.Mutex
	left  int // remaining successful changes; negative: all succeed
	after bool
}

var errCut = &lease.Error{Code: lease.Unavailable, Message: "the leader is gone"}

func (s *cutStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	s.mu.Lock()
	s.left--
	fails := s.left == -1
	if fails {
		s.left = 0
	}
	after := s.after
	s.mu.Unlock()
	if fails && !after {
		return errCut
	}
	err := s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
	if fails && err == nil {
		return errCut
	}
	return err
}

func (s *cutStore) cut(left int, after bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left, s.after = left, after
}

// TestS12_ARotationThatStopsAnywhere stops a rotation after every call and every write. The config's key still works, and the
// next rotation leaves one key at AWS (S12, no credential is forgotten).
func TestS12_ARotationThatStopsAnywhere(t *testing.T) {
	check := func(t *testing.T, m *mount, plant func(), heal func()) (stopped bool) {
		plant()
		_, first := m.rotate()
		heal()
		m.usable()

		m.clock.pass(2 * time.Minute)
		id, err := m.rotate()
		if err != nil {
			t.Fatalf("the next rotation, after %v: %v", first, err)
		}
		if keys := m.rootKeys(); !slices.Equal(keys, []string{id}) {
			t.Fatalf("after %v and the next rotation to %s: keys %v", first, id, keys)
		}
		m.usable()
		return first != nil
	}

	for name, kind := range map[string]awstest.Kind{
		"error before": awstest.FailBefore, "answer lost": awstest.Drop, "not allowed": awstest.Deny,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				stops := 0
				for step := range 10 {
					m := newMount(t)
					if check(t, m, func() { m.server.Plant(awstest.Fault{Kind: kind, Skip: step}) }, m.server.Heal) {
						stops++
					}
				}
				if stops != 7 { // GetUser, ListAccessKeys, CreateAccessKey, three test calls, DeleteAccessKey
					t.Errorf("%d calls could fail, want 7", stops)
				}
			})
		})
	}

	for _, after := range []bool{false, true} {
		t.Run(fmt.Sprintf("entry, made: %v", after), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				stops := 0
				for n := range 6 {
					m := newMount(t)
					store := &cutStore{Store: m.store.(*backendtest.Store), left: -1}
					m.store = store
					if check(t, m, func() { store.cut(n, after) }, func() { store.cut(-1, false) }) {
						stops++
					}
				}
				if stops != 4 { // writes: begin, candidate, new key, end
					t.Errorf("%d entries could fail, want 4", stops)
				}
			})
		})
	}
}

// A rotation does not delete a key that a person created while no rotation was in progress.
func TestARotationDeletesNoStrangersKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Plant(awstest.Fault{Kind: awstest.FailBefore, Action: "CreateAccessKey"})
		if _, err := m.rotate(); err == nil {
			t.Fatal("got no error")
		}
		m.server.Heal()

		// Shortly after its begin, an unfinished rotation may still be in progress.
		if _, err := m.rotate(); code(err) != lease.Conflict {
			t.Errorf("at once: got %v, want to be told to wait", err)
		}

		m.clock.pass(time.Hour)
		m.server.Skew(time.Hour)
		m.server.AddOperatorKey()
		if _, err := m.rotate(); code(err) != lease.Invalid {
			t.Errorf("with two keys: code of %v = %v, want Invalid", err, code(err))
		} else if len(m.rootKeys()) != 2 {
			t.Errorf("keys = %v, want both to stay", m.rootKeys())
		}
	})
}

func TestARotationThatAnOperatorEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Plant(awstest.Fault{Kind: awstest.FailBefore, Action: "DeleteAccessKey"})
		_, err := m.rotate()
		if code(err) != lease.Upstream {
			t.Fatalf("code of %v = %v, want Upstream", err, code(err))
		}
		if !strings.Contains(message(err), m.server.Key.ID+", could not be deleted") {
			t.Fatalf("got %v, want the key that was not deleted", err)
		}

		m.server.Heal()
		resp, err := m.handle(backend.Write, "config/root",
			map[string]any{"access_key": m.server.Key.ID, "secret_key": m.server.Key.Secret})
		switch {
		case err != nil:
			t.Errorf("writing a key meanwhile: %v", err)
		case resp == nil:
			t.Error("writing a key meanwhile: got no response, want a warning")
		case len(resp.Warnings) != 1 || !strings.Contains(resp.Warnings[0], "still exists at AWS"):
			t.Errorf("writing a key meanwhile: warnings = %q, want one that a key still exists at AWS", resp.Warnings)
		}
		m.usable()
	})
}

// TestRotatingFailsNoRevocation creates and destroys users without an error while the root key is rotated repeatedly and AWS
// accepts each new key only after a while.
func TestRotatingFailsNoRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.Lag(awstest.Lags{Keys: 150 * time.Millisecond})
		m.clock.pass(time.Hour) // so that the operator's key does not count as new

		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		var ended atomic.Int32
		for range 3 {
			wg.Go(func() {
				for ctx.Err() == nil {
					l := m.prepare("creds/full", nil)
					_, err := m.create(t.Context(), m.engine, l)
					if err == nil {
						err = m.destroy(t.Context(), m.engine, l)
					}
					before := ended.Add(1) - 1
					if err != nil && !errors.Is(err, context.Canceled) {
						t.Errorf("after %d: %v", before, err)
					}
				}
			})
		}

		for rotations := 0; (rotations < 4 || ended.Load() < 10) && !t.Failed(); rotations++ {
			if _, err := m.rotate(); err != nil {
				t.Errorf("rotate: %v", err)
			}
		}

		stop()
		wg.Wait()
		if len(m.names()) != 0 {
			t.Errorf("users left = %v, want none", m.names())
		}
		if len(m.rootKeys()) != 1 {
			t.Errorf("keys left = %v, want one", m.rootKeys())
		}
	})
}

// Of two concurrent rotations one may be refused; in the end there is one key.
func TestTwoRotationsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)

		var errs [2]error
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { _, errs[i] = m.rotate() })
		}
		wg.Wait()

		for _, err := range errs {
			if err != nil && code(err) != lease.Conflict {
				t.Errorf("got %v, want success or a conflict", err)
			}
		}
		if errs[0] != nil && errs[1] != nil {
			t.Errorf("got %v, want at least one success", errs)
		}
		m.usable()

		m.clock.pass(2 * time.Minute)
		if _, err := m.rotate(); err != nil {
			t.Errorf("the rotation afterwards: %v", err)
		} else if len(m.rootKeys()) != 1 {
			t.Errorf("keys afterwards = %v, want one", m.rootKeys())
		}
	})
}

// A candidate that AWS does not list yet is used; one that was deleted is abandoned.
func TestARotationThatStoppedWithACandidate(t *testing.T) {
	stopped := func(t *testing.T, lags awstest.Lags) *mount {
		m := newMount(t)
		m.server.Lag(lags)
		store := &cutStore{Store: m.store.(*backendtest.Store), left: 2} // begin and candidate succeed, the new key does not
		m.store = store
		if _, err := m.rotate(); !errors.Is(err, errCut) {
			t.Fatalf("rotate: got %v, want %v", err, errCut)
		} else if len(m.rootKeys()) != 2 {
			t.Fatalf("keys = %v, want a candidate beside the key", m.rootKeys())
		}

		store.cut(-1, false)
		return m
	}

	t.Run("not listed yet", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := stopped(t, awstest.Lags{Reads: time.Hour})
			candidate := m.rootKeys()[1]
			switch id, err := m.rotate(); {
			case err != nil || id != candidate:
				t.Errorf("got %s, %v; want the candidate %s", id, err, candidate)
			case !slices.Equal(m.rootKeys(), []string{candidate}):
				t.Errorf("keys = %v, want only the candidate %s", m.rootKeys(), candidate)
			}
		})
	})

	t.Run("deleted", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := stopped(t, awstest.Lags{})
			gone := m.rootKeys()[1]
			m.server.DropOperatorKey(gone)
			m.clock.pass(2 * time.Minute)
			id, err := m.rotate()
			switch {
			case err != nil || id == gone:
				t.Errorf("got %s, %v; want a third key", id, err)
			case !slices.Equal(m.rootKeys(), []string{id}):
				t.Errorf("keys = %v, want only %s", m.rootKeys(), id)
			}
			m.usable()
		})
	})
}

// A snapshot from before a rotation has a deleted key: the response warns, and after a restore the key is found not to work.
func TestRotationOutdatesSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		req := m.request(backend.Write, "config/rotate-root", nil)
		req.Snapshot = func(context.Context) error { return backend.ErrNoSchedule }
		saved, _, err := req.Store.Get("config/root")
		if err != nil {
			t.Fatal(err)
		}

		resp, err := m.node().Handle(t.Context(), req)
		if err != nil || len(resp.Advice) != 1 {
			t.Fatalf("got %+v, %v; want a warning", resp, err)
		}

		if paths, err := m.node().Connections(req.Store); err != nil || !slices.Equal(paths, []string{"config/root"}) {
			t.Errorf("got the connections %q, %v; want config/root", paths, err)
		}

		if err := m.node().TryConnection(t.Context(), req.Store, "config/root"); err != nil {
			t.Errorf("the new key: %v", err)
		}

		if err := req.Store.Put(t.Context(), "config/root", saved); err != nil {
			t.Fatal(err)
		}
		if m.node().TryConnection(t.Context(), req.Store, "config/root") == nil {
			t.Error("the restored key is said to work")
		}
	})
}
