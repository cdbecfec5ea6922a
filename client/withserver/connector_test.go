package withserver_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// session is a driver and a connection to the fake target. Its statements take a second, and fail once its login is gone.
type session struct {
	driver.Conn // for methods that no test calls
	c           *cluster
	user        string
}

func (s session) Open(user string) (driver.Conn, error) {
	s.user = user
	_, err := s.ExecContext(context.Background(), "", nil)
	return s, err
}

func (s session) Close() error { return nil }

func (s session) ExecContext(context.Context, string, []driver.NamedValue) (driver.Result, error) {
	time.Sleep(time.Second)
	if !slices.Contains(s.c.Fake.Living(), s.user) {
		return nil, errors.New("the login is gone")
	}
	return driver.ResultNoRows, nil
}

func (c *cluster) connector(config client.KeeperConfig) driver.Connector {
	config.Login = c.machine("1m", "5m")
	k := c.keep("", config)
	c.t.Cleanup(func() { _ = k.Stop() })
	return k.Connector(session{c: c}, func(s *client.Secret) string { return s.Data["username"].(string) })
}

func TestTheConnectorFailsNoQueryOnBusyOrIdleConnections(t *testing.T) {
	for _, idle := range []time.Duration{0, 50 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			db := sql.OpenDB(newCluster(t, time.Minute, 2*time.Minute).connector(client.KeeperConfig{}))
			defer db.Close()
			db.SetMaxOpenConns(5)
			db.SetMaxIdleConns(5)
			var workers sync.WaitGroup
			for range 8 {
				workers.Go(func() {
					for start := time.Now(); time.Since(start) < 12*time.Minute; time.Sleep(idle) {
						if _, err := db.Exec("work"); err != nil {
							t.Errorf("idle for %v, after %v: %v", idle, time.Since(start), err)
						}
					}
				})
			}
			workers.Wait()
		})
	}
}

func TestTheConnectorRetiresAConnectionThatWasNeverUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, err := newCluster(t, time.Minute, 2*time.Minute).connector(client.KeeperConfig{}).Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if err := conn.(driver.Pinger).Ping(t.Context()); err != driver.ErrBadConn {
			t.Errorf("got %v, want ErrBadConn", err)
		}
	})
}

func TestTheConnectorChecksALoginThatIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Minute, time.Hour)
		db := sql.OpenDB(c.connector(client.KeeperConfig{CheckInterval: -1}))
		defer db.Close()
		c.must("sys/leases/revoke-prefix/db", map[string]any{"sync": true})
		_ = db.Ping() // it meets the revoked login
		time.Sleep(time.Second)
		if _, err := db.Exec("work"); err != nil {
			t.Error(err)
		}
	})
}
