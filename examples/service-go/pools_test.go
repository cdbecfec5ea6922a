package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// A service may have one pool for requests and one for jobs. Neither may keep using a login that was replaced.
func TestEachPoolOfAKeeperChangesOver(t *testing.T) {
	t.Setenv("ROLE_ID", "app")
	t.Setenv("DATABASE_URL", "postgresql://"+startDatabase(t)+"/app?sslmode=disable")

	leases := new(revokingCluster)
	c, err := client.New(client.Config{Transport: leases})
	if err != nil {
		t.Fatal(err)
	}
	keeper, err := keepUser(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer keeper.Stop()

	var pools [2]*pgxpool.Pool
	for i := range pools {
		if pools[i], err = connect(t.Context(), keeper); err != nil {
			t.Fatal(err)
		}
		defer pools[i].Close()
	}
	wantUser := func(want string) {
		t.Helper()
		for i, pool := range pools {
			if got := userOf(t, pool); got != want {
				t.Errorf("pool %d: got a connection of %s, want %s", i+1, got, want)
			}
		}
	}
	wantUser("app-1")

	leases.revoked.Store(true)
	keeper.Check()
	harness.Eventually(t, "the login is replaced", func() bool {
		secret, err := keeper.Secret(t.Context())
		return err == nil && secret.Data["username"] == "app-2"
	})
	wantUser("app-2")
}

// revokingCluster is a cluster whose current login can be revoked.
type revokingCluster struct {
	cluster
	revoked atomic.Bool
}

func (c *revokingCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/sys/leases/lookup" && c.revoked.Swap(false) {
		return &http.Response{StatusCode: 400, Body: io.NopCloser(strings.NewReader(`{"errors":["lease not found"]}`))}, nil
	}
	return c.cluster.RoundTrip(r)
}

func userOf(t *testing.T, pool *pgxpool.Pool) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.WaitLimit)
	defer cancel()

	connection, err := pool.Acquire(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Release()
	return connection.Conn().PgConn().ParameterStatus("session_authorization")
}

// startDatabase returns the address of a stand-in for PostgreSQL that accepts any user.
func startDatabase(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			go serveSession(connection)
		}
	}()
	return listener.Addr().String()
}

// serveSession tells the client its user, and then answers its pings.
func serveSession(connection net.Conn) {
	defer connection.Close()
	session := pgproto3.NewBackend(connection, connection)

	first, _ := session.ReceiveStartupMessage()
	startup, ok := first.(*pgproto3.StartupMessage)
	if !ok {
		return
	}
	session.Send(&pgproto3.AuthenticationOk{})
	session.Send(&pgproto3.ParameterStatus{Name: "session_authorization", Value: startup.Parameters["user"]})

	for {
		session.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if session.Flush() != nil {
			return
		}
		if _, err := session.Receive(); err != nil {
			return
		}
	}
}
