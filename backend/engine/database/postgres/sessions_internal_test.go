//go:build integration

package postgres

import (
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// A client that waits at the password prompt looks like one that has just passed the check of its role, so a drop must see it. A standby
// has a process of its own that is always in a transaction, which must not count.
func TestAClientIsSeenFromTheBeginningOfItsLogin(t *testing.T) {
	primary := dbtest.StartPostgresWith(t, "autovacuum=off")
	primary.Exec(t, "CREATE ROLE ordinary LOGIN PASSWORD 'secret'")
	standby := dbtest.StartPostgresStandby(t, primary)

	for name, server := range map[string]*dbtest.Server{"primary": primary, "standby": standby} {
		conn, err := pgconn.Connect(t.Context(), "postgresql://ordinary:secret@"+server.Addr+"/"+server.Database+"?sslmode=disable")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())

		beginLogin(t, server)

		// Others may be logging in for a moment too, such as the new standby at its primary.
		got := processesLoggingIn(t, conn)
		for end := time.Now().Add(30 * time.Second); len(got) > 1 && time.Now().Before(end); got = processesLoggingIn(t, conn) {
			time.Sleep(10 * time.Millisecond)
		}
		if len(got) != 1 {
			t.Errorf("at the %s: got the processes %v, want that of the one client", name, got)
		}
	}
}

func processesLoggingIn(t *testing.T, conn *pgconn.PgConn) map[string]bool {
	t.Helper()
	results, err := query(t.Context(), conn, transactionsQuery, sessionsQuery)
	if err != nil {
		t.Fatal(err)
	}
	return loggingIn(results[0], results[1])
}

// beginLogin connects to a server, and returns when that asks for the password.
func beginLogin(t *testing.T, server *dbtest.Server) {
	t.Helper()
	conn, err := net.Dial("tcp", server.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })

	client := pgproto3.NewFrontend(conn, conn)
	client.Send(&pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "ordinary", "database": server.Database},
	})
	if err := client.Flush(); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Receive(); err != nil {
		t.Fatal(err)
	}
}
