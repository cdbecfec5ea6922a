package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// leaseServer grants ttl, but no expiry after end, as the real server does.
type leaseServer struct {
	ttl, max time.Duration
	issued   time.Time
	renewals []time.Duration // times since the lease was issued
	paths    []string
	bodies   []string
	fail     func(n int) *http.Response // a failure for renewal n, or nil
}

func (s *leaseServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	line := requestLine(r)
	s.renewals = append(s.renewals, time.Since(s.issued))
	s.paths = append(s.paths, r.URL.Path+" "+r.Header.Get("X-Vault-Token"))
	s.bodies = append(s.bodies, line)
	if s.fail != nil {
		if response := s.fail(len(s.renewals)); response != nil {
			return response, nil
		}
	}
	granted := min(s.ttl, s.max-time.Since(s.issued))
	resp, _ := json.Marshal(client.Secret{LeaseID: "a/b", Renewable: true, LeaseDuration: int64(granted / time.Second)})
	return respond(200, string(resp)), nil
}

func (s *leaseServer) keep(t *testing.T, ctx context.Context, config client.RenewerConfig) *client.Renewer {
	t.Helper()
	s.issued = time.Now()
	c := newClient(t, client.Config{Transport: s, MaxRetries: client.NoRetries})
	r, err := c.KeepRenewed(ctx, &client.Secret{LeaseID: "a/b", Renewable: true, LeaseDuration: int64(s.ttl / time.Second)}, config)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A lease of ten minutes is renewed every 4½ to 5 minutes, until the Renewer is stopped.
func TestRenewerRenewsAtHalfTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reported := 0
		server := &leaseServer{ttl: 10 * time.Minute, max: 1000 * time.Hour}
		r := server.keep(t, t.Context(), client.RenewerConfig{
			Increment: 5 * time.Minute, OnRenew: func(*client.Secret) { reported++ },
		})

		time.Sleep(time.Hour)
		r.Stop()
		if err := r.Err(); err != nil {
			t.Errorf("Err after Stop: got %v, want nil", err)
		}
		if n := len(server.renewals); n != 12 {
			t.Errorf("got %d renewals in an hour, want 12", n)
		}
		if reported != 12 {
			t.Errorf("got %d calls of OnRenew in an hour, want 12", reported)
		}

		last := time.Duration(0)
		for i, at := range server.renewals {
			if gap := at - last; gap < 270*time.Second || gap > 5*time.Minute {
				t.Errorf("renewal %d: got %v after the one before, want 4m30s to 5m", i, gap)
			}
			last = at
		}

		if want := `PUT /v1/sys/leases/renew {"increment":300,"lease_id":"a/b"}`; server.bodies[0] != want {
			t.Errorf("got %s, want %s", server.bodies[0], want)
		}
	})
}

// At the max TTL of a lease the Renewer gives up while there is time to get another lease.
func TestRenewerEndsBeforeTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &leaseServer{ttl: 10 * time.Minute, max: 30 * time.Minute}
		r := server.keep(t, t.Context(), client.RenewerConfig{})
		if err := r.Err(); !errors.Is(err, client.ErrEnding) {
			t.Errorf("got %v, want ErrEnding", err)
		}
		if left := 30*time.Minute - time.Since(server.issued); left < 20*time.Second || left > time.Minute+time.Second {
			t.Errorf("got %v left of the lease, want about a minute or less, but some", left)
		}
	})
}

func TestRenewerOfWhatCannotBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &leaseServer{}
		c := newClient(t, client.Config{Transport: server})
		start := time.Now()
		r, err := c.KeepRenewed(t.Context(), &client.Secret{LeaseID: "a/b", LeaseDuration: 600}, client.RenewerConfig{})
		if err != nil {
			t.Fatal(err)
		}

		if err := r.Err(); !errors.Is(err, client.ErrEnding) {
			t.Errorf("got %v, want ErrEnding", err)
		}
		if time.Since(start) != 9*time.Minute {
			t.Errorf("the Renewer ended after %v, want 9m", time.Since(start))
		}
		if len(server.renewals) != 0 {
			t.Errorf("got %d renewals, want none", len(server.renewals))
		}
		if _, err := c.KeepRenewed(t.Context(), &client.Secret{}, client.RenewerConfig{}); err == nil {
			t.Error("a secret without a lease: got a renewer, want an error")
		}
	})
}

