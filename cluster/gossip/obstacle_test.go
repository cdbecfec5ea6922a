package gossip

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// openNode starts gossip on loopback. All bytes of its key are the given one.
func openNode(t *testing.T, id string, key byte) *Discovery {
	d, err := Open(Config{
		NodeID: id, ClusterName: "a", Bind: "localhost:0", Keys: [][]byte{bytes.Repeat([]byte{key}, KeySize)},
		Dialer: dialtest.New(t), Log: slog.New(slog.DiscardHandler), Self: func() Node { return Node{ID: id} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func TestANodeSaysWhyItCannotJoinAnAddressThatResponds(t *testing.T) {
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(secure.Close)
	address := func(d *Discovery) string { return d.list.LocalNode().Address() }

	for _, c := range []struct{ what, address, want string }{
		{"another node", address(openNode(t, "n2", 1)), ""},
		{"a node with the same name", address(openNode(t, "n1", 1)), obstacleName},
		{"a node with another key", address(openNode(t, "n2", 2)), obstacleKey},
		{"an API with TLS", secure.Listener.Addr().String(), obstaclePort},
	} {
		d := openNode(t, "n1", 1)

		// A node's own address is usually among those that it joins, and always responds.
		if err := d.join(t.Context(), []string{address(d), c.address}); err != nil {
			t.Fatal(err)
		}
		switch got := d.Obstacle(); {
		case !strings.HasPrefix(got, c.want):
			t.Errorf("%s: obstacle = %q, want it to begin with %q", c.what, got, c.want)
		case (got == "") != (c.want == ""):
			t.Errorf("%s: obstacle = %q, want none", c.what, got)
		}
	}
}

func TestAConflictOfNamesIsForgottenOnceItIsOver(t *testing.T) {
	d, twin, other := openNode(t, "n1", 1), openNode(t, "n1", 1), openNode(t, "n2", 1)
	if err := d.join(t.Context(), []string{twin.list.LocalNode().Address()}); err != nil {
		t.Fatal(err)
	}

	twin.Close()
	if err := d.join(t.Context(), []string{other.list.LocalNode().Address()}); err != nil {
		t.Fatal(err)
	}
	if got := d.Obstacle(); got != "" {
		t.Errorf("got %q", got)
	}
}
