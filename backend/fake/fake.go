// Package fake is the "fake" engine, a backend whose target is a map in memory. It issues leases, has an inventory,
// refuses stale fencing indexes, and lets a test determine the outcome of each call:
//
//	b := fake.New()
//	b.Inject(fake.Fault{Action: fake.Destroy, Times: 2})             // fail twice, then work
//	b.Inject(fake.Fault{Action: fake.Create, Stage: fake.After})     // do the work, lose the response
//	release := b.Hang(fake.Destroy)                                  // until released or cancelled
//	err := b.Wait(ctx, func(calls []fake.Call) bool { return len(calls) == 3 })
//
// It records the calls that reach its target, and the objects there. Add and Remove change the objects without a call to the engine,
// for tests of inventories. It reads no clock and starts no goroutine, so it works inside testing/synctest. A Backend is safe for
// concurrent use.
package fake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// Backend is the engine together with its target.
type Backend struct {
	*backend.RouteTable

	mu           sync.Mutex             // guards the fields below
	objects      map[string]*object     // the objects at the target, by external name
	fences       map[string]lease.Fence // the highest fencing index seen, by external name
	lost         map[string]bool        // the external names that were passed to Lose
	ignoreFences bool                   // calls with a lower fencing index are accepted

	calls   []Call         // the recorded calls, in the order in which they began
	faults  []*Fault       // the injected faults, in the order in which they are matched
	changed chan struct{}  // closed and replaced at every recorded call
	running map[string]int // the number of calls in progress, by mount path; "" counts all
	peak    map[string]int // the highest value of running so far, by the same keys

	limit   time.Duration // the longest TTL that the target grants; 0 for no limit
	warning lease.Warning // what each destruction reports; see Warn
	observe func(Call)    // see Observe; may be nil
}

// object is the object of a lease at the target. It has two parts, so that a creation or a destruction can stop half-way. It counts as
// existing until a destruction has completed.
type object struct {
	login, grants bool      // which of its two parts exist
	secrets       int       // how often its secret was created
	until         time.Time // its expiry at the target
	created       time.Time // the creation time that inventories report
	role          string
}

// New returns a Backend with an empty target.
func New() *Backend {
	return &Backend{
		RouteTable: routes,

		objects: map[string]*object{}, fences: map[string]lease.Fence{}, changed: make(chan struct{}),
		running: map[string]int{}, peak: map[string]int{}, lost: map[string]bool{},
	}
}

// Spec declares the engine.
func (b *Backend) Spec() *backend.Spec {
	return b.With(b)
}

// With declares the engine with another target, which usually wraps b.
func (b *Backend) With(target backend.Target) *backend.Spec {
	return &backend.Spec{Type: "fake", API: b, Target: target, Inventory: b.Inventory, Probe: b.probe, IsGone: b.isLost}
}

// routes has two paths: config, which is a value in the mount's store, and creds/{path}, which issues leases. {path} is the role.
var routes = backend.NewRouteTable([]backend.Route{
	{Path: "config", Operation: backend.Write, Input: configFields, Serve: writeConfig, Help: "Stores a value."},
	{Path: "config", Operation: backend.Read, Output: configFields, Serve: readConfig, Help: "Returns the value."},
	{Path: "config", Operation: backend.Delete, Serve: deleteConfig, Help: "Deletes the value."},
	{Path: "creds/{path}", Operation: backend.Read, Class: backend.Issue, Input: credsFields, Help: "Creates an object with a lease."},
	{Path: "creds/{path}", Operation: backend.Write, Class: backend.Issue, Input: credsFields, Help: "Creates an object with a lease."},
})

var (
	configFields = field.NewTable(field.Field{Name: "value", Kind: field.Text, Help: "What is kept."})
	credsFields  = field.NewTable(
		field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the role."},
		field.Field{Name: "ttl", Kind: field.Duration, Help: "The TTL of the lease, after which it must be renewed."},
		field.Field{Name: "max_ttl", Kind: field.Duration, Help: "The maximum TTL, including renewals."},
		field.Field{Name: "renewable", Kind: field.Bool, Null: true, Help: "Whether it can be renewed."},
	)
)

func writeConfig(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := configFields.Read(req.Params)
	value := in.String("value")
	if err := in.Err(); err != nil {
		return nil, err
	}
	return nil, req.Store.Put(ctx, "config", []byte(value))
}

func readConfig(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	value, ok, err := req.Store.Get("config")
	if !ok || err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{"value": string(value)}}, nil
}

func deleteConfig(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	return nil, req.Store.Delete(ctx, "config")
}

// Prepare plans a lease from the parameters ttl, max_ttl and renewable. Any role exists, unless its name begins with "unknown".
func (*Backend) Prepare(_ context.Context, req *backend.Request) (*backend.Plan, error) {
	role := strings.TrimPrefix(req.Path, "creds/")
	if strings.HasPrefix(role, "unknown") {
		return nil, lease.Errorf(lease.Invalid, "unknown role: %s", role)
	}

	in := credsFields.Read(req.Params)
	plan := &backend.Plan{
		Path: req.Path, Role: role, TTL: in.Duration("ttl"), MaxTTL: in.Duration("max_ttl"),
		Renewable: in.Bool("renewable", true), Target: true, Internal: []byte(planned),
	}
	if err := in.Err(); err != nil {
		return nil, err
	}
	return plan, nil
}

