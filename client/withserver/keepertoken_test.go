package withserver_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// A lease of an hour ends with a token of three minutes. The work is told neither too late nor at once, also if the end is that
// of a parent, which the Keeper does not see.
func TestKeeperPlansByTheEndOfTheToken(t *testing.T) {
	for name, line := range map[string][]client.TokenCreateRequest{
		"its own":    {{TTL: "1m", ExplicitMaxTTL: "3m"}},
		"its parent": {{ExplicitMaxTTL: "3m"}, {TTL: "24h"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, time.Hour, 3*time.Hour)
			token, start := lessortest.RootToken, time.Now()
			for _, req := range line {
				made, err := c.client(token).CreateToken(t.Context(), req)
				if err != nil {
					t.Fatal(err)
				}
				token = made.Auth.ClientToken
			}

			k := c.keep(token, client.KeeperConfig{})
			secret, _ := k.Secret(t.Context())
			found, err := k.Client().LookupLease(t.Context(), secret.LeaseID)
			switch {
			case err != nil:
				t.Errorf("%s: look up the lease: %v", name, err)
			case secret.LeaseDuration != 3600:
				t.Errorf("%s: lease duration = %d s, want 3600 s", name, secret.LeaseDuration)
			case found.Data.TokenTTL != 180:
				t.Errorf("%s: the look-up is %+v, want a TokenTTL of 180 s", name, found.Data)
			case len(found.Warnings) != 1:
				t.Errorf("%s: warnings of the look-up = %q, want one", name, found.Warnings)
			}

			err = k.Err()
			left := 3*time.Minute - time.Since(start)
			if !errors.Is(err, client.ErrEnding) {
				t.Errorf("%s: got %v, want ErrEnding", name, err)
			}
			if left < 15*time.Second || left > 20*time.Second {
				t.Errorf("%s: got %v left, want about 18s", name, left)
			}

			c.wantMade(1, 1)
			if err := k.Stop(); err != nil {
				t.Error(err)
			}
		})
	}
}

// Each token gets one credential, and the overlap is kept although the token alone would be replaced later.
func TestKeeperReplacesTheTokenThatLimitsItsCredential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 3*time.Hour)
		k := c.keep("", client.KeeperConfig{Login: c.machine("1m", "3m"), Overlap: time.Minute, OnError: c.quiet})

		<-k.Changes()
		time.Sleep(59 * time.Second)
		c.wantMade(2, 2)

		for range 600 {
			time.Sleep(time.Second)
			if !c.works(k) {
				t.Fatal("the credential does not work")
			}
		}

		if err := k.Stop(); err != nil {
			t.Error(err)
		}
		logins := c.count("PUT auth/approle/login")
		if logins < 7 || logins > 11 {
			t.Errorf("got %d logins, want one in 75 to 111 s", logins)
		}
		c.wantMade(logins, 0)
	})
}

// A shorter grant is no limit: the token is renewed more often.
func TestRenewerFollowsALoweredPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 3*time.Hour)
		login := c.machine("1h", "2h")
		c.must("auth/approle/role/app", map[string]any{"token_period": "1h"})
		k := c.keep("", client.KeeperConfig{Login: login, NoReplace: true, OnError: c.quiet})
		c.must("auth/approle/role/app", map[string]any{"token_period": "2m"})
		time.Sleep(2 * time.Hour)
		select {
		case <-k.Done():
			t.Errorf("it has ended: %v", k.Err())
		default:
		}
		if err := k.Stop(); err != nil {
			t.Error(err)
		}
		c.wantLogins(1)
	})
}
