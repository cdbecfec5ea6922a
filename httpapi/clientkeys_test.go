package httpapi_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// lossyTransport is a transport that loses the first response for a path, after calling a function with it.
type lossyTransport struct {
	next http.RoundTripper
	path string
	look func(resp string)
	lost bool
}

func (l *lossyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := l.next.RoundTrip(r)
	if err != nil || l.lost || !strings.HasSuffix(r.URL.Path, l.path) {
		return response, err
	}
	l.lost = true
	body, _ := io.ReadAll(response.Body)
	response.Body.Close()
	if l.look != nil {
		l.look(string(body))
	}
	return nil, errors.New("the answer was lost")
}

// TestS20_ALostAnswerMakesOneLogin checks that a lost response does not cause a second login by our own client, whether the
// login is a read or a write. If the secret cannot be returned again, the first login is revoked.
func TestS20_ALostAnswerMakesOneLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, renewed := range []bool{false, true} {
			r := newRig(t) // without duties in the background, one of which could still be destroying a login when Settle returns
			r.Enable("db/", "fake", lease.MountConfig{})
			address := "http://" + r.serve(r.server.Handler()).addr

			for what, take := range map[string]func(c *client.Client) (*client.Secret, error){
				"read": func(c *client.Client) (*client.Secret, error) { return c.Read(t.Context(), "db/creds/a", nil) },
				"write": func(c *client.Client) (*client.Secret, error) {
					return c.Write(t.Context(), "db/creds/a", map[string]any{})
				},
			} {
				before := len(r.Fake.Living())
				wire := &lossyTransport{next: r.transport(), path: "db/creds/a"}
				if renewed {
					wire.look = func(string) {
						ids := r.leases(true)
						id := ids[slices.IndexFunc(ids, func(id string) bool {
							return strings.HasPrefix(id, "db/") && r.Lease(id).Generation == 0
						})]
						if _, _, err := r.Lessor.Renew(t.Context(), replica.Progress{}, "", id, 0); err != nil {
							t.Error(err)
						}
					}
				}
				c, err := client.New(client.Config{Address: address, Token: "root", Transport: wire})
				if err != nil {
					t.Fatal(err)
				}

				secret, err := take(c)
				if err != nil {
					t.Fatalf("%s: %v", what, err)
				}
				r.Settle()

				living := r.Fake.Living()
				if len(living) != before+1 {
					t.Errorf("%s, renewed %v: living are %v, want one more than %d", what, renewed, living, before)
				}
				if !slices.Contains(living, secret.Data["username"].(string)) {
					t.Errorf("%s, renewed %v: living are %v, want the user of %v among them", what, renewed, living, secret.Data)
				}
				if !wire.lost {
					t.Errorf("%s, renewed %v: no answer was lost", what, renewed)
				}
			}

			if calls := r.Fake.Calls(fake.Create); len(calls) != 4 {
				t.Errorf("renewed %v: got %d calls to create, want each login asked for twice", renewed, len(calls))
			}
		}
	})
}
