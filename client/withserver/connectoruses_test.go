package withserver_test

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

type databaseDown struct{}

func (databaseDown) Open(string) (driver.Conn, error) { return nil, errors.New("connection refused") }

func TestTheConnectorDoesNotUseUpATokenWhileTheDatabaseIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		k := c.keep(c.appToken(map[string]any{"ttl": "24h", "num_uses": 20}), client.KeeperConfig{})
		defer k.Stop()
		db := sql.OpenDB(k.Connector(databaseDown{}, func(*client.Secret) string { return "" }))
		defer db.Close()
		for range 30 {
			_ = db.Ping() // it fails
			time.Sleep(time.Second)
		}
		c.wantLiving(1)
	})
}
