package aws_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/engine/aws/awstest"
)

// The response of an issuance is lost with the leader. The next leader replaces the key a moment later, when IAM's reads do not
// show the user yet.
func TestS25_AKeyIsReplacedThoughListsLag(t *testing.T) {
	for name, path := range map[string]string{"a policy for all users": "", "a policy for one path": "/leased/"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMount(t)
				m.server.Restrict(path)
				m.server.Lag(awstest.Lags{Reads: time.Second})
				l, _ := m.issue("creds/full", nil)
				time.Sleep(200 * time.Millisecond)

				l.living = true
				data, err := m.create(t.Context(), m.node(), l)
				if err != nil {
					t.Fatalf("got %v, though the user exists with the keys %v", err, m.user(l.name).Keys)
				}
				if keys := m.user(l.name).Keys; len(keys) != 1 {
					t.Errorf("the user has the keys %v, want the new one alone", keys)
				} else if m.callerARN(data) == "" {
					t.Errorf("the new key does not work; the user has the keys %v", keys)
				}
			})
		})
	}
}
