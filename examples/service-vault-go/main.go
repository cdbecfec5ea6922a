// Command service-vault-go does what service-go does, with Vault's client. One goroutine keeps the database user, so a revocation
// leads to one new user even if many connections fail. docs/use/go.md says how to run it.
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
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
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
	vault, err := api.NewClient(nil)
	if err != nil {
		return err
	}

	// The URL has no user and no password. Each new connection gets those of the current lease.
	user := &databaseUser{vault: vault}
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	config.BeforeConnect = func(_ context.Context, connection *pgx.ConnConfig) error {
		secret := user.now()
		if secret == nil {
			return errors.New("there is no database user yet")
		}
		connection.User, connection.Password = secret.Data["username"].(string), secret.Data["password"].(string)
		return nil
	}

	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}

	// After each change of the user, Reset closes the connections of the old one, each when it is free.
	kept := make(chan struct{})
	go func() {
		defer close(kept)
		user.keep(ctx, pool.Reset)
	}()

	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		var name string
		if err := pool.QueryRow(r.Context(), "SELECT current_user").Scan(&name); err != nil {
			log.Print("query: ", err)
			if refusesLogin(r.Context(), pool, err) {
				user.refused.Store(true)
			}
			http.Error(w, "the database is not available", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, name)
	})

	server := &http.Server{Addr: os.Getenv("LISTEN")}
	go server.ListenAndServe()

	// The program must not exit before keep has given the user back.
	<-ctx.Done()
	err = server.Shutdown(context.Background())
	pool.Close()
	<-kept
	return err
}

var (
	// resetTurns limits how often the pool's connections are closed, since a query can also lack a privilege for ordinary reasons.
	resetTurns = time.Tick(10 * time.Second)

	// refusal matches the errors with which PostgreSQL, PgBouncer and Pgpool-II refuse a login.
	refusal = regexp.MustCompile("SQLSTATE 28|no such user|authentication failed")
)

// refusesLogin reports whether a query has failed because the database no longer accepts the user.
func refusesLogin(ctx context.Context, pool *pgxpool.Pool, err error) bool {
	// The sessions of a dropped user stay open, and fail with "permission denied" or "invalid role OID". Only a new login shows why.
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && (e.Code == "42501" || e.Code == "42704") {
		select {
		case <-resetTurns:
			pool.Reset()
			err = pool.Ping(ctx)
		default:
		}
	}
	return err != nil && refusal.MatchString(err.Error())
}

// databaseUser is a leased user that is replaced while the program runs.
type databaseUser struct {
	vault   *api.Client
	refused atomic.Bool // the database has refused a login
	asked   time.Time   // when isLost last asked Leasehold

	mu     sync.Mutex  // guards secret; revoke is used only by the goroutine that runs keep
	secret *api.Secret // the current user; nil before the first one
	revoke func()      // revokes the token that leased the user, and with it the user
}

// now returns the current user, nil if there is none yet.
func (u *databaseUser) now() *api.Secret {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.secret
}

// keep leases a user whenever the last one is about to end, or gone, and calls changed after each. It gives the last one back when ctx
// ends.
func (u *databaseUser) keep(ctx context.Context, changed func()) {
	for wait := time.Second; ctx.Err() == nil; {
		held, err := u.hold(ctx, changed)
		if held {
			wait = time.Second
		}
		if err != nil && ctx.Err() == nil {
			log.Print("database user: ", err)

			// The waits grow, so that a target that fails is not flooded with requests.
			time.Sleep(wait)
			wait = min(2*wait, 30*time.Second)
		}
	}

	if u.revoke != nil {
		u.revoke()
	}
}

// hold leases a user, and renews it until it can be kept no longer or ctx ends. held reports whether it got one.
func (u *databaseUser) hold(ctx context.Context, changed func()) (held bool, err error) {
	// Each user is leased with a token of its own, so that revoking that token ends this user and no other.
	vault, err := u.vault.Clone()
	if err != nil {
		return false, err
	}
	token, err := vault.Logical().WriteWithContext(ctx, "auth/approle/login",
		map[string]any{"role_id": os.Getenv("ROLE_ID"), "secret_id": os.Getenv("SECRET_ID")})
	if err != nil {
		return false, err
	}
	vault.SetToken(token.Auth.ClientToken)

	// If the revocation fails, the token expires by itself.
	revoke := func() { _ = vault.Auth().Token().RevokeSelf("") }
	secret, err := vault.Logical().ReadWithContext(ctx, "postgresql/creds/readonly")
	if err != nil {
		revoke()
		return false, err
	}

	u.mu.Lock()
	if u.revoke != nil {
		// The old user is revoked only after a minute, so that the pool has time to move to the new one.
		time.AfterFunc(time.Minute, u.revoke)
	}
	u.secret, u.revoke = secret, revoke
	u.mu.Unlock()
	changed()

	// A lease ends with its token, so both have to be renewed.
	ended := make(chan error, 2)
	for _, leased := range []*api.Secret{token, secret} {
		watcher, err := vault.NewLifetimeWatcher(&api.LifetimeWatcherInput{Secret: leased})
		if err != nil {
			return true, err
		}
		go watcher.Start()
		defer watcher.Stop()
		go func() { ended <- <-watcher.DoneCh() }()
	}

	for {
		select {
		case <-ctx.Done():
			return true, nil

		// A watcher ends without an error when so little time is left that the next user must be leased.
		case err := <-ended:
			return true, err

		case <-time.After(5 * time.Second):
			// A watcher notices a revocation only at its next renewal, so the lease is looked up in between. Any status below 500 is taken
			// to mean that the lease or its token was revoked.
			_, err := vault.Sys().LookupWithContext(ctx, secret.LeaseID)
			if refused, ok := errors.AsType[*api.ResponseError](err); ok && refused.StatusCode < 500 {
				return true, nil
			}

			if u.isLost(ctx, vault, secret) {
				return true, errors.New("it is gone from the database")
			}
		}
	}
}

// isLost reports whether the database has lost the user, as in a restore. Only a renewal finds that out, and it reaches the database, so
// it is sent only after a refused login, and at most every 30 s. If the database is merely down, the renewal fails with another error.
func (u *databaseUser) isLost(ctx context.Context, vault *api.Client, secret *api.Secret) bool {
	if time.Since(u.asked) < 30*time.Second || !u.refused.Swap(false) {
		return false
	}
	u.asked = time.Now()

	_, err := vault.Sys().RenewWithContext(ctx, secret.LeaseID, 0)
	return err != nil && strings.Contains(err.Error(), "lease is not renewable")
}
