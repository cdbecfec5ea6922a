package httpapi_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestT24_TheTargetsWordsAreForTheLog checks that the log contains a target's error text, truncated and on one line, with
// the request's ID, and that the API's caller does not get it.
func TestT24_TheTargetsWordsAreForTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		var log bytes.Buffer
		server := newServer(r.node, func(cfg *httpapi.Config) {
			cfg.Log = slog.New(slog.NewJSONHandler(&log, nil))
			cfg.ForwardHold = 300 * time.Millisecond
		})
		r.Enable("db", "fake", lease.MountConfig{})

		words := "out of\x1b[31m rooms\n" + strings.Repeat("ü", 400)
		for code, status := range map[lease.Code]int{lease.Upstream: 502, lease.Invalid: 400} {
			log.Reset()
			r.Fake.Inject(fake.Fault{
				Action: fake.Create, Times: 1, Err: &lease.Error{Code: code, Message: "the service answered", Err: errors.New(words)},
			})

			got := ask(t, server.Handler(), "GET", "db/creds/a", "root", "")
			want(t, code.String(), got, status, "the service answered")
			if strings.Contains(got.text, "rooms") {
				t.Errorf("%s: the caller gets the target's words: %s", code, got.text)
			}

			line := log.String()
			if !strings.Contains(line, "the service answered: out of [31m rooms ü") {
				t.Errorf("%s: the log says %q, want the target's words without control characters", code, line)
			}
			if !strings.Contains(line, `"path":"db/creds/a"`) {
				t.Errorf("%s: the log says %q, want the path", code, line)
			}
			if !strings.Contains(line, `"request_id":"`) {
				t.Errorf("%s: the log says %q, want a request_id", code, line)
			}
			if n := strings.Count(line, "ü"); n > 128 {
				t.Errorf("%s: %d characters of what the target said are in the log", code, n)
			}
		}

		log.Reset()
		want(t, "a refusal of ours", ask(t, server.Handler(), "GET", "nowhere/creds/a", "root", ""), 404)
		if log.Len() > 0 {
			t.Errorf("no target has failed, and the log says %q", log.String())
		}
	})
}

func TestTheLogNamesTheNamespaceOfAFailedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		var log bytes.Buffer
		server := newServer(r.node, func(cfg *httpapi.Config) { cfg.Log = slog.New(slog.NewJSONHandler(&log, nil)) })
		r.Enable("db", "fake", lease.MountConfig{})
		r.EnableIn("shop/", "db", "fake")
		failure := &lease.Error{Code: lease.Upstream, Message: "the service answered", Err: errors.New("no")}
		r.Fake.Inject(fake.Fault{Action: fake.Create, Times: 1, Err: failure})

		ask(t, server.Handler(), "GET", "shop/db/creds/a", "root", "")
		if want := `"path":"db/creds/a","namespace":"shop/"`; !strings.Contains(log.String(), want) {
			t.Errorf("got the log %q, want %s", log.String(), want)
		}
	})
}
