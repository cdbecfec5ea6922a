// Command service-vault-go does what service-go does, with Vault's client. One goroutine keeps the login, so a revocation leads to
// one new login even if many connections fail. docs/use/go.md says how to run it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/vault/api"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx); err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context) error {
	vault, err := api.NewClient(nil) // VAULT_ADDR, VAULT_CACERT, ...
	if err != nil {
		return err
	}
	login := &login{vault: vault}
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL")) // without a user and a password
	if err != nil {
		return err
	}
	config.BeforeConnect = func(_ context.Context, connection *pgx.ConnConfig) error {
		secret := login.now()
		if secret == nil {
			return errors.New("there is no login yet")
		}
		connection.User, connection.Password = secret.Data["username"].(string), secret.Data["password"].(string)
		return nil
	}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	kept := make(chan struct{})
	go func() {
		defer close(kept)
		login.keep(ctx, pool.Reset) // which closes the connections of the old login, each when it is free
	}()

	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		var user string
		if err := pool.QueryRow(r.Context(), "SELECT current_user").Scan(&user); err != nil {
			http.Error(w, "the database is not available", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, user)
	})
	server := &http.Server{Addr: os.Getenv("LISTEN")}
	go server.ListenAndServe()
	<-ctx.Done()
	err = server.Shutdown(context.Background())
	pool.Close()
	<-kept
	return err
}

// login is a database login that is replaced while the program runs.
type login struct {
	vault *api.Client

	mu     sync.Mutex // guards all below
	secret *api.Secret
	revoke func() // the login, and the token that it was taken with
}

func (l *login) now() *api.Secret {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.secret
}

// keep takes a login whenever the last one is about to end, or gone. It gives the last one back when ctx ends.
func (l *login) keep(ctx context.Context, changed func()) {
	for wait := time.Second; ctx.Err() == nil; {
		held, err := l.hold(ctx, changed)
		if held {
			wait = time.Second
		}
		if err != nil && ctx.Err() == nil {
			log.Print("database login: ", err)
			time.Sleep(wait) // a target that fails is not asked more and more
			wait = min(2*wait, 30*time.Second)
		}
	}
	if l.revoke != nil {
		l.revoke()
	}
}

// hold takes a login and returns when it can be kept no longer.
func (l *login) hold(ctx context.Context, changed func()) (held bool, err error) {
	vault, err := l.vault.Clone()
	if err != nil {
		return false, err
	}
	token, err := vault.Logical().WriteWithContext(ctx, "auth/approle/login",
		map[string]any{"role_id": os.Getenv("ROLE_ID"), "secret_id": os.Getenv("SECRET_ID")})
	if err != nil {
		return false, err
	}
	vault.SetToken(token.Auth.ClientToken)
	revoke := func() { _ = vault.Auth().Token().RevokeSelf("") } // else it ends by itself
	secret, err := vault.Logical().ReadWithContext(ctx, "postgresql/creds/readonly")
	if err != nil {
		revoke()
		return false, err
	}
	l.mu.Lock()
	if l.revoke != nil {
		time.AfterFunc(time.Minute, l.revoke) // until then the pool has moved over
	}
	l.secret, l.revoke = secret, revoke
	l.mu.Unlock()
	changed()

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
		case err := <-ended: // nil when so little is left that the next one must be taken
			return true, err
		case <-time.After(5 * time.Second):
			_, err := vault.Sys().LookupWithContext(ctx, secret.LeaseID)
			if refused, ok := errors.AsType[*api.ResponseError](err); ok && refused.StatusCode < 500 {
				return true, nil // somebody has revoked it
			}
		}
	}
}
