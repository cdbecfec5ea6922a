package all_test

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/memstore"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestOnlyATextIsLiftedByABlank(t *testing.T) {
	list, issuer := objects(t)
	for _, o := range list {
		fields, _ := o.engine.Fields(backend.Write, o.path)
		for _, f := range o.fields {
			if f.Restriction == nil || f.Restriction.Holds != nil || f.Empty() == "" {
				continue
			}

			for _, needs := range o.needs {
				p := o.prepare(t)
				isStored := func(value any) bool { return field.HasValue(value) && p.roundTrip(t, needs, f, value) }
				if !slices.ContainsFunc(values(f, issuer, o.needs), isStored) {
					continue
				}

				params := maps.Clone(needs)
				params[f.Name] = ""
				if fields.RefuseBlanks(p.shown(t), params) == nil {
					t.Errorf("%s %s: a blank %s is accepted", o.engine.Type, o.path, f.Name)
				}
			}
		}
	}
}

func TestStoredPEMWithALostPartIsADefectAndMustBeSentAgain(t *testing.T) {
	engines := backend.NewRegistry(all.List(dialtest.InMemory())...)
	defer engines.Close()

	engine, store := engines.OfType("database"), memstore.New()
	write := func(params map[string]any) *backend.Request {
		return &backend.Request{Mount: &lease.Mount{ID: "m", Path: "m/"}, Operation: backend.Write, Path: "config/a", Params: params,
			Store: store, Now: 1, Random: rand.Reader}
	}

	// The engine itself accepts what older releases have stored.
	ca := certtest.SelfSigned("db.invalid").PEM()
	_, err := engine.Handle(t.Context(), write(map[string]any{"plugin_name": "postgresql-database-plugin", "verify_connection": false,
		"connection_url": "postgresql://a:b@db.invalid/a", "tls_ca": ca + ca[:100]}))
	if err != nil {
		t.Fatal(err)
	}

	if got := engine.DefectsOfPEM(t.Context(), write(nil)); len(got) != 1 || got[0].Path != "config/a" {
		t.Errorf("got the defects %v, want one of config/a", got)
	}
	if err := engine.Admit(t.Context(), write(map[string]any{"allowed_roles": "a"})); !strings.Contains(err.Error(), "tls_ca must be") {
		t.Errorf("a write of another field: got %v, want that tls_ca must be sent again", err)
	}
	if err := engine.Admit(t.Context(), write(map[string]any{"tls_ca": ca})); err != nil {
		t.Errorf("a write that repairs it: %v", err)
	}
}
