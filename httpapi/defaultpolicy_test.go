package httpapi_test

import (
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// defaultHolder returns a token of a namespace with a policy of these rules, and with the default policy.
func (r *rig) defaultHolder(ns, rules string) string {
	r.t.Helper()
	want(r.t, "the policy", r.root("PUT", ns+"sys/policies/acl/own", policyBody(rules)), 204)
	var id string
	r.State.Read(func(v *fsm.View) { id = v.NamespaceByPath(ns).ID })
	return r.NewToken(r.Root(), tokens.Request{Namespace: id, Policies: []string{"own"}, TTL: 2 * time.Hour}).Bearer
}

const issueOnly = `path "jobs/*" { capabilities = ["update"] }`

func TestANewDefaultPolicyRevokesOnlyOwnLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
		for _, ns := range []string{"", "team/"} {
			want(t, "the mount", r.root("POST", ns+"sys/mounts/jobs", `{"type":"lease"}`), 204)
			token := r.defaultHolder(ns, issueOnly)
			revoke := func(id string) reply { return r.call("PUT", ns+"sys/leases/revoke", token, `{"lease_id":"`+id+`"}`) }

			want(t, "another's lease", revoke(r.issue(ns+"jobs/a", "root", `{"ttl":"1h"}`)), 400, "lease not found")
			if got := revoke(r.issue(ns+"jobs/a", token, `{"ttl":"1h"}`)); got.status/100 != 2 {
				t.Errorf("its own lease in %q: got %d %s", ns, got.status, got.text)
			}
		}
	})
}

func TestTheDefaultPolicyDoesNotNarrowAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the mount", r.root("POST", "sys/mounts/jobs", `{"type":"lease"}`), 204)
		for _, path := range []string{"*", "sys/*", "sys/leases/*", "sys/leases/revoke*"} {
			operator := r.defaultHolder("", `path "`+path+`" { capabilities = ["update"] }`)
			for _, base := range []string{"sys/leases/revoke", "sys/revoke"} {
				inBody, inPath := r.issue("jobs/a", "root", `{"ttl":"1h"}`), r.issue("jobs/a", "root", `{"ttl":"1h"}`)
				for form, got := range map[string]reply{
					"body": r.call("PUT", base, operator, `{"lease_id":"`+inBody+`"}`), "path": r.call("PUT", base+"/"+inPath, operator, ""),
				} {
					if got.status/100 != 2 {
						t.Errorf("path %q, %s with the ID in the %s: got %d %s, want success", path, base, form, got.status, got.text)
					} else if got.header.Get("X-Leasehold-Revoked") != "1" {
						t.Errorf("path %q, %s with the ID in the %s: revoked %q, want 1", path, base, form, got.header.Get("X-Leasehold-Revoked"))
					}
				}
			}
		}
	})
}

// Otherwise a new cluster could not be recovered, and its backups would displace those of the lost one.
func TestANewClusterWithItsDefaultPolicyIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		isEmpty := func() (empty bool) {
			r.State.Read(func(v *fsm.View) { empty = v.Empty() })
			return empty
		}
		if !isEmpty() {
			t.Error("a new cluster is not empty")
		}
		want(t, "a change", r.root("PUT", "sys/policies/acl/default", policyBody(policy.Default)), 204)
		if isEmpty() {
			t.Error("a cluster with its operator's default policy is empty")
		}
	})
}

// A cluster of an earlier release has stored no default policy.
func TestAnExistingDefaultPolicyIsNotWidened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		if _, err := r.Proposer.Propose(t.Context(), &command.DeletePolicy{Name: policy.DefaultName}); err != nil {
			t.Fatal(err)
		}
		if err := r.Core.EnsureInit(t.Context(), "root", ""); err != nil {
			t.Fatal(err)
		}

		want(t, "the mount", r.root("POST", "sys/mounts/jobs", `{"type":"lease"}`), 204)
		token := r.defaultHolder("", issueOnly)
		id := r.issue("jobs/a", token, `{"ttl":"1h"}`)
		want(t, "its own lease", r.call("PUT", "sys/leases/revoke", token, `{"lease_id":"`+id+`"}`), 403)

		// Writing a namespace again creates nothing.
		want(t, "the namespace", r.root("POST", "sys/namespaces/team", ""), 200)
		want(t, "its policy", r.root("PUT", "team/sys/policies/acl/default", policyBody(policy.Default)), 204)
		want(t, "the namespace again", r.root("POST", "sys/namespaces/team", ""), 200)
		if got := r.root("GET", "team/sys/policies/acl/default", "").data()["policy"]; got != policy.Default {
			t.Errorf("the namespace's default policy has become %s", got)
		}
	})
}

func TestTheClientsSecondTryHidesNoRefusal(t *testing.T) {
	r := newRig(t)
	api, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := r.open(r.server, api, nil)
	want(t, "the mount", r.root("POST", "sys/mounts/jobs", `{"type":"lease"}`), 204)
	id := r.issue("jobs/a", "root", `{"ttl":"1h"}`)

	for what, rules := range map[string]string{
		"a deny for the prefix":     `path "sys/leases/*" { capabilities = ["update"] } path "sys/leases/revoke/jobs/*" { capabilities = ["deny"] }`,
		"a rule for another prefix": `path "sys/leases/revoke/other/*" { capabilities = ["update"] }`,
	} {
		if err := c.WithToken(r.defaultHolder("", rules)).RevokeLease(t.Context(), id, client.Waiting); client.CodeOf(err) != client.Denied {
			t.Errorf("%s: got %v, want a denial", what, err)
		}
	}

	denied := c.WithToken(r.defaultHolder("", `path "sys/leases/revoke" { capabilities = ["deny"] }`))
	if err := denied.RevokeLease(t.Context(), id, client.Waiting); err == nil || !strings.Contains(err.Error(), "denies") {
		t.Errorf("a deny for the body: got %v, want that rule", err)
	}

	holder := r.defaultHolder("", issueOnly)
	if err := c.WithToken(holder).RevokeLease(t.Context(), r.issue("jobs/b", holder, `{"ttl":"1h"}`), client.Waiting); err != nil {
		t.Errorf("its own lease: %v", err)
	}
}
