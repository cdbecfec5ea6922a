package client_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// A connection stops working without an error, as when a firewall drops it, while new ones work.
func TestADeadConnectionIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		server := unstartedServer(t, network, func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor != 2 {
				t.Errorf("got a request by %s, want HTTP/2", r.Proto)
			}
			io.WriteString(w, "{}")
		})
		server.EnableHTTP2 = true
		server.StartTLS()

		var conns atomic.Int32
		dialWith(t, func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Host(fmt.Sprint("conn", conns.Add(1))).Dial(ctx, address) // so that each can be cut by itself
		})
		c := newClient(t, client.Config{Address: server.URL, TLS: client.TLSConfig{SkipVerify: true}})

		for range 2 {
			if _, err := c.Read(t.Context(), "a", nil); err != nil {
				t.Fatal(err)
			}
		}
		if conns.Load() != 1 {
			t.Fatalf("got %d connections, want one", conns.Load())
		}

		network.Cut("conn1", "server")
		network.Cut("server", "conn1")
		begin := time.Now()
		if _, err := c.Read(t.Context(), "a", nil); err != nil {
			t.Errorf("read after the cut: %v", err)
		}
		if conns.Load() != 2 {
			t.Errorf("got %d connections, want 2", conns.Load())
		}
		if took := time.Since(begin); took > 16*time.Second {
			t.Errorf("got an answer after %v, want it within 16s", took)
		}
	})
}
