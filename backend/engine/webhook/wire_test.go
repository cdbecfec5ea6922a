package webhook_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestWhatIsSent(t *testing.T) {
	var bodies []string
	var headers []http.Header
	srv := startPlain(t, dialtest.New(t), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies, headers = append(bodies, r.Method+" "+r.URL.RequestURI()+" "+string(body)), append(headers, r.Header)
		if strings.HasSuffix(r.URL.Path, "/issue") {
			io.WriteString(w, `{"data":{"login":"l"},"internal":{"id":"<17>","n":1.50},"ttl":600}`)
		}
	}))
	defer srv.Close()

	now := time.Unix(1_800_000_000, 0)
	m := newMount(t, webhook.Options{Now: func() time.Time { return now }})
	m.write("config", map[string]any{"allowed_hosts": "127.0.0.1"})
	role := roleAt(srv.URL)
	role["params"] = map[string]any{"scope": "read", "n": json.Number("12345678901234567890")}
	role["revoke_url"] = srv.URL + "/revoke?k=v"
	m.write("roles/ci", role)

	plan := m.prepare("ci", map[string]any{"params": map[string]any{"who": "<me>"}})
	in := m.intent(plan)
	in.TTL = 3599*time.Second + 1
	made, err := m.engine.Create(t.Context(), in)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	if made.TTL != 10*time.Minute {
		t.Fatalf("create: TTL = %v, want 10m", made.TTL)
	}
	if made.Data["login"] != "l" {
		t.Fatalf("create: data = %v, want the login l", made.Data)
	}

	if _, err := m.engine.Renew(t.Context(), m.renewal(made.Internal)); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		if err := m.engine.Destroy(t.Context(), m.destruction(made.Internal)); err != nil {
			t.Fatal(err)
		}
	}

	const (
		head   = `"lease_id":"hooks/creds/ci/x","external_name":"lh-c1-x","role":"ci","params":{"n":12345678901234567890,"scope":"read","who":"<me>"},`
		keep   = `,"internal":{"id":"<17>","n":1.50}}`
		ending = `POST /revoke?k=v {"action":"revoke",` + head +
			`"expire_time":"2030-01-02T04:04:05Z","attempt":3,"fencing_index":812` + keep
	)
	want := []string{
		`POST /issue {"action":"issue",` + head + `"ttl":3600,"expire_time":"2030-01-02T03:04:05Z","attempt":1,"fencing_index":800}`,
		`POST /renew {"action":"renew",` + head + `"ttl":3600,"expire_time":"2030-01-02T04:04:05Z","attempt":1,"fencing_index":811` + keep,
		ending, ending,
	}
	if !reflect.DeepEqual(bodies, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(bodies, "\n"), strings.Join(want, "\n"))
	}

	for i, key := range []string{"issue-lh-c1-x-1", "renew-lh-c1-x-2", "revoke-lh-c1-x-2", "revoke-lh-c1-x-2"} {
		h := headers[i]
		_, body, _ := strings.Cut(bodies[i], " {")
		if !signed(h.Get("X-Leasehold-Signature"), []byte("{"+body)) {
			t.Errorf("call %d: signature %q does not fit the body", i, h.Get("X-Leasehold-Signature"))
		}
		if !strings.HasPrefix(h.Get("X-Leasehold-Signature"), "t=1800000000,v1=") {
			t.Errorf("call %d: signature %q, want it to begin with t=1800000000,v1=", i, h.Get("X-Leasehold-Signature"))
		}
		fence := strconv.Itoa([]int{800, 811, 812, 812}[i])
		for name, want := range map[string]string{
			"Idempotency-Key": key, "X-Leasehold-Fencing": fence, "Content-Type": "application/json", "Accept-Encoding": "",
		} {
			if got := h.Get(name); got != want {
				t.Errorf("call %d: %s is %q, want %q", i, name, got, want)
			}
		}
	}
}

// responding returns a mount whose service gives the same response to every call.
func responding(t *testing.T, response http.HandlerFunc) *mount {
	return respondingVia(t, dialtest.New(t), response)
}

func respondingVia(t *testing.T, dialer *dialtest.Dialer, response http.HandlerFunc) *mount {
	return forServiceVia(t, dialer, startPlain(t, dialer, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) // the server notices only then that the client is gone
		response(w, r)
	})))
}

