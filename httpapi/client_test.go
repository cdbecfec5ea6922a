package httpapi_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// open makes a server listen until the test ends, and returns a client for it. A nil transport is the client's own.
func (r *rig) open(s *httpapi.Server, api net.Listener, transport http.RoundTripper) *client.Client {
	r.t.Helper()
	s.Open(api, nil)
	r.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), lessortest.Patience)
		defer cancel()
		if err := s.Close(ctx); err != nil {
			r.t.Errorf("close: %v", err)
		}
	})
	c, err := client.New(client.Config{Address: "http://" + api.Addr().String(), Token: "root", Transport: transport})
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

func mustOf(t *testing.T) func(what string, err error) {
	return func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
}

// TestClientAndServerAgree makes our own client's calls for mounts and leases over a real connection, so that both sides of
// the protocol are tested together.
func TestClientAndServerAgree(t *testing.T) {
	r := newRig(t)
	r.Lead()
	api, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := r.open(r.server, api, nil)
	ctx := t.Context()
	must := mustOf(t)

	must("enable", c.EnableMount(ctx, "locks", client.MountInput{Type: "lease", Config: client.MountConfigInput{MaxLeaseTTL: "2h0m0s"}}))
	must("tune", c.TuneMount(ctx, "locks", client.MountConfigInput{DefaultLeaseTTL: "30m0s"}))
	tuning, err := c.MountTuning(ctx, "locks")
	must("tuning", err)
	if tuning.Data.DefaultLeaseTTL != 1800 {
		t.Errorf("tuning: default TTL = %d, want 1800", tuning.Data.DefaultLeaseTTL)
	}
	if tuning.Data.MaxLeaseTTL != 7200 {
		t.Errorf("tuning: maximum TTL = %d, want 7200", tuning.Data.MaxLeaseTTL)
	}

	issued, err := c.Issue(ctx, "locks/build/42", client.IssueRequest{Data: map[string]any{"host": "ci"}, KeepData: true})
	must("issue", err)
	if issued.LeaseDuration != 1800 {
		t.Errorf("issue: duration = %d, want 1800", issued.LeaseDuration)
	}
	if !issued.Renewable {
		t.Error("issue: the lease is not renewable")
	}
	if issued.MountType != "lease" {
		t.Errorf("issue: mount type = %q, want lease", issued.MountType)
	}

	renewed, err := c.RenewLease(ctx, issued.LeaseID, 24*time.Hour)
	must("renew", err)
	if renewed.LeaseDuration != 7200 {
		t.Errorf("renew: duration = %d, want 7200", renewed.LeaseDuration)
	}
	if len(renewed.Warnings) != 1 {
		t.Errorf("renew: warnings = %q, want one", renewed.Warnings)
	}

	found, err := c.LookupLease(ctx, issued.LeaseID)
	must("lookup", err)
	l := found.Data
	if l.ID != issued.LeaseID {
		t.Errorf("lookup: ID = %q, want %q", l.ID, issued.LeaseID)
	}
	if l.TTL != 7200 {
		t.Errorf("lookup: TTL = %d, want 7200", l.TTL)
	}
	if l.Status != client.StatusActive {
		t.Errorf("lookup: status = %v, want %v", l.Status, client.StatusActive)
	}
	if l.Data["host"] != "ci" {
		t.Errorf("lookup: data = %v, want the host ci", l.Data)
	}
	if l.LastRenewalTime == nil {
		t.Error("lookup: got no time of the last renewal")
	}

	keys, err := c.ListLeases(ctx, "locks", client.Page{})
	must("list", err)
	if len(keys.Data.Keys) != 1 || keys.Data.Keys[0] != "build/" {
		t.Errorf("list: got %v, want build/", keys.Data.Keys)
	}

	job, err := c.RevokePrefix(ctx, "locks", client.Queued)
	must("revoke prefix", err)
	read, err := c.Job(ctx, job)
	must("job", err)
	if read.Data.ID != job {
		t.Errorf("job: ID = %s, want %s", read.Data.ID, job)
	}
	if read.Data.Cause != "revoke-prefix" {
		t.Errorf("job: cause = %q, want revoke-prefix", read.Data.Cause)
	}

	must("revoke prefix and wait", c.RevokeForce(ctx, "locks"))
	if jobs, err := c.Jobs(ctx); err != nil || len(jobs.Data.Jobs) < 2 {
		t.Errorf("jobs: got %v, %v, want two or more", jobs, err)
	}

	must("disable", c.DisableMount(ctx, "locks"))
}

