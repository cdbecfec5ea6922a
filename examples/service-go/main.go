// Command service-go is an HTTP service whose connection pool uses a leased PostgreSQL user. It responds with the name of that
// user. docs/use/go.md says how to run it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := serve(ctx); err != nil {
		log.Fatal(err)
	}
}

// serve responds to HTTP requests until ctx ends.
func serve(ctx context.Context) error {
	// The settings come from VAULT_ADDR, VAULT_CACERT and the other variables of Vault's client.
	config, err := client.ConfigFromEnv()
	if err != nil {
		return err
	}
	c, err := client.New(config)
	if err != nil {
		return err
	}

	// Stop revokes the database user. It is deferred before pool.Close, and so runs after it.
	keeper, err := keepUser(ctx, c)
	if err != nil {
		return err
	}
	defer keeper.Stop()

	pool, err := connect(ctx, keeper)
	if err != nil {
		return err
	}
	defer pool.Close()

	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		var user string
		err := pool.QueryRow(r.Context(), "SELECT current_user").Scan(&user)
		if err != nil {
			log.Print("query: ", err)
			checkUser(r.Context(), keeper, pool, err)
			http.Error(w, "the database is not available", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, user)
	})

	server := &http.Server{Addr: os.Getenv("LISTEN")}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()

	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}

// keepUser logs in with an AppRole and leases a database user. The Keeper renews both, and replaces them when they cannot be renewed.
func keepUser(ctx context.Context, c *client.Client) (*client.Keeper, error) {
	return c.Keep(ctx, client.KeeperConfig{
		Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.LoginAppRole(ctx, "approle", os.Getenv("ROLE_ID"), os.Getenv("SECRET_ID"))
		},
		Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Read(ctx, "postgresql/creds/readonly", nil)
		},
		OnError:   func(err error) { log.Print("database user: ", err) },
		OnWarning: func(warning string) { log.Print("database user: ", warning) },
	})
}

// connect makes a pool whose queries use the current user. Any number of pools can share a Keeper.
func connect(ctx context.Context, keeper *client.Keeper) (*pgxpool.Pool, error) {
	// The URL has no user and no password. Each new connection gets those of the current lease.
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		return nil, err
	}

	config.BeforeConnect = func(ctx context.Context, connection *pgx.ConnConfig) error {
		secret, err := keeper.Secret(ctx) // waits while there is none
		if err != nil {
			return err
		}
		connection.User, connection.Password = secret.Data["username"].(string), secret.Data["password"].(string)
		return nil
	}
	config.PrepareConn = func(ctx context.Context, connection *pgx.Conn) (bool, error) {
		secret, err := keeper.Secret(ctx)
		if err != nil {
			return false, err
		}
		// After false, the pool closes this connection and gives the query another.
		return connection.Config().User == secret.Data["username"], nil
	}
	return pgxpool.NewWithConfig(ctx, config)
}

// resetTurns limits how often the pool's connections are closed, since a query can also lack a privilege for ordinary reasons.
var resetTurns = time.Tick(10 * time.Second)

// checkUser has the Keeper check the database user, if a query may have failed because that was revoked or the database has lost it.
func checkUser(ctx context.Context, keeper *client.Keeper, pool *pgxpool.Pool, err error) {
	// The sessions of a dropped user stay open, and fail with "permission denied" or "invalid role OID". Only a new login shows why.
	if code := sqlState(err); code == "42501" || code == "42704" {
		select {
		case <-resetTurns:
			pool.Reset()
			err = pool.Ping(ctx)
		default:
		}
	}

	// The codes of class 28 mean that PostgreSQL has refused the login. With PgBouncer and Pgpool-II, only the text tells.
	if strings.HasPrefix(sqlState(err), "28") || (err != nil && poolerRefusal.MatchString(err.Error())) {
		keeper.Check()
	}
}

var poolerRefusal = regexp.MustCompile("no such user|authentication failed")

// sqlState returns PostgreSQL's code for an error, or "" if the error does not come from the server.
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}
