package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/tokens"
)

const specFile = "../docs/openapi.json"

// spec is the OpenAPI document, parsed as other tools do.
var spec = sync.OnceValues(func() (*openapi3.T, error) {
	text, err := httpapi.Spec()
	if err != nil {
		return nil, err
	}
	return openapi3.NewLoader().LoadFromData(text)
})

// TestOpenAPIDocument checks that the document is valid, is identical to the one in docs, and contains exactly the routes
// of the table and of the engines.
func TestOpenAPIDocument(t *testing.T) {
	text, err := httpapi.Spec()
	if err != nil {
		t.Fatal(err)
	}
	text = append(text, '\n')

	if *update {
		if err := os.WriteFile(specFile, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if saved, err := os.ReadFile(specFile); err != nil || !bytes.Equal(saved, text) {
		t.Errorf("%s is out of date (%v): run go test ./httpapi -run TestOpenAPIDocument -update", specFile, err)
	}

	doc, err := spec()
	if err != nil {
		t.Fatal(err)
	}
	if err := doc.Validate(context.Background()); err != nil {
		t.Error(err)
	}

	left := map[string]bool{}
	for path, item := range doc.Paths.Map() {
		for method := range item.Operations() {
			if !strings.Contains(path, "{mount_path}") {
				left[method+" "+path] = true
			}
		}
	}

	for _, row := range httpapi.Rows() {
		path := httpapi.SpecPath(strings.ReplaceAll(row.Path, "*", "x"))
		methods := []string{row.Method}
		switch {
		case row.Method == "LIST":
			methods = []string{http.MethodGet}
		case row.Method == http.MethodPost:
			methods = append(methods, http.MethodPut)
		case row.Method == http.MethodGet && row.Open:
			methods = append(methods, http.MethodHead)
		}
		for _, method := range methods {
			if item := doc.Paths.Value(path); item == nil || item.GetOperation(method) == nil {
				t.Errorf("%s %s is not in the document", method, row.Path)
			}
			left[method+" "+path] = false
		}
	}

	for _, op := range slices.Sorted(maps.Keys(left)) {
		if left[op] {
			t.Errorf("%s is in the document and in no table", op)
		}
	}
}

// TestOpenAPIIsServed checks that any valid token can read the document, with and without Vault's parameter.
func TestOpenAPIIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}}).Bearer
		a := r.call("GET", "sys/internal/specs/openapi", token, "")
		b := r.call("GET", "sys/internal/specs/openapi?generic_mount_paths=true", token, "")
		want(t, "the document", a, 200)
		if a.text != b.text {
			t.Error("the document differs with generic_mount_paths, want the same")
		}
		if a.str("openapi") != "3.0.3" {
			t.Errorf("openapi = %q, want 3.0.3", a.str("openapi"))
		}
		if a.header.Get("Content-Type") != "application/json" {
			t.Errorf("content type = %q, want application/json", a.header.Get("Content-Type"))
		}
		want(t, "nobody", r.call("GET", "sys/internal/specs/openapi", "", ""), 403)
	})
}

// checkResponse compares a response with the document. Responses of paths outside the table must have the general schema.
func checkResponse(t testing.TB, req *http.Request, a reply) {
	t.Helper()
	doc, err := spec()
	if err != nil {
		t.Fatal(err)
	}

	method := req.Method
	path := strings.TrimPrefix(strings.Trim(req.URL.Path, "/"), "v1/")
	at := httpapi.SpecPath(path)
	for rest := path; at == "" && rest != ""; at = httpapi.SpecPath(rest) { // remove leading namespaces
		_, rest, _ = strings.Cut(rest, "/")
	}

	if method == http.MethodHead {
		return
	}
	if method == "LIST" {
		method = http.MethodGet
	}

	schema := doc.Components.Schemas["AnyAnswer"] // for paths of a mount
	wrapped, _ := a.body["wrap_info"].(map[string]any)
	help, _ := strconv.ParseBool(req.URL.Query().Get("help"))
	item := doc.Paths.Value(at)
	switch {
	case wrapped != nil:
		schema = doc.Components.Schemas["WrappedAnswer"]
	case help && a.status == 200:
		schema = doc.Components.Schemas["Help"]
	case item != nil && item.GetOperation(method) != nil:
		responses := item.GetOperation(method).Responses
		res := responses.Status(a.status)
		if res == nil {
			res = responses.Default()
			if a.status < 400 && strings.HasSuffix(res.Ref, "/Failed") {
				t.Errorf("%s %s: the document does not have %d\n%s", method, at, a.status, a.text)
				return
			}
		}

		content := res.Value.Content.Get(a.header.Get("Content-Type"))
		switch {
		case a.text == "" && len(res.Value.Content) > 0, a.text != "" && content == nil:
			t.Errorf("%s %s: %d: the body %q is not of the document's kind", method, at, a.status, a.text)
			return
		case a.text != "":
			schema = content.Schema
		}
	case a.status >= 400:
		schema = doc.Components.Schemas["ErrorBody"]
	}

	if a.text == "" || a.body == nil {
		return
	}

	var value any
	if err := json.Unmarshal([]byte(a.text), &value); err != nil {
		t.Fatal(err)
	}
	if err := schema.Value.VisitJSON(value); err != nil {
		t.Errorf("%s %s (%s): %d is not what the document says: %v\n%s", method, path, at, a.status, err, a.text)
	}
}
