package mounts_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestNamespaceNames(t *testing.T) {
	w := lessortest.New(t)
	for name, part := range map[string]string{
		"": "missing", "a/b": "several segments", "sys": "reserved", "auth": "reserved", "root": "reserved", "..": "relative",
		"a b": "only letters", "a\n": "only letters", strings.Repeat("x", 300): "at most",
	} {
		_, err := w.Namespaces.Put(t.Context(), "", name, nil)
		var refusal *lease.Error
		switch {
		case !errors.As(err, &refusal):
			t.Errorf("%q: got %v, want a refusal that says %q", name, err, part)
		case refusal.Code != lease.Invalid:
			t.Errorf("%q: code of %q = %v, want %v", name, err, refusal.Code, lease.Invalid)
		case !strings.Contains(refusal.Message, part):
			t.Errorf("%q: message = %q, want %q in it", name, refusal.Message, part)
		}
	}
}

func TestNamespacesNestAndKeepTheirMetadata(t *testing.T) {
	w := lessortest.New(t)
	ctx := t.Context()
	team, err := w.Namespaces.Put(ctx, "", "team", map[string]string{"owner": "core"})
	if err != nil {
		t.Fatal(err)
	}

	inner, err := w.Namespaces.Put(ctx, team.ID, "inner/", nil)
	if err != nil || inner.Path != "team/inner/" {
		t.Fatalf("got %+v, %v; want team/inner/", inner, err)
	}

	again, err := w.Namespaces.Put(ctx, "", "team", map[string]string{"owner": "ops"})
	if err != nil || again.ID != team.ID {
		t.Fatalf("got %+v, %v; want the same namespace", again, err)
	}
	w.State.Read(func(v *fsm.View) {
		if ns := v.NamespaceByPath("team"); ns.Metadata["owner"] != "ops" {
			t.Errorf("got metadata %v, want the new one", ns.Metadata)
		}
	})

	if _, err := w.Namespaces.Delete(ctx, "", "team"); err == nil || !strings.Contains(err.Error(), "child namespaces") {
		t.Errorf("got %v, want a refusal: it has a child", err)
	}
	if job, err := w.Namespaces.Delete(ctx, "", "nothing"); job != 0 || err != nil {
		t.Errorf("an unknown one: got %d, %v; want no error", job, err)
	}
}

// TestDeletingANamespaceRevokesAllOfIt checks that everything in a deleted namespace is unusable at once, and that the
// namespace is gone when its job is done.
func TestDeletingANamespaceRevokesAllOfIt(t *testing.T) {
	w := lessortest.New(t)
	ctx := t.Context()
	team, err := w.Namespaces.Put(ctx, "", "team", nil)
	if err != nil {
		t.Fatal(err)
	}
	m, err := w.Mounts.Enable(ctx, mounts.Request{Namespace: team.ID, Path: "locks", Type: "lease"})
	if err != nil {
		t.Fatal(err)
	}

	token := w.NewToken(w.Root(), tokens.Request{Namespace: team.ID, Path: "auth/token/create", Policies: []string{"default"}})
	l := w.Issue(m, "a", token.Token, nil).Lease
	if !strings.HasSuffix(l.ID, "."+team.ID) {
		t.Errorf("got lease ID %q, want it to end in the namespace's", l.ID)
	}

	job, err := w.Namespaces.Delete(ctx, "", "team")
	if err != nil || job == 0 {
		t.Fatalf("delete: got job %d, %v; want a job", job, err)
	}
	w.State.Read(func(v *fsm.View) {
		if v.TokenAlive(v.Token(token.Token.Hash), w.Clock.Now()) {
			t.Error("the token outlives the entry that deletes its namespace")
		}
		if v.EffectiveStatus(v.Lease(l.ID), w.Clock.Now()) != lease.Revoking {
			t.Error("the lease outlives the entry that deletes its namespace")
		}
	})
	if _, err := w.Mounts.Enable(ctx, mounts.Request{Namespace: team.ID, Path: "more", Type: "lease"}); err == nil {
		t.Error("something was mounted in a namespace that is being deleted")
	}

	w.Settle()
	switch j, err := w.Lessor.Job("", job); {
	case err != nil:
		t.Errorf("the job in the parent: %v", err)
	case j.State != lease.JobFinished:
		t.Errorf("the job's state = %v, want %v", j.State, lease.JobFinished)
	case j.Done != 2:
		t.Errorf("the job has revoked %d, want 2", j.Done)
	}
	w.State.Read(func(v *fsm.View) {
		if v.Namespace(team.ID) != nil {
			t.Error("the namespace is left")
		}
		if v.Mount(m.ID) != nil {
			t.Error("the namespace's mount is left")
		}
		if v.Token(token.Token.Hash) != nil {
			t.Error("the namespace's token is left")
		}
	})

	if ns, err := w.Namespaces.Put(ctx, "", "team", nil); err != nil || ns.ID == team.ID {
		t.Errorf("the same path again: got %+v, %v; want a new namespace", ns, err)
	}
}