// These are the internal data of a lease: first planned, and once the object exists, created followed by the external name. Destroy
// requires one of them, which reveals callers that do not decrypt the data or do not pass it on.
const (
	planned = "fake:planned"
	created = "fake:created:"
)

// Create creates the object, or replaces its secret.
func (b *Backend) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	var out *backend.Created
	call := Call{
		Action: Create, LeaseID: in.LeaseID, ExternalName: in.ExternalName, Role: in.Role, Mount: mountPath(in.Request.Mount),
		Generation: in.Generation, Fence: in.Fence, Attempt: 1, TTL: in.TTL, ExpireTime: in.ExpireTime,
	}
	err := b.do(ctx, call, func(half bool) error {
		// The engine reads no clock, so the creation time is derived from the expiry.
		t := b.objects[in.ExternalName]
		if t == nil {
			t = &object{role: in.Role}
			if !in.ExpireTime.IsZero() {
				t.created = in.ExpireTime.Add(-in.TTL)
			}
			b.objects[in.ExternalName] = t
		}

		// The login is the first half of the work. The grants and the secret are the second.
		t.login, t.until = true, in.ExpireTime
		if half {
			return nil
		}

		t.grants = true
		t.secrets++
		out = &backend.Created{
			Data: map[string]any{
				"username": in.ExternalName,
				"password": fmt.Sprintf("secret-%d-of-%s", t.secrets, in.ExternalName),
			},
			Internal: []byte(created + in.ExternalName),
			TTL:      b.shorter(in.TTL),
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Renew moves the expiry of the object. If it is absent, the error wraps ErrRefused.
func (b *Backend) Renew(ctx context.Context, r *backend.Renewal) (time.Duration, error) {
	var ttl time.Duration
	call := Call{
		Action: Renew, LeaseID: r.LeaseID, ExternalName: r.ExternalName, Role: r.Role, Mount: mountPath(r.Mount),
		Generation: r.Generation, Fence: r.Fence, Attempt: 1, TTL: r.TTL, ExpireTime: r.ExpireTime,
	}
	err := b.do(ctx, call, func(half bool) error {
		t := b.objects[r.ExternalName]
		if t == nil {
			return fmt.Errorf("fake: %s is not there: %w", r.ExternalName, backend.ErrRefused)
		}
		t.until = r.ExpireTime
		ttl = b.shorter(r.TTL)
		return nil
	})
	return ttl, err
}

// Destroy removes the object; an absent one is success. A call with wrong internal data fails permanently, and is not recorded.
func (b *Backend) Destroy(ctx context.Context, d *backend.Destruction) error {
	if in := string(d.Internal); in != planned && in != created+d.ExternalName {
		return backend.Permanent(errors.New("fake: internal data is missing, foreign or still sealed"))
	}

	call := Call{
		Action: Destroy, LeaseID: d.LeaseID, ExternalName: d.ExternalName, Role: d.Role, Mount: mountPath(d.Mount),
		Generation: d.Generation, Fence: d.Fence, Attempt: d.Attempt, ExpireTime: d.ExpireTime,
	}
	return b.do(ctx, call, func(half bool) error {
		// Half of a destruction removes the login, and leaves the object.
		if t := b.objects[d.ExternalName]; t != nil && half {
			t.login = false
			return nil
		}

		delete(b.objects, d.ExternalName)
		d.Warning = b.warning
		return nil
	})
}

// Warn makes every destruction that completes from now on report w. The zero value ends that.
func (b *Backend) Warn(w lease.Warning) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.warning = w
}

// Living returns the external names of the objects at the target, sorted.
func (b *Backend) Living() []string {
	b.mu.Lock()
	defer b.mu.Unlock()

	names := make([]string, 0, len(b.objects))
	for name := range b.objects {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Until returns the expiry of an object at the target; zero if there is none.
func (b *Backend) Until(externalName string) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t := b.objects[externalName]; t != nil {
		return t.until
	}
	return time.Time{}
}

// LimitTTL limits the TTL that the target grants from now on; zero removes the limit.
func (b *Backend) LimitTTL(d time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = d
}

// SawFence sets the highest fencing index that the target has seen for a name. With one above those of the log, the target behaves as after
// the restore of an older state.
func (b *Backend) SawFence(externalName string, fence lease.Fence) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fences[externalName] = fence
}

// IgnoreFences makes the target ignore fencing indexes, as databases and clouds do.
func (b *Backend) IgnoreFences() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ignoreFences = true
}

// shorter returns the target's limit if it is shorter than ttl, else zero, as the contract requires. The caller holds b.mu.
func (b *Backend) shorter(ttl time.Duration) time.Duration {
	if b.limit > 0 && b.limit < ttl {
		return b.limit
	}
	return 0
}

// mountPath returns the path of a mount; "" if a test has passed none.
func mountPath(m *lease.Mount) string {
	if m == nil {
		return ""
	}
	return m.Path
}
