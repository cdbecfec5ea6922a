package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/vault/api"
)

// cluster answers as Leasehold does.
type cluster struct{ logins int }

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := `{}`
	switch r.URL.Path {
	case "/v1/auth/approle/login", "/v1/auth/token/renew-self":
		answer = `{"auth":{"client_token":"t","lease_duration":7200,"renewable":true}}`
	case "/v1/postgresql/creds/readonly":
		c.logins++
		answer = fmt.Sprintf(`{"lease_id":"postgresql/creds/readonly/%d","lease_duration":3600,"data":{"username":"app-%[1]d"}}`,
			c.logins)
	}
	return &http.Response{StatusCode: 200, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(answer))}, nil
}

func TestTheLoginIsReplacedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := api.DefaultConfig()
		config.HttpClient.Transport = new(cluster)
		vault, err := api.NewClient(config)
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		user, kept := &databaseUser{vault: vault}, make(chan struct{})
		go func() {
			defer close(kept)
			user.keep(ctx, func() {})
		}()

		time.Sleep(59 * time.Minute) // the user lasts an hour
		if secret := user.now(); secret == nil || secret.Data["username"] != "app-2" {
			t.Errorf("got %v, want the next user", secret)
		}

		cancel()
		<-kept
	})
}
