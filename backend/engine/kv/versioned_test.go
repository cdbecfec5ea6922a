package kv_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// secrets is a mount of version 2 on a replicated state.
type secrets struct {
	*lessortest.World
	t     testing.TB
	mount *lease.Mount
}

func newSecrets(t testing.TB) *secrets {
	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
	m, err := w.Mounts.Enable(t.Context(), mounts.Request{Path: "secret", Type: "kv", Options: map[string]string{"version": "2"}})
	if err != nil {
		t.Fatal(err)
	}
	return &secrets{World: w, t: t, mount: m}
}

// ask sends a request with a JSON body, "" for none.
func (s *secrets) ask(op backend.Operation, path, body string) (*backend.Response, error) {
	var params map[string]any
	if body != "" {
		var err error
		if params, err = field.ParseObject([]byte(body)); err != nil {
			s.t.Fatalf("%s: %v", body, err)
		}
	}
	return handle(s.World, s.mount, op, path, params)
}

// wants compares a response's data with JSON, in which "*" matches any text; "" means no response.
func (s *secrets) wants(what string, resp *backend.Response, err error, want string) {
	s.t.Helper()
	if err != nil || want == "" {
		if err != nil || resp != nil {
			s.t.Errorf("%s: got %+v, %v; want %s", what, resp, err, want)
		}
		return
	}

	if resp == nil {
		s.t.Errorf("%s: got nothing, want %s", what, want)
		return
	}

	text, err := json.Marshal(resp.Data)
	if err != nil {
		s.t.Fatal(err)
	}
	var got, expected any
	if json.Unmarshal(text, &got) != nil {
		s.t.Fatalf("%s: the response %s is no JSON", what, text)
	}
	if json.Unmarshal([]byte(want), &expected) != nil {
		s.t.Fatalf("%s: the expected %s is no JSON", what, want)
	}

	if !alike(got, expected) {
		s.t.Errorf("%s:\ngot  %s\nwant %s", what, text, want)
	}
}

func alike(got, want any) bool {
	if w, ok := want.(map[string]any); ok {
		g, ok := got.(map[string]any)
		if !ok || len(g) != len(w) {
			return false
		}
		for name := range w {
			if _, found := g[name]; !found || !alike(g[name], w[name]) {
				return false
			}
		}
		return true
	}
	if text, ok := got.(string); ok && want == "*" {
		return text != ""
	}
	return reflect.DeepEqual(got, want)
}

func (s *secrets) must(op backend.Operation, path, body, want string) {
	s.t.Helper()
	resp, err := s.ask(op, path, body)
	s.wants(fmt.Sprintf("operation %d on %s %s", op, path, body), resp, err, want)
}

// gone checks that the response is a 404 with the data of a deleted version.
func (s *secrets) gone(path, body string) {
	s.t.Helper()
	resp, err := s.ask(backend.Read, path, body)
	switch {
	case err != nil || resp == nil:
		s.t.Errorf("%s %s: got %+v, %v; want metadata alone", path, body, resp, err)
	case !resp.Gone:
		s.t.Errorf("%s %s: got %+v, want it marked as gone", path, body, resp)
	case resp.Data["data"] != nil:
		s.t.Errorf("%s %s: data = %v, want none", path, body, resp.Data["data"])
	}
}

// stored returns the store keys of the mount.
func (s *secrets) stored() (keys []string) {
	s.State.Read(func(v *fsm.View) {
		v.Entries(s.mount.ID, "", func(key string) bool {
			keys = append(keys, key)
			return true
		})
	})
	return keys
}

const (
	made     = `{"version":%d,"created_time":"*","deletion_time":"","destroyed":false,"custom_metadata":null}`
	readable = `{"data":%s,"metadata":` + made + `}`
)

func madeIs(n int) string                { return fmt.Sprintf(made, n) }
func valueIs(value string, n int) string { return fmt.Sprintf(readable, value, n) }

