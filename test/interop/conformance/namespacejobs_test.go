//go:build integration

package conformance

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/openbao/openbao/api/v2"
)

// hooksIn mounts a webhook engine at hooks/ in a namespace, with the role "ci".
func hooksIn(t *testing.T, s *service, ns string, config map[string]any) {
	t.Helper()
	call(t, "POST", ns+"/sys/mounts/hooks", map[string]any{"type": "webhook", "config": config}).want(204)
	address, err := url.Parse(s.server.URL)
	if err != nil {
		t.Fatal(err)
	}
	call(t, "POST", ns+"/hooks/config", map[string]any{"allowed_hosts": []string{address.Host}}).want(204)
	role(t, s, ns+"/hooks", "ci", nil)
}

// TestChildrensIrrevocableLeases: on request, an operator can also count and list the irrevocable leases of the child namespaces,
// but never those of parents or siblings.
func TestChildrensIrrevocableLeases(t *testing.T) {
	s := newService(t, refusing(403, "no such right"))
	name, beside := unique("team"), unique("team")
	for _, made := range [][2]string{{"", name}, {name + "/", "sub"}, {"", beside}} {
		call(t, "POST", made[0]+"sys/namespaces/"+made[1], nil).want(200)
		t.Cleanup(func() { removeNamespace(t, strings.TrimSuffix(made[0], "/"), made[1]) })
	}
	t.Cleanup(func() { s.set(healthy) }) // so that the namespaces can be deleted
	count := func(node int, ns, query string) *reply {
		return send(t, request{node: node, method: "GET", path: "/v1/sys/leases/count?type=irrevocable" + query,
			header: map[string]string{"X-Vault-Namespace": ns}}).want(200)
	}
	above := count(1, "", "").number("data.lease_count") // left by other tests
	all := count(1, "", "&include_child_namespaces=true").number("data.lease_count")

	sub := name + "/sub"
	hooksIn(t, s, sub, oneAttempt)
	id := call(t, "GET", sub+"/hooks/creds/ci", nil).want(200).text("lease_id")
	call(t, "PUT", sub+"/sys/leases/revoke", map[string]any{"lease_id": id}).want(202)
	eventually(t, "the lease is irrevocable", func() bool { return count(0, sub, "").number("data.lease_count") == 1 })
	const below = "&include_child_namespaces=true"
	for node := 1; node <= 3; node++ {
		for _, c := range []struct {
			ns, query string
			want      int64
		}{
			{sub, "", 1}, {sub, below, 1}, {name, "", 0}, {name, below, 1}, {name, "&include_child_namespaces=false", 0},
			{beside, below, 0}, {"", "", above}, {"", below, all + 1},
		} {
			count(node, c.ns, c.query).wantGet("data.lease_count", c.want)
		}

		list := send(t, request{node: node, method: "GET", path: "/v1/" + name + "/sys/leases?type=irrevocable" + below}).want(200)
		if !strings.Contains(list.body, `"lease_id":"`+id+`"`) {
			t.Errorf("%s: got %s, want the lease %s", list.asked, list.body, id)
		}
		if n := list.number("data.lease_count"); n != 1 {
			t.Errorf("%s: lease_count = %d, want 1", list.asked, n)
		}
		send(t, request{node: node, method: "GET", path: "/v1/" + name + "/sys/leases?type=irrevocable"}).want(200).wantGet("data.leases",
			"[]")
	}
}

