package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// However the end of a browser login fails, its error names the path, and nothing with which somebody else could finish the login.
func TestErrorsShowNoQuery(t *testing.T) {
	redirect := func(to string) wire {
		return func(r *http.Request) (*http.Response, error) {
			next := to + r.URL.RequestURI()
			return respond(307, `<a href="`+strings.ReplaceAll(next, "&", "&amp;")+`">moved</a>`, "Location", next), nil
		}
	}
	fixed := func(status int, body string) wire {
		return func(*http.Request) (*http.Response, error) { return respond(status, body), nil }
	}

	for name, callback := range map[string]wire{
		"the server refuses":       fixed(503, `{"errors":["try again"]}`),
		"the response is not JSON": fixed(200, "<html>"),
		"nothing listens":          func(*http.Request) (*http.Response, error) { return nil, syscall.ECONNREFUSED },
		"the transport quotes the URL": func(r *http.Request) (*http.Response, error) {
			return nil, fmt.Errorf("fetch %s: no route", r.URL)
		},
		"the node hangs": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
		"the response breaks off": func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: 200, Body: io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))}, nil
		},
		"a proxy quotes the URL": func(r *http.Request) (*http.Response, error) {
			return respond(502, "<p>Cannot retrieve "+r.URL.String()+"</p>"), nil
		},
		"a gateway quotes the URL in JSON": func(r *http.Request) (*http.Response, error) {
			return respond(400, `{"errors":["no upstream for `+strings.ReplaceAll(r.URL.RequestURI(), "&", `\u0026`)+`"]}`), nil
		},
		"a redirect to http":       redirect("http://b.test"),
		"a second redirect":        redirect("https://b.test"),
		"a redirect to no address": redirect("https://b.test:port"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				transport := wire(func(r *http.Request) (*http.Response, error) {
					if r.Method == http.MethodPut {
						return respond(200, `{"data":{"auth_url":"https://id.test/auth?state=SECRET1"}}`), nil
					}
					return callback(r)
				})
				c := newClient(t, client.Config{Address: "https://a.test", AttemptTimeout: time.Second, Transport: transport})

				login, err := c.BeginBrowserLogin(t.Context(), "oidc", "", "http://localhost:8250/oidc/callback")
				if err != nil {
					t.Fatal(err)
				}

				_, err = login.Finish(t.Context(), "SECRET2")
				text := fmt.Sprint(err)
				if e, ok := errors.AsType[*client.Error](err); ok {
					text += e.URL + e.Body
				}
				if e, ok := errors.AsType[*url.Error](err); ok {
					text += e.URL
				}

				if strings.Contains(text, "SECRET") {
					t.Errorf("got %q, want neither the state nor the code in it", text)
				}
				if strings.Contains(text, login.Nonce) {
					t.Errorf("got %q, want it without the nonce", text)
				}
				if !strings.Contains(text, "/v1/auth/oidc/oidc/callback") {
					t.Errorf("got %q, want the path of the callback in it", text)
				}
			})
		})
	}
}

func TestErrorsKeepHarmlessParameters(t *testing.T) {
	c := newClient(t, client.Config{Address: "https://ann:SECRET@a.test", Transport: wire(func(*http.Request) (*http.Response, error) {
		return respond(403, `{"errors":["permission denied"]}`), nil
	})})
	_, err := c.Read(t.Context(), "kv/a", url.Values{"list": {"true"}, "version": {"3", "SECRET"}, "password": {"SECRET"}})
	const want = "permission denied (GET https://ann:xxxxx@a.test/v1/kv/a?list=true&version=3: status 403)"
	if fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestErrorsKeepTheServersExamples(t *testing.T) {
	const message = "write it as postgresql://host/database?sslmode=verify-full, or ask with ?limit=100"
	c := newClient(t, client.Config{Address: "https://a.test", Transport: wire(func(*http.Request) (*http.Response, error) {
		return respond(400, `{"errors":["`+message+`"]}`), nil
	})})
	if _, err := c.Read(t.Context(), "a", url.Values{"limit": {"5000"}}); !strings.HasPrefix(fmt.Sprint(err), message) {
		t.Errorf("got %v, want %s", err, message)
	}
}
