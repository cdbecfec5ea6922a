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
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// logEverything makes the rig's server log everything and returns the log.
func (r *rig) logEverything() *bytes.Buffer {
	log := new(bytes.Buffer)
	r.server = newServer(r.node, func(cfg *httpapi.Config) {
		cfg.Audit = r.audits["n1"]
		cfg.ForwardHold = 300 * time.Millisecond
		cfg.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	return log
}

// TestT12_APanicTellsNoSecret checks that only the type and the place of a panic are logged, since its value may contain
// request data. For errors of the Go runtime the text is logged too. The caller sees none of this.
func TestT12_APanicTellsNoSecret(t *testing.T) {
	const canary = "CANARY-password"
	for what, c := range map[string]struct {
		fault    any
		reported string
	}{
		"a text":    {"cannot log in with " + canary, "a value of type string"},
		"an error":  {errors.New("cannot log in with " + canary), "a value of type *errors.errorString"},
		"a struct":  {struct{ Password string }{canary}, "a value of type struct { Password string }"},
		"the words": {nil, "interface conversion: interface {} is string, not int"},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.Enable("db/", "fake", lease.MountConfig{})
				log := r.logEverything()
				r.Fake.Observe(func(fake.Call) {
					if c.fault != nil {
						panic(c.fault)
					}
					_ = any(canary).(int)
				})

				a := r.root("POST", "db/creds/app", `{"mount_point":"`+canary+`"}`)
				want(t, "the answer", a, 500, multi("internal error"))

				said := log.String()
				if !strings.Contains(said, "panic in a request") {
					t.Errorf("the log tells of no panic in a request: %s", said)
				}
				if !strings.Contains(said, c.reported) {
					t.Errorf("the log lacks %q: %s", c.reported, said)
				}
				if !strings.Contains(said, "fake/script.go") {
					t.Errorf("the log lacks the place of the panic, fake/script.go: %s", said)
				}
				if strings.Contains(said+a.text, "CANARY") {
					t.Errorf("the secret is there: %s%s", said, a.text)
				}
			})
		})
	}
}

// TestT12_LogsTellNoTokenOfAPath checks that the log does not contain tokens that early clients send in the path, whether
// or not the request is served and for all methods. Other served paths are logged, so that a request can be found.
func TestT12_LogsTellNoTokenOfAPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		log := r.logEverything()

		for _, path := range []string{
			"auth/token/lookup/CANARY", "auth/token/renew/CANARY", "auth/token/revoke/CANARY", "nowhere/CANARY", "sys/CANARY",
		} {
			for _, method := range []string{"GET", "POST", "DELETE", "LIST"} {
				if a := r.root(method, path, ""); a.status < 400 && !strings.HasPrefix(path, "auth/token/") {
					t.Errorf("%s %s is served: %d", method, path, a.status)
				}
				r.call(method, path, "", "")
			}
		}
		r.issue("locks/build/1", lessortest.RootToken, `{"ttl":"1h"}`)

		said := log.String()
		if strings.Contains(said, "CANARY") {
			t.Errorf("the path is there: %s", said[strings.Index(said, "CANARY")-200:][:300])
		}
		for _, reported := range []string{"path=auth/…", "path=nowhere/…", "path=locks/build/1"} {
			if !strings.Contains(said, reported) {
				t.Errorf("the log lacks %q: this test shows nothing: %s", reported, said)
			}
		}
	})
}
