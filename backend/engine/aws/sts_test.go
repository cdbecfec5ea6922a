package aws_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestAssumedRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.AddRole(awstest.Role{ARN: roleARN, ExternalID: "partner", MaxSession: 2 * time.Hour})
		m.write("roles/deploy", map[string]any{
			"external_id": "partner", "session_tags": map[string]any{"team": "ops"}, "policy_arns": readOnly, "policy_document": document,
			"iam_groups": "staff", "default_sts_ttl": "90m", "max_sts_ttl": "2h",
		})

		l, data := m.issue("sts/deploy", nil)
		p := l.plan
		if p.Renewable {
			t.Error("the plan is renewable")
		}
		if p.DefaultTTL != 90*time.Minute {
			t.Errorf("the plan's default TTL = %v, want 90m", p.DefaultTTL)
		}
		if p.MaxTTL != 2*time.Hour {
			t.Errorf("the plan's maximum TTL = %v, want 2h", p.MaxTTL)
		}
		if p.Path != "sts/deploy" {
			t.Errorf("the plan's path = %q, want sts/deploy", p.Path)
		}

		s := m.server.Sessions()
		if len(s) != 1 {
			t.Fatalf("sessions: %+v", s)
		}

		want := map[string]any{
			"access_key": s[0].Key.ID, "secret_key": s[0].Key.Secret, "security_token": s[0].Token, "session_token": s[0].Token,
			"arn": "arn:aws:sts::123456789012:assumed-role/deploy/" + l.name,
		}
		if !reflect.DeepEqual(data, want) {
			t.Errorf("got %v, want %v", data, want)
		}
		if m.callerARN(data) != want["arn"] {
			t.Errorf("the credentials are those of %q, want %v", m.callerARN(data), want["arn"])
		}

		end := time.Until(s[0].Ends)
		if end < 89*time.Minute || end > 90*time.Minute {
			t.Errorf("the session ends in %v, want 90 minutes", end)
		}
		if !reflect.DeepEqual(s[0].Tags, map[string]string{"team": "ops"}) {
			t.Errorf("the session's tags = %v, want team=ops", s[0].Tags)
		}

		// The policies of the group are included, since STS credentials cannot be members of a group.
		var merged struct{ Statement []map[string]any }
		if err := json.Unmarshal([]byte(s[0].Policy), &merged); err != nil || len(merged.Statement) != 2 {
			t.Errorf("the session's policy = %s (%v), want two statements", s[0].Policy, err)
		}
		if !slices.Equal(s[0].PolicyARNs, []string{billing, readOnly}) {
			t.Errorf("policies %v", s[0].PolicyARNs)
		}

		m.endSTS(l, data)
	})
}

// endSTS revokes a lease of STS credentials, which does nothing at AWS.
func (m *mount) endSTS(l *testLease, data map[string]any) {
	m.Helper()
	if strings.Contains(string(l.internal), data["secret_key"].(string)) {
		m.Errorf("the lease keeps the secret key: %s", l.internal)
	}
	if strings.Contains(string(l.internal), data["security_token"].(string)) {
		m.Errorf("the lease keeps the security token: %s", l.internal)
	}

	callerARN := m.callerARN(data)
	m.server.Forget()
	for range 2 {
		if err := m.destroy(m.Context(), m.engine, l); err != nil {
			m.Errorf("destroy: %v", err)
		}
	}

	calls := m.server.Calls()
	if len(calls) != 0 {
		m.Errorf("revoking made the calls %v, want none", calls)
	}
	if m.callerARN(data) != callerARN {
		m.Errorf("after revoking, the credentials are those of %q, want %q", m.callerARN(data), callerARN)
	}
}

func TestAssumedRoleByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.AddRole(awstest.Role{ARN: roleARN + "2"})
		m.write("roles/deploy", map[string]any{"role_arns": []any{roleARN, roleARN + "2"}})
		_, data := m.issue("creds/deploy", map[string]any{"role_arn": roleARN + "2", "role_session_name": "nightly", "ttl": "20m"})
		if data["arn"] != "arn:aws:sts::123456789012:assumed-role/deploy2/nightly" {
			t.Errorf("got %v", data["arn"])
		}
		if end := time.Until(m.server.Sessions()[0].Ends); end > 20*time.Minute || end < 19*time.Minute {
			t.Errorf("the session ends in %v, want 20 minutes", end)
		}

		// AWS's own limits are reported with its message.
		_, err := m.create(t.Context(), m.engine, m.prepare("creds/deploy", map[string]any{"role_arn": roleARN, "ttl": "5h"}))
		if code(err) != lease.Invalid {
			t.Errorf("longer than the role allows: code of %v = %v, want Invalid", err, code(err))
		}
		if !strings.HasPrefix(message(err),
			"AWS responded with ValidationError to sts:AssumeRole: the ttl is longer than the role's maximum session") {
			t.Errorf("longer than the role allows: got %v, want the ValidationError about the maximum session", err)
		}
	})
}

// TestRoleChaining checks the error for a node that itself uses an assumed role: AWS then limits the credentials of other roles
// to one hour.
func TestRoleChaining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.AddRole(awstest.Role{ARN: roleARN, MaxSession: 12 * time.Hour})
		_, own := m.issue("sts/deploy", map[string]any{"ttl": "1h"})
		clearEnvironment(t)
		for name, value := range map[string]any{
			"AWS_ACCESS_KEY_ID": own["access_key"], "AWS_SECRET_ACCESS_KEY": own["secret_key"], "AWS_SESSION_TOKEN": own["session_token"],
		} {
			t.Setenv(name, value.(string))
		}

		m.write("config/root", map[string]any{"access_key": "", "secret_key": ""})
		m.issue("sts/deploy", map[string]any{"ttl": "1h"})

		_, err := m.create(t.Context(), m.engine, m.prepare("sts/deploy", map[string]any{"ttl": "2h"}))
		if code(err) != lease.Invalid {
			t.Errorf("two hours: code of %v = %v, want Invalid", err, code(err))
		}
		if !strings.Contains(message(err), "a role's own") {
			t.Errorf("two hours: got %v, want that the credentials are a role's own", err)
		}
		if !strings.Contains(message(err), "ask for a ttl of 1h") {
			t.Errorf("two hours: got %v, want the advice to ask for a ttl of 1h", err)
		}
	})
}

func TestFederationToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("roles/fed", map[string]any{"credential_type": "federation_token", "policy_document": document})

		l, data := m.issue("creds/fed", nil)
		s := m.server.Sessions()[0]
		if len(l.name) > 32 {
			t.Errorf("name = %q, want 32 bytes at most", l.name)
		}
		if s.ARN != "arn:aws:sts::123456789012:federated-user/"+l.name {
			t.Errorf("the session's ARN = %q, want that of the federated user %s", s.ARN, l.name)
		}
		if s.Policy != document {
			t.Errorf("the session's policy = %s, want %s", s.Policy, document)
		}
		if data["arn"] != nil {
			t.Errorf("arn in the response = %v, want none", data["arn"])
		}
		if l.plan.DefaultTTL != time.Hour {
			t.Errorf("the plan's default TTL = %v, want 1h", l.plan.DefaultTTL)
		}
		if l.plan.Renewable {
			t.Error("the plan is renewable")
		}
		m.endSTS(l, data)

		m.write("roles/fed", map[string]any{"iam_groups": "none"})
		if _, err := m.create(t.Context(), m.engine, m.prepare("creds/fed", nil)); code(err) != lease.Invalid {
			t.Errorf("a group that is missing: %v", err)
		}
	})
}

func TestSessionToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("roles/s", map[string]any{"credential_type": "session_token", "max_sts_ttl": "30m"})
		l, data := m.issue("creds/s", nil)
		if l.plan.DefaultTTL != 30*time.Minute {
			t.Errorf("the plan's default TTL = %v, want 30m", l.plan.DefaultTTL)
		}
		if m.server.Sessions()[0].ARN != "arn:aws:iam::123456789012:user/leasehold" {
			t.Errorf("sessions = %+v, want one of the user leasehold", m.server.Sessions())
		}
		m.endSTS(l, data)

		m.write("roles/s", map[string]any{"mfa_serial_number": "arn:aws:iam::123456789012:mfa/leasehold"})
		l, _ = m.issue("creds/s", map[string]any{"mfa_code": awstest.MFACode})
		if strings.Contains(string(l.plan.Internal)+string(l.internal), awstest.MFACode) {
			t.Errorf("the code is kept: %s", l.plan.Internal)
		}
		_, err := m.create(t.Context(), m.engine, m.prepare("creds/s", map[string]any{"mfa_code": "000000"}))
		if code(err) != lease.Upstream {
			t.Errorf("a wrong code: %v", err)
		}
	})
}

// Whichever STS call fails, the lease ends without a call to AWS.
func TestSTSFaults(t *testing.T) {
	for name, kind := range stepFaults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				l := m.prepare("sts/deploy", nil)
				m.server.Plant(awstest.Fault{Kind: kind})

				ctx, cancel := untilHang(m)
				defer cancel()
				if _, err := m.create(ctx, m.engine, l); code(err) != lease.Upstream {
					t.Errorf("create: %v", err)
				}

				if err := m.destroy(t.Context(), m.engine, l); err != nil {
					t.Errorf("destroy: %v", err)
				}

				items := m.inventory
				if kind == awstest.FailBefore {
					m.server.Heal()
					if len(items()) != 0 {
						t.Error("the inventory lists something")
					}
				}
			})
		})
	}
}

// A lease of an unknown type, written by a node of another version, is an error.
func TestUnknownCredentialTypes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		l := m.prepare("creds/deploy", nil)
		_, err := m.engine.Create(t.Context(), &backend.Intent{
			ExternalName: l.name, TTL: time.Hour, Internal: []byte(`{"type":"new"}`), Request: l.req,
		})
		if code(err) != lease.Internal {
			t.Errorf("create: %v", err)
		}
	})
}

func TestGroupsWithoutPolicyGiveNoSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.server.AddGroup("empty", nil)
		m.write("roles/bare", map[string]any{"credential_type": "assumed_role", "role_arns": roleARN, "iam_groups": "empty"})
		_, err := m.create(t.Context(), m.engine, m.prepare("sts/bare", nil))
		switch {
		case code(err) != lease.Invalid:
			t.Errorf("code of %v = %v, want Invalid", err, code(err))
		case !strings.Contains(err.Error(), "iam_groups"):
			t.Errorf("got %v, want a refusal that names iam_groups", err)
		case len(m.server.Sessions()) != 0:
			t.Errorf("sessions = %+v, want none", m.server.Sessions())
		}
	})
}

// IAM keeps a group's policy as it was written, and STS counts white space towards the size of a session's policy.
func TestASinglePolicyLosesItsWhiteSpace(t *testing.T) {
	got, err := aws.Merge([]string{strings.ReplaceAll(document, ",", ",\n    ")})
	if err != nil || got != document {
		t.Errorf("got %q, %v; want %q", got, err, document)
	}
}

// AWS's console calls the first statement of every policy VisualEditor0, and AWS refuses a policy that repeats a Sid.
func TestMergedPoliciesRepeatNoSid(t *testing.T) {
	got, err := aws.Merge([]string{
		`{"Statement": [{"Sid": "VisualEditor0", "Action": "s3:Get*", "Effect": "Allow", "Resource": "*"}]}`,
		`{"Statement": {"Sid": "VisualEditor0", "Condition": {"StringEquals": {"Sid": "a&b"}}, "Effect": "Deny"}}`,
	})

	want := `{"Version":"2012-10-17","Statement":[{"Action":"s3:Get*","Effect":"Allow","Resource":"*"},` +
		`{"Condition":{"StringEquals":{"Sid":"a&b"}},"Effect":"Deny"}]}`
	if err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