func TestVersionsOfASecret(t *testing.T) {
	s := newSecrets(t)
	s.must(backend.Read, "data/a/b", "", "")
	s.must(backend.Write, "data/a/b", `{"data":{"n":1.50}}`, madeIs(1))
	s.must(backend.Write, "data/a/b", `{"data":{"n":2,"deep":{"x":1,"y":2}}}`, madeIs(2))
	s.must(backend.Read, "data/a/b", "", valueIs(`{"n":2,"deep":{"x":1,"y":2}}`, 2))
	s.must(backend.Read, "data/a/b", `{"version":"1"}`, valueIs(`{"n":1.50}`, 1))
	s.must(backend.Read, "data/a/b", `{"version":3}`, "")
	s.must(backend.Patch, "data/a/b", `{"data":{"n":null,"deep":{"x":null,"z":{"u":null,"v":3}}}}`, madeIs(3))
	s.must(backend.Read, "data/a/b", "", valueIs(`{"deep":{"y":2,"z":{"v":3}}}`, 3))
	s.must(backend.Read, "subkeys/a/b", "", `{"subkeys":{"deep":{"y":null,"z":{"v":null}}},"metadata":`+madeIs(3)+`}`)
	s.must(backend.Read, "subkeys/a/b", `{"depth":2}`, `{"subkeys":{"deep":{"y":null,"z":null}},"metadata":`+madeIs(3)+`}`)
	s.must(backend.Read, "subkeys/a/b", `{"depth":1,"version":1}`, `{"subkeys":{"n":null},"metadata":`+madeIs(1)+`}`)

	s.must(backend.Delete, "data/a/b", "", "")
	s.gone("data/a/b", "")
	s.must(backend.Read, "data/a/b", `{"version":2}`, valueIs(`{"n":2,"deep":{"x":1,"y":2}}`, 2))
	switch resp, err := s.ask(backend.Patch, "data/a/b", `{"data":{"n":1}}`); {
	case err != nil:
		t.Errorf("patch of what is deleted: %v", err)
	case !resp.Gone:
		t.Errorf("patch of what is deleted: got %+v, want it marked as gone", resp)
	case resp.Data["version"] != 3:
		t.Errorf("patch of what is deleted: version = %v, want 3", resp.Data["version"])
	}

	s.must(backend.Write, "delete/a/b", `{"versions":[1,"2"]}`, "")
	s.gone("data/a/b", `{"version":1}`)
	s.gone("data/a/b", `{"version":2}`)
	s.must(backend.Write, "undelete/a/b", `{"versions":"1,3"}`, "")
	s.must(backend.Read, "data/a/b", "", valueIs(`{"deep":{"y":2,"z":{"v":3}}}`, 3))

	s.must(backend.Write, "destroy/a/b", `{"versions":1}`, "")
	s.gone("data/a/b", `{"version":1}`)
	s.must(backend.Write, "undelete/a/b", `{"versions":[1]}`, "")
	s.gone("data/a/b", `{"version":1}`)
	if keys := s.stored(); len(keys) != 3 {
		t.Errorf("a destroyed value is still stored: %q", keys)
	}

	s.must(backend.Read, "metadata/a/b", "", `{"versions":{"1":{"created_time":"*","deletion_time":"","destroyed":true},
		"2":{"created_time":"*","deletion_time":"*","destroyed":false},"3":{"created_time":"*","deletion_time":"","destroyed":false}},
		"current_version":3,"oldest_version":0,"created_time":"*","updated_time":"*","max_versions":0,"cas_required":false,
		"delete_version_after":"0s","custom_metadata":null}`)

	s.must(backend.Delete, "metadata/a/b", "", "")
	s.must(backend.Read, "metadata/a/b", "", "")
	s.must(backend.Read, "data/a/b", "", "")
	if keys := s.stored(); len(keys) != 0 {
		t.Errorf("of a deleted secret %q is still stored", keys)
	}

	s.must(backend.Write, "data/a/b", `{"data":{}}`, madeIs(1))
}

