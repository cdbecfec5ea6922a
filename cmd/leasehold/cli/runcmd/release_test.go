package runcmd

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// failingRevocation is a cluster that fails to revoke leases, with a subcode, and maybe to revoke tokens.
type failingRevocation struct {
	*queue
	subcode    client.Subcode
	tokenFails bool
}

func (c failingRevocation) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case strings.HasPrefix(r.URL.Path, "/v1/sys/leases/revoke"):
		resp, err := response(http.StatusBadRequest, `{"errors":["failed to revoke entry: replica db2:5432"]}`)
		resp.Header = http.Header{client.ErrorCodeHeader: {string(client.CodeRevocationFailed)}, client.SubcodeHeader: {string(c.subcode)}}
		return resp, err

	case r.URL.Path == "/v1/auth/token/revoke-self" && c.tokenFails:
		return response(http.StatusBadRequest, `{"errors":["refused"]}`)
	}
	return c.queue.RoundTrip(r)
}

func TestARevocationThatOnlyWaitsForAReplicaIsAWarning(t *testing.T) {
	for name, test := range map[string]struct {
		cluster     failingRevocation
		wantWarning bool
	}{
		"only a replica is left":        {failingRevocation{subcode: client.SubcodeReplicaPending}, true},
		"the token is not revoked":      {failingRevocation{subcode: client.SubcodeReplicaPending, tokenFails: true}, false},
		"the message alone is no proof": {failingRevocation{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := test.cluster
				cluster.queue = &queue{tokens: map[string]time.Time{}}
				c, err := client.New(client.Config{Address: "http://cluster", Transport: cluster})
				if err != nil {
					t.Fatal(err)
				}
				login, err := c.LoginAppRole(t.Context(), "approle", "role", "secret")
				if err != nil {
					t.Fatal(err)
				}

				var printed strings.Builder
				flags := &runFlags{lease: "locks/a", where: "locks/a", holderFlags: holderFlags{method: "approle"}}
				h := &holder{out: &kit.Output{Stderr: &printed}, shared: &flags.holderFlags, noWait: true, loggedIn: login}
				r := &runner{holder: h, flags: flags}
				if err := r.take(t.Context(), c); err != nil {
					t.Fatal(err)
				}

				err = r.stopKeeper()
				warned := strings.Contains(printed.String(), "db2:5432")
				if warned != test.wantWarning {
					t.Errorf("output = %q, want a warning: %t", &printed, test.wantWarning)
				}
				if (err == nil) != test.wantWarning {
					t.Errorf("error = %v, want none: %t", err, test.wantWarning)
				}
				if left := len(cluster.tokens); left > 0 && !cluster.tokenFails {
					t.Errorf("got %d valid tokens, want none", left)
				}
			})
		})
	}
}
