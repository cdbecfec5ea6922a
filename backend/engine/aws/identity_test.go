package aws_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// endpointMount is a tenant's mount with its own key and its own endpoint, at nodes that have credentials.
type endpointMount struct {
	*backendtest.TenantMount
	url        string
	nodesCalls atomic.Int32 // that were signed with the nodes' credentials
}

// refuseKey is the result with which the endpoint says that it does not know the key.
const refuseKey = "refuse"

// newEndpointMount takes a function that returns the XML of an action's result.
func newEndpointMount(t *testing.T, respond func(m *endpointMount, action string) string) *endpointMount {
	m := &endpointMount{TenantMount: newTenantMount(t)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), "OF-THE-NODE") {
			m.nodesCalls.Add(1)
		}

		action := r.FormValue("Action")
		result := respond(m, action)
		if result == refuseKey {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<ErrorResponse><Error><Code>InvalidClientTokenId</Code></Error></ErrorResponse>")
			return
		}
		if action == "GetUser" {
			result = "<User><UserName>team</UserName></User>"
		}
		fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, result)
	}))
	t.Cleanup(server.Close)
	m.url = server.URL

	clearEnvironment(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "OF-THE-NODE")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_ENDPOINT_URL", m.url)

	m.TenantMay("config/root", fields{"access_key": "OWN", "secret_key": "secret", "iam_endpoint": m.url, "sts_endpoint": m.url})
	m.TenantMay("roles/app", fields{"credential_type": "session_token"})
	return m
}

func respondEmpty(*endpointMount, string) string { return "" }

// grantNodes takes the mount's key away, as the root namespace may.
func (m *endpointMount) grantNodes() {
	m.RootWrites("config/root", fields{"access_key": "", "secret_key": "", "iam_endpoint": m.url, "sts_endpoint": m.url})
}

func (m *endpointMount) rotate() error {
	_, err := m.Handle(backend.Write, "config/rotate-root", nil)
	return err
}

func (m *endpointMount) issue() error {
	req := m.Request(backend.Read, "creds/app", nil)
	plan, err := m.Spec.Prepare(m.Context(), req)
	if err != nil {
		return err
	}
	_, err = m.Spec.Target.Create(m.Context(), &backend.Intent{Request: req, Role: "app", TTL: time.Hour, Internal: plan.Internal})
	return err
}

func (m *endpointMount) wantNoNodesCalls() {
	m.Helper()
	if n := m.nodesCalls.Load(); n > 0 {
		m.Errorf("%d calls were signed with the nodes' credentials", n)
	}
}

func TestT33_ARotationNeedsTheIDOfTheNewKey(t *testing.T) {
	m := newEndpointMount(t, func(_ *endpointMount, action string) string {
		return map[string]string{
			"CreateAccessKey": "<AccessKey><SecretAccessKey>new</SecretAccessKey></AccessKey>",
			"ListAccessKeys":  "<AccessKeyMetadata><member><Status>Active</Status></member></AccessKeyMetadata>",
		}[action]
	})

	// The second rotation looks for what the first one has left, and finds a key without an ID.
	for range 2 {
		if err := m.rotate(); err == nil || !strings.Contains(err.Error(), "returned no key") {
			t.Errorf("got %v, want that no key was returned", err)
		}
		m.Now = m.Now.Add(time.Hour)
	}

	if key := m.Must(backend.Read, "config/root", nil).Data["access_key"]; key != "OWN" {
		t.Errorf("got the key %q, want the one from before", key)
	}
	m.wantNoNodesCalls()
}

func TestT33_ASecretWithoutAnIDIsNoGrant(t *testing.T) {
	m := newEndpointMount(t, respondEmpty)
	if defects := m.Spec.FindDefects(m.Store); len(defects) > 0 {
		t.Errorf("a whole key has the defects %v", defects)
	}

	stored := fmt.Sprintf(`{"secret_key":"new","iam_endpoint":%[1]q,"sts_endpoint":%[1]q,"max_retries":-1}`, m.url)
	if err := m.Store.Put(t.Context(), "config/root", []byte(stored)); err != nil {
		t.Fatal(err)
	}
	for work, err := range map[string]error{
		"issuance": m.issue(),
		"rotation": m.rotate(),
		"probe":    m.Spec.Probe(t.Context(), m.Mount.ID, m.Store, ""),
	} {
		if err == nil || !strings.Contains(err.Error(), "only one of access_key and secret_key") {
			t.Errorf("%s: got %v, want a refusal", work, err)
		}
	}
	m.wantNoNodesCalls()
	if len(m.Spec.FindDefects(m.Store)) == 0 {
		t.Error("the mount has no defect")
	}

	// Nor can the tenant turn it into a grant.
	m.TenantMayNot("config/root", fields{"access_key": "", "secret_key": ""})
	m.grantNodes()
	backendtest.WantNeedsRootNamespace(t, m.issue())
	if defects := m.Spec.FindDefects(m.Store); len(defects) > 0 {
		t.Errorf("a mount without a key has the defects %v", defects)
	}
}

// The endpoint refuses the mount's key just after the mount has got the nodes' credentials, so the call reads the config again.
func TestT33_ARetryDoesNotGetTheNodesCredentials(t *testing.T) {
	for name, work := range map[string]func(*endpointMount) error{"issuance": (*endpointMount).issue, "rotation": (*endpointMount).rotate} {
		t.Run(name, func(t *testing.T) {
			m := newEndpointMount(t, func(m *endpointMount, _ string) string {
				m.grantNodes()
				return refuseKey
			})
			if err := work(m); err == nil {
				t.Error("it has succeeded")
			}
			m.wantNoNodesCalls()
		})
	}
}

func TestT33_OnlyALeaseOfAnApprovedRoleGetsANewSecretFromTheNodes(t *testing.T) {
	m := newEndpointMount(t, respondEmpty)
	m.Now = lease.At(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	m.grantNodes()
	leaseFrom := func(year int) []byte {
		return fmt.Appendf(nil, `{"type":"iam_user","planned":"%d-01-01T00:00:00Z"}`, year)
	}
	repeat := func(internal []byte) error {
		_, err := m.Spec.Target.Create(t.Context(), &backend.Intent{
			Request: m.Request(backend.Read, "creds/app", nil), Role: "app", ExternalName: "user", Internal: internal, Living: true,
		})
		return err
	}

	backendtest.WantNeedsRootNamespace(t, repeat(leaseFrom(2029)))
	m.wantNoNodesCalls()

	if err := repeat(leaseFrom(2031)); m.nodesCalls.Swap(0) == 0 {
		t.Errorf("a later lease has made no call: %v", err)
	}

	// The earlier lease can still be revoked.
	err := m.Spec.Target.Destroy(t.Context(), &backend.Destruction{
		ExternalName: "user", Mount: m.Mount, Store: m.Store, Internal: leaseFrom(2029),
	})
	if err != nil {
		t.Errorf("the destruction has returned %v", err)
	}
	if m.nodesCalls.Load() == 0 {
		t.Error("the destruction has made no call with the node's credentials")
	}
}
