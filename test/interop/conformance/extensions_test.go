//go:build integration

package conformance

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// These tests call the paths that Vault does not have, so that their responses are compared with the OpenAPI document too.

// TestEveryPathOfLocks takes, reads, lists and breaks a lock with both clients.
func TestEveryPathOfLocks(t *testing.T) {
	withEach(t, func(t *testing.T, at func(int) sdk) {
		s := must[*secret](t)
		name := mount(t, "lock", nil) + "/deploy"
		held := s(at(1).Write(name, map[string]any{"ttl": "60s"}))
		_, err := at(2).Write(name, nil)
		refused(t, at(2), err, 409)
		runSteps(t, at, []step{{"r", name, nil}})
		if list := call(t, "GET", "sys/locks", nil).want(200); !strings.Contains(list.body, name) {
			t.Errorf("sys/locks shows %s, want %s in it", list.body, name)
		}
		call(t, "POST", "sys/locks/break/"+name, nil).want(200).wantGet("data.broken", 1)
		_, err = at(3).Renew(held.LeaseID, 0)
		refused(t, at(3), err, 400)
	})
}

func TestListOfRotations(t *testing.T) {
	path := mount(t, "aws", nil) + "/config/root"
	call(t, "POST", path, map[string]any{"access_key": "AKIAEXAMPLE", "secret_key": "not-shown",
		"iam_endpoint": "http://" + harness.Refused(t), "sts_endpoint": "http://" + harness.Refused(t)}).want(204)
	list := call(t, "GET", "sys/rotations?contains="+path, nil).want(200)
	if !strings.Contains(list.body, path) {
		t.Errorf("sys/rotations shows %s, want %s in it", list.body, path)
	}
	if strings.Contains(list.body, "not-shown") {
		t.Errorf("sys/rotations shows %s, want no secret key", list.body)
	}
}

// TestSearchAndHistory finds a lease, revokes it by that search, and then finds it in the history and among the events.
func TestSearchAndHistory(t *testing.T) {
	path := mount(t, "lease", nil)
	begin := logTime(t)
	id := issue(t, path+"/a", map[string]any{"ttl": "1h"})
	shows := func(query string) {
		t.Helper()
		if r := call(t, "GET", "sys/leases/"+query, nil).want(200); !strings.Contains(r.body, id) {
			t.Errorf("%s: got %s, want %s in it", r.asked, r.body, id)
		}
	}
	shows("search?prefix=" + path)
	call(t, "GET", "sys/leases/preview?prefix="+path, nil).want(200).wantGet("data.leases", 1)
	call(t, "POST", "sys/leases/revoke-search", map[string]any{"prefix": path}).want(202)
	eventually(t, "the lease is gone", func() bool { return gone(t, id) })
	shows("history?prefix=" + path)
	call(t, "GET", "sys/leases/history/"+id, nil).want(200).wantGet("data.living", false)

	limit := call(t, "GET", "sys/leases/history/config", nil).want(200).number("data.max_bytes")
	call(t, "POST", "sys/leases/history/config", map[string]any{"max_bytes": limit}).want(204)

	c := must[*client.Client](t)(client.New(client.Config{Address: cluster.Nodes[0], Token: cluster.Token}))
	for e, err := range c.Events(t.Context(),
		client.EventFilter{LeaseFilter: client.LeaseFilter{Prefix: path}, Since: begin.Add(-time.Second)}) {
		switch {
		case err != nil:
			t.Errorf("the first event: %v", err)
		case e.Type != client.EventIssued:
			t.Errorf("the first event is %+v, want an issue", e)
		case e.LeaseID != id:
			t.Errorf("the first event is of %s, want %s", e.LeaseID, id)
		}
		break
	}
}
