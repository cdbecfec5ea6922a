package database_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func blamesThePlugin(err error) bool {
	return err != nil && strings.Contains(err.Error(), "plugin") && strings.Contains(err.Error(), "is not known")
}

// withUnknownPlugin returns a living login at a mount whose engine lacks the plugin of the connection "main". The role "app" and the
// static role "static" use that connection.
func withUnknownPlugin(t *testing.T) *login {
	m, _ := newMemoryMount(t)
	m.write("config/main", memoryConnection)
	m.role("app", map[string]any{"creation_statements": "read"})
	m.write("static-roles/static", map[string]any{"db_name": "main", "username": "app", "rotation_period": "1h"})
	l := m.issue("app")

	m.engine = database.New(database.Options{Dialer: dialtest.New(t)})
	t.Cleanup(func() { m.engine.Close() })
	return l
}

func TestALoginOfAnUnknownPluginIsNotReportedAsDone(t *testing.T) {
	l := withUnknownPlugin(t)

	if _, err := l.prepare("app"); !blamesThePlugin(err) {
		t.Errorf("an issuance: %v", err)
	}
	if err := l.renew(t.Context()); !blamesThePlugin(err) {
		t.Errorf("a renewal: %v", err)
	}
	if err := l.destroy(t.Context()); !blamesThePlugin(err) {
		t.Errorf("a destruction: %v", err)
	}
}

func TestRoutesCopeWithAnUnknownPlugin(t *testing.T) {
	const refused = "is not known"

	for _, c := range []struct {
		op   backend.Operation
		path string
		want string // a part of the error, if the call must fail
	}{
		{backend.Read, "config/main", ""},
		{backend.Read, "roles/app", ""},
		{backend.Read, "static-roles/static", ""},
		{backend.Delete, "roles/app", ""},
		{backend.Delete, "static-roles/static", ""},
		{backend.Write, "reset/main", ""},
		{backend.Read, "static-creds/static", refused},
		{backend.Write, "config/main", refused},
		{backend.Write, "check/main", refused},
		{backend.Write, "rotate-root/main", refused},
		{backend.Write, "rotate-role/static", refused},
		{backend.Write, "repair/main", "is not a Redis or Valkey connection"},
		{backend.Delete, "config/main", "is needed by static role"},
	} {
		_, err := withUnknownPlugin(t).do(c.op, c.path, nil)

		if c.want == "" && err != nil {
			t.Errorf("operation %d at %s: %v", c.op, c.path, err)
		}
		if c.want != "" && !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("operation %d at %s: got the error %v, want %q", c.op, c.path, err, c.want)
		}
	}
}

func TestBackgroundWorkCopesWithAnUnknownPlugin(t *testing.T) {
	m := withUnknownPlugin(t).mount
	spec := m.engine.Spec()
	allowed := func() error { return nil }
	round := &backend.Round{
		Request: m.request(backend.Read, "", nil), Allowed: allowed, MayDestroy: allowed,
		Leases: func(func(*lease.Lease) bool) {}, LiveAt: func(string) int { return 1 }, Barrier: context.Cause,
	}

	for _, task := range spec.Tasks {
		if _, err := task.Run(t.Context(), round); err != nil && !blamesThePlugin(err) {
			t.Errorf("the task %s: %v", task.Name, err)
		}
	}

	if err := spec.Probe(t.Context(), round.Mount.ID, m.store, "main"); !blamesThePlugin(err) {
		t.Errorf("the probe: %v", err)
	}
	if defects := spec.FindDefects(m.store); len(defects) > 0 {
		t.Errorf("got the defects %v of settings that this version cannot judge", defects)
	}
	if spec.DestroysOrphans(m.store) {
		t.Error("the mount is said to destroy orphans")
	}
}
