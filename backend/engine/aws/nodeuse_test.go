package aws_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

type fields = map[string]any

var ownKey = fields{"access_key": "OWN", "secret_key": "secret"}

func newTenantMount(t *testing.T) *backendtest.TenantMount {
	return backendtest.NewTenantMount(t, aws.New(aws.Options{Dialer: dialtest.New(t)}))
}

func TestT33_ATenantCannotTakeTheNodesCredentials(t *testing.T) {
	m := newTenantMount(t)
	m.TenantMayNot("config/root", fields{})
	m.TenantMayNot("config/root", fields{"region": "eu-central-1"})

	m.TenantMay("config/root", ownKey)
	m.TenantMay("config/root", fields{"sts_endpoint": "https://sts.example.com"})
	m.TenantMay("roles/own", fields{"credential_type": "session_token"})
	m.TenantMayNot("config/root", fields{"access_key": "", "secret_key": ""})
	m.WantUses()
}

func TestT33_ATenantKeepsTheCredentialsThatItWasGiven(t *testing.T) {
	m := newTenantMount(t)
	config := fields{"region": "eu-central-1"}
	role := fields{"credential_type": "assumed_role", "role_arns": roleARN}
	if advice := m.RootWrites("config/root", config); !strings.Contains(advice, "the nodes' AWS credentials") {
		t.Errorf("the root namespace is told %q", advice)
	}
	m.RootWrites("roles/deploy", role)
	m.WantUses("config/root: the nodes' AWS credentials with AWS in eu-central-1")

	m.TenantMay("config/root", config)
	m.TenantMay("config/root", fields{"max_retries": 2})
	m.TenantMay("roles/deploy", role)
	m.TenantMay("roles/deploy", fields{"policy_arns": []any{}, "iam_tags": fields{}, "default_sts_ttl": "20m", "max_sts_ttl": "2h"})

	for _, change := range []fields{
		{"region": "us-west-2"}, {"sts_region": "us-west-2"},
		{"sts_endpoint": "https://example.com"}, {"iam_endpoint": "https://example.com"},
	} {
		m.TenantMayNot("config/root", change)
	}
	m.TenantMayNot("roles/other", role)
	m.TenantMayNot("roles/deploy", fields{"role_arns": roleARN + "-admin"})
	m.TenantMayNot("roles/deploy", fields{"credential_type": "session_token", "role_arns": ""})
	if _, err := m.Spec.Prepare(t.Context(), m.Request(backend.Read, "creds/deploy", nil)); err != nil {
		t.Errorf("the role no longer issues: %v", err)
	}

	m.TenantMay("config/root", ownKey)
	m.TenantMayNot("config/root", fields{"access_key": "", "secret_key": ""})
}

// A tenant could otherwise prepare a role, and wait until the mount gets the nodes' credentials.
func TestT33_ATenantsRoleWaitsForTheRootNamespace(t *testing.T) {
	m := newTenantMount(t)
	issue := func() error {
		_, err := m.Spec.Prepare(t.Context(), m.Request(backend.Read, "creds/early", nil))
		return err
	}
	role := fields{"credential_type": "session_token"}
	m.TenantMay("roles/early", role)

	if advice := m.RootWrites("config/root", fields{}); !strings.Contains(advice, `"early"`) {
		t.Errorf("the root namespace is told %q", advice)
	}
	m.TenantMay("roles/early", role)
	backendtest.WantNeedsRootNamespace(t, issue())

	m.RootWrites("roles/early", role)
	if err := issue(); err != nil {
		t.Errorf("after the root namespace has written the role: %v", err)
	}
}

// Release 0.6.0 did not record who wrote a role.
func TestT33_RolesOfTheLastRelease(t *testing.T) {
	for _, hadKey := range []bool{true, false} {
		m := newTenantMount(t)
		config := map[bool]string{true: `{"access_key":"OWN","secret_key":"secret","max_retries":-1}`, false: `{"max_retries":-1}`}
		for key, value := range map[string]string{"config/root": config[hadKey], "role/old": `{"types":["session_token"]}`} {
			if err := m.Store.Put(t.Context(), key, []byte(value)); err != nil {
				t.Fatal(err)
			}
		}

		m.RootWrites("config/root", fields{"access_key": "", "secret_key": "", "region": "eu-central-1"})
		_, err := m.Spec.Prepare(t.Context(), m.Request(backend.Read, "creds/old", nil))
		if hadKey {
			backendtest.WantNeedsRootNamespace(t, err)
		} else if err != nil {
			t.Errorf("a role that has always used the nodes' credentials: %v", err)
		}
	}
}

