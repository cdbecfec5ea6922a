package peer

import (
	"context"
	"net"
	"time"

	"github.com/leasehold/leasehold/cluster/socket"
	"github.com/leasehold/leasehold/internal/dial"
)

// Network is the network below the peer port. All of the port's connections to other nodes go through it, so that a test can put a faulty
// network in its place.
type Network interface {
	// Listen listens on addr.
	Listen(addr string) (net.Listener, error)
	// Dial connects to addr, and gives up when ctx ends. It resolves host names each time.
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// TCP is the plain Network.
type TCP struct{ Dialer dial.Dialer }

// Listen implements Network.
func (TCP) Listen(addr string) (net.Listener, error) { return socket.Listen(addr) }

// Dial implements Network. A machine that vanishes sends no FIN, so keep-alive probes begin after a short silence. They close an idle
// connection to it within minutes. Calls do not wait for that: see giveUpIfSilent.
func (t TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := t.Dialer.Dial(ctx, "tcp", addr, dial.Options{KeepAlive: 5 * time.Second})
	if err != nil {
		return nil, err
	}
	return socket.Direct(conn), nil
}
