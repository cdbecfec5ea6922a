package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// raiseToDurationForms raises the cluster's level to the one from which a stored duration may have any form.
func (r *rig) raiseToDurationForms() {
	r.t.Helper()
	if _, err := r.Proposer.Propose(r.t.Context(), &command.SetFeatureLevel{Level: feature.DurationForms}); err != nil {
		r.t.Fatal(err)
	}
}

func TestT30_ANewFormOfDurationInAnAuditDeviceWaitsForItsLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{FeatureLevel: feature.DurationForms - 1})
		r.enableCollector(`"write_timeout":"2"`)
		want(t, "disable", r.root("DELETE", "sys/audit/s", ""), 204)

		const device = `{"type":"socket","options":{"address":"collector:9000","write_timeout":"2.0"}}`
		says(t, "below the level", r.root("PUT", "sys/audit/s", device), 503, "feature level 16")

		r.raiseToDurationForms()
		want(t, "at the level", r.root("PUT", "sys/audit/s", device), 204)
	})
}

// A member that cannot parse an option refuses every login at the mount.
func TestT30_ANewFormOfDurationInALockoutWaitsForItsLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{FeatureLevel: feature.DurationForms - 1, Backends: []backend.Backend{userpass.New()}})
		want(t, "whole days", r.root("POST", "sys/auth/staff", `{"type":"userpass","options":{"lockout_duration":"2d"}}`), 204)

		writes := map[string]string{
			"sys/auth/guests":     `{"type":"userpass","options":{"lockout_counter_reset":"1.5d"}}`,
			"sys/auth/staff/tune": `{"options":{"lockout_duration":"1d12h"}}`,
		}
		for path, body := range writes {
			says(t, path, r.root("POST", path, body), 503, "feature level 16")
		}

		r.raiseToDurationForms()
		for path, body := range writes {
			want(t, path, r.root("POST", path, body), 204)
		}
	})
}

// A member that cannot parse a stored policy denies everything to the tokens that have it.
func TestT30_ANewFormOfDurationInAPolicyWaitsForItsLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{FeatureLevel: feature.DurationForms - 1})
		limit := func(ttl string) string {
			return policyBody(`path "sys/mounts" {` + "\n" + `capabilities = ["read"]` + "\nmax_wrapping_ttl = " + ttl + "\n}")
		}
		for _, ttl := range []string{`86400`, `"86400"`, `"24h"`} {
			want(t, ttl, r.root("PUT", "sys/policies/acl/courier", limit(ttl)), 204)
		}
		for _, ttl := range []string{`"1d"`, `"0.5d12h"`, `86400.0`} {
			says(t, ttl, r.root("PUT", "sys/policies/acl/courier", limit(ttl)), 503, "feature level 16")
		}

		// An older member would compare such a value as text, and so let a denied duration pass.
		for _, kind := range []string{"allowed_parameters", "denied_parameters"} {
			restrict := func(ttl string) string {
				return policyBody(`path "auth/token/create" {` + "\ncapabilities = [\"update\"]\n" + kind + ` = {"ttl" = ["` + ttl + `"]}` + "\n}")
			}
			for _, ttl := range []string{"36h", "2d", "1d12h", "default"} {
				want(t, kind+" "+ttl, r.root("PUT", "sys/policies/acl/issuer", restrict(ttl)), 204)
			}
			for _, ttl := range []string{"1.5d", "12h1d"} {
				says(t, kind+" "+ttl, r.root("PUT", "sys/policies/acl/issuer", restrict(ttl)), 503, "feature level 16")
			}
		}

		r.raiseToDurationForms()
		want(t, "a day", r.root("PUT", "sys/policies/acl/courier", limit(`"1d"`)), 204)

		token := r.NewToken(r.Root(), tokens.Request{Policies: []string{"courier"}, TTL: time.Hour}).Bearer
		for ttl, status := range map[string]int{"24h": 200, "24h1s": 403} {
			want(t, "wrapping for "+ttl, r.call("GET", "sys/mounts", token, "", header("X-Vault-Wrap-TTL", ttl)), status)
		}
	})
}
