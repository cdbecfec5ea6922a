package database

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/memstore"
	"github.com/leasehold/leasehold/internal/lease"
)

// swapHook is a store that calls before once, ahead of its next conditional write.
type swapHook struct {
	backend.Store
	before func(context.Context) error
}

func (s *swapHook) CompareAndSwap(ctx context.Context, key string, seen backend.Version, value []byte, ttl time.Duration) error {
	if before := s.before; before != nil {
		s.before = nil
		if err := before(ctx); err != nil {
			return err
		}
	}
	return s.Store.CompareAndSwap(ctx, key, seen, value, ttl)
}

// newHolderStore returns a store with the role app, which has max_holders and the connection main.
func newHolderStore(t *testing.T) *swapHook {
	s := &swapHook{Store: memstore.New()}
	if err := roles.Put(t.Context(), s, "app", &role{Connection: "main", MaxHolders: 2}); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *swapHook) remember(t *testing.T, role, connection, login string) {
	t.Helper()
	d := &backend.Destruction{Role: role, Mount: &lease.Mount{}, Store: s}
	if err := rememberHolder(t.Context(), d, formerHolder{Connection: connection, Login: login, Warning: "it is in doubt"}); err != nil {
		t.Fatal(err)
	}
}

func (s *swapHook) wantHolders(t *testing.T, want string) {
	t.Helper()
	list, err := formerHolders.GetOrDefault(s, "app")
	if err != nil {
		t.Fatal(err)
	}
	var logins []string
	for _, h := range list.Logins {
		logins = append(logins, h.Login)
	}
	if got := strings.Join(logins, " "); got != want {
		t.Errorf("got the former holders %q, want %q", got, want)
	}
}

func TestAFullNodeRecordsAFormerHolder(t *testing.T) {
	s := newHolderStore(t)
	s.before = func(ctx context.Context) error {
		if !backend.IsForRemoval(ctx) {
			return errors.New("no memory")
		}
		return nil
	}
	s.remember(t, "app", "main", "a")
	s.wantHolders(t, "a")
}

func TestAnOrphanIsAFormerHolderOnlyOfTheRolesOfItsConnection(t *testing.T) {
	s := newHolderStore(t)
	s.remember(t, "", "other", "elsewhere")
	s.remember(t, "", "main", "here")
	s.wantHolders(t, "here")
}

func TestTwoWritersLoseNoFormerHolder(t *testing.T) {
	s := newHolderStore(t)
	meanwhile := func(login string) {
		s.before = func(context.Context) error {
			s.remember(t, "app", "main", login)
			return nil
		}
	}
	meanwhile("a")
	s.remember(t, "app", "main", "b")
	s.wantHolders(t, "a b")

	// The connection does not exist, so the next holder gets the last warning about the oldest.
	meanwhile("c")
	got, err := New(Options{}).pools.recheckHolders(t.Context(), &backend.Request{Mount: &lease.Mount{}, Store: s}, "app")
	if err != nil {
		t.Errorf("recheck the holders: %v", err)
	} else if len(got) != 1 || !strings.Contains(got[0], "holder a ") {
		t.Errorf("got %q, want one warning about a", got)
	}
	s.wantHolders(t, "b c")
}
