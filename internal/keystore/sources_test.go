package keystore_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
)

func TestCheckStartUsesOnlyWhatAStartWouldFind(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		m := c.members[0]
		must(t, m.CheckStart(t.Context(), m.settings))
		edited := m.settings
		edited.KeyFile, edited.Sources.Transit = "", c.all.Transit
		wantError(t, m.CheckStart(t.Context(), edited), "seal-key wrap")
		must(t, os.Remove(m.settings.KeyFile))
		wantError(t, m.CheckStart(t.Context(), m.settings), "seal.key")
		m.runChecks()
		synctest.Wait()
		wantError(t, m.RestartFailure(), "seal.key")
		c.mustWrapFor(edited.Sources)
		must(t, m.CheckStart(t.Context(), edited))
		c.transit.Revoked.Store(true)
		wantError(t, m.CheckStart(t.Context(), edited), "permission denied")
		edited.Sources = keysource.Config{KMS: c.all.KMS}
		wantError(t, m.CheckStart(t.Context(), edited), "no source here can open")
		c.wantStored(1, c.inUse)
	})
}

func TestCopiesFollowTheNewestVersionOfTheTransitKey(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.mustWrapFor(keysource.Config{Transit: c.all.Transit})
		m := c.members[0]
		m.runChecks()
		time.Sleep(time.Minute)
		c.transit.Rotations.Add(1)
		time.Sleep(11 * time.Minute)
		c.transit.Retired.Add(1)
		must(t, m.CheckStart(t.Context(), m.settings))
		wantError(t, c.members[1].CheckStart(t.Context(), c.members[1].settings), "too old")
		data := string(m.Wrapped(c.inUse).Copies[0].Data)
		if !strings.HasPrefix(data, "vault:v2:") {
			t.Errorf("backups get %s, want version 2", data)
		}
		if m.rewraps.Load() != 1 {
			t.Errorf("%d rewraps were asked for, want 1", m.rewraps.Load())
		}
	})
}

func TestATokenThatWillEndIsReportedAndBlocksNothing(t *testing.T) {
	const renewed = `{"auth":{"lease_duration":6}}`
	for _, test := range []struct{ name, renewal, lookup, want string }{
		{"periodic", renewed, `{"data":{"ttl":6,"period":6}}`, ""},
		{"may not look itself up", renewed, "", ""},
		{"never ends", "", `{"data":{"ttl":0}}`, ""},
		{"may not be renewed", "", "", "cannot be renewed"},
		{"not periodic", renewed, `{"data":{"ttl":6}}`, "maximum TTL"},
		{"explicit maximum", renewed, `{"data":{"ttl":6,"period":6,"explicit_max_ttl":900}}`, "maximum TTL"},
		{"capped", `{"auth":{"lease_duration":6},"warnings":["TTL value is capped accordingly"]}`, "", "maximum TTL"},
	} {
		run(t, func(t *testing.T, c *cluster) {
			responses := map[string]string{"POST /v1/auth/token/renew-self": test.renewal, "GET /v1/auth/token/lookup-self": test.lookup}
			routes := http.NewServeMux()
			routes.Handle("/", c.transit)
			for route, body := range responses {
				routes.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
					if body == "" {
						w.WriteHeader(http.StatusForbidden)
					} else if body == renewed {
						c.transit.Renewals.Add(1)
					}
					fmt.Fprint(w, body)
				})
			}

			m, sources := c.members[0], keysource.Config{Transit: c.transit.Config(c.dialer.Serve(t, routes))}
			m.runChecks()
			c.mustWrapFor(sources)
			time.Sleep(13 * time.Second)

			if err := m.SourceFailure(); (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%s: got %v, want %q", test.name, err, test.want)
			}
			if got := c.transit.Renewals.Load(); test.renewal == renewed && got < 6 {
				t.Errorf("%s: %d renewals in two periods", test.name, got)
			}

			c.mustWrapFor(sources)
		})
	}
}

func TestTheTokenFileIsReadAgain(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		m, transit := c.members[0], c.all.Transit
		transit.Token, transit.TokenFile = "", filepath.Join(t.TempDir(), "token")
		must(t, os.WriteFile(transit.TokenFile, []byte("\ufeff"+c.all.Transit.Token+"\r\n"), 0o600))
		c.mustWrapFor(keysource.Config{Transit: transit})
		must(t, os.WriteFile(transit.TokenFile, []byte("another"), 0o600))
		m.runChecks()
		time.Sleep(time.Second)
		wantError(t, m.RestartFailure(), "permission denied")
	})
}

func TestASourceIsExchangedByARestart(t *testing.T) {
	for _, change := range []string{"key", "mount", "server", "type"} {
		run(t, func(t *testing.T, c *cluster) {
			old, other := c.all.Transit, sourcetest.NewTransit()
			routes := http.NewServeMux()
			routes.Handle("/", c.transit)
			otherKey := func(w http.ResponseWriter, r *http.Request) {
				r.URL.Path = "/v1/transit/" + r.PathValue("verb") + "/leasehold"
				other.ServeHTTP(w, r)
			}
			routes.HandleFunc("/v1/transit/{verb}/new", otherKey)
			routes.HandleFunc("/v1/moved/{verb}/leasehold", otherKey)
			old.Address = c.dialer.Serve(t, routes)
			c.mustWrapFor(keysource.Config{Transit: old})

			var during, after keysource.Config
			switch change {
			case "key":
				after.Transit = old
				after.Transit.KeyName = "new"
				during = after
			case "mount":
				after.Transit = old
				after.Transit.MountPath = "moved"
				during.Transit, during.Previous.TransitMountPath = after.Transit, "transit"
			case "server":
				after.Transit = other.Config(c.dialer.Serve(t, other))
				during.Transit, during.Previous = after.Transit, keysource.Previous{TransitAddress: old.Address, TransitToken: old.Token}
			case "type":
				during.Transit, during.KMS, after.KMS = old, c.all.KMS, c.all.KMS
			}

			m := c.members[0]
			m.settings.Sources = during
			must(t, m.CheckStart(t.Context(), m.settings))
			must(t, m.start(t.Context()))
			m.runChecks()
			time.Sleep(time.Second)

			c.transit.Revoked.Store(true)
			m.settings.Sources = after
			must(t, m.CheckStart(t.Context(), m.settings))
		})
	}
}
