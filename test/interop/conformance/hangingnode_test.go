//go:build integration

package conformance

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// TestS20_AHangingNodeCostsNothing pauses one node after the other, and so also the leader. Like on a stuck machine, its
// connections stay open and nothing responds. A program with Leasehold's own client knows all addresses, that of the paused node
// first. It can still renew its lease, and gets exactly one login. This stays so when the node resumes and handles the call that
// it had already received. (S20)
func TestS20_AHangingNodeCostsNothing(t *testing.T) {
	s := newService(t, healthy)
	path := hooks(t, s, nil)
	slots := mount(t, "lease", nil)

	onEachNode(t, func(t *testing.T, node int) {
		at := node - 1
		c, err := client.New(client.Config{Addresses: slices.Concat(cluster.Own[at:], cluster.Own[:at]), Token: cluster.Token})
		if err != nil {
			t.Fatal(err)
		}
		held, err := c.Issue(t.Context(), slots+"/held", client.IssueRequest{TTL: "1h"})
		if err != nil {
			t.Fatal(err)
		}

		before := len(s.of("issue", path+"/"))
		script(t, "pause", strconv.Itoa(node))
		resumed := false
		resume := func() {
			if !resumed {
				resumed = true
				script(t, "resume", strconv.Itoa(node))
			}
		}
		defer resume()

		ctx, cancel := context.WithTimeout(t.Context(), harness.WaitLimit)
		defer cancel()
		login, err := c.WithToken(cluster.Token).Read(ctx, path+"/creds/ci", nil)
		if err != nil {
			t.Fatalf("a login while node %d hangs: %v", node, err)
		}
		if _, err := c.RenewLease(ctx, held.LeaseID, time.Minute); err != nil {
			t.Errorf("a renewal while node %d hangs: %v", node, err)
		}

		resume()
		waitAll(t)
		script(t, "stop", strconv.Itoa(node)) // it finishes the calls that it has received
		script(t, "start", strconv.Itoa(node))
		waitAll(t)

		made := s.of("issue", path+"/")[before:]
		switch {
		case len(made) != 1:
			t.Errorf("the service was asked for %+v, want one login", made)
		case made[0].LeaseID != login.LeaseID:
			t.Errorf("the service was asked for the lease %s, want %s", made[0].LeaseID, login.LeaseID)
		case login.Data["login"] != made[0].ExternalName:
			t.Errorf("the client got the login %v, want the service's %s", login.Data["login"], made[0].ExternalName)
		}
	})
}
