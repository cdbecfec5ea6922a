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
		t.Fatalf("init: got %q, %v; want lhs. and 43 base62 characters", bearer, err)
	}

	root := w.Token(bearer)
	if root == nil {
		t.Fatal("the root token is not known")
	}
	if !root.Root() {
		t.Errorf("the root token %+v lacks the root policy", root)
	}
	if !root.Orphan() {
		t.Errorf("the root token %+v has a parent", root)
	}
	if root.Path != "auth/token/root" {
		t.Errorf("the root token's path = %q, want auth/token/root", root.Path)
	}
	if root.DisplayName != "root" {
		t.Errorf("the root token's display name = %q, want root", root.DisplayName)
	}

	switch le := w.Lease(root.LeaseID); {
	case le == nil:
		t.Error("the root token has no lease")
	case le.ExpireTime != 0:
		t.Errorf("the root token's lease ends at %v, want no end", le.ExpireTime)
	case le.Renewable:
		t.Error("the root token's lease is renewable")
	}

	w.State.Read(func(v *fsm.View) {
		c := v.Cluster()
		m := v.Mount(c.TokenMountID)
		switch {
		case m == nil:
			t.Error("there is no token mount")
		case m.Path != "auth/token/":
			t.Errorf("the token mount's path = %q, want auth/token/", m.Path)
		case m.Type != "token":
			t.Errorf("the token mount's type = %q, want token", m.Type)
		case !regexp.MustCompile(`^auth_token_[0-9a-f]{8}$`).MatchString(m.Accessor):
			t.Errorf("the token mount's accessor = %q, want auth_token_ and 8 hex digits", m.Accessor)
		}

		if !c.Initialized {
			t.Error("the cluster is not initialized")
		} else if c.Name != "leasehold-cluster-"+c.ID[:8] {
			t.Errorf("the cluster's name = %q, want leasehold-cluster-%s", c.Name, c.ID[:8])
		}
	})

	_, err = w.Core.Init(ctx, "", "")
	lessortest.WantError(t, err, lease.Invalid, "Vault is already initialized")
	if err := w.Core.EnsureInit(ctx, "other", ""); err != nil {
		t.Errorf("ensure: %v", err)
	}
	if w.Token("other") != nil {
		t.Errorf("ensure made the token %+v, want nothing done", w.Token("other"))
	}
}

func TestEnsureInit(t *testing.T) {
	w := lessortest.NewWith(t, lessortest.Options{Uninitialized: true})
	w.Proposer.FailOn(&command.Init{}, lessortest.Refuse)
	lessortest.WantError(t, w.Core.EnsureInit(context.Background(), "dev", "c1"), lease.Unavailable, "not the leader")

	w.Proposer.Elect()
	if err := w.Core.EnsureInit(context.Background(), "dev", "c1"); err != nil {
		t.Errorf("ensure as the leader: %v", err)
	}
	if w.Token("dev") == nil {
		t.Error("the root token dev is not known")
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
		t.Errorf("one of our own: got %q, %v; want %q", got, err, generated)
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
