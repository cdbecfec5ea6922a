//go:build integration

package conformance

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// TestClientsFollowRedirects: if a request forbids forwarding, a follower responds with a redirect, and the client follows it.
func TestClientsFollowRedirects(t *testing.T) {
	path := mount(t, "lease", nil)
	withEach(t, func(t *testing.T, at func(int) sdk) {
		for node := 1; node <= 3; node++ {
			c := at(node)
			c.AddHeader("X-Vault-No-Request-Forwarding", "true")
			made := must[*secret](t)(c.Write(path+"/a", map[string]any{"ttl": "1h"}))
			must[*secret](t)(c.Renew(made.LeaseID, 60))
			ok(t, c.Revoke(made.LeaseID))
		}
	})
}

// A LifetimeWatcher renews at once, and then whenever about 70 % of the TTL is over. With these values that leaves it three seconds
// for a stall, and its third renewal is the last that the maximum allows.
const (
	watchedTTL     = 12 * time.Second
	watchedMaximum = 21 * time.Second
)

// watch runs a LifetimeWatcher until it is done. It must keep the secret alive beyond its first TTL, and stop because of the maximum.
func watch(c sdk, read func(sdk) (*secret, error)) error {
	w, err := c.Watch(read)
	switch {
	case err != nil:
		return err
	case w.err != nil || w.renewals < 3 || w.took < watchedTTL:
		return fmt.Errorf("done after %v and %d renewals with %v, want three, past the first TTL", w.took, w.renewals, w.err)
	case w.last.LeaseID == "" && w.last.Auth == nil:
		return fmt.Errorf("the last renewal answered %+v, want the lease or the token", w.last)
	}
	left := w.last.LeaseDuration
	if w.last.Auth != nil {
		left = w.last.Auth.LeaseDuration
	}
	if time.Duration(left)*time.Second >= watchedTTL {
		return fmt.Errorf("done after a renewal for %d s, want one that the maximum has cut", left)
	}
	return nil
}

// watchedLease returns a function that issues a lease for watch.
func watchedLease(path string) func(sdk) (*secret, error) {
	return func(c sdk) (*secret, error) {
		return c.Write(path, map[string]any{"ttl": watchedTTL.String(), "max_ttl": watchedMaximum.String()})
	}
}

// TestClientsWatchers lets the clients' LifetimeWatchers renew a lease and a token. The watchers stop when the maximum TTL allows
// no further renewal.
func TestClientsWatchers(t *testing.T) {
	t.Parallel()
	path := mount(t, "lease", nil)
	token := func(c sdk) (*secret, error) {
		return c.CreateToken(tokenRequest{TTL: watchedTTL.String(), ExplicitMaxTTL: watchedMaximum.String()})
	}
	withEach(t, func(t *testing.T, at func(int) sdk) {
		t.Parallel()
		for name, read := range map[string]func(sdk) (*secret, error){"lease": watchedLease(path + "/watched"), "token": token} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				ok(t, watch(at(0), read))
			})
		}
	})
}

// TestClientsWatchLogins does the same with the token of a login. Each renewal asks the auth method.
func TestClientsWatchLogins(t *testing.T) {
	t.Parallel()
	withEach(t, func(t *testing.T, at func(int) sdk) {
		t.Parallel()
		limits := map[string]any{"token_ttl": watchedTTL.String(), "token_max_ttl": watchedMaximum.String()}
		ok(t, watch(at(0), person(t, authMethod(t, "userpass", nil), "ann", limits).by))
	})
}

// TestClientsWatchWhileLeadersChange: after one error, a watcher waits longer than a short lease lasts. So it must not get any
// error while the leadership moves, which it does as soon as one of the watchers has made its first or its second renewal.
func TestClientsWatchWhileLeadersChange(t *testing.T) {
	path := mount(t, "lease", nil)
	var watchers sync.WaitGroup
	defer watchers.Wait()
	for _, b := range clients {
		for node := 1; node <= 3; node++ {
			c := b.open(t, node)
			watchers.Go(func() {
				if err := watch(c, watchedLease(path+"/watched")); err != nil {
					t.Errorf("%s, node %d: %v", b.name, node, err)
				}
			})
		}
	}
	for _, age := range []time.Duration{0, watchedTTL / 2} {
		eventually(t, "a watcher renews", func() bool { return renewedAfter(t, path+"/watched", age) })
		call(t, "PUT", "sys/step-down", nil).want(204)
	}
}

// renewedAfter reports whether a lease of a path was renewed when it had at least the given age.
func renewedAfter(t *testing.T, path string, age time.Duration) bool {
	t.Helper()
	list := call(t, "LIST", "sys/leases/lookup/"+path, nil)
	if list.status == 404 {
		return false
	}
	return slices.ContainsFunc(list.want(200).strings("data.keys"), func(key string) bool {
		r := lookup(t, path+"/"+key).want(200)
		return r.get("data.last_renewal") != nil && r.time("data.last_renewal").Sub(r.time("data.issue_time")) >= age
	})
}
