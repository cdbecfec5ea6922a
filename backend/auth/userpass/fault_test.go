package userpass_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// faultyStore fails for keys that begin with the prefixes in its fields.
type faultyStore struct {
	*backendtest.Store
	look, swap, changed string // "": none
}

var errStore = errors.New("the store fails")

func hit(key, prefix string) bool { return prefix != "" && strings.HasPrefix(key, prefix) }

func (s *faultyStore) GetVersioned(key string) ([]byte, backend.Version, error) {
	if hit(key, s.look) {
		return nil, "", errStore
	}
	return s.Store.GetVersioned(key)
}

func (s *faultyStore) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	switch {
	case hit(key, s.swap):
		return errStore
	case hit(key, s.changed):
		return lease.ErrChanged
	}
	return s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
}

// TestAFailingStoreLetsNobodyIn checks that a login fails if its result cannot be counted or its data not be read.
func TestAFailingStoreLetsNobodyIn(t *testing.T) {
	for _, test := range []struct {
		what   string
		store  faultyStore
		bodies []string // the bodies of logins that must fail with the store's error or with the error for contention
	}{
		{"the user cannot be read", faultyStore{look: "user/"}, []string{"p", "q"}},
		{"the slot cannot be read", faultyStore{look: "lockout/slot/"}, []string{"p", "q"}},
		{"the key of the hash cannot be read", faultyStore{look: "lockout/key"}, []string{"p", "q"}},
		{"the highest cost cannot be read", faultyStore{look: "cost"}, []string{"p", "q"}},
		{"the slot cannot be written", faultyStore{swap: "lockout/slot/"}, []string{"p", "q"}},
		{"the slot changes for ever", faultyStore{changed: "lockout/slot/"}, []string{"p", "q"}},
	} {
		w := newWorld(t)
		w.write("users/alice", `{"password": "p"}`)
		w.want("counting", "alice", "q", invalid, 1) // so that the right password has failures to clear
		test.store.Store = w.store

		for _, password := range test.bodies {
			req := w.request(backend.Write, "login/alice", `{"password": "`+password+`"}`)
			req.Store = &test.store
			plan, err := w.b.Login(context.Background(), req)
			if plan != nil {
				t.Errorf("%s, password %s: got the login %v, want none", test.what, password, plan)
			}
			var e *lease.Error
			if !errors.Is(err, errStore) && (!errors.As(err, &e) || e.Code != lease.Unavailable) {
				t.Errorf("%s, password %s: got %v, want the store's error or that for contention", test.what, password, err)
			}
		}
	}
}

func TestAFailingStoreFailsOperators(t *testing.T) {
	const hash = `{"password_hash": "%s"}`
	for _, test := range []struct {
		store      faultyStore
		path, body string
	}{
		{faultyStore{look: "user/"}, "users/alice", `{"token_ttl": 1}`},
		{faultyStore{look: "user/"}, "users/alice/password", `{"password": "x"}`},
		{faultyStore{look: "user/"}, "users/alice/unlock", ""},
		{faultyStore{swap: "user/"}, "users/alice", `{"token_ttl": 1}`},
		{faultyStore{swap: "user/"}, "users/alice/password", `{"password": "x"}`},
		{faultyStore{changed: "user/"}, "users/alice/policies", `{"policies": "x"}`},
		{faultyStore{swap: "lockout/"}, "users/alice/password", `{"password": "p"}`},
		{faultyStore{look: "lockout/"}, "users/alice", `{"password": "p"}`},
		{faultyStore{swap: "cost"}, "users/alice", fmt.Sprintf(hash, userpass.Dummy(9))},
		{faultyStore{changed: "cost"}, "users/alice", fmt.Sprintf(hash, userpass.Dummy(9))},
	} {
		w := newWorld(t)
		w.write("users/alice", `{"password": "p"}`)
		w.want("counting", "alice", "q", invalid, 1)
		before := w.read("alice")

		test.store.Store = w.store
		req := w.request(backend.Write, test.path, test.body)
		req.Store = &test.store
		_, err := w.b.Handle(context.Background(), req)
		var e *lease.Error
		if !errors.Is(err, errStore) && (!errors.As(err, &e) || e.Code != lease.Unavailable) {
			t.Errorf("%+v %s: got %v", test.store, test.path, err)
		}

		if got := w.read("alice"); !reflect.DeepEqual(got, before) {
			t.Errorf("%+v %s: changed to %v", test.store, test.path, got)
		}
		w.want("unchanged", "alice", "p", in, 1)
	}
}

func TestWhatCannotBeDecodedIsNamed(t *testing.T) {
	for key, want := range map[string]string{
		"user/alice": `user "alice" cannot be read: delete it and create it again`,
		"slot":       "the failed logins cannot be read: set lockout_disable until they have expired",
	} {
		w := newWorld(t)
		w.write("users/alice", `{"password": "p"}`)
		w.want("counting", "alice", "q", invalid, 1)

		if key == "slot" {
			keys, err := w.store.List(userpass.SlotKeys)
			if err != nil || len(keys) != 1 {
				t.Fatalf("slots: got %q, %v; want one", keys, err)
			}
			key = userpass.SlotKeys + keys[0]
		}
		if err := w.store.Put(context.Background(), key, []byte("{")); err != nil {
			t.Fatal(err)
		}

		_, err := w.login("alice", "p")
		wantError(t, key, err, lease.Internal, want)
		if syntax := new(json.SyntaxError); !errors.As(err, &syntax) && !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: got %v, want the cause for the log", key, err)
		}
	}
}

func TestTheHighestCostMendsItself(t *testing.T) {
	w := newWorld(t)
	w.write("users/alice", `{"password": "p"}`)
	for _, broken := range []string{"{", "15", "99999999999999999999"} {
		if err := w.store.Put(context.Background(), "cost", []byte(broken)); err != nil {
			t.Fatal(err)
		}
		w.want(broken, "alice", "p", in, 1)
		w.write("users/bob", fmt.Sprintf(`{"password_hash": %q}`, userpass.Dummy(5)))
		if got, _, err := w.store.Get("cost"); string(got) != "5" || err != nil {
			t.Errorf("after %s and a hash of cost 5: got %s, %v; want 5", broken, got, err)
		}
	}
}

// TestTheKeyOfTheHashIsMadeOnce checks that concurrent first logins use the same key, and that none is made without randomness.
func TestTheKeyOfTheHashIsMadeOnce(t *testing.T) {
	w := newWorld(t)
	req := w.request(backend.Write, "login/alice", `{"password": "p"}`)
	req.Random = strings.NewReader("too short")
	if _, err := w.b.Login(context.Background(), req); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("without chance: got %v", err)
	}

	outcomes := make(chan string, 20)
	for range cap(outcomes) {
		req := w.request(backend.Write, "login/alice", `{"password": "p"}`)
		go func() {
			_, err := w.b.Login(context.Background(), req)
			outcomes <- outcome(err)
		}()
	}

	counts := map[string]int{}
	for range cap(outcomes) {
		counts[<-outcomes]++
	}
	if counts[invalid] != 5 {
		t.Errorf("outcomes = %v, want 5 counted by one key", counts)
	}
	if counts[denied] != 15 {
		t.Errorf("outcomes = %v, want 15 denied", counts)
	}
}