// Every row of the table, and status codes that are not in it.
func TestStatusTable(t *testing.T) {
	const (
		ok        = "ok"
		upstream  = "upstream error"
		final     = "final error"
		refused   = "final error, renews no more"
		retried   = "retried"
		permanent = "permanent"
	)

	tests := []struct {
		statuses             []int
		issue, renew, revoke string
	}{
		{[]int{200, 204}, ok, ok, ok},
		{[]int{410}, upstream, refused, ok},
		{[]int{400, 403, 422}, final, refused, permanent},
		{[]int{408, 425, 429, 500, 502, 503, 504, 599}, upstream, upstream, retried},
		{[]int{201, 202, 206, 301, 302, 307, 308, 401, 404, 405, 409, 418}, upstream, upstream, retried},
	}

	for _, test := range tests {
		for _, status := range test.statuses {
			m := responding(t, func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Location", "/elsewhere")
				if r.URL.Path == "/elsewhere" {
					status = http.StatusOK
				}
				w.WriteHeader(status)
				if status >= 300 {
					io.WriteString(w, `{"reason": "words of the service"}`)
				}
			})
			internal := m.prepare("ci", nil).Internal

			_, err := m.engine.Create(t.Context(), m.intent(&backend.Plan{Role: "ci", Internal: internal}))
			check(t, "issue", status, test.issue, err)

			_, err = m.engine.Renew(t.Context(), m.renewal(internal))
			check(t, "renew", status, test.renew, err)

			err = m.engine.Destroy(t.Context(), m.destruction(internal))
			check(t, "revoke", status, test.revoke, err)
			if got, want := backend.IsStale(err), status == http.StatusConflict; got != want {
				t.Errorf("revoke got the status %d: the fencing index counts as outdated: %t, want %t", status, got, want)
			}
		}
	}
}

// A proxy without a route to the service sends 404, while the object lives on.
func TestA404IsProofOnlyWithAnEmptyObject(t *testing.T) {
	for body, isProof := range map[string]bool{
		"{}": true, "{ }\n": true,
		"": false, "\n": false, "null": false, "[]": false, "{}{}": false, "404 page not found\n": false,
		"<html><h1>404 Not Found</h1></html>": false, `{"message": "no Route matched with those values"}`: false,
	} {
		m := responding(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusNotFound)
			io.WriteString(w, body)
		})
		internal := m.prepare("ci", nil).Internal

		switch err := m.engine.Destroy(t.Context(), m.destruction(internal)); {
		case (err == nil) != isProof:
			t.Errorf("revoke with the body %q: got %v, want success: %t", body, err, isProof)
		case backend.IsPermanent(err):
			t.Errorf("revoke with the body %q: got the permanent error %v, want a retry", body, err)
		case err != nil && !strings.Contains(err.Error(), "must return 410"):
			t.Errorf("revoke with the body %q: got %v, want it to name 410", body, err)
		}

		if _, err := m.engine.Renew(t.Context(), m.renewal(internal)); errors.Is(err, backend.ErrRefused) != isProof {
			t.Errorf("renew with the body %q: got %v, want an end of renewals: %t", body, err, isProof)
		}

		cleanUp := m.destruction(internal)
		cleanUp.Rollback = true
		if err := m.engine.Destroy(t.Context(), cleanUp); err != nil {
			t.Errorf("the clean-up of a failed issue with the body %q: got %v, want success", body, err)
		}
	}
}