// An outage that ends while a tenth of the TTL is left has no effect.
func TestRenewerOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &leaseServer{ttl: 10 * time.Minute, max: 1000 * time.Hour}
		server.fail = func(n int) *http.Response {
			if at := server.renewals[n-1]; at < 8*time.Minute+30*time.Second {
				return respond(503, `{"errors":["no leader"]}`)
			}
			return nil
		}
		r := server.keep(t, t.Context(), client.RenewerConfig{})

		time.Sleep(12 * time.Minute)
		select {
		case <-r.Done():
			t.Errorf("got the end (%v), want it to go on", r.Err())
		default:
		}

		r.Stop()
		if n := len(server.renewals); n < 10 || n > 40 {
			t.Errorf("got %d attempts, want some dozens", n)
		}
	})
}

func TestRenewerGivesUp(t *testing.T) {
	for name, test := range map[string]struct {
		status int
		body   string
		want   string
	}{
		"the lease is gone": {400, `{"errors":["lease not found"]}`, "lease not found"},
		"the token is gone": {403, `{"errors":["permission denied"]}`, "permission denied"},
		"an empty answer":   {204, ``, "empty response"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &leaseServer{ttl: 10 * time.Minute, max: time.Hour}
				server.fail = func(int) *http.Response { return respond(test.status, test.body) }
				r := server.keep(t, t.Context(), client.RenewerConfig{})

				err := r.Err()
				if err == nil || !strings.Contains(err.Error(), test.want) {
					t.Errorf("got %v, want %q in it", err, test.want)
				}
				if errors.Is(err, client.ErrEnding) {
					t.Errorf("got %v, want another error than ErrEnding", err)
				}
				if n := len(server.renewals); n != 1 {
					t.Errorf("got %d attempts, want 1", n)
				}
			})
		})
	}
}

// Temporary failures are retried, and each is reported to the holder. If they last, the holder is informed while a
// tenth of the TTL is left, even if no node responds at all.
func TestRenewerTellsOfFailuresAndOfTheEndInTime(t *testing.T) {
	for name, fail := range map[string]func(*http.Request) (*http.Response, error){
		"no leader": responding(503, `{"errors":["no leader"]}`),
		"a limit":   responding(429, `{"errors":["slow down"]}`),
		"the target is down": responding(400,
			`{"errors":["failed to renew entry: resp: (*logical.Response)(nil) err: dial tcp: refused"]}`),
		"a proxy with no node": responding(404, `<h1>404 default backend</h1>`),
		"nobody listens":       func(*http.Request) (*http.Response, error) { return nil, errors.New("connection refused") },
		"nobody answers": func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newClient(t, client.Config{Transport: wire(fail), MaxRetries: client.NoRetries})

				var reported []error
				start := time.Now()
				r, err := c.KeepRenewed(t.Context(), &client.Secret{LeaseID: "a/b", Renewable: true, LeaseDuration: 600},
					client.RenewerConfig{OnError: func(err error) { reported = append(reported, err) }})
				if err != nil {
					t.Fatal(err)
				}

				err = r.Err()
				if took := time.Since(start); took != 9*time.Minute {
					t.Errorf("the Renewer ended after %v, want 9m", took)
				}
				if !errors.Is(err, client.ErrEnding) {
					t.Errorf("got %v, want ErrEnding", err)
				}
				if n := len(reported); n < 2 || n > 40 {
					t.Fatalf("OnError was called %d times, want some dozens at most, and more than one", n)
				}
				if last := reported[len(reported)-1]; !strings.Contains(err.Error(), last.Error()) {
					t.Errorf("got %v, want the last failure in it: %v", err, last)
				}
			})
		})
	}
}

