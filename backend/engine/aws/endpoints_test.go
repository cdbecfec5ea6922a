package aws_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
)

// IAM wants signatures for us-east-1, and a regional endpoint of STS for its own region.
func TestIAMAndSTSAreSignedForTheirOwnRegions(t *testing.T) {
	for stsRegion, want := range map[string]map[string]string{
		"":             {"iam": "us-east-1", "sts": "us-east-1"},
		"eu-central-1": {"iam": "us-east-1", "sts": "eu-central-1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMount(t)

			var mu sync.Mutex // guards got
			got := make(map[string]string)
			front := m.dialer.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				// The header has the key, the date, the region and the service.
				scope := strings.Split(r.Header.Get("Authorization"), "/")
				mu.Lock()
				got[scope[3]] = scope[2]
				mu.Unlock()
				m.server.ServeHTTP(w, r)
			}))
			front.Start()
			m.write("config/root",
				map[string]any{"iam_endpoint": front.URL, "sts_endpoint": front.URL, "region": "us-east-1", "sts_region": stsRegion})

			m.issue("creds/full", nil)
			m.issue("creds/deploy", nil)

			mu.Lock()
			defer mu.Unlock()
			if !maps.Equal(got, want) {
				t.Errorf("with sts_region %q: got the regions %v, want %v", stsRegion, got, want)
			}
		})
	}
}

func TestOnlySTSRegionWaitsForFeatureLevel16(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		tooLow := errors.New("the level is too low")

		for name, want := range map[string]error{"region": nil, "sts_region": tooLow} {
			req := m.request(backend.Write, "config/root", map[string]any{name: "eu-west-1"})
			req.AwaitLevel = func(_ context.Context, level uint32) error {
				if level > 15 {
					return tooLow
				}
				return nil
			}

			if _, err := m.engine.Handle(t.Context(), req); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
	})
}

func TestAnEndpointWithAnUnknownCertificateGetsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		stranger := m.dialer.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a call has arrived") }))
		stranger.Config.ErrorLog = log.New(io.Discard, "", 0)
		stranger.StartTLS()
		m.write("config/root", map[string]any{"iam_endpoint": stranger.URL, "sts_endpoint": stranger.URL})

		for _, path := range []string{"creds/full", "creds/deploy"} {
			_, err := m.create(t.Context(), m.engine, m.prepare(path, nil))
			if !strings.Contains(fmt.Sprint(err), "certificate") {
				t.Errorf("%s: got %v, want an error about the certificate", path, err)
			}
		}
	})
}
