package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lease"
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
				took := time.Since(begun)
				if (err == nil) != c.gets {
					t.Errorf("got the error %v, want a connection: %v", err, c.gets)
				}
				if took > c.waitsOnly {
					t.Errorf("took %v, want at most %v", took, c.waitsOnly)
				}
			})
		})
	}
}

// refusingServer counts the wrong passwords that it gets.
type refusingServer struct {
	driver.Connector
	refused int
}

func (s *refusingServer) Connect(context.Context) (driver.Conn, error) {
	s.refused++
	return nil, &gomysql.MySQLError{Number: 1045}
}

func TestAReplicaThatRefusesTheAccountGetsTwoWrongPasswords(t *testing.T) {
	srv := new(refusingServer)
	db := sqldb.Open(&dialect.Connection{}, Dialect{}, []driver.Connector{srv, srv, srv}) // with two former passwords
	defer db.Close()
	s := &server{replicas: sqldb.Replicas{{Addr: "replica:3306", DB: db}}}
	s.StayAtReplicas(t.Context())
	s.StayAtReplicas(t.Context())
	if srv.refused != 2 {
		t.Fatalf("got %d failed logins, want 2", srv.refused)
	}

	drop := func(result error) error {
		return s.replicas.EndSessions(t.Context(), Dialect{}, func(context.Context, *sqldb.Replica) (bool, error) { return true, result })
	}
	err := drop(&gomysql.MySQLError{Number: 1045})
	if got := lease.CutError(err.Error()); !strings.Contains(got, "refuses the connection's account") {
		t.Errorf("the lease says %q, want the cause", got)
	}
	if err := drop(nil); err != nil {
		t.Fatal(err)
	}
	s.StayAtReplicas(t.Context())
	if srv.refused != 4 {
		t.Errorf("got %d failed logins, want another attempt after a drop has reached the replica", srv.refused)
	}
}

// acceptingServer accepts the password.
type acceptingServer struct{ driver.Connector }

type acceptedConn struct{ sqldb.Conn }

func (acceptedConn) Close() error               { return nil }
func (acceptedConn) Ping(context.Context) error { return nil }

func (acceptingServer) Connect(context.Context) (driver.Conn, error) { return acceptedConn{}, nil }

func TestAReplicaKeepsItsConnectionWithThePasswordThatWorked(t *testing.T) {
	wrong, right := new(refusingServer), acceptingServer{}
	db := sqldb.Open(&dialect.Connection{}, Dialect{}, []driver.Connector{wrong, wrong, right}) // it lags behind two rotations
	defer db.Close()
	if err := db.PingContext(t.Context()); err != nil { // as a revocation does; the connection is not kept
		t.Fatal(err)
	}
	wrong.refused = 0
	s := &server{replicas: sqldb.Replicas{{Addr: "replica:3306", DB: db}}}
	s.StayAtReplicas(t.Context())
	if wrong.refused != 0 {
		t.Errorf("got %d failed logins, want the password that has just worked", wrong.refused)
	}
}