func check(t *testing.T, action string, status int, want string, err error) {
	t.Helper()

	got := "ok"
	var e *lease.Error
	switch {
	case err == nil:
	case backend.IsPermanent(err):
		got = "permanent"
	case errors.As(err, &e) && e.Code == lease.Upstream:
		got = "upstream error"
	case errors.As(err, &e) && e.Code == lease.Invalid && errors.Is(err, backend.ErrRefused):
		got = "final error, renews no more"
	case errors.As(err, &e) && e.Code == lease.Invalid:
		got = "final error"
	case e == nil:
		got = "retried"
	}

	if got != want {
		t.Errorf("%s answered %d: got %s (%v), want %s", action, status, got, err, want)
	}
	if err != nil && !strings.Contains(err.Error(), strconv.Itoa(status)) {
		t.Errorf("%s answered %d: the error does not say so: %v", action, status, err)
	}
	if e != nil && strings.Contains(e.Message, "words of the service") {
		t.Errorf("%s answered %d: the service's words reach the caller: %q", action, status, e.Message)
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	tests := []struct {
		header string
		want   time.Duration
	}{
		{"", 0}, {"17", 17 * time.Second}, {"0", 0}, {"-5", 0}, {"soon", 0}, {"99999999999999", 0},
		{now.Add(90 * time.Second).Format(http.TimeFormat), 90 * time.Second},
		{now.Add(-time.Minute).Format(http.TimeFormat), 0},
		{"86400", lease.IrrevocableRetry},
	}

	for _, test := range tests {
		for _, status := range []int{http.StatusServiceUnavailable, http.StatusTooManyRequests} {
			m := responding(t, func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Retry-After", test.header)
				w.WriteHeader(status)
			})
			m.engine = webhook.New(webhook.Options{Dialer: dialtest.New(t), Now: func() time.Time { return now }})

			err := m.engine.Destroy(t.Context(), m.destruction(m.prepare("ci", nil).Internal))
			if got := backend.RequestedPause(err); err == nil {
				t.Errorf("%d with %q: got no error", status, test.header)
			} else if got != test.want {
				t.Errorf("%d with %q: got a pause of %v (%v), want %v", status, test.header, got, err, test.want)
			}
		}
	}
}

func TestResponsesToIssue(t *testing.T) {
	long := strings.Repeat("x", webhook.MaxInternal)
	tests := []struct {
		name, body string
		want       *backend.Created // the expected result; its Internal is compared only for presence
		err        string           // expected in the text for the log
	}{
		{"nothing", "", &backend.Created{}, ""},
		{"an empty object", "{}", &backend.Created{}, ""},
		{"data alone", `{"data":{"a":1}}`, &backend.Created{Data: map[string]any{"a": json.Number("1")}}, ""},
		{"a shorter ttl", `{"ttl":60,"internal":{}}`, &backend.Created{TTL: time.Minute, Internal: []byte{}}, ""},
		{"a ttl no shorter", `{"ttl":3600}`, &backend.Created{}, ""},
		{"nulls", `{"data":null,"internal":null,"ttl":null}`, &backend.Created{}, ""},
		{"another field", `{"login":"x"}`, nil, `has the field "login"`},
		{"data that is a list", `{"data":[]}`, nil, "has a field data that is not a JSON object"},
		{"internal that is text", `{"internal":"x"}`, nil, "has a field internal that is not a JSON object"},
		{"a ttl of zero", `{"ttl":0}`, nil, "has a ttl"},
		{"a negative ttl", `{"ttl":-1}`, nil, "has a ttl"},
		{"a ttl with a fraction", `{"ttl":1.5}`, nil, "has a ttl"},
		{"a ttl in text", `{"ttl":"60"}`, nil, "has a ttl"},
		{"a list", `[1]`, nil, "not a JSON object"},
		{"a page", `<html>`, nil, "not valid JSON"},
		{"half an object", `{"data":{"a":`, nil, "not valid JSON"},
		{"two objects", `{}{}`, nil, "more than one JSON value"},
		{"a key twice", `{"data":{"a":1,"a":2}}`, nil, "appears twice"},
		{"too much to keep", `{"internal":{"a":"` + long[:webhook.MaxInternal-7] + `"}}`, nil, "has an internal of 65537 bytes"},
		{"too much in all", `{"data":{"a":"` + long + long + `"}}`, nil, "longer than max_answer, 131072 bytes"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			m := responding(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, test.body) })
			m.write("config", map[string]any{"max_answer": 131072})

			got, err := m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil)))
			if test.err != "" {
				var e *lease.Error
				switch {
				case got != nil:
					t.Errorf("got %+v, %v; want no result", got, err)
				case !errors.As(err, &e) || e.Code != lease.Upstream:
					t.Errorf("got %v, want an upstream error", err)
				case !strings.Contains(err.Error(), test.err):
					t.Errorf("got %v, want an error with %q", err, test.err)
				}
				return
			}

			if err != nil {
				t.Fatal(err)
			}
			if (got.Internal == nil) != (test.want.Internal == nil) {
				t.Errorf("internal = %q, want one: %v", got.Internal, test.want.Internal != nil)
			}
			if got.TTL != test.want.TTL {
				t.Errorf("TTL = %v, want %v", got.TTL, test.want.TTL)
			}
			if !reflect.DeepEqual(got.Data, test.want.Data) {
				t.Errorf("data = %v, want %v", got.Data, test.want.Data)
			}
		})
	}
}

