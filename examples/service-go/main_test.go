package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// cluster answers as Leasehold does.
type cluster struct{ logins int }

func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := `{}`
	switch r.URL.Path {
	case "/v1/auth/approle/login", "/v1/auth/token/renew-self":
		answer = `{"auth":{"client_token":"t","accessor":"a","lease_duration":7200,"renewable":true}}`
	case "/v1/postgresql/creds/readonly":
		c.logins++
		answer = fmt.Sprintf(`{"lease_id":"postgresql/creds/readonly/%d","lease_duration":3600,
			"data":{"username":"app-%[1]d","password":"secret"}}`, c.logins)
	}
	return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(answer))}, nil
}

func TestTheLoginIsReplacedInTime(t *testing.T) {
	t.Setenv("ROLE_ID", "app")
	synctest.Test(t, func(t *testing.T) {
		c, err := client.New(client.Config{Transport: new(cluster)})
		if err != nil {
			t.Fatal(err)
		}
		keeper, err := keepUser(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		defer keeper.Stop()
		time.Sleep(55 * time.Minute) // the login lasts an hour
		secret, err := keeper.Secret(t.Context())
		if err != nil || secret.Data["username"] != "app-2" {
			t.Errorf("got %v (%v), want the next login", secret, err)
		}
	})
}
