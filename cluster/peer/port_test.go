package peer

import (
	"log/slog"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// newData is the data of a node that belongs to no cluster yet.
type newData struct{}

func (newData) Identity() Identity       { return Identity{Node: "n1"} }
func (newData) Mismatch(Identity, error) {}

// TestTheNumberOfForwardingConnectionsIsBounded: a connection above the limit is closed, and the others are not affected.
func TestTheNumberOfForwardingConnectionsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, err := Listen(t.Context(), Config{
			NodeID: "n1", Bind: "127.0.0.1:0", Network: simnet.New(1).Host("n1"),
			Data: newData{}, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()

		const capacity = 2
		p.limits[forwarded] = capacity
		p.Serve(nil)

		dial := func() net.Conn {
			conn, err := p.DialAt(t.Context(), Addr{ID: "n1", Addr: p.Addr()}, ProtoHTTP)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return conn
		}

		for range capacity {
			dial()
			if _, err := p.HTTP().Accept(); err != nil {
				t.Fatal(err)
			}
		}

		conn := dial()
		conn.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, err := conn.Read(make([]byte, 1)); err == nil || os.IsTimeout(err) {
			t.Errorf("one more than there is room for: got %v, want it to be cut off", err)
		}
	})
}