func TestResponsesToRenew(t *testing.T) {
	for body, want := range map[string]time.Duration{
		``: 0, `{}`: 0, `{"ttl":60}`: time.Minute, `{"ttl":7200}`: 0, `{"ttl":60,"status":"fine"}`: time.Minute,
		`{"ttl":0}`: -1, `[]`: -1, `ok`: -1,
	} {
		m := responding(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
		got, err := m.engine.Renew(t.Context(), m.renewal(m.prepare("ci", nil).Internal))
		if want < 0 && (err == nil || errors.Is(err, backend.ErrRefused)) {
			t.Errorf("%s: got %v, %v; want an error that is no refusal", body, got, err)
		}
		if want >= 0 && (err != nil || got != want) {
			t.Errorf("%s: got %v, %v; want %v", body, got, err, want)
		}
	}
}

// The response of a service may contain secrets that it was sent (T12, no secrets in errors).
func TestT12_ErrorsAreScrubbedAndCut(t *testing.T) {
	m := responding(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/issue" {
			fmt.Fprintf(w, `{"internal":{"deep":[{"handle":%q}]}}`, handle)
			return
		}
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprintf(w, "no\r\n%s\x1b[31m %s %s", signingKey, handle, strings.Repeat("é", 9000))
	})

	made, err := m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil)))
	if err != nil {
		t.Fatal(err)
	}

	err = m.engine.Destroy(t.Context(), m.destruction(made.Internal))
	text := fmt.Sprint(err)
	if len(text) > backend.MaxErrorText {
		t.Errorf("the error has %d bytes, want at most %d: %q", len(text), backend.MaxErrorText, text)
	}
	if strings.ContainsAny(text, "\r\n\x1b") {
		t.Errorf("the error has control characters: %q", text)
	}
	if strings.Contains(text, signingKey) {
		t.Errorf("the error holds the signing key: %q", text)
	}
	if strings.Contains(text, handle) {
		t.Errorf("the error holds the handle: %q", text)
	}
	if !strings.Contains(text, "500 Internal Server Error: no [redacted] [31m [redacted] éé") {
		t.Errorf("got %q, want the status and the service's words, redacted", text)
	}

	_, err = m.engine.Renew(t.Context(), m.renewal(made.Internal))
	text = fmt.Sprint(err)
	if strings.Contains(text, signingKey) {
		t.Errorf("renew: the error holds the signing key: %q", text)
	}
	if strings.Contains(text, handle) {
		t.Errorf("renew: the error holds the handle: %q", text)
	}
}

// The URL's query may contain a key, and the errors of the client quote URLs (T12, no secrets in errors).
func TestT12_ErrorsDoNotQuoteTheURL(t *testing.T) {
	srv := startPlain(t, dialtest.New(t), http.NotFoundHandler())
	m := forService(t, srv)
	m.write("roles/ci", map[string]any{"revoke_url": srv.URL + "/revoke?key=canary-in-query"})
	internal := m.prepare("ci", nil).Internal
	srv.Close()
	err := m.engine.Destroy(t.Context(), m.destruction(internal))
	switch {
	case err == nil:
		t.Error("destroy at a closed service: got no error")
	case strings.Contains(err.Error(), "canary"):
		t.Errorf("got %v, want an error without the query", err)
	case backend.IsPermanent(err):
		t.Errorf("got the permanent error %v, want one that is tried again", err)
	}
}

