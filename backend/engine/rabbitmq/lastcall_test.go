package rabbitmq_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
)

func TestOnlyChecksOfStoredSettingsAreRecorded(t *testing.T) {
	broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/whoami" {
			fmt.Fprint(w, `{"name":"admin","tags":["administrator"]}`)
		} else {
			fmt.Fprint(w, "[]")
		}
	}))
	defer broker.Close()

	m := newMount(t)
	want := func(what, path string, p params, want ...bool) {
		t.Helper()
		var passed []bool
		req := m.request(backend.Write, path, p)
		req.Checked = func(_ context.Context, _ string, err error) { passed = append(passed, err == nil) }
		_, err := m.engine.Handle(t.Context(), req)
		if !slices.Equal(passed, want) {
			t.Errorf("%s: got the checks %v and the error %v, want %v", what, passed, err, want)
		}
	}

	settings := params{"connection_uri": broker.URL, "username": "admin", "password": firstPassword}
	want("a verified write", "config/connection", settings, true)
	want("a check", "config/check", nil, true)
	want("a write of wrong settings", "config/connection", params{"connection_uri": broker.URL + "/wrong"})

	broker.Close()
	want("a check of a stopped broker", "config/check", nil, false)
	want("a write of the stored settings", "config/connection", settings, false)
}
