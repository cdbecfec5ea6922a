package client_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// slowTarget delays every request that renews a lease below long/, and fails every second one of the others.
type slowTarget struct {
	batchServer
	delay  time.Duration
	others atomic.Int64
}

func (s *slowTarget) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if bytes.Contains(body, []byte("long/")) {
		select {
		case <-time.After(s.delay):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	} else if s.others.Add(1)%2 == 1 {
		return respond(http.StatusServiceUnavailable, `{"errors":["try again"]}`), nil
	}
	return s.batchServer.RoundTrip(r)
}

// Long leases may wait, for each other and for their target, for longer than a short lease lasts.
func TestAShortLeaseDoesNotWaitForLongOnes(t *testing.T) {
	for prefix, delay := range map[string]time.Duration{"names/": 0, "db/creds/": 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := newClient(t, client.Config{Transport: &slowTarget{delay: delay}, MaxRetries: client.NoRetries})
			keep := func(id string, seconds int64) *client.Renewer {
				secret := &client.Secret{LeaseID: id, Renewable: true, LeaseDuration: seconds}
				r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(r.Stop)
				return r
			}
			for i := range 500 {
				keep(fmt.Sprint(prefix+"long/", i), 600)
			}
			time.Sleep(360 * time.Second) // from now on they become due
			for i := range 5 {
				short := keep(fmt.Sprint(prefix+"short/", i), 6)
				select {
				case <-short.Done():
					t.Errorf("with a target that takes %v, a lease of 6 s was given up: %v", delay, short.Err())
				case <-time.After(6 * time.Second):
				}
				short.Stop()
			}
		})
	}
}
