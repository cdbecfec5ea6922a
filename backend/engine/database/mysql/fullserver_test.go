package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// fillingServer accepts so many connections. It stands in for a server only so that the waits pass in virtual time.
type fillingServer struct {
	driver.Connector
	room atomic.Int32
}

type idleConn struct{ driver.Conn }

func (idleConn) Close() error { return nil }

func (s *fillingServer) Connect(context.Context) (driver.Conn, error) {
	if s.room.Add(-1) < 0 {
		return nil, &gomysql.MySQLError{Number: errServerFull}
	}
	return idleConn{}, nil
}

func TestACallAtAFullServerWaitsForAConnectionOfThePool(t *testing.T) {
	for name, c := range map[string]struct {
		busyFor   time.Duration // the pool's only connection; 0: it has none
		gets      bool
		waitsOnly time.Duration
	}{
		"none":            {0, false, 0},
		"soon free":       {time.Second, true, 1100 * time.Millisecond},
		"busy for longer": {time.Minute, false, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				srv := new(fillingServer)
				db := sql.OpenDB(srv)
				defer db.Close()
				if c.busyFor > 0 {
					srv.room.Store(1)
					busy, err := db.Conn(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					defer busy.Close()
					defer time.AfterFunc(c.busyFor, func() { busy.Close() }).Stop()
				}
				begun := time.Now()
				conn, err := sqldb.Take(t.Context(), db, Dialect{})
				if err == nil {
					defer conn.Close()
				}
				if took := time.Since(begun); (err == nil) != c.gets || took > c.waitsOnly {
					t.Errorf("got the error %v after %v", err, took)
				}
			})
		})
	}
}

func TestAReplicaThatRefusesTheAccountIsNotAskedAgain(t *testing.T) {
	replicas := sqldb.Replicas{{Addr: "replica:3306"}}
	stay := func(result error) (asked bool) {
		replicas.Stay(t.Context(), Dialect{}, func(context.Context, *sqldb.Replica) error {
			asked = true
			return result
		})
		return asked
	}
	if !stay(context.DeadlineExceeded) || !stay(&gomysql.MySQLError{Number: 1045}) || stay(nil) {
		t.Fatal("want attempts until the password is refused, and none after that")
	}
	err := replicas.EndSessions(t.Context(), Dialect{}, func(context.Context, *sqldb.Replica) (bool, error) { return true, nil })
	if err != nil || !stay(nil) {
		t.Errorf("got %v, want an attempt after a drop has reached the replica", err)
	}
}
