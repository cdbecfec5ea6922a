// Package lessortest provides a single-node cluster for tests: a state, a clock that the test moves, a proposer without a
// log, and an initialized Core with the "fake" and "lease" engines.
//
//	w := lessortest.New(t)
//	m := w.Enable("db/", "fake", lease.MountConfig{})
//	got, err := w.Lessor.Issue(ctx, w.Request(m, backend.Read, "creds/ci"))
//	w.Clock.Advance(time.Hour)
//	w.Settle()                                 // does what the leader's duties would have done by now
//
// The proposer can refuse, lose its response, or crash; see Outcome. The duties run in a goroutine only after Lead or
// LeadWithoutInterruption, and log time and wall time come from the Clock. Everything works inside testing/synctest.
package lessortest

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	leaseengine "github.com/leasehold/leasehold/backend/engine/lease"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// RootToken is the bearer secret of the root token.
const RootToken = "root"

// Options change what New creates. The zero value is the default.
type Options struct {
	Backends      []backend.Backend    // in addition to "fake" and "lease"
	Log           *slog.Logger         // nil for no log
	Memory        replica.Memory       // refuses writes when memory is low; nil for no limit
	Audit         func(...audit.Event) // receives the audit events of the Core; nil for no audit log
	Uninitialized bool                 // the cluster is not initialized, and so has no root token
	FeatureLevel  uint32               // the cluster's feature level; 0 for that of this build
	SealKey       *seal.StaticKey      // nil for a new one
}

// World contains everything that a Core works on.
type World struct {
	*core.Core
	State    *fsm.State
	Clock    *Clock
	Proposer *Proposer
	Fake     *fake.Backend // the engine of the type "fake"
	Backends backend.Registry
	SealKey  *seal.StaticKey

	t      testing.TB
	memory replica.Memory
	audit  func(...audit.Event)
}

// New returns an initialized World whose root token is RootToken.
func New(t testing.TB) *World { return NewWith(t, Options{}) }

// NewWith returns a World that differs from that of New as the options say.
func NewWith(t testing.TB, o Options) *World {
	t.Helper()
	key, err := seal.NewStaticKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	key = cmp.Or(o.SealKey, key)

	w := &World{State: fsm.New(), Clock: NewClock(), Fake: fake.New(), SealKey: key, t: t, memory: o.Memory, audit: o.Audit}
	w.Proposer = newProposer(w.State, w.Clock)
	w.Backends = backend.NewRegistry(append(o.Backends, w.Fake, leaseengine.New())...)
	w.Core = w.NewCore(o.Log)

	// The cluster gets a leader and its feature level before it is initialized.
	w.Proposer.Elect()
	w.Proposer.apply(&command.SetFeatureLevel{Level: cmp.Or(o.FeatureLevel, feature.Current)})
	if !o.Uninitialized {
		if _, err := w.Init(context.Background(), RootToken, "test"); err != nil {
			t.Fatalf("init: %v", err)
		}
	}
	return w
}

// NewCore returns another Core on the same state, like that of the next leader.
func (w *World) NewCore(log *slog.Logger) *core.Core {
	return core.New(core.Config{
		State: w.State, Proposer: w.Proposer, Now: w.Clock.Now, Wall: w.Clock.Wall, Backends: w.Backends,
		SealKey: w.SealKey, Log: log, Memory: w.memory, Audit: w.audit,
	})
}

// Root returns the root token.
func (w *World) Root() *lease.Token { return w.Token(RootToken) }

// Token returns the token with this bearer secret, nil if there is none.
func (w *World) Token(bearer string) *lease.Token {
	w.t.Helper()
	hash, err := w.Barrier.HashToken(bearer)
	if err != nil {
		w.t.Fatalf("hash a token: %v", err)
	}
	var t *lease.Token
	w.State.Read(func(v *fsm.View) { t = v.Token(hash) })
	return t
}

// Lease returns a lease as it is stored, nil if there is none.
func (w *World) Lease(id string) *lease.Lease {
	var le *lease.Lease
	w.State.Read(func(v *fsm.View) { le = v.Lease(id) })
	return le
}

// Enable mounts an engine in the root namespace.
func (w *World) Enable(path, mountType string, conf lease.MountConfig) *lease.Mount {
	w.t.Helper()
	m, err := w.Mounts.Enable(context.Background(), mounts.Request{Path: path, Type: mountType, Config: conf})
	if err != nil {
		w.t.Fatalf("enable %s at %s: %v", mountType, path, err)
	}
	return m
}

// EnableIn enables a mount in the namespace with a path such as "shop/eu/", which it creates if necessary.
func (w *World) EnableIn(namespace, path, mountType string) *lease.Mount {
	w.t.Helper()

	// Create each namespace along the path below the one before it.
	id, walked := "", ""
	for name := range strings.SplitSeq(strings.Trim(namespace, "/"), "/") {
		if _, err := w.Namespaces.Put(context.Background(), id, name, nil); err != nil {
			w.t.Fatalf("create the namespace %s%s: %v", walked, name, err)
		}
		walked += name + "/"
		id = w.NamespaceID(walked)
	}

	m, err := w.Mounts.Enable(context.Background(), mounts.Request{Namespace: id, Path: path, Type: mountType})
	if err != nil {
		w.t.Fatalf("enable %s at %s%s: %v", mountType, namespace, path, err)
	}
	return m
}

// Request returns a request by root without parameters.
func (w *World) Request(m *lease.Mount, op backend.Operation, path string) engines.Request {
	return engines.Request{Mount: m, Operation: op, Path: path, Token: w.Root()}
}

// Issue issues a lease from a path of a mount for a token. The test fails if that is not possible.
func (w *World) Issue(m *lease.Mount, path string, owner *lease.Token, params map[string]any) *lessor.Issued {
	w.t.Helper()
	got, err := w.Lessor.Issue(context.Background(), engines.Request{
		Mount: m, Operation: backend.Write, Path: path, Params: params, Token: owner,
	})
	if err != nil {
		w.t.Fatalf("issue from %s%s: %v", m.Path, path, err)
	}
	return got
}

// NewToken creates a child of caller. The test fails if that is not possible.
func (w *World) NewToken(caller *lease.Token, req tokens.Request) *tokens.Created {
	w.t.Helper()
	if req.Path == "" {
		req.Path = "auth/token/create"
	}
	got, err := w.Tokens.Create(context.Background(), caller, req)
	if err != nil {
		w.t.Fatalf("create a token: %v", err)
	}
	return got
}

// Patience is the recommended timeout for calls that wait for something that will happen.
const Patience = time.Minute

// RevokeLease revokes a lease as a call without earlier attempts and without a token would, and returns the ID of its job, if it has one.
func (w *World) RevokeLease(ctx context.Context, ns, id string, sync bool) (jobID uint64, err error) {
	revoked, err := w.Lessor.RevokeLease(ctx, replica.Progress{}, "", ns, id, sync)
	return revoked.Job, err
}
