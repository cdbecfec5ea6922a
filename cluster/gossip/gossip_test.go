package gossip

// These tests are inside the package, because the format of gossip is visible only to nodes of other versions.

import (
	"log/slog"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestGossipMeta(t *testing.T) {
	t.Parallel()
	m := Node{ID: "n1", PeerAddr: "node1:8201", APIAddr: "https://node1:8200", Version: "1.2.3", Expect: 3, HasState: true}
	got, err := decode("n1", m.Encode())
	if err != nil || got != m {
		t.Errorf("got %+v, %v, want %+v", got, err, m)
	}
	later := append(m.Encode(), "a field of a later version"...)
	if got, err := decode("n1", later); err != nil || got != m {
		t.Errorf("with more at its end: got %+v, %v, want %+v", got, err, m)
	}
	long := Node{PeerAddr: strings.Repeat("p", 200), APIAddr: strings.Repeat("a", 250), Version: "1.2.3"}
	if size := len(long.Encode()); size > memberlist.MetaMaxSize {
		t.Errorf("long addresses take %d bytes, want at most %d", size, memberlist.MetaMaxSize)
	}
}

// TestGossipAddresses: if memberlist gets a host name, it listens on all interfaces. If it listens on all interfaces, it
// advertises an address that others cannot reach. So both must be resolved before.
func TestGossipAddresses(t *testing.T) {
	for _, tt := range []struct{ bind, advertise, wantBind, wantAdvertise string }{
		{"127.0.0.1:8301", "", "127.0.0.1:8301", ":8301"},
		{"localhost:8301", "", "127.0.0.1:8301", ":8301"},
		{"0.0.0.0:8301", "", "0.0.0.0:8301", "127.0.0.9:8301"},
		{":8301", "", ":8301", "127.0.0.9:8301"},
		{"[::]:8301", "", "[::]:8301", "127.0.0.9:8301"},
		{"[::]:8301", "localhost:9", "[::]:8301", "127.0.0.1:9"},
		{"0.0.0.0:8301", "[127.0.0.7]:8301", "0.0.0.0:8301", "127.0.0.7:8301"},
		{":8301", "no..such..name:8301", "0.0.0.0:8301", ":8301"},
		{"127.0.0.1:8301", "no..such..name:8301", "127.0.0.1:8301", ":8301"},
	} {
		cfg := Config{
			Dialer: dialtest.New(t), Bind: tt.bind, Advertise: tt.advertise, PeerAddr: "127.0.0.9:8201", Log: slog.New(slog.DiscardHandler),
		}
		mc := memberlist.DefaultLANConfig()
		if err := cfg.setAddresses(mc); err != nil {
			t.Errorf("%s: %v", tt.bind, err)
			continue
		}

		bind := net.JoinHostPort(mc.BindAddr, strconv.Itoa(mc.BindPort))
		advertise := net.JoinHostPort(mc.AdvertiseAddr, strconv.Itoa(mc.AdvertisePort))
		if bind != tt.wantBind {
			t.Errorf("%s with %q: binds to %s, want %s", tt.bind, tt.advertise, bind, tt.wantBind)
		}
		if advertise != tt.wantAdvertise {
			t.Errorf("%s with %q: tells others %s, want %s", tt.bind, tt.advertise, advertise, tt.wantAdvertise)
		}
	}

	cfg := Config{Dialer: dialtest.New(t), Bind: "127.0.0.1:8301", Advertise: "0.0.0.0:8301", Log: slog.New(slog.DiscardHandler)}
	if err := cfg.setAddresses(memberlist.DefaultLANConfig()); err == nil {
		t.Error("telling others 0.0.0.0: got no error")
	}
}

func FuzzGossipMeta(f *testing.F) {
	f.Add(Node{PeerAddr: "a:1", APIAddr: "b:2", Version: "c", Expect: 5}.Encode())
	f.Add([]byte{1, 0, 3, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decode("n", b)
		if err != nil {
			return
		}
		if again, err := decode("n", m.Encode()); err != nil || again != m {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
	})
}
