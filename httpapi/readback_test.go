package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// These tests are for the server's own objects what those in backend/all are for the objects of engines.

type params = map[string]any

// ownObject is a path that is written and read.
type ownObject struct {
	path  string
	needs params
	// values replace those for the kind of a field. If there are none, the field is not tested.
	values map[string][]any
}

const passwordPolicy = "length = 20\nrule \"charset\" {\n  charset = \"abcdefgh\"\n}\n"

var (
	policyTexts = map[string][]any{"policy": {`path "a" { capabilities = ["read"] }`, "\n# Empty.\n"}}
	quotaPaths  = []any{"db/", "db/creds/app", "db/creds/", "db/creds/*", "db/*", "shop/"}
	tuneValues  = map[string][]any{
		"listing_visibility":  {"unauth"},
		"token_type":          {}, // only an auth method has it
		"user_lockout_config": {}, // it is another form of options
		"options":             {params{"version": "1", "a": "b"}},
	}
)

func authTuneValues() map[string][]any {
	values := maps.Clone(tuneValues)
	values["token_type"] = []any{"service"}
	values["options"] = []any{params{"lockout_threshold": "3"}}
	return values
}

// ownObjects are by the pattern of their route.
var ownObjects = map[string]ownObject{
	"auth/token/roles/{name}": {path: "auth/token/roles/a", needs: params{"allowed_policies_glob": "*"}, values: map[string][]any{
		"token_type": {"service"}, "path_suffix": {"v2.0"}, "token_bound_cidrs": {[]any{"10.0.0.0/8", "192.0.2.7"}},
		"allowed_entity_aliases": {}, // refused unless it is empty
	}},
	"sys/mounts/{path}/tune":       {path: "sys/mounts/db/tune", values: tuneValues},
	"sys/auth/{path}/tune":         {path: "sys/auth/staff/tune", values: authTuneValues()},
	"sys/namespaces/{path}":        {path: "sys/namespaces/shop"},
	"sys/policies/acl/{name}":      {path: "sys/policies/acl/a", needs: params{"policy": "# Empty."}, values: policyTexts},
	"sys/policies/password/{name}": {path: "sys/policies/password/a", values: map[string][]any{"policy": {passwordPolicy}}},
	"sys/leases/history/config":    {path: "sys/leases/history/config", values: map[string][]any{"max_bytes": {1 << 20}}},
	"sys/storage/raft/autopilot/configuration": {path: "sys/storage/raft/autopilot/configuration", values: map[string][]any{
		"dead_server_last_contact_threshold": {"2h0m0s"}, "last_contact_threshold": {"20s"}, "server_stabilization_time": {"20s"},
		"disable_upgrade_migration": {false}, // true is refused
	}},
	"sys/quotas/config":         {path: "sys/quotas/config"},
	"sys/quotas/storage/{name}": {path: "sys/quotas/storage/shop", values: map[string][]any{"max_bytes": {1 << 20, 1 << 30}}},
	"sys/quotas/lease-count/{path}": {
		path: "sys/quotas/lease-count/a", needs: params{"max_leases": 5, "path": "auth/staff/"},
		values: map[string][]any{"path": quotaPaths, "include_secrets": {false}, "type": {}, "counter": {}},
	},
	"sys/quotas/rate-limit/{path}": {
		path: "sys/quotas/rate-limit/a", needs: params{"rate": 5000, "path": "auth/staff/"},
		values: map[string][]any{
			"path": append([]any{"sys/", "sys", "sys/mounts"}, quotaPaths...), "group_by": {"token"}, "rate": {2500.5}, "secondary_rate": {0},
			"type": {},
		},
	},
}

// notObjects are the other paths that can be both written and read, with the reason.
var notObjects = map[string]string{
	"auth/token/lookup": action, "auth/token/lookup-self": action, "sys/wrapping/lookup": action, "sys/leases/preview": action,
	"sys/init": action, "sys/storage/raft/snapshot": action, "sys/storage/raft/clock": action, "sys/leases/jobs/{id}": action,

	"sys/mounts/{path}": "a mount is enabled once, and changed by its tune path",
	"sys/auth/{path}":   "the same",
	"sys/policy/{name}": "it is an older form of sys/policies/acl, whose read calls the text rules, as in Vault",
}

const action = "a write does something, and stores no settings"

// valuesOfKind are in the form in which Vault returns them.
var valuesOfKind = map[field.Kind][]any{
	field.Text: {"a"}, field.Bool: {true, false}, field.Int: {7}, field.Duration: {3600},
	field.Strings: {[]any{"a", "b"}}, field.Set: {[]any{"a", "b"}}, field.Map: {params{"Team": "Ops"}},
}

