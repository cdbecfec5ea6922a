package client_test

import (
	"fmt"
	"io"
	"net/http"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
)

// Each call that may create a lease has its own key, and its attempts are numbered. A key set by the caller is kept,
// except by Issue.
func TestKeysOfCallsThatLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := map[string]func(c *client.Client) error{
			"database/creds/a": func(c *client.Client) error { _, err := c.Read(t.Context(), "/database/creds/a", nil); return err },
			"aws/sts/a":        func(c *client.Client) error { _, err := c.Write(t.Context(), "aws/sts/a", nil); return err },
			"lease/a": func(c *client.Client) error {
				_, err := c.Issue(t.Context(), "lease/a", client.IssueRequest{})
				return err
			},
			"sys/mounts":   func(c *client.Client) error { _, err := c.Read(t.Context(), "sys/mounts", nil); return err },
			"auth/x/login": func(c *client.Client) error { _, err := c.Write(t.Context(), "auth/x/login", nil); return err },
		}

		for path, call := range calls {
			for _, own := range []string{"", "mine"} {
				var keys, reported []string
				config := client.Config{Address: "http://a,http://b", Transport: wire(func(r *http.Request) (*http.Response, error) {
					keys = append(keys, r.Header.Get("Idempotency-Key"))
					reported = append(reported,
						fmt.Sprint(r.Header.Get("Idempotency-Key-Attempt"), " ", r.Header.Get("Idempotency-Key-TTL")))
					if len(keys) < 4 {
						return nil, io.ErrUnexpectedEOF
					}
					return respond(200, `{}`), nil
				})}
				if own != "" {
					config.Header = http.Header{"idempotency-key": {own}}
				}
				c := newClient(t, config)

				for range 2 {
					if err := call(c); err != nil {
						t.Fatal(err)
					}
				}

				want := []string{"1 10m", "2 10m", "3 10m", "4 10m", "1 10m"}
				if (own != "" && path != "lease/a") || path[0] == 's' || path[:2] == "au" {
					want = []string{" ", " ", " ", " ", " "}
				}
				made := want[0] != " "
				if !reflect.DeepEqual(reported, want) {
					t.Errorf("%s, with the caller's key %q: attempts and TTLs = %q, want %q", path, own, reported, want)
				}
				if keys[0] != keys[3] {
					t.Errorf("%s, with the caller's key %q: keys = %q, want the same for all attempts of a call", path, own, keys)
				}
				if (keys[3] == keys[4]) == made {
					t.Errorf("%s, with the caller's key %q: keys = %q, want another for the second call: %v", path, own, keys, made)
				}
				if !made && keys[0] != own {
					t.Errorf("%s: key = %q, want the caller's %q", path, keys[0], own)
				}
			}
		}
	})
}
