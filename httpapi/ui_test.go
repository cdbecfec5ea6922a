package httpapi_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// uiServer returns a server with or without the web interface.
func uiServer(t *testing.T, on bool) http.Handler {
	t.Helper()
	w := lessortest.New(t)
	n := &node{id: "n1", world: w, state: w.State, leader: "n1", ready: true, term: 1}
	return newServer(n, func(cfg *httpapi.Config) { cfg.UI = on }).Handler()
}

// fetch requests a file; header contains pairs of names and values.
func fetch(h http.Handler, method, path string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestUIPaths(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		with, without := uiServer(t, true), uiServer(t, false)

		for _, c := range []struct {
			h            http.Handler
			method, path string
			want         int
		}{
			{with, "GET", "/", 307}, {with, "GET", "/ui", 307}, {with, "GET", "/ui/nothing.js", 404}, {with, "GET", "/ui/../ui.go", 404},
			{with, "GET", "/ui/js/../index.html", 404}, {with, "POST", "/ui/", 405},
			{with, "DELETE", "/", 405}, {with, "GET", "/v1/sys/leader", 200},
			{without, "GET", "/", 404}, {without, "GET", "/ui", 404},
			{without, "GET", "/ui/", 404}, {without, "GET", "/v1/sys/leader", 200},
		} {
			w := fetch(c.h, c.method, c.path)
			if w.Code != c.want {
				t.Errorf("%s %s: %d %s, want %d", c.method, c.path, w.Code, w.Body, c.want)
			}
			if c.want == 307 && w.Header().Get("Location") != "/ui/" {
				t.Errorf("%s leads to %q", c.path, w.Header().Get("Location"))
			}
		}
	})
}
