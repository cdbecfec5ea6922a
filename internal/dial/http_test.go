package dial_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// Pings tell a slow server from a lost connection. The request has the header with which net/http may repeat one (S25).
func TestPingsEndOnlyCallsOnALostConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		dialer := dialtest.Simulated(network, "node")
		var arrived atomic.Int32
		srv := dialer.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			arrived.Add(1)
			select {
			case <-time.After(5 * time.Minute):
			case <-r.Context().Done():
			}
		}))
		srv.EnableHTTP2 = true
		srv.StartTLS()

		transport := srv.Client().Transport.(*http.Transport)
		transport.DialContext = dial.Func(dialer, dial.Options{})
		dial.DropSilentConnections(transport)
		post := func() error {
			req, _ := http.NewRequest(http.MethodPost, srv.URL, strings.NewReader("{}"))
			req.Header.Set("Idempotency-Key", "1")
			resp, err := transport.RoundTrip(req)
			if err != nil {
				return err
			}
			return resp.Body.Close()
		}

		if err := post(); err != nil {
			t.Errorf("a slow call: %v", err)
		}

		network.Cut("server", "node")
		time.AfterFunc(time.Minute, network.Heal)
		begun := time.Now()
		err := post()
		took := time.Since(begun)
		time.Sleep(2 * time.Minute)
		if err == nil {
			t.Error("a call across the cut succeeded")
		}
		if took > 15*time.Second {
			t.Errorf("a call across the cut took %v, want at most 15s", took)
		}
		if arrived.Load() != 2 {
			t.Errorf("%d requests arrived in all, want 2", arrived.Load())
		}
	})
}
