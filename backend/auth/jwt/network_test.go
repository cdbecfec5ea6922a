package jwt_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// configure writes the config of a new mount, which fetches the keys, and returns the error.
func configure(t *testing.T, dialer dial.Dialer, config params) error {
	method := jwt.New(jwt.Options{Dialer: dialer})
	defer method.Close()
	_, err := method.Handle(t.Context(), &backend.Request{
		Mount: &lease.Mount{ID: "m", Path: "auth/jwt/"}, Operation: backend.Write, Path: "config", Params: config,
		Store: backendtest.NewStore(),
	})
	return err
}

// Neither a name server nor the issuer's document can lead to a metadata service (T16, calls to internal addresses).
func TestT16_KeysAreNotFetchedFromAMetadataService(t *testing.T) {
	dialer := dialtest.New(t)
	dialer.SetHost("keys.test", "169.254.169.254")
	issuer := dialer.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"https://169.254.169.254/keys"}`, r.Host)
	}))
	issuer.Start()
	for _, config := range []params{{"jwks_url": "https://keys.test/keys"}, {"oidc_discovery_url": issuer.URL}} {
		const want = "is 169.254.169.254, which is a link-local address: calls to it are blocked"
		if err := configure(t, dialer, config); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: got %v, want %q", config, err, want)
		}
	}
}

func TestAFetchFromAHangingIssuerEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialer := dialtest.InMemory()
		begin := time.Now()
		err := configure(t, dialer, params{"jwks_url": "http://" + dialer.Listen(t).Addr().String() + "/keys"})
		took := time.Since(begin)

		if !strings.Contains(fmt.Sprint(err), "did not respond in time") {
			t.Errorf("got %v, want a timeout", err)
		}
		if took != 10*time.Second {
			t.Errorf("the fetch took %v, want 10s", took)
		}
	})
}
