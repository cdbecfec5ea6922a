package mounts_test

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestPolicies(t *testing.T) {
	w := lessortest.New(t)
	ctx := context.Background()
	text := func(name string) string {
		var got string
		w.State.Read(func(v *fsm.View) {
			if p := v.Policy("", name); p != nil {
				got = p.Text
			}
		})
		return got
	}

	if err := w.Policies.Put(ctx, "", "Dev", `path "a" {}`); err != nil {
		t.Errorf("writing Dev: %v", err)
	}
	if text("dev") != `path "a" {}` {
		t.Errorf("text of dev = %q, want what was written as Dev", text("dev"))
	}

	if err := w.Policies.Delete(ctx, "", "DEV"); err != nil {
		t.Errorf("deleting DEV: %v", err)
	}
	if text("dev") != "" {
		t.Errorf("text of dev after deleting DEV = %q, want none", text("dev"))
	}

	if err := w.Policies.Delete(ctx, "", "nothing"); err != nil {
		t.Errorf("unknown: %v", err)
	}
	if err := w.Policies.Put(ctx, "", "default", `path "b" {}`); err != nil {
		t.Errorf("default may be written: %v", err)
	}

	lessortest.WantError(t, w.Policies.Put(ctx, "", "ROOT", "x"), lease.Invalid, `cannot update "root" policy`)
	lessortest.WantError(t, w.Policies.Put(ctx, "", "a", " \n"), lease.Invalid, "'policy' parameter not supplied or empty")
	lessortest.WantError(t, w.Policies.Put(ctx, "", "a\nb", "x"), lease.Invalid, "invalid policy name")
	lessortest.WantError(t, w.Policies.Put(ctx, "", "", "x"), lease.Invalid, "invalid policy name")
	lessortest.WantError(t, w.Policies.Delete(ctx, "", "root"), lease.Invalid, `cannot delete "root" policy`)
	lessortest.WantError(t, w.Policies.Delete(ctx, "", "default"), lease.Invalid, `cannot delete "default" policy`)
}
