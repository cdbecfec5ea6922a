package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/backend/engine/aws"
	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// awsWorld has a mount aws/ in the root namespace and in team/. Each has the role session, and the role user for IAM users.
type awsWorld struct {
	*rig
	account *awstest.Server
}

func newAWSWorld(t *testing.T) *awsWorld {
	dialer := dialtest.InMemory()
	engine := aws.New(aws.Options{Dialer: dialer})
	t.Cleanup(func() { engine.Close() })

	w := &awsWorld{rig: newRigWith(t, lessortest.Options{Backends: []backend.Backend{engine, userpass.New()}})}
	w.account = awstest.NewAccount(dialer.Listen(t), awstest.Account)
	t.Cleanup(w.account.Close)
	t.Cleanup(w.Lead())

	want(t, "the namespace", w.root("POST", "sys/namespaces/team", ""), 200)
	config := fmt.Sprintf(`{"access_key":%q,"secret_key":%q,"iam_endpoint":%q,"sts_endpoint":%[3]q}`,
		w.account.Key.ID, w.account.Key.Secret, w.account.URL)
	for _, ns := range []string{"", "team/"} {
		for _, write := range [][2]string{
			{"sys/mounts/aws", `{"type":"aws"}`}, {"sys/mounts/names", `{"type":"lease"}`}, {"aws/config/root", config},
			{"aws/roles/session", `{"credential_type":"session_token"}`}, {"aws/roles/user", `{"credential_type":"iam_user"}`},
		} {
			if a := w.root("POST", ns+write[0], write[1]); a.status/100 != 2 {
				t.Fatalf("%s: %d %s", write[0], a.status, a.text)
			}
		}
	}
	return w
}

// child returns a new child of a token, with its accessor.
func (w *awsWorld) child(parent, body string) (token, accessor string) {
	created := w.call("POST", "auth/token/create", parent, body)
	want(w.t, "a token", created, 200)
	auth := created.body["auth"].(map[string]any)
	return auth["client_token"].(string), auth["accessor"].(string)
}

func (w *awsWorld) take(path, token string) reply {
	a := w.call("GET", path, token, "")
	want(w.t, path, a, 200)
	return a
}

func warnsOfSessions(a reply) bool {
	return strings.Contains(strings.Join(a.header.Values(client.NotCoveredHeader), "")+a.text, "AWS sessions cannot be revoked")
}

func TestRevocationsSayThatAWSSessionsStayValid(t *testing.T) {
	// A token has taken a credential of $role, through its child.
	for _, c := range []struct {
		method, path, body string
		status             int
	}{
		{"PUT", "sys/leases/revoke", `{"lease_id":"$lease"}`, 202},
		{"PUT", "sys/leases/revoke", `{"lease_id":"$lease","sync":true}`, 204},
		{"PUT", "sys/leases/revoke", `{"lease_id":"$lease","preview":true}`, 200},
		{"PUT", "sys/leases/batch", `{"items":[{"operation":"revoke","lease_id":"$lease"}]}`, 200},
		{"PUT", "sys/leases/revoke-prefix/aws/creds/$role", "", 202},
		{"PUT", "sys/leases/revoke-force/aws/creds/$role", "", 204},
		{"PUT", "sys/leases/revoke-search", `{"mount":"aws","role":"$role"}`, 202},
		{"PUT", "sys/leases/revoke-search", `{"accessor":"$accessor","sync":true}`, 204},
		{"PUT", "sys/leases/revoke-prefix/auth/token/create", "", 202},
		{"PUT", "sys/leases/preview", `{"accessor":"$accessor"}`, 200},
		{"PUT", "auth/token/revoke-accessor", `{"accessor":"$accessor"}`, 204},
	} {
		for role, wantWarning := range map[string]bool{"session": true, "user": false} {
			synctest.Test(t, func(t *testing.T) {
				w := newAWSWorld(t)
				parent, accessor := w.child(lessortest.RootToken, "")
				child, _ := w.child(parent, "")
				fill := strings.NewReplacer("$role", role, "$accessor", accessor, "$lease", w.take("aws/creds/"+role, child).str("lease_id"))

				a := w.root(c.method, fill.Replace(c.path), fill.Replace(c.body))
				if role == "session" && strings.Contains(c.body, "sync") {
					wantStillValid(t, c.path, a)
					return
				}
				if a.status != c.status {
					t.Errorf("%s %s for a %s: got %d %s, want %d", c.path, c.body, role, a.status, a.text, c.status)
				}
				if warnsOfSessions(a) != wantWarning {
					t.Errorf("%s %s for a %s: got %v %s, want a warning: %v", c.path, c.body, role, a.header, a.text, wantWarning)
				}
			})
		}
	}
}

func TestAPreviewWarnsOfSessionsAsLongAsOneIsValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		w.revokedSession("")

		for prefix, wantWarning := range map[string]bool{"aws": true, "aws/creds/session": true, "aws/sts": false, "aws/creds/user": false} {
			if a := w.root("GET", "sys/leases/preview?prefix="+prefix, ""); a.status != 200 {
				t.Errorf("%s: got %d %s, want 200", prefix, a.status, a.text)
			} else if warnsOfSessions(a) != wantWarning {
				t.Errorf("%s: got %s, want a warning: %v", prefix, a.text, wantWarning)
			}
		}
	})
}

func TestASessionIsReportedBehindManyLeasesAndInANamespaceBelow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		token, _ := w.child(lessortest.RootToken, "")
		want(t, "many leases", w.call("POST", "sys/leases/batch", token, batchOf(1500, `{"operation":"issue","path":"names/a"}`)), 200)
		w.take("team/aws/creds/session", token)

		if a := w.call("PUT", "auth/token/revoke-self", token, ""); a.status != 204 {
			t.Errorf("revoke-self: got %d %s, want 204", a.status, a.text)
		} else if !warnsOfSessions(a) {
			t.Errorf("revoke-self: got %v, want a warning", a.header)
		}

		// Among more tokens than are looked at, a session can only be suspected.
		for range 1100 {
			w.child(lessortest.RootToken, "")
		}
		a := w.root("GET", "sys/leases/preview?prefix=auth/token/create", "")
		if !warnsOfSessions(a) {
			t.Errorf("got %s, want a warning about sessions", a.text)
		} else if !strings.Contains(a.text, "too many leases to tell") {
			t.Errorf("got %s, want the warning to say that it is a guess", a.text)
		}
	})
}

func TestAnIssuanceSaysThatASessionDoesNotEndWithItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newAWSWorld(t)
		short, _ := w.child(lessortest.RootToken, `{"explicit_max_ttl":"20m"}`)

		session := w.take("aws/creds/session", short)
		warnings, _ := session.body["warnings"].([]any)
		switch {
		case len(warnings) != 2:
			t.Errorf("got %s, want two warnings", session.text)
		case !strings.Contains(warnings[0].(string), "it ends with its token"):
			t.Errorf("the first warning = %q, want that about the token", warnings[0])
		case !strings.Contains(warnings[1].(string), "the AWS session does not end with the token"):
			t.Errorf("the second warning = %q, want that about the session", warnings[1])
		case fmt.Sprint(session.body["token_ttl"]) != fmt.Sprint((20 * time.Minute).Seconds()):
			t.Errorf("token_ttl = %v, want 20 minutes in seconds", session.body["token_ttl"])
		}

		for _, a := range []reply{w.take("aws/creds/user", short), w.take("aws/creds/session", lessortest.RootToken)} {
			if strings.Contains(a.text, "does not end") {
				t.Errorf("got %s, want no warning about a session", a.text)
			}
		}
	})
}