// TestDeletingANamespace: when the call returns, everything in the namespace has stopped working. The revocation job can be
// read in the parent namespace, through any node. When it has finished, the name is free again.
func TestDeletingANamespace(t *testing.T) {
	release := make(chan struct{})
	s := newService(t, func(c hook) (int, string) {
		if c.Action == "revoke" {
			<-release
		}
		return healthy(c)
	})

	name := unique("retired")
	call(t, "POST", "sys/namespaces/"+name, nil).want(200)
	hooksIn(t, s, name, nil)
	call(t, "POST", name+"/sys/mounts/locks", map[string]any{"type": "lease"}).want(204)
	call(t, "POST", name+"/sys/mounts/values", map[string]any{"type": "kv"}).want(204)
	call(t, "PUT", name+"/values/a", map[string]any{"a": 1}).want(204)
	token := call(t, "POST", name+"/auth/token/create", map[string]any{"policies": []string{"root"}, "ttl": "1h"}).want(200).
		text("auth.client_token")
	lease := call(t, "POST", name+"/locks/a", nil).want(200).text("lease_id")
	for range 5 {
		call(t, "GET", name+"/hooks/creds/ci", nil).want(200)
	}
	for range 30 {
		send(t, request{method: "POST", path: "/v1/" + name + "/locks/a", token: token}).want(200)
	}

	deleted := call(t, "DELETE", "sys/namespaces/"+name, nil).want(202)
	path := "/v1/sys/leases/jobs/" + deleted.header.Get("X-Leasehold-Job")
	onEachNode(t, func(t *testing.T, node int) {
		r := send(t, request{node: node, method: "GET", path: path}).want(200)
		r.wantGet("data.cause", "namespace-deleted").wantGet("data.finished", nil)
		if state := r.text("data.state"); state != "sweeping" && state != "revoking" {
			t.Errorf("%s: the state is %s while the service holds its answers back", r.asked, state)
		}

		// The job belongs to the parent namespace.
		send(t, request{node: node, method: "GET", path: "/v1/" + name + path[len("/v1"):]}).want(404)
		send(t, request{node: node, method: "GET", path: "/v1/" + name + "/auth/token/lookup-self", token: token}).wantError(403,
			badToken)
		send(t, request{node: node, method: "PUT", path: "/v1/" + name + "/sys/leases/renew", body: map[string]any{"lease_id": lease}}).
			want(400)
		if r := send(t, request{node: node, method: "POST", path: "/v1/" + name + "/locks/a"}); r.status < 400 || r.status >= 500 {
			t.Errorf("%s: got %d %s, want it refused: the namespace is being deleted", r.asked, r.status, r.body)
		}
		send(t, request{node: node, method: "GET", path: "/v1/sys/namespaces/" + name}).want(200).wantGet("data.tainted", true)
	})

	close(release)
	eventually(t, "the job is finished", func() bool {
		return send(t, request{method: "GET", path: path}).want(200).text("data.state") == "finished"
	})
	onEachNode(t, func(t *testing.T, node int) {
		r := send(t, request{node: node, method: "GET", path: path}).want(200).wantGet("data.left", 0).wantGet("data.failed", 0)
		// At least 36 leases and that of the token.
		total := r.number("data.total")
		if total < 37 {
			t.Errorf("%s: total = %d, want 37 or more", r.asked, total)
		}
		if done := r.number("data.done"); done != total {
			t.Errorf("%s: done = %d, want all %d", r.asked, done, total)
		}
	})
	if n := len(s.of("revoke", "hooks/")); n != 5 {
		t.Errorf("the service was called for %d leases, want 5", n)
	}

	eventually(t, "the namespace is gone", func() bool { return call(t, "GET", "sys/namespaces/"+name, nil).status == 404 })
	call(t, "GET", name+"/values/a", nil).want(404)
	call(t, "POST", "sys/mounts/"+name, map[string]any{"type": "lease"}).want(204) // the name is free
	call(t, "DELETE", "sys/mounts/"+name, nil).want(204)
}

// TestOpenBaoNamespaces uses the methods for namespaces that only OpenBao's client has.
func TestOpenBaoNamespaces(t *testing.T) {
	name := unique("bao")
	at := func(node int) *api.Sys { return openBao(t, node).(*baoClient).c.Sys() }
	made, err := at(1).CreateNamespace(name, &api.CreateNamespaceInput{CustomMetadata: map[string]string{"team": "core"}})
	switch {
	case err != nil:
		t.Fatalf("create: %v", err)
	case made.Path != name+"/":
		t.Fatalf("made %+v, want the path %s/", made, name)
	case made.ID == "":
		t.Fatalf("made %+v, want an ID", made)
	case made.Tainted:
		t.Fatalf("made %+v, want it not tainted", made)
	}

	read, err := at(2).ReadNamespace(name)
	switch {
	case err != nil:
		t.Errorf("read: %v", err)
	case read.ID != made.ID:
		t.Errorf("read the ID %s, want %s", read.ID, made.ID)
	case fmt.Sprint(read.CustomMetadata) != "map[team:core]":
		t.Errorf("read the metadata %v, want map[team:core]", read.CustomMetadata)
	}

	switch list, err := at(3).ListNamespaces(); {
	case err != nil:
		t.Errorf("list: %v", err)
	case list[name+"/"] == nil:
		t.Errorf("listed %v, want %s/ in it", list, name)
	case list[name+"/"].ID != made.ID:
		t.Errorf("listed with the ID %s, want %s", list[name+"/"].ID, made.ID)
	}

	deleted, err := at(2).DeleteNamespace(name)
	if err != nil || deleted.Status != "in-progress" {
		t.Fatalf("deleted: %+v, %v; want that it is in progress", deleted, err)
	}
	eventually(t, "the namespace is gone", func() bool {
		read, err := at(1).ReadNamespace(name)
		return err == nil && read == nil
	})

	if _, err := at(3).DeleteNamespace(name); err != nil {
		t.Errorf("deleting what is not there: %v", err)
	}
}