func TestRoleWithoutIssueURLCreatesNothing(t *testing.T) {
	var paths []string
	srv := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { paths = append(paths, r.URL.Path) }))
	defer srv.Close()
	m := forService(t, srv)
	m.write("roles/ci", map[string]any{"issue_url": "", "renew_url": nil})

	plan := m.prepare("ci", nil)
	made, err := m.engine.Create(t.Context(), m.intent(plan))
	if err != nil || !reflect.DeepEqual(made, &backend.Created{}) {
		t.Errorf("create: got %+v, %v; want nothing made", made, err)
	}
	if !plan.Target {
		t.Error("the plan has no target")
	}

	if ttl, err := m.engine.Renew(t.Context(), m.renewal(plan.Internal)); ttl != 0 || err != nil {
		t.Errorf("renew: got %v, %v; want nothing", ttl, err)
	}

	if err := m.engine.Destroy(t.Context(), m.destruction(plan.Internal)); err != nil {
		t.Error(err)
	}
	if want := []string{"/revoke"}; !reflect.DeepEqual(paths, want) {
		t.Errorf("called %q, want %q", paths, want)
	}
}

// A refusal may have a message for the caller of the API in a separate field; other texts are not meant for callers (T24,
// malicious targets).
func TestT24_WhatTheServiceSaysToCallers(t *testing.T) {
	long := strings.Repeat("ü", backend.MaxErrorText)
	for _, test := range []struct {
		status     int
		body, want string
	}{
		{400, `{"user_message": "no such region: choose eu or us"}`,
			"the service responded with 400 Bad Request to issue: no such region: choose eu or us"},
		{422, `{"user_message": "a\u001b[31m\r\nb\u202ec ` + signingKey + `", "reason": "x"}`,
			"the service responded with 422 Unprocessable Entity to issue: a [31m b c [redacted]"},
		{400, `{"user_message": "` + long + `"}`, "the service responded with 400 Bad Request to issue: " + long[:backend.MaxErrorText]},
		{400, `{"reason": "words"}`, "the service responded with 400 Bad Request to issue"},
		{400, `{"user_message": {"a": "words"}}`, "the service responded with 400 Bad Request to issue"},
		{400, `words`, "the service responded with 400 Bad Request to issue"},
		{403, `{"user_message": "words"}`, "the service responded with 403 Forbidden to issue"},
		{500, `{"user_message": "words"}`, "the service responded with 500 Internal Server Error to issue"},
		{201, `{"data": {}}`, "the service responded with 201 Created to issue, but only 200 and 204 mean success"},
		{302, ``, "the service responded with 302 Found to issue, and redirects are not followed: give the role the final URL"},
		{401, ``,
			"the service responded with 401 Unauthorized to issue: compare its key with the role's secret, and its clock with this node's"},
	} {
		m := responding(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(test.status)
			io.WriteString(w, test.body)
		})

		_, err := m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil)))
		var e *lease.Error
		if !errors.As(err, &e) || e.Message != test.want {
			t.Errorf("%d %.60s: got %v, want %q", test.status, test.body, err, test.want)
		}
	}
}

// Slow, crashed and missing services get different errors, for callers and in the log.
func TestWhyACallGotNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialer := dialtest.InMemory()
		slow := respondingVia(t, dialer, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		slow.write("config", map[string]any{"timeout": "1s"})
		gone := startPlain(t, dialer, http.NotFoundHandler())
		gone.Close()
		untrusted := startTLS(t, dialer, http.NotFoundHandler())
		stranger := newMountVia(t, dialer, webhook.Options{})
		stranger.write("config", map[string]any{"allowed_hosts": "127.0.0.1"})
		stranger.write("roles/ci", roleAt(untrusted.URL))

		for _, test := range []struct {
			m            *mount
			caller, logs string
		}{
			{slow, "the service did not respond to issue in time", "did not respond in time"},
			{respondingVia(t, dialer, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }),
				"the service did not respond to issue: it closed the connection, as a process that crashes does",
				"closed the connection without a response"},
			{forServiceVia(t, dialer, gone), "the service did not respond to issue: nothing is listening at its address",
				"connection refused"},
			{stranger, "the service did not respond to issue: its certificate is not trusted", "certificate"},
		} {
			_, err := test.m.engine.Create(t.Context(), test.m.intent(test.m.prepare("ci", nil)))
			var e *lease.Error
			if !errors.As(err, &e) || e.Message != test.caller {
				t.Errorf("got %v, want the message %q", err, test.caller)
			} else if !strings.Contains(fmt.Sprint(e.Err), test.logs) {
				t.Errorf("%s: the cause is %v, want %q", test.caller, e.Err, test.logs)
			}
		}
	})
}
