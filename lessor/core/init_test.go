package core_test

import (
	"context"
	"crypto/rand"
	"regexp"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestInit(t *testing.T) {
	w := lessortest.NewWith(t, lessortest.Options{Uninitialized: true})
	ctx := context.Background()
	if _, err := w.Barrier.Keyring(); err != lease.ErrNotInitialized {
		t.Errorf("keyring before: got %v, want %v", err, lease.ErrNotInitialized)
	}
	if _, err := w.Barrier.HashToken("x"); err != lease.ErrNotInitialized {
		t.Errorf("hash before: got %v, want %v", err, lease.ErrNotInitialized)
	}
	bearer, err := w.Core.Init(ctx, "", "")
	if err != nil || !regexp.MustCompile(`^lhs\.[0-9A-Za-z]{43}$`).MatchString(bearer) {
		t.Fatalf("got %q, %v", bearer, err)
	}
	root := w.Token(bearer)
	if root == nil || !root.Root() || !root.Orphan() || root.Path != "auth/token/root" || root.DisplayName != "root" {
		t.Errorf("got %+v", root)
	}
	if le := w.Lease(root.LeaseID); le == nil || le.ExpireTime != 0 || le.Renewable {
		t.Errorf("the root token's lease: %+v, want no end", le)
	}
	w.State.Read(func(v *fsm.View) {
		c := v.Cluster()
		m := v.Mount(c.TokenMountID)
		if m == nil || m.Path != "auth/token/" || m.Type != "token" ||
			!regexp.MustCompile(`^auth_token_[0-9a-f]{8}$`).MatchString(m.Accessor) {
			t.Errorf("token mount: %+v", m)
		}
		if !c.Initialized || c.Name != "leasehold-cluster-"+c.ID[:8] {
			t.Errorf("cluster: %+v", c)
		}
	})
	_, err = w.Core.Init(ctx, "", "")
	lessortest.WantError(t, err, lease.Invalid, "Vault is already initialized")
	if err := w.Core.EnsureInit(ctx, "other", ""); err != nil || w.Token("other") != nil {
		t.Errorf("ensure: got %v, %+v; want nothing done", err, w.Token("other"))
	}
}

func TestEnsureInit(t *testing.T) {
	w := lessortest.NewWith(t, lessortest.Options{Uninitialized: true})
	w.Proposer.FailOn(&command.Init{}, lessortest.Refuse)
	lessortest.WantError(t, w.Core.EnsureInit(context.Background(), "dev", "c1"), lease.Unavailable, "not the leader")
	w.Proposer.Elect()
	if err := w.Core.EnsureInit(context.Background(), "dev", "c1"); err != nil || w.Token("dev") == nil {
		t.Errorf("got %v, %+v; want the root token", err, w.Token("dev"))
	}
	w.State.Read(func(v *fsm.View) {
		if name := v.Cluster().Name; name != "c1" {
			t.Errorf("got cluster name %q, want c1", name)
		}
	})
}

func TestInitChecksTheRootToken(t *testing.T) {
	w := lessortest.NewWith(t, lessortest.Options{Uninitialized: true})
	_, err := w.Core.Init(context.Background(), "a b", "")
	lessortest.WantError(t, err, lease.Invalid, "printable ASCII")
	_, err = w.Core.Init(context.Background(), "lhs.short", "")
	lessortest.WantError(t, err, lease.Invalid, "prefix")
	generated := "lhs.0123456789012345678901234567890123456789012"
	if got, err := w.Core.Init(context.Background(), generated, ""); err != nil || got != generated {
		t.Errorf("one of our own: got %q, %v", got, err)
	}
}

func TestKeyringNeedsTheRightKey(t *testing.T) {
	w := lessortest.New(t)
	a, err := w.Barrier.Keyring()
	if err != nil {
		t.Fatal(err)
	}
	if b, err := w.Barrier.Keyring(); b != a || err != nil {
		t.Errorf("got %p, %v; want the ring that is open, %p", b, err, a)
	}
	wrong, err := seal.NewStaticKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l := core.New(core.Config{State: w.State, Proposer: w.Proposer, Now: w.Clock.Now, Wall: w.Clock.Wall, SealKey: wrong})
	_, err = l.Barrier.Keyring()
	lessortest.WantError(t, err, lease.Internal, "needs the seal key with fingerprint "+w.SealKey.ID())
}
