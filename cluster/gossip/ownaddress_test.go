package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// routed is a machine that reaches all others from 10.0.0.1. It opens no socket.
type routed struct {
	*dialtest.Dialer
	net.Conn
}

func (r routed) Dial(context.Context, string, string, dial.Options) (net.Conn, error) { return r, nil }
func (routed) LocalAddr() net.Addr                                                    { return &net.UDPAddr{IP: net.IPv4(10, 0, 0, 1)} }
func (routed) Close() error                                                           { return nil }

func TestLoopbackIsAdvertisedOnlyOnPurpose(t *testing.T) {
	dialer := dialtest.New(t)
	dialer.SetHost("n1.test", "127.0.1.1")
	dialer.SetHost("n2.test", "10.0.0.2")
	for _, c := range []struct{ bind, advertise, peer, other, want string }{
		{"0.0.0.0:2", "", "n1.test:1", "n2.test:2", "10.0.0.1"},
		{"0.0.0.0:2", "n1.test:2", "n1.test:1", "n2.test", "10.0.0.1"},
		{"10.0.0.9:2", "n1.test:2", "n1.test:1", "n2.test:2", "10.0.0.9"},
		{"0.0.0.0:2", "", "n1.test:1", "n1.test:3", "127.0.1.1"},
		{"0.0.0.0:2", "", "localhost:1", "n2.test:2", "127.0.0.1"},
		{"0.0.0.0:2", "127.0.0.5:2", "n1.test:1", "n2.test:2", "127.0.0.5"},
	} {
		mc, err := Config{Bind: c.bind, Advertise: c.advertise, PeerAddr: c.peer, Known: []string{"n1.test:2", c.other},
			Dialer: routed{Dialer: dialer}, Log: slog.New(slog.DiscardHandler)}.memberlist()
		if err != nil {
			t.Errorf("%+v: %v", c, err)
		} else if mc.AdvertiseAddr != c.want {
			t.Errorf("%+v: advertised address = %q, want %q", c, mc.AdvertiseAddr, c.want)
		}
	}
}

// A node that started before its network would advertise loopback until its next restart.
func TestANodeWithoutAnAddressStartsOnlyIfItIsAlone(t *testing.T) {
	addresses := map[string]net.IP{"lo": net.IPv4(127, 0, 0, 1), "docker0": net.IPv4(172, 17, 0, 1)}
	networkInterfaces = func() ([]net.Interface, error) {
		return []net.Interface{{Name: "lo", Flags: net.FlagUp | net.FlagRunning}, {Name: "docker0", Flags: net.FlagUp}}, nil
	}
	addrsOf = func(i *net.Interface) ([]net.Addr, error) { return []net.Addr{&net.IPNet{IP: addresses[i.Name]}}, nil }
	defer func() { networkInterfaces, addrsOf = net.Interfaces, (*net.Interface).Addrs }()

	dialer := dialtest.New(t)
	dialer.SetHost("n1.test", "127.0.1.1")

	for _, c := range []struct {
		known []string
		want  error
	}{
		{[]string{"unresolved.test:2"}, errNoAddress},
		{[]string{"n1.test:2"}, nil},
		{nil, nil},
	} {
		_, err := Config{Bind: "0.0.0.0:2", Advertise: "n1.test:2", Known: c.known, Dialer: dialer,
			Log: slog.New(slog.DiscardHandler)}.memberlist()
		if !errors.Is(err, c.want) {
			t.Errorf("with the known nodes %q: got %v, want %v", c.known, err, c.want)
		}
	}
}
