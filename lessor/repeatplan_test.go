package lessor_test

import (
	"context"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// changingRole is an engine whose plans have the rights that its role has at the time.
type changingRole struct {
	*fake.Backend
	rights    string
	exclusive *backend.Exclusive
	passed    []string // the data of each call to Create
}

func (e *changingRole) Prepare(ctx context.Context, req *backend.Request) (*backend.Plan, error) {
	plan, err := e.Backend.Prepare(ctx, req)
	if err == nil {
		plan.Internal, plan.Exclusive = []byte(e.rights), e.exclusive
	}
	return plan, err
}

func (e *changingRole) Create(_ context.Context, in *backend.Intent) (*backend.Created, error) {
	e.passed = append(e.passed, string(in.Internal))
	return &backend.Created{Internal: []byte("created with " + string(in.Internal))}, nil
}

// A repeat is planned with the role as it is now, but the lease keeps what it was issued with.
func TestS20_ARepeatUsesTheDataOfItsLease(t *testing.T) {
	one := &backend.Exclusive{Limit: 1}
	for name, c := range map[string]struct {
		exclusive *backend.Exclusive
		pending   bool
		want      []string
	}{
		"an intent":                        {nil, true, []string{"old"}},
		"an active lease":                  {nil, false, []string{"old", "created with old"}},
		"an intent with max_holders":       {one, true, []string{"old"}},
		"an active lease with max_holders": {one, false, []string{"old", "created with old"}},
	} {
		t.Run(name, func(t *testing.T) {
			e := &changingRole{Backend: fake.New(), rights: "old", exclusive: c.exclusive}
			w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{&backend.Spec{Type: "changing", API: e, Target: e}}})
			r := keyed(w, w.Enable("db", "changing", lease.MountConfig{}), "creds/ci", nil)

			if c.pending {
				w.Proposer.CrashAt(0, lessortest.LoseAfter)
			}
			if _, err := w.Lessor.Issue(t.Context(), r); (err != nil) != c.pending {
				t.Fatalf("the first call: got the error %v, want one: %v", err, c.pending)
			}

			w.Proposer.Elect()
			e.rights = "new"
			if _, err := w.Lessor.Issue(t.Context(), r); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(e.passed, c.want) {
				t.Errorf("the target was called with %q, want %q", e.passed, c.want)
			}
		})
	}
}
