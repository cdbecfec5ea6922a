package withserver_test

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// lose removes the Keeper's credential from the target, and returns it.
func (c *cluster) lose(k *client.Keeper) *client.Secret {
	c.t.Helper()
	secret, err := k.Secret(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	c.Fake.Lose(secret.Data["username"].(string))
	return secret
}

func TestKeeperReplacesALostCredentialAfterARefusedLogin(t *testing.T) {
	for name, test := range map[string]struct {
		config      client.KeeperConfig
		otherRenews bool
		checks      int
	}{
		"the first check finds it":            {checks: 1},
		"somebody else got the first refusal": {checks: 1, otherRenews: true},

		// Such a renewal succeeds whatever the target says, so only the next one is refused.
		"the renewal shortens the lease": {checks: 2, config: client.KeeperConfig{Increment: 10 * time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, time.Hour, 24*time.Hour)
				reported := make(chan error, 10)
				config := test.config
				config.Login = c.machine("2h", "24h")
				config.OnError = func(err error) { reported <- err }

				// The old lease may hold the only place that its role or a quota allows.
				c.must("sys/quotas/lease-count/one", map[string]any{"path": "db", "max_leases": 1})
				k := c.keep("", config)
				defer k.Stop()

				lost := c.lose(k)
				if test.otherRenews {
					_, _ = c.client(lessortest.RootToken).RenewLease(t.Context(), lost.LeaseID, 0) // it is refused
				}

				k.Check()
				time.Sleep(3 * time.Second)
				for range test.checks - 1 {
					k.Check()
					time.Sleep(30 * time.Second)
				}

				if !c.works(k) {
					t.Fatal("the credential was not replaced")
				}
				c.wantMade(2, 1)
				if got := len(reported); got != 1 {
					t.Fatalf("OnError was called %d times, want once", got)
				}
				if err := <-reported; !strings.Contains(err.Error(), "gone") {
					t.Errorf("OnError got %q, want it to say that the credential is gone", err)
				}
			})
		})
	}
}

// The service of a webhook mount may refuse to extend a credential that it still has.
func TestACheckKeepsACredentialWhoseRenewalIsOnlyRefused(t *testing.T) {
	for _, noReplace := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, time.Hour, 24*time.Hour)
			k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "24h"), NoReplace: noReplace})
			defer k.Stop()
			c.Fake.Inject(fake.Fault{Action: fake.Renew, Err: backend.ErrRefused})

			for range 3 {
				k.Check()
				time.Sleep(time.Minute)
			}

			c.wantMade(1, 1)
			if !c.works(k) {
				t.Errorf("NoReplace is %t: the credential was given up", noReplace)
			}
		})
	}
}

func TestACheckSpendsNoUseOfATokenOnTheTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		login := c.machine("2h", "24h")
		c.must("auth/approle/role/app", map[string]any{"token_num_uses": 8})
		k := c.keep("", client.KeeperConfig{Login: login, NoReplace: true})
		defer k.Stop()

		for range 4 {
			k.Check()
			time.Sleep(time.Minute)
		}

		if renewals := len(c.Fake.Calls(fake.Renew)); renewals > 0 {
			t.Errorf("got %d renewals, want none", renewals)
		}
		if !c.works(k) {
			t.Error("the credential does not work")
		}
	})
}

// A job that cannot change over may still be working in a session that it has opened earlier.
func TestARegularRenewalThatFindsTheCredentialGone(t *testing.T) {
	for _, noReplace := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, time.Hour, 24*time.Hour)
			k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "24h"), NoReplace: noReplace})
			defer k.Stop()

			c.lose(k)
			time.Sleep(31 * time.Minute)
			if replaced := c.works(k); replaced == noReplace {
				t.Errorf("NoReplace is %t: replaced is %t", noReplace, replaced)
			}
		})
	}
}

func TestKeeperAsksTheTargetRarelyAndReplacesNothingThatExists(t *testing.T) {
	for _, down := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, time.Hour, 24*time.Hour)
			k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "24h")})
			defer k.Stop()
			if down {
				c.Fake.Inject(fake.Fault{Action: fake.Renew})
			}

			time.Sleep(5 * time.Minute)
			if got := len(c.Fake.Calls(fake.Renew)); got != 0 {
				t.Errorf("down is %t: got %d renewals without a refused login, want none", down, got)
			}

			for range 5 * 60 {
				k.Check()
				time.Sleep(time.Second)
			}
			if got := len(c.Fake.Calls(fake.Renew)); got != 10 {
				t.Errorf("down is %t: got %d renewals in five minutes, want 10", down, got)
			}
			c.wantMade(1, 1)

			// A refusal within the pause is not forgotten.
			c.Fake.Heal()
			time.Sleep(5 * time.Second)
			c.lose(k)
			k.Check()
			time.Sleep(31 * time.Second)
			if !c.works(k) {
				t.Errorf("down is %t: the lost credential was not replaced within the pause", down)
			}
		})
	}
}

// failingDriver fails with err for each user that the fake target does not have.
type failingDriver struct {
	c   *cluster
	err error
}

func (d failingDriver) Open(user string) (driver.Conn, error) {
	if !slices.Contains(d.c.Fake.Living(), user) {
		return nil, d.err
	}
	return session{c: d.c, user: user}, nil
}

func TestTheConnectorAsksTheTargetOnlyAfterARefusedLogin(t *testing.T) {
	for _, test := range []struct {
		err     error
		refused bool
	}{
		{&pgconn.PgError{Code: "28P01"}, true},
		{&mysql.MySQLError{Number: 1045}, true},
		{&pgconn.PgError{Code: "08P01", Message: "no such user"}, true}, // these three are PgBouncer's
		{&pgconn.PgError{Code: "08P01", Message: "SASL authentication failed"}, true},
		{&pgconn.PgError{Code: "08P01", Message: "server login has been failing, try again later"}, false},
		{&pgconn.PgError{Code: "57P03"}, false},  // the server is starting
		{&mysql.MySQLError{Number: 1040}, false}, // too many connections
		{errors.New("connection refused"), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, time.Hour, 24*time.Hour)
			k := c.keep("", client.KeeperConfig{Login: c.machine("2h", "24h")})
			defer k.Stop()
			db := sql.OpenDB(k.Connector(failingDriver{c, test.err}, func(s *client.Secret) string { return s.Data["username"].(string) }))
			defer db.Close()

			c.lose(k)
			_ = db.Ping() // it fails
			time.Sleep(time.Minute)
			if replaced := db.Ping() == nil; replaced != test.refused {
				t.Errorf("after %v: replaced is %t, want %t", test.err, replaced, test.refused)
			}
		})
	}
}
