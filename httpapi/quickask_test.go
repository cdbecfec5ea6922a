package httpapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
)

// quickAsk is ask without the comparison with the API's document, which would take most of the time.
func quickAsk(h http.Handler, method, path, token, body string, edit ...func(*http.Request)) reply {
	target, _ := url.Parse("/v1/" + path)
	req := &http.Request{Method: method, URL: target, RemoteAddr: "192.0.2.1:1", Body: http.NoBody, Header: http.Header{
		"X-Vault-Token": {token}, "Content-Type": {"application/merge-patch+json"}, "Last-Event-Id": {"none"},
	}}
	if body != "" {
		req.Body, req.ContentLength = readCloser{strings.NewReader(body)}, int64(len(body))
	}
	for _, e := range edit {
		e(req)
	}
	rec := httptest.NewRecorder()
	h.ServeHTTP(rec, req)
	a := reply{status: rec.Code, header: rec.Header(), text: rec.Body.String()}
	if len(a.text) < 1<<16 {
		_ = json.Unmarshal(rec.Body.Bytes(), &a.body) // some answers are no JSON
	}
	return a
}

type readCloser struct{ *strings.Reader }

func (readCloser) Close() error { return nil }