// A lease that cannot be renewed any more stays valid until it expires: a refused renewal is no reason to give it up
// at once.
func TestRenewerOfWhatIsRenewedNoMore(t *testing.T) {
	for _, text := range []string{"lease is not renewable", "past the max TTL, cannot renew"} {
		synctest.Test(t, func(t *testing.T) {
			server := &leaseServer{ttl: 10 * time.Minute, max: time.Hour}
			server.fail = func(int) *http.Response { return respond(400, `{"errors":["`+text+`"]}`) }
			r := server.keep(t, t.Context(), client.RenewerConfig{})
			if err := r.Err(); err != client.ErrEnding {
				t.Errorf("%s: got %v, want ErrEnding", text, err)
			}
			if time.Since(server.issued) != 9*time.Minute {
				t.Errorf("%s: the Renewer ended after %v, want 9m", text, time.Since(server.issued))
			}
			if len(server.renewals) != 1 {
				t.Errorf("%s: got %d renewals, want 1", text, len(server.renewals))
			}
		})
	}
}

// Stop, called in one of the Renewer's functions, ends the Renewer without waiting for that function; elsewhere it
// waits.
func TestRenewerStopsInItsFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &leaseServer{ttl: 10 * time.Minute, max: 1000 * time.Hour}
		server.fail = func(n int) *http.Response {
			if n == 1 {
				return respond(503, `{"errors":["no leader"]}`)
			}
			return nil
		}
		renewer := make(chan *client.Renewer, 1)
		stop := func() {
			r := <-renewer
			r.Stop()
			if err := r.Err(); err != nil {
				t.Errorf("Err in the function: got %v, want nil", err)
			}
		}
		for _, config := range []client.RenewerConfig{{OnError: func(error) { stop() }}, {OnRenew: func(*client.Secret) { stop() }}} {
			r := server.keep(t, t.Context(), config)
			renewer <- r
			if err := r.Err(); err != nil {
				t.Errorf("got %v, want nil after Stop", err)
			}
		}
		if len(server.renewals) != 2 {
			t.Errorf("got %d renewals, want one of each Renewer", len(server.renewals))
		}

		var busy atomic.Bool
		r := server.keep(t, t.Context(), client.RenewerConfig{OnRenew: func(*client.Secret) {
			busy.Store(true)
			time.Sleep(time.Minute)
			busy.Store(false)
		}})
		time.Sleep(5*time.Minute + time.Second)
		if !busy.Load() {
			t.Error("the lease was not renewed after 5m")
		}
		r.Stop()
		if busy.Load() {
			t.Error("Stop returned while the Renewer's function was running")
		}
	})
}

func TestRenewerOfNothing(t *testing.T) {
	c := newClient(t, client.Config{})
	for want, secret := range map[string]*client.Secret{
		"nil": nil, "neither a lease nor a token": {}, "wrapped": {WrapInfo: &client.WrapInfo{Token: "x"}},
	} {
		r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
		switch {
		case err == nil:
			t.Errorf("got no error, want %q", want)
		case r != nil:
			t.Errorf("%s: got the Renewer %v, want none", want, r)
		case !strings.Contains(err.Error(), want):
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}

// A token renews itself; a token that never expires is not renewed, and its Renewer stops with its context.
func TestRenewerOfTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &leaseServer{ttl: time.Minute, max: time.Hour, issued: time.Now()}
		c := newClient(t, client.Config{Transport: server, Token: "parent"})
		secret := &client.Secret{Auth: &client.Auth{ClientToken: "child", LeaseDuration: 60, Renewable: true}}
		r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Second)
		r.Stop()
		if want := "/v1/auth/token/renew-self child"; fmt.Sprint(server.paths) != "["+want+"]" {
			t.Errorf("got %q, want one of %q", server.paths, want)
		}

		ctx, cancel := context.WithCancel(t.Context())
		secret.Auth.LeaseDuration = 0
		r, err = c.KeepRenewed(ctx, secret, client.RenewerConfig{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		select {
		case <-r.Done():
			t.Error("a token without an end: the renewer has ended, want it to wait")
		default:
		}

		cancel()
		if err := r.Err(); err != nil {
			t.Errorf("Err after the context's end = %v, want nil", err)
		}
		if len(server.paths) != 1 {
			t.Errorf("requests = %q, want only the first", server.paths)
		}
	})
}

// responding is a server that always sends the same response.
func responding(status int, body string) func(*http.Request) (*http.Response, error) {
	return func(*http.Request) (*http.Response, error) { return respond(status, body), nil }
}