func TestEveryObjectOfTheServerIsReadBack(t *testing.T) {
	rows := httpapi.Rows()
	for _, row := range rows {
		isRead := func(other httpapi.Row) bool { return other.Pattern == row.Pattern && other.Method == "GET" }
		if row.Method != "POST" || !slices.ContainsFunc(rows, isRead) || notObjects[row.Pattern] != "" {
			continue
		}
		o, listed := ownObjects[row.Pattern]
		if !listed {
			t.Errorf("%s can be written and read: add it to ownObjects or to notObjects", row.Pattern)
			continue
		}

		for _, f := range row.Fields {
			values, own := o.values[f.Name]
			if !own {
				values = valuesOfKind[f.Kind]
			}
			if f.InPath || f.WriteOnly {
				continue
			}
			if !own && len(values) == 0 {
				t.Errorf("%s: %s has no value to test", o.path, f.Name)
			}
			for _, value := range values {
				t.Run(fmt.Sprint(o.path, " ", f.Name, " ", value), func(t *testing.T) { o.check(t, f, value) })
			}
		}
	}
}

// check writes a field, repeats the write, writes back the read, and clears the field.
func (o ownObject) check(t *testing.T, f field.Field, value any) {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New()}})
	for path, body := range map[string]string{
		"sys/mounts/db": `{"type":"fake"}`, "sys/auth/staff": `{"type":"userpass"}`, "sys/namespaces/shop": "",
	} {
		if got := r.root("POST", path, body); got.status > 299 {
			t.Fatal(got.text)
		}
	}

	write := func(body params) reply {
		text, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		return r.root("POST", o.path, string(text))
	}
	read := func() params { return r.root("GET", o.path, "").data() }
	with := func(value any) params {
		body := params{}
		maps.Copy(body, o.needs)
		body[f.Name] = value
		return body
	}

	if got := write(with(value)); got.status > 299 {
		t.Fatalf("it is refused: %s", got.text)
	}
	first := read()
	if fmt.Sprint(first[f.Name]) != fmt.Sprint(value) && (first[f.Name] != nil || value != false) {
		t.Fatalf("it is read as %v", first[f.Name])
	}

	for what, body := range map[string]params{"the same write": with(value), "the read": first} {
		// Like Vault, it refuses to create a namespace twice. That changes nothing either.
		if got := write(body); got.status > 299 && !strings.Contains(got.text, "already exists") {
			t.Errorf("%s is refused: %s", what, got.text)
		}
		if after := read(); !reflect.DeepEqual(after, first) {
			t.Errorf("%s changes %v to %v", what, first, after)
		}
	}

	// An empty value is refused if the object needs the field, and may bring a default back.
	empty := reflect.Zero(reflect.TypeOf(value)).Interface()
	switch value.(type) {
	case []any:
		empty = []any{}
	case params:
		empty = params{}
	}
	if write(with(empty)).status < 300 && !reflect.DeepEqual(empty, value) && reflect.DeepEqual(read()[f.Name], first[f.Name]) {
		t.Errorf("an empty value leaves it at %v", first[f.Name])
	}
}

func TestAGenericMountIsReadBackAsItWasEnabled(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
	for name, tt := range map[string]struct{ sent, kind, options string }{
		"plain":   {`{"type":"generic","options":{}}`, "generic", "<nil>"},
		"two":     {`{"type":"generic","options":{"version":"2"}}`, "generic", "map[version:2]"},
		"one":     {`{"type":"kv-v1"}`, "kv", "map[version:1]"},
		"unknown": {`{"type":"kv","options":{"config.type":"database"}}`, "kv", "<nil>"},
	} {
		want(t, name, r.root("POST", "sys/mounts/"+name, tt.sent), 204)
		want(t, name, r.root("POST", "sys/mounts/"+name+"/tune", `{"description":"tuned"}`), 204)

		one := r.root("GET", "sys/mounts/"+name, "").data()
		listed := r.root("GET", "sys/mounts", "").data()[name+"/"].(params)
		if one["type"] != tt.kind {
			t.Errorf("%s: type = %v, want %s", name, one["type"], tt.kind)
		}
		if listed["type"] != tt.kind {
			t.Errorf("%s: type in the list = %v, want %s", name, listed["type"], tt.kind)
		}
		if fmt.Sprint(one["options"]) != tt.options {
			t.Errorf("%s: options = %v, want %s", name, one["options"], tt.options)
		}
	}

	want(t, "a value", r.root("PUT", "plain/app", `{"a":"b"}`), 204)
	want(t, "a version", r.root("PUT", "two/data/app", `{"data":{"a":"b"}}`), 200)
	says(t, "other options", r.root("POST", "sys/mounts/plain/tune", `{"options":{"version":"1"}}`), 204)
	says(t, "afterwards", r.root("GET", "sys/mounts/plain", ""), 200, `"type":"generic"`)
}