func TestCheckAndSet(t *testing.T) {
	s := newSecrets(t)
	refused := func(op backend.Operation, path, body, text string) {
		t.Helper()
		_, err := s.ask(op, path, body)
		wantCode(t, path+" "+body, err, lease.Invalid, text)
	}

	refused(backend.Write, "data/a", `{"data":{},"options":{"cas":1}}`, "check-and-set parameter did not match the current version")
	s.must(backend.Write, "data/a", `{"data":{"n":1},"options":{"cas":0}}`, madeIs(1))
	refused(backend.Write, "data/a", `{"data":{},"options":{"cas":0}}`, "did not match")
	s.must(backend.Write, "data/a", `{"data":{"n":2},"options":{"cas":"1"}}`, madeIs(2))
	refused(backend.Patch, "data/a", `{"data":{},"options":{"cas":1}}`, "did not match")
	refused(backend.Write, "data/a", `{"data":{},"options":{"cas":"one"}}`, "cas")
	refused(backend.Write, "data/a", `{"data":{},"options":"one"}`, "options")

	s.must(backend.Write, "metadata/a", `{"cas_required":true}`, "")
	refused(backend.Write, "data/a", `{"data":{}}`, "check-and-set parameter required for this call")
	refused(backend.Patch, "data/a", `{"data":{}}`, "required for this call")
	s.must(backend.Patch, "data/a", `{"data":{"m":3},"options":{"cas":2}}`, madeIs(3))

	s.must(backend.Write, "metadata/a", `{"cas_required":false}`, "")
	s.must(backend.Write, "config", `{"cas_required":true}`, "")
	refused(backend.Write, "data/a", `{"data":{}}`, "required for this call")

	resp, err := s.ask(backend.Write, "metadata/a", `{"cas_required":false}`)
	if err != nil || resp == nil {
		t.Errorf("got %+v, %v; want a response with a warning", resp, err)
	} else if !strings.Contains(fmt.Sprint(resp.Warnings), "cas_required") {
		t.Errorf("warnings = %q, want one that the mount has cas_required", resp.Warnings)
	}

	s.must(backend.Read, "data/a", "", valueIs(`{"n":2,"m":3}`, 3))
}

func TestOldVersionsAreDropped(t *testing.T) {
	s := newSecrets(t)
	write := func(path string, times int) {
		t.Helper()
		for range times {
			if resp, err := s.ask(backend.Write, "data/"+path, `{"data":{"a":"b"}}`); err != nil {
				t.Fatalf("write %s: %v", path, err)
			} else if len(resp.Warnings) > 0 {
				t.Fatalf("write %s: warnings = %q, want none", path, resp.Warnings)
			}
		}
	}

	check := func(path string, oldest, current int) {
		t.Helper()
		resp, err := s.ask(backend.Read, "metadata/"+path, "")
		if err != nil {
			t.Fatalf("metadata of %s: %v", path, err)
		}
		if resp.Data["oldest_version"] != oldest {
			t.Errorf("%s: oldest_version = %v, want %d", path, resp.Data["oldest_version"], oldest)
		}
		if resp.Data["current_version"] != current {
			t.Errorf("%s: current_version = %v, want %d", path, resp.Data["current_version"], current)
		}

		kept := 0
		for _, key := range s.stored() {
			if strings.HasPrefix(key, "/data/"+path+"//") {
				kept++
			}
		}
		versions := resp.Data["versions"].(map[string]any)
		if len(versions) != kept {
			t.Errorf("%s: %d values are stored for %d versions, want one each", path, kept, len(versions))
		}
		if kept != current-max(oldest, 1)+1 {
			t.Errorf("%s: %d values are stored, want those of the versions %d to %d", path, kept, oldest, current)
		}
	}

	write("a", 9)
	check("a", 0, 9)

	write("a", 4)
	check("a", 4, 13)
	s.must(backend.Read, "data/a", `{"version":3}`, "")

	s.must(backend.Write, "config", `{"max_versions":5}`, "")
	write("a", 1)
	check("a", 10, 14)

	s.must(backend.Write, "metadata/a", `{"max_versions":"2"}`, "") // a secret's own number has priority, even if it is lower
	write("a", 1)
	check("a", 14, 15)

	s.must(backend.Write, "metadata/a", `{"max_versions":1000}`, "")
	write("a", 3)
	check("a", 14, 18)

	for _, bad := range []string{`{"max_versions":1001}`, `{"max_versions":-1}`, `{"max_versions":"many"}`} {
		for _, path := range []string{"metadata/a", "config"} {
			_, err := s.ask(backend.Write, path, bad)
			wantCode(t, path+" "+bad, err, lease.Invalid, "max_versions")
		}
	}
}

