package httpapi_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// revokedSession takes a session in the namespace with a path, revokes it, and returns the ID of its lease.
func (w *awsWorld) revokedSession(ns string) string {
	id := w.take(ns+"aws/creds/session", lessortest.RootToken).str("lease_id")
	want(w.t, "the revocation", w.root("PUT", "sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, id)), 202)
	synctest.Wait()
	return id
}

func (w *awsWorld) wantListed(id string) {
	w.t.Helper()
	a := w.root("PUT", "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id))
	if !strings.Contains(a.text, `"status":"revoking"`) || !strings.Contains(a.text, `"still_valid":true`) {
		w.t.Errorf("got %d %s, want a lease that is revoking and still valid", a.status, a.text)
	} else if !strings.Contains(a.text, "aws:TokenIssueTime") {
		w.t.Errorf("got %s, want AWS's remedy", a.text)
	}
}

func wantStillValid(t *testing.T, what string, a reply) {
	t.Helper()
	if got := a.header.Get(client.SubcodeHeader); a.status != 400 || got != string(client.SubcodeStillValid) {
		t.Errorf("%s: got %d %s with the subcode %q, want 400 with still_valid", what, a.status, a.text, got)
	} else if !strings.Contains(a.text, "aws:TokenIssueTime") {
		t.Errorf("%s: got %s, want AWS's remedy", what, a.text)
	}
}

func TestASessionFailsEachSyncAndNoJob(t *testing.T) {
	for _, call := range [][2]string{
		{"sys/leases/revoke-prefix/aws", `{"sync":true}`},
		{"sys/leases/revoke-search", `{"mount":"aws","sync":true}`},
		{"sys/leases/revoke-search", `{"accessor":"$accessor","sync":true}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newAWSWorld(t)
			token, accessor := w.child(lessortest.RootToken, "")
			session := w.take("aws/creds/session", token).str("lease_id")
			w.take("aws/creds/user", token)
			body := strings.ReplaceAll(call[1], "$accessor", accessor)

			wantStillValid(t, body, w.root("PUT", call[0], body))
			if left := w.account.Users(); len(left) != 0 {
				t.Errorf("%s: AWS still has the users %v", body, left)
			}

			// A later job finds the session again.
			wantStillValid(t, "after "+body, w.root("PUT", "sys/leases/revoke-prefix/aws/creds", `{"sync":true}`))
			w.wantListed(session)
			w.State.Read(func(v *fsm.View) {
				v.Jobs(func(j *lease.Job) bool {
					if j.State != lease.JobFinished || j.Error != "" || j.Failed != 0 || j.Done != j.Total {
						t.Errorf("%s: got the job %+v, want one that has finished without a failure", body, j)
					}
					return true
				})
			})
		})
	}
}

func TestASessionOutlivesItsTokenAndARestartUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		token, _ := w.child(lessortest.RootToken, "")
		id := w.take("aws/creds/session", token).str("lease_id")
		sync := fmt.Sprintf(`{"lease_id":%q,"sync":true}`, id)

		want(t, "the token's revocation", w.call("PUT", "auth/token/revoke-self", token, ""), 204)
		synctest.Wait()
		want(t, "tidy", w.root("PUT", "sys/leases/tidy", ""), 202)
		synctest.Wait()
		if err := w.Proposer.Reload(); err != nil {
			t.Fatal(err)
		}

		w.Clock.Advance(59 * time.Minute)
		w.Settle()
		w.wantListed(id)
		wantStillValid(t, "before the expiry", w.root("PUT", "sys/leases/revoke", sync))

		w.Clock.Advance(time.Minute)
		w.Settle()
		if l := w.Lease(id); l != nil {
			t.Errorf("after the expiry: got %+v, want no lease", l.Ending)
		}
		want(t, "after the expiry", w.root("PUT", "sys/leases/revoke", sync), 204)
	})
}

func TestARevokedSessionCountsInNoLeaseQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		want(t, "the quota", w.root("POST", "sys/quotas/lease-count/one", `{"path":"aws/","max_leases":1}`), 204)

		w.wantListed(w.revokedSession(""))

		// No quota refuses a root token.
		token := w.policyToken("sessions", `path "aws/creds/session" { capabilities = ["read"] }`)
		w.take("aws/creds/session", token)
		want(t, "a second living lease", w.call("GET", "aws/creds/session", token, ""), 429)
	})
}

func TestForceAndTheEndOfAMountRemoveSessions(t *testing.T) {
	for _, call := range [][3]string{
		{"PUT", "team/sys/leases/revoke-force/aws"},
		{"DELETE", "team/sys/mounts/aws"},
		{"POST", "team/sys/remount", `{"from":"aws/","to":"cloud/"}`},
		{"DELETE", "sys/namespaces/team"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newAWSWorld(t)
			elsewhere := w.revokedSession("")
			ids := []string{w.revokedSession("team/"), w.take("team/aws/creds/session", lessortest.RootToken).str("lease_id")}

			if a := w.root(call[0], call[1], call[2]); a.status/100 != 2 {
				t.Errorf("%s: got %d %s, want success", call, a.status, a.text)
			} else if !warnsOfSessions(a) {
				t.Errorf("%s: got %v %s, want a warning", call, a.header, a.text)
			}
			synctest.Wait()

			for _, id := range ids {
				if l := w.Lease(id); l != nil {
					t.Errorf("%s: got %+v, want no lease", call, l.Ending)
				}
			}
			w.wantListed(elsewhere)
		})
	}
}

func TestASessionDoesNotFailTheEndOfItsAuthMethod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		w.policyToken("sessions", `path "aws/creds/session" { capabilities = ["read"] }`)
		want(t, "the method", w.root("POST", "sys/auth/people", `{"type":"userpass"}`), 204)
		want(t, "the user", w.root("POST", "auth/people/users/ann", `{"password":"a long password","token_policies":"sessions"}`), 204)
		login := w.call("POST", "auth/people/login/ann", "", `{"password":"a long password"}`)
		want(t, "the login", login, 200)
		id := w.take("aws/creds/session", login.body["auth"].(map[string]any)["client_token"].(string)).str("lease_id")

		if a := w.root("DELETE", "sys/auth/people", ""); a.status/100 != 2 || !warnsOfSessions(a) {
			t.Errorf("got %d %v %s, want success with a warning", a.status, a.header, a.text)
		}
		w.wantListed(id)
	})
}

// "leasehold run" holds its lease with a Keeper, whose Stop waits for the revocation.
func TestAKeeperOfASessionStopsWithoutAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		c := w.open(w.server, w.listen(), w.transport())

		var warning string
		keeper, err := c.Keep(t.Context(), client.KeeperConfig{
			Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
				return c.Read(ctx, "aws/creds/session", nil)
			},
			OnWarning: func(text string) { warning = text },
		})
		if err != nil {
			t.Fatal(err)
		}
		secret, err := keeper.Secret(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		if err := keeper.Stop(); err != nil {
			t.Errorf("Stop: got %v, want no error", err)
		}
		if !strings.Contains(warning, "the AWS session stays valid until") {
			t.Errorf("got the warning %q, want one about the session", warning)
		}
		w.wantListed(secret.LeaseID)
	})
}
