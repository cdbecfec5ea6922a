package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// STS credentials last an hour by default. The default TTL of the mount and config/lease apply only to IAM users.
func TestAnSTSRoleGetsNoWarningAboutTheTTLsOfUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{aws.New(aws.Options{Dialer: dialtest.InMemory()})}})
		r.Enable("aws/", "aws", lease.MountConfig{})

		for _, c := range []struct{ path, body, want string }{
			{"aws/roles/user", `{"credential_type":"iam_user"}`, "last 32 days"},
			{"aws/roles/assumed", `{"credential_type":"assumed_role","role_arns":"arn:aws:iam::123456789012:role/a"}`, ""},
			{"aws/roles/assumed", `{"external_id":"ours"}`, ""},
			{"aws/roles/federated", `{"credential_type":"federation_token"}`, ""},
			{"aws/roles/session", `{"credential_type":"session_token"}`, ""},

			{"aws/config/lease", `{"lease":"1h","lease_max":"1000h"}`, ""},
			{"aws/roles/user", `{"credential_type":"iam_user"}`, "the mount's limit"},
			{"aws/roles/session", `{"credential_type":"session_token"}`, ""},
			{"aws/roles/session", `{"max_sts_ttl":"1000h"}`, "the mount's limit"},
		} {
			got := r.root("POST", c.path, c.body)
			warning := got.header.Get(client.WarningHeader)
			switch {
			case got.status != 204:
				t.Errorf("%s %s: got %d %s, want 204", c.path, c.body, got.status, got.text)
			case !strings.Contains(warning, c.want):
				t.Errorf("%s %s: got the warning %q, want %q in it", c.path, c.body, warning, c.want)
			case c.want == "" && warning != "":
				t.Errorf("%s %s: got the warning %q, want none", c.path, c.body, warning)
			}
		}
	})
}
