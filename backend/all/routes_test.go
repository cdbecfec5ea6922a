package all_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// fixtures are writes that prepare a mount of each type, so that requests are processed completely.
var fixtures = map[string][]backendtest.Write{
	"userpass": {{Path: "users/a", Params: `{"password_hash": "$2a$10$leaseholdleaseholdleasleaseholdleaseholdleaseholdleas"}`}},
	"approle":  {{Path: "role/a", Params: `{"secret_id_bound_cidrs": "10.0.0.0/8"}`}},
	"webhook": {{Path: "config", Params: `{"allowed_hosts": "localhost"}`},
		{Path: "roles/a",
			Params: `{"issue_url": "http://localhost/", "renew_url": "http://localhost/", "revoke_url": "http://localhost/", "secret": "correct horse battery staple"}`}},
	"rabbitmq": {{Path: "roles/a", Params: `{"tags": "management"}`}},
	"database": {
		{Path: "config/a",
			Params: `{"plugin_name": "postgresql-database-plugin", "connection_url": "postgresql://a:a@localhost/a", "allowed_roles": "*", "verify_connection": false}`},
		{Path: "roles/a", Params: `{"db_name": "a", "creation_statements": "CREATE ROLE \"{{name}}\""}`}},
	"aws": {{Path: "config/root", Params: `{}`},
		{Path: "roles/a", Params: `{"credential_type": "iam_user", "policy_arns": "arn:aws:iam::aws:policy/ReadOnlyAccess"}`}},
}

// TestEveryEngineServesItsTable also checks that an engine serves no other routes.
func TestEveryEngineServesItsTable(t *testing.T) {
	check := func(name string, engine *backend.Spec) {
		t.Run(name, func(t *testing.T) {
			backendtest.Routes(t, engine, fixtures[engine.Type]...)
		})
	}
	for _, b := range all.List(dialtest.InMemory()) { // so that the fixtures reach no server of this machine
		engine := b.Spec()
		check(engine.Type, engine)
		for _, v := range engine.Variants {
			check(v.Aliases[0], v)
		}
	}
}

// A change that can be read back stores something. Unless the engine says what, a token with only create could replace it.
func TestEveryStoringRouteTellsCreateFromUpdate(t *testing.T) {
	for _, s := range all.Specs() {
		for _, engine := range append([]*backend.Spec{s}, s.Variants...) {
			for _, r := range engine.Routes() {
				if r.Operation != backend.Write || r.Class != backend.Change || engine.Exists != nil {
					continue
				}
				if _, _, err := engine.Find(backend.Read, r.Path); (err == nil) != (r.Stores != "") {
					t.Errorf("%s %s: Stores is %q, and reading gives %v", s.Type, r.Path, r.Stores, err)
				}
			}
		}
	}
}

func TestEveryFieldOfAReadCanBeWrittenBack(t *testing.T) {
	for _, s := range all.Specs() {
		for _, engine := range append([]*backend.Spec{s}, s.Variants...) {
			for _, r := range engine.Routes() {
				written, _ := engine.Fields(backend.Write, r.Path)
				if r.Operation != backend.Read || r.Class != backend.Query || written == nil {
					continue
				}

				shown := map[string]any{}
				for _, f := range r.Output.Fields() {
					shown[f.Name] = "a value"
				}
				if refusal := written.Unknown(shown).Refusal(); refusal != nil {
					t.Errorf("%s %s: %v", engine.Type, r.Path, refusal)
				}
			}
		}
	}
}

// "leasehold run" sends wait to whatever it leases from, also where there is no queue.
func TestEveryIssuanceAcceptsWait(t *testing.T) {
	for _, engine := range all.Specs() {
		for _, r := range engine.Routes() {
			if r.Class == backend.Issue && r.Input.Unknown(map[string]any{backend.WaitParam: "10s"}) != nil {
				t.Errorf("%s %s refuses it", engine.Type, r.Path)
			}
		}
	}
}