func TestT33_ATenantsEndpointDoesNotGetTheNodesCredentialsUnseen(t *testing.T) {
	m := newTenantMount(t)
	m.TenantMay("config/root", ownKey)
	m.TenantMay("config/root", fields{"sts_endpoint": "https://sts.example.com"})

	req := m.Request(backend.Write, "config/root", fields{"access_key": "", "secret_key": ""})
	req.Token = &lease.Token{}
	if _, err := m.Spec.Handle(t.Context(), req); err == nil || !strings.Contains(err.Error(), "sts_endpoint is https://sts.example.com") {
		t.Errorf("got %v, want a refusal that names the endpoint", err)
	}
	m.WantUses()

	m.RootWrites("config/root", fields{"access_key": "", "secret_key": "", "sts_endpoint": ""})
	m.WantUses("config/root: the nodes' AWS credentials with AWS in the nodes' region")
}

func TestARewriteInAnotherOrderIsUnchanged(t *testing.T) {
	const a, b = "arn:aws:iam::aws:policy/A", "arn:aws:iam::aws:policy/B"
	m := newTenantMount(t)
	m.RootWrites("config/root", fields{})
	m.RootWrites("roles/app", fields{"credential_type": "iam_user", "policy_arns": a + "," + b, "iam_groups": "a,b",
		"policy_document": `{"Version": "2012-10-17", "Statement": []}`})

	m.TenantMay("roles/app", fields{"policy_arns": b + "," + a, "iam_groups": "b,a", "policy_document": `{"Statement":[],"Version":"2012-10-17"}`})
	m.TenantMayNot("roles/app", fields{"policy_document": `{"Statement":[{"Effect":"Allow"}],"Version":"2012-10-17"}`})
}

func TestT33_NoPartOfAnEarlierRoleGetsTheNodesCredentials(t *testing.T) {
	m := newTenantMount(t)
	m.TenantMay("config/root", ownKey)
	m.TenantMay("roles/app", fields{"credential_type": "iam_user", "iam_groups": "admins"})
	m.RootWrites("roles/session", fields{"credential_type": "session_token"})
	m.RootWrites("config/root", fields{"access_key": "", "secret_key": ""})

	partial := m.Request(backend.Write, "roles/session", fields{"default_sts_ttl": "15m"})
	partial.Token = &lease.Token{}
	if _, err := m.Spec.Handle(t.Context(), partial); err == nil {
		t.Error("a write of one TTL is accepted for an earlier role")
	}
	_, err := m.Spec.Prepare(t.Context(), m.Request(backend.Read, "creds/session", nil))
	backendtest.WantNeedsRootNamespace(t, err)

	m.RootWrites("roles/app", fields{"credential_type": "iam_user", "policy_arns": "arn:aws:iam::aws:policy/ReadOnlyAccess"})
	if role := fmt.Sprint(m.Must(backend.Read, "roles/app", nil).Data); strings.Contains(role, "admins") {
		t.Errorf("the tenant's group has remained: %s", role)
	}
}

func TestT33_APendingIssuanceDoesNotGetTheNodesCredentials(t *testing.T) {
	clearEnvironment(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "OF-THE-NODE")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	m := newTenantMount(t)
	m.TenantMay("config/root", ownKey)
	m.TenantMay("roles/app", fields{"credential_type": "session_token"})
	req := m.Request(backend.Read, "creds/app", nil)
	plan, err := m.Spec.Prepare(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}

	m.RootWrites("config/root", fields{"access_key": "", "secret_key": "", "sts_endpoint": "http://127.0.0.1:1"})
	m.RootWrites("roles/app", fields{"credential_type": "assumed_role", "role_arns": roleARN})
	_, err = m.Spec.Target.Create(t.Context(), &backend.Intent{Request: req, Role: "app", Internal: plan.Internal})
	backendtest.WantNeedsRootNamespace(t, err)
}
