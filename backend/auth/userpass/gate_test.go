package userpass_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestFewComparisonsRunAtOnce also checks that new hashes are computed under the same limit.
func TestFewComparisonsRunAtOnce(t *testing.T) {
	w := newWorld(t)
	w.b = userpass.NewCheap(bcrypt.MinCost, 2)
	w.write("users/alice", `{"password": "p"}`)
	_, most := userpass.CountWork(w.b)
	req := w.request(backend.Write, "login/alice", `{"password": "p"}`)
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			if _, err := w.b.Login(context.Background(), req); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := most.Load(); n < 1 || n > 2 {
		t.Errorf("%d comparisons ran at once, want 1 or 2", n)
	}
}

// crowd is more requests than a processor hashes for in a few seconds.
const crowd = 64

func TestARequestThatGivesUpLeavesTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.b = userpass.NewCheap(bcrypt.MinCost, 1)
		w.write("users/alice", `{"password": "p"}`)
		w.want("locking", "nobody", "q", invalid, 5)
		release := make(chan struct{})
		userpass.BeforeCompare(w.b, func() { <-release })
		req := w.request(backend.Write, "login/alice", `{"password": "p"}`)

		// One request compares, and all others wait.
		ctx, stop := context.WithTimeout(context.Background(), time.Minute)
		defer stop()
		responses := make(chan error, 1+crowd)
		for range cap(responses) {
			go func() {
				_, err := w.b.Login(ctx, req)
				responses <- err
			}()
		}
		synctest.Wait()
		w.want("who is locked out does not wait", "nobody", "q", denied, 1)

		stop()
		for range crowd {
			err := <-responses
			wantError(t, "one who gave up waiting", err, lease.Unavailable, "the request timed out before anything was done")
			if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want one that wraps the context's", err)
			}
		}

		close(release)
		<-responses
		if _, err := w.login("alice", "p"); err != nil {
			t.Errorf("a login afterwards: %v", err)
		}
	})
}

// TestALoginDoesNotWaitForTheQueueOfAnotherTenant lets one comparison end at a time, and counts how many the login has to wait for.
func TestALoginDoesNotWaitForTheQueueOfAnotherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.b = userpass.NewCheap(bcrypt.MinCost, 1)
		w.write("users/alice", `{"password": "p"}`)
		next := make(chan struct{})
		userpass.BeforeCompare(w.b, func() { <-next })

		req := w.request(backend.Write, "login/alice", `{"password": "p"}`)
		login := func(tenant string, result chan<- error) {
			ctx := fair.NewContext(t.Context(), fair.Owner{Account: fair.Account{Kind: fair.Logins, Tenant: tenant}})
			_, err := w.b.Login(ctx, req)
			result <- err
		}

		loud, quiet := make(chan error, 2*crowd), make(chan error, 1)
		for range cap(loud) {
			go login("loud/", loud)
		}
		synctest.Wait()
		go login("quiet/", quiet)
		synctest.Wait()

		for len(quiet) == 0 {
			next <- struct{}{}
			synctest.Wait()
		}
		if err := <-quiet; err != nil {
			t.Errorf("the quiet tenant's login: %v", err)
		}
		if len(loud) > 2 {
			t.Errorf("it came after %d logins of another tenant, want 2 at most", len(loud))
		}

		close(next)
		for range cap(loud) {
			if err := <-loud; err != nil {
				t.Errorf("a login of the crowd: %v", err)
			}
		}
	})
}

// TestWhoWaitsForALockedNameIsNotServed checks requests whose name is locked while they wait.
func TestWhoWaitsForALockedNameIsNotServed(t *testing.T) {
	w := newWorld(t)
	w.b = userpass.NewCheap(bcrypt.MinCost, 1)
	rounds, _ := userpass.CountWork(w.b)
	req := w.request(backend.Write, "login/nobody", `{"password": "q"}`)
	var wg sync.WaitGroup
	for range crowd {
		wg.Go(func() {
			if _, err := w.b.Login(context.Background(), req); outcome(err) != invalid && outcome(err) != denied {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	// The next computation starts before the failure of the last one is counted, so there may be a few more, but not all.
	if n := rounds.Load() >> bcrypt.MinCost; n < 5 || n > crowd/2 {
		t.Errorf("%d comparisons, want 5, or a few more", n)
	}
}