// TestClientAndServerAgreeOnTheRest makes the calls for tokens, policies and the cluster.
func TestClientAndServerAgreeOnTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		c := r.open(r.server, r.listen(), r.transport())
		ctx := t.Context()
		must := mustOf(t)

		must("policy", c.PutPolicy(ctx, "app", `path "locks/*" { capabilities = ["update"] }`))
		policies, err := c.Policies(ctx)
		must("policies", err)
		if len(policies.Data.Keys) != 3 {
			t.Errorf("policies: got %v, want app, default and root", policies.Data.Keys)
		}

		made, err := c.CreateToken(ctx, client.TokenCreateRequest{Policies: []string{"app"}, TTL: "1h0m0s"})
		must("create token", err)
		own := c.WithToken(made.Auth.ClientToken)
		self, err := own.LookupSelf(ctx)
		must("look at itself", err)
		if self.Data.TTL != 3600 {
			t.Errorf("lookup-self: TTL = %d, want 3600", self.Data.TTL)
		}
		if self.Data.ID != made.Auth.ClientToken {
			t.Errorf("lookup-self: ID = %q, want %q", self.Data.ID, made.Auth.ClientToken)
		}
		if self.Data.Orphan {
			t.Error("lookup-self: the token is an orphan, want a child")
		}

		_, err = own.Issue(ctx, "locks/x", client.IssueRequest{})
		must("issue by the token", err)
		if _, err := own.Policies(ctx); client.CodeOf(err) != client.Denied {
			t.Errorf("policies by the token: got %v, want a denial", err)
		}

		must("revoke itself", own.RevokeSelf(ctx))

		count, err := c.CountIrrevocable(ctx)
		must("count", err)
		list, err := c.ListIrrevocable(ctx, -1)
		must("list irrevocable", err)
		if count.Data.LeaseCount != 0 {
			t.Errorf("irrevocable: counted %d, want none", count.Data.LeaseCount)
		}
		if list.Data.LeaseCount != 0 {
			t.Errorf("irrevocable: listed %d, want none", list.Data.LeaseCount)
		}

		health, status, err := c.Health(ctx)
		must("health", err)
		if !health.Initialized {
			t.Errorf("health: got %+v, want it initialized", health)
		}
		if status != http.StatusOK {
			t.Errorf("health: status = %d, want 200", status)
		}

		members, err := c.RaftConfiguration(ctx)
		must("members", err)
		if len(members.Data.Config.Servers) != 2 {
			t.Errorf("members: got %+v, want two", members.Data)
		}

		var archive bytes.Buffer
		must("snapshot", c.Snapshot(ctx, &archive))

		if hash, err := c.StateHash(ctx); err != nil || hash.AppliedIndex != r.State.Applied() {
			t.Errorf("state hash: got %+v, %v, want index %d", hash, err, r.State.Applied())
		}
	})
}

// TestClientKnowsTheErrors checks the errors to which programs react, each with the ID of its request.
func TestClientKnowsTheErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Lead()
		r.Enable("locks/", "lease", lease.MountConfig{MaxTTL: time.Hour})
		c := r.open(r.server, r.listen(), r.transport())
		ctx := t.Context()

		no := false
		fixed, err := c.Issue(ctx, "locks/fixed", client.IssueRequest{Renewable: &no})
		mustOf(t)("issue", err)

		wrapped, err := c.Wrap(ctx, map[string]any{"a": "b"}, time.Minute)
		mustOf(t)("wrap", err)
		_, err = c.Unwrap(ctx, wrapped.Token)
		mustOf(t)("unwrap", err)

		for _, test := range []struct {
			want error
			call func() error
		}{
			{client.ErrLeaseNotFound, func() error { _, err := c.RenewLease(ctx, "locks/none", 0); return err }},
			{client.ErrLeaseNotFound, func() error { _, err := c.LookupLease(ctx, "locks/none"); return err }},
			{client.ErrNotRenewable, func() error { _, err := c.RenewLease(ctx, fixed.LeaseID, 0); return err }},
			{client.ErrDenied, func() error { _, err := c.WithToken("hvs.none").Policies(ctx); return err }},
			{client.ErrTokenNotFound, func() error { _, err := c.LookupToken(ctx, "hvs.none"); return err }},
			{client.ErrPathInUse, func() error { return c.EnableMount(ctx, "locks", client.MountInput{Type: "lease"}) }},
			{client.ErrUnwrapped, func() error { _, err := c.Unwrap(ctx, wrapped.Token); return err }},
		} {
			err := test.call()
			refused, ok := errors.AsType[*client.Error](err)
			switch {
			case !errors.Is(err, test.want):
				t.Errorf("got %v, want %v", err, test.want)
			case !ok:
				t.Errorf("%v: got a %T, want a *client.Error", err, err)
			case refused.RequestID == "":
				t.Errorf("%v: the error has no request ID", err)
			case !strings.Contains(err.Error(), refused.RequestID):
				t.Errorf("got %v, want the request's ID %s in the text", err, refused.RequestID)
			}

			if errors.Is(err, client.ErrLeaseExpired) {
				t.Errorf("%v is taken for %v", err, client.ErrLeaseExpired)
			}
			if errors.Is(err, errors.New(test.want.Error())) {
				t.Errorf("%v is taken for another error with the same text", err)
			}
		}

		if err := c.RevokeLease(ctx, fixed.LeaseID, client.Waiting); err != nil {
			t.Fatal(err)
		}

		if resp, err := c.Delete(ctx, "sys/policies/acl/none", nil); err != nil || resp.RequestID == "" {
			t.Errorf("an answer without a body: got %+v, %v, want the request's ID", resp, err)
		}
	})
}
