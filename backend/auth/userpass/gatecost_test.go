package userpass_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/internal/fair"
)

// TestCostlyHashesOfOneTenantFailNoLoginsOfAnother lets comparisons take the time that the cost of their hash stands for.
func TestCostlyHashesOfOneTenantFailNoLoginsOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := userpass.NewCheap(bcrypt.MinCost, 1)
		quiet, loud := newWorld(t), newWorld(t)
		quiet.b, loud.b = b, b
		for w, cost := range map[*world]int{quiet: bcrypt.DefaultCost, loud: userpass.MaxCost} {
			w.write("users/alice", `{"password_hash": "`+string(userpass.Dummy(cost))+`"}`)
		}
		userpass.TakeTime(b, 60*time.Millisecond)

		login := func(ctx context.Context, w *world, tenant string) error {
			ctx = fair.NewContext(ctx, fair.Owner{Account: fair.Account{Kind: fair.Logins, Tenant: tenant}})
			_, err := b.Login(ctx, w.request(backend.Write, "login/alice", `{"password": "p"}`))
			return err
		}
		ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
		defer stop()

		var wg sync.WaitGroup
		for range 2 {
			wg.Go(func() {
				for ctx.Err() == nil {
					_ = login(ctx, loud, "loud/")
				}
			})
		}

		// Alone, these take less than four seconds.
		var failed atomic.Int64
		for range crowd {
			wg.Go(func() {
				if login(ctx, quiet, "quiet/") != nil {
					failed.Add(1)
				}
			})
		}

		wg.Wait()
		if n := failed.Load(); n > 0 {
			t.Errorf("%d of %d logins have failed", n, crowd)
		}
	})
}
