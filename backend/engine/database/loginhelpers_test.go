//go:build integration || system

package database_test

import (
	"context"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// run runs statements in a session of the login.
func (l *login) run(statements ...string) {
	l.t.Helper()
	s := l.session()
	for _, statement := range statements {
		if _, err := s.ExecContext(l.t.Context(), statement); err != nil {
			l.t.Fatalf("%s: %v", statement, err)
		}
	}
}

// wantKept checks that the login stays, closed, and that its lease has room for an error with the texts.
func (l *login) wantKept(texts ...string) {
	l.t.Helper()
	err := l.destroy(l.t.Context())
	if !backend.IsPermanent(err) {
		l.t.Fatalf("got %v, want a permanent error", err)
	}
	for _, text := range texts {
		if kept := lease.CutError(err.Error()); !strings.Contains(kept, text) {
			l.t.Errorf("the lease says %q (%d characters), want %q in it", kept, utf8.RuneCountInString(err.Error()), text)
		}
	}
	l.wantRefused()
	l.wantLiving(true)
}

func wantPart(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

func wantEnded(t *testing.T, s *dbtest.Session, want bool) {
	t.Helper()
	if _, err := s.ExecContext(t.Context(), "SELECT 1"); (err != nil) != want {
		t.Errorf("a query of the session: got %v, want it ended: %v", err, want)
	}
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("in vain: %s", what)
		}
	}
}

// destroyPatiently repeats a drop that waits, as the leader does: on a busy machine, a replica may lag.
func (l *login) destroyPatiently(t *testing.T) (err error) {
	t.Helper()
	eventually(t, "a drop that does not wait", func() bool {
		err = l.destroy(context.Background())
		return !backend.IsWaiting(err)
	})
	return err
}

func newEngine(t *testing.T) *database.Backend {
	engine := database.New(database.Options{Dialer: dialtest.New(t)})
	t.Cleanup(func() { engine.Close() })
	return engine
}
