package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// Only the dialer knows the name, and the first of its addresses refuses the connection.
func TestKnownNodesAreResolvedAndReachedThroughTheDialer(t *testing.T) {
	dialer := &counting{Dialer: dialtest.New(t)}
	dialer.SetHost("seeds.test", "127.0.0.2", "127.0.0.1")
	open := func(id string) *Discovery {
		d, err := Open(Config{NodeID: id, Bind: "localhost:0", Dialer: dialer, Log: slog.New(slog.DiscardHandler),
			Self: func() Node { return Node{ID: id} }})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(d.Close)
		return d
	}
	first, second := open("n1"), open("n2")

	if err := second.join(t.Context(), []string{"unknown.test:1"}); !errors.As(err, new(*net.DNSError)) {
		t.Errorf("an unknown name: got %v, want a DNS error", err)
	}

	if err := second.join(t.Context(), []string{"unknown.test:1", fmt.Sprint("seeds.test:", first.list.LocalNode().Port)}); err != nil {
		t.Fatal(err)
	}
	if alive := second.Alive(); alive != 2 {
		t.Errorf("got %d nodes, want 2", alive)
	}
	if dials := dialer.dials.Load(); dials < 2 {
		t.Errorf("got %d connections, want one to each of the two addresses", dials)
	}

	dialer.SetHost("seeds.test")
	if err := second.join(t.Context(), []string{fmt.Sprint("seeds.test:", first.list.LocalNode().Port)}); err != nil {
		t.Errorf("a name that no longer resolves: %v", err)
	}
	if got := second.IPOf("n1"); got != "127.0.0.1" {
		t.Errorf("got the address %q for n1, want 127.0.0.1", got)
	}
}

type counting struct {
	*dialtest.Dialer
	dials atomic.Int64
}

func (c *counting) Dial(ctx context.Context, network, address string, opts dial.Options) (net.Conn, error) {
	c.dials.Add(1)
	return c.Dialer.Dial(ctx, network, address, opts)
}

func TestResolvedEntriesKeepTheirNodeAndPort(t *testing.T) {
	dialer := dialtest.New(t)
	dialer.SetHost("both.test", "10.0.0.1", "fd00::1")
	got, err := resolveAll(t.Context(), dialer, []string{"both.test:1", "n2/both.test:2", "both.test", "[::1]:3"})
	want := []string{"10.0.0.1:1", "[fd00::1]:1", "n2/10.0.0.1:2", "n2/[fd00::1]:2", "10.0.0.1", "fd00::1", "[::1]:3"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
