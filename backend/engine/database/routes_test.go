package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestRoutes(t *testing.T) {
	engine := database.New(database.Options{Dialer: dialtest.New(t)})
	defer engine.Close()

	const query, change, issue, none = backend.Query, backend.Change, backend.Issue, backend.Class(0)
	tests := []struct {
		path                      string
		read, list, write, delete backend.Class
		code                      lease.Code // for unsupported paths
	}{
		{"config", none, query, none, none, lease.Unsupported},
		{"config/a", query, none, change, change, lease.Unsupported},
		{"reset/a", none, none, change, none, lease.Unsupported},
		{"rotate-root/a", none, none, change, none, lease.Unsupported},
		{"roles", none, query, none, none, lease.Unsupported},
		{"roles/a", query, none, change, change, lease.Unsupported},
		{"creds/a", issue, none, none, none, lease.Unsupported},
		{"creds", none, none, none, none, lease.NotFound},
		{"config/a/b", none, none, none, none, lease.NotFound},
		{"static-roles", none, query, none, none, lease.Unsupported},
		{"static-roles/a", query, none, change, change, lease.Unsupported},
		{"static-creds/a", query, none, none, none, lease.Unsupported},
		{"rotate-role/a", none, none, change, none, lease.Unsupported},
	}

	for _, test := range tests {
		for op, want := range map[backend.Operation]backend.Class{
			backend.Read: test.read, backend.List: test.list, backend.Write: test.write, backend.Delete: test.delete,
		} {
			class, err := engine.Route(op, test.path)
			if class != want {
				t.Errorf("%s, operation %d: got class %d, %v; want %d", test.path, op, class, err, want)
			}
			if want == none {
				wantError(t, err, test.code)
			}
		}
	}
}
