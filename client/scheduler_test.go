package client_test

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

func keepFor(t *testing.T, c *client.Client, id string, seconds int64, config client.RenewerConfig) *client.Renewer {
	t.Helper()
	r, err := c.KeepRenewed(t.Context(), &client.Secret{LeaseID: id, Renewable: true, LeaseDuration: seconds}, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Stop)
	return r
}

func TestRenewAfter(t *testing.T) {
	for _, share := range []float64{0.1, 0.75} {
		synctest.Test(t, func(t *testing.T) {
			server := &leaseServer{ttl: 1000 * time.Second, max: time.Hour, issued: time.Now()}
			r := keepFor(t, newClient(t, client.Config{Transport: server, RenewAfter: share}), "a/b", 1000, client.RenewerConfig{})
			time.Sleep(server.ttl)
			r.Stop()
			if got := server.renewals[0].Seconds() / 1000; got > share || got < share*0.85 {
				t.Errorf("got a renewal after %v of the TTL, want about %v", got, share)
			}
		})
	}
	for _, share := range []float64{-1, 0.9, 50, math.NaN()} {
		if _, err := client.New(client.Config{RenewAfter: share}); err == nil {
			t.Errorf("%v: got no error", share)
		}
	}
}

func TestTheFirstRenewalStaysOpenWhileOthersHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		transport := wire(func(r *http.Request) (*http.Response, error) {
			if requests.Add(1) > 1 {
				return hangs(r)
			}
			linger(r, 20*time.Second)
			return respond(200, `{"renewable":true,"lease_duration":600}`), r.Context().Err()
		})
		c := newClient(t, client.Config{Address: "http://a,http://b", Timeout: time.Second, Transport: transport})
		r := keepFor(t, c, "a/b", 60, client.RenewerConfig{})
		time.Sleep(time.Minute)
		if r.Stop(); r.Err() != nil {
			t.Error(r.Err())
		}
	})
}

func TestAMountThatHangsDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, client.Config{Transport: wire(func(r *http.Request) (*http.Response, error) {
			body, _ := io.ReadAll(r.Body)
			if strings.Contains(string(body), "hangs/") {
				return hangs(r)
			}
			var text strings.Builder
			grant(&text, body)
			return respond(200, text.String()), nil
		})})

		var renewed atomic.Int32
		for i := range 100 {
			for _, mount := range []string{"hangs", "works"} {
				keepFor(t, c, fmt.Sprint(mount, "/creds/a/", i), 15, client.RenewerConfig{OnRenew: func(*client.Secret) { renewed.Add(1) }})
			}
		}

		time.Sleep(7501 * time.Millisecond)
		if renewed.Load() != 100 {
			t.Errorf("got %d renewals after half of the TTL, want 100", renewed.Load())
		}
	})
}

func TestARenewerReadsCodesAndFieldsBeforeTexts(t *testing.T) {
	for name, test := range map[string]struct {
		status int
		code   client.ErrorCode
		body   string
		more   bool // than one request
	}{
		"a limit in other words":       {400, client.CodeMaxTTLReached, `{"errors":["no"]}`, false},
		"a target's text like a limit": {400, client.CodeRenewalFailed, `{"errors":["lease is not renewable"]}`, true},
		"the token's end":              {200, "", `{"renewable":true,"lease_duration":600,"token_ttl":0}`, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			c := newClient(t, client.Config{Transport: wire(func(*http.Request) (*http.Response, error) {
				requests.Add(1)
				response := respond(test.status, test.body)
				response.Header = http.Header{client.ErrorCodeHeader: {string(test.code)}}
				return response, nil
			})})

			r := keepFor(t, c, "a/b", 600, client.RenewerConfig{})
			time.Sleep(10 * time.Minute)
			r.Stop()
			if !errors.Is(r.Err(), client.ErrEnding) {
				t.Errorf("%s: got %v, want ErrEnding", name, r.Err())
			}
			if requests.Load() > 1 != test.more {
				t.Errorf("%s: got %d requests, want more than one: %v", name, requests.Load(), test.more)
			}
		})
	}
}

func TestMoreLeasesThanFitIntoABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, leases := new(batchServer), testsize.Pick(2_000, 3*client.MaxBatch)
		c := server.client(t)
		var renewed atomic.Int32
		for i := range leases {
			keepFor(t, c, fmt.Sprint("a/", i), 60, client.RenewerConfig{OnRenew: func(*client.Secret) { renewed.Add(1) }})
		}
		time.Sleep(31 * time.Second)
		server.mu.Lock()
		defer server.mu.Unlock()
		if int(renewed.Load()) != leases {
			t.Errorf("got %d renewals, want %d", renewed.Load(), leases)
		}
		if server.batches > 10 {
			t.Errorf("got %d batches, want at most 10", server.batches)
		}
	})
}

func TestATokenWithLimitedUsesIsRenewedAfterTwoThirds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &leaseServer{ttl: time.Minute, max: 2 * time.Hour, issued: time.Now()}
		token := &client.Secret{Auth: &client.Auth{ClientToken: "t", LeaseDuration: 60, Renewable: true, NumUses: 100}}
		r, err := newClient(t, client.Config{Transport: server}).KeepRenewed(t.Context(), token, client.RenewerConfig{})
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Hour)
		r.Stop()
		if r.Err() != nil {
			t.Errorf("Err after 60 TTLs = %v, want nil", r.Err())
		}
		if len(server.renewals) > 93 {
			t.Errorf("got %d uses in 60 TTLs, want 93 at most", len(server.renewals))
		}
	})
}
