package database

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// ruleDialect is a dialect without SQL: its statements are optional lists of rules in JSON. It takes its URLs from PostgreSQL's.
type ruleDialect struct {
	postgresDialect
	server *ruleServer
}

type rules []string

func (r rules) empty() bool                                { return len(r) == 0 }
func (r rules) render(map[string]string) ([]string, error) { return r, nil }

func (ruleDialect) level() uint32                                   { return 9 }
func (d ruleDialect) open(dial.Dialer, *connection) (server, error) { return d.server, nil }

func (ruleDialect) parse(_ purpose, texts []string) (script, error) {
	var list rules
	if len(texts) == 0 {
		return list, nil
	}
	err := json.Unmarshal([]byte(texts[0]), &list)
	return list, err
}

type ruleServer struct {
	server
	got []string
}

func (*ruleServer) close() {}

func (s *ruleServer) create(_ context.Context, l *login) (_ []string, err error) {
	s.got, err = l.script.render(nil)
	return nil, err
}

func TestADialectWithoutSQLFits(t *testing.T) {
	srv := new(ruleServer)
	dialects["rules"] = ruleDialect{server: srv}
	defer delete(dialects, "rules")
	b := New(Options{})
	defer b.Close()
	level := uint32(8)
	req := &backend.Request{Mount: &lease.Mount{ID: "m"}, Store: backendtest.NewStore(), Random: rand.Reader,
		AwaitLevel: func(_ context.Context, needs uint32) error {
			if needs > level {
				return lease.Errorf(lease.Unavailable, "too low")
			}
			return nil
		}}
	write := func(path string, params map[string]any, want lease.Code) {
		t.Helper()
		req.Operation, req.Path, req.Params = backend.Write, path, params
		if _, err := b.Handle(t.Context(), req); lease.CodeOf(err) != want || want == 0 && err != nil {
			t.Fatalf("%s with %v: got %v, want the code %v", path, params, err, want)
		}
	}
	config := map[string]any{
		"plugin_name": "rules", "connection_url": "postgresql://a:a@localhost/a", "allowed_roles": "*", "verify_connection": false,
	}
	write("config/a", config, lease.Unavailable)
	level++
	write("config/a", config, 0)
	write("roles/a", map[string]any{"db_name": "a"}, 0)
	write("roles/a", map[string]any{"creation_statements": []any{`CREATE ROLE "{{name}}"`}}, lease.Invalid)
	write("roles/a", map[string]any{"creation_statements": []any{`["~it's:*", "+@read"]`}}, 0)

	req.Operation, req.Path, req.Params = backend.Read, "creds/a", nil
	plan, err := b.Prepare(t.Context(), req)
	if err == nil {
		_, err = b.Create(t.Context(), &backend.Intent{ExternalName: "x", Internal: plan.Internal, Request: req})
	}
	if want := []string{"~it's:*", "+@read"}; err != nil || !slices.Equal(srv.got, want) {
		t.Errorf("the server got %q, %v; want %q", srv.got, err, want)
	}
}