// Whether a version has expired is computed at each read from the log time; no other event is needed.
func TestVersionsAreDeletedByTime(t *testing.T) {
	s := newSecrets(t)
	live := func(n int) {
		t.Helper()
		if resp, err := s.ask(backend.Read, "data/a", fmt.Sprintf(`{"version":%d}`, n)); err != nil || resp == nil {
			t.Errorf("version %d: got %+v, %v; want its value", n, resp, err)
		} else if resp.Gone {
			t.Errorf("version %d is gone, want its value: %+v", n, resp)
		}
	}

	write := func() {
		t.Helper()
		if _, err := s.ask(backend.Write, "data/a", `{"data":{"a":"b"}}`); err != nil {
			t.Fatal(err)
		}
	}

	s.must(backend.Write, "metadata/a", `{"delete_version_after":"1h"}`, "")
	write()
	s.Clock.Advance(time.Hour - 1)
	live(1)
	s.Clock.Advance(1)
	s.gone("data/a", "")

	s.must(backend.Write, "config", `{"delete_version_after":"10m"}`, "")
	write()
	s.must(backend.Write, "undelete/a", `{"versions":[1]}`, "")
	s.Clock.Advance(10*time.Minute - 1)
	live(1)
	live(2)
	s.Clock.Advance(1)
	s.gone("data/a", `{"version":1}`)
	s.gone("data/a", "")

	s.must(backend.Write, "config", `{"delete_version_after":"-1s"}`, "")
	s.must(backend.Read, "config", "", `{"max_versions":0,"cas_required":false,"delete_version_after":"-1s"}`)
	write()
	s.Clock.Advance(100 * time.Hour)
	live(3)

	s.must(backend.Write, "config", `{"delete_version_after":0,"max_versions":3}`, "")
	s.must(backend.Read, "config", "", `{"max_versions":3,"cas_required":false,"delete_version_after":"0s"}`)

	_, err := s.ask(backend.Write, "config", `{"delete_version_after":"soon"}`)
	wantCode(t, "no duration", err, lease.Invalid, "delete_version_after")
	s.must(backend.Read, "config", "", `{"max_versions":3,"cas_required":false,"delete_version_after":"0s"}`)
}

func TestCustomMetadata(t *testing.T) {
	s := newSecrets(t)
	custom := func(want string) {
		t.Helper()
		resp, err := s.ask(backend.Read, "metadata/a", "")
		if err != nil || resp == nil {
			t.Fatalf("got %v, %v; want the metadata", resp, err)
		}
		if text, _ := json.Marshal(resp.Data["custom_metadata"]); string(text) != want {
			t.Errorf("got %s, want %s", text, want)
		}
	}

	_, err := s.ask(backend.Patch, "metadata/a", `{"custom_metadata":{"a":"b"}}`)
	wantCode(t, "patch of nothing", err, lease.NotFound, "")

	s.must(backend.Write, "metadata/a", `{}`, "")
	s.must(backend.Read, "metadata/a", "", "")

	s.must(backend.Write, "metadata/a", `{"custom_metadata":{"owner":"ops","n":1}}`, "")
	custom(`{"n":"1","owner":"ops"}`)
	s.must(backend.Read, "data/a", "", "")

	s.must(backend.Patch, "metadata/a", `{"custom_metadata":{"n":null,"team":"x"},"max_versions":3}`, "")
	custom(`{"owner":"ops","team":"x"}`)

	if resp, err := s.ask(backend.Write, "data/a", `{"data":{}}`); err != nil ||
		fmt.Sprint(resp.Data["custom_metadata"]) != "map[owner:ops team:x]" {
		t.Errorf("got %v, %v; want the custom metadata with each answer", resp, err)
	}

	many := make([]string, 65)
	for i := range many {
		many[i] = fmt.Sprintf(`"k%d":"v"`, i)
	}
	for _, bad := range []string{`{"":"x"}`, `{"a":""}`, `{"a":"b\n"}`, `{"a":"` + strings.Repeat("x", 513) + `"}`,
		`{"` + strings.Repeat("x", 129) + `":"a"}`, `{` + strings.Join(many, ",") + `}`} {
		for _, op := range []backend.Operation{backend.Write, backend.Patch} {
			_, err := s.ask(op, "metadata/a", `{"custom_metadata":`+bad+`}`)
			wantCode(t, bad, err, lease.Invalid, "custom_metadata validation failed")
		}
	}
	custom(`{"owner":"ops","team":"x"}`)

	s.must(backend.Patch, "metadata/a", `{"custom_metadata":null}`, "")
	custom(`null`)
}
