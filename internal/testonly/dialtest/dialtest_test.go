package dialtest_test

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// The address is from a range that is reserved for documentation, and connecting a UDP socket sends nothing.
func TestOtherMachinesAreBlocked(t *testing.T) {
	d := dialtest.New(t)
	d.SetHost("far.test", "192.0.2.1")
	for _, address := range []string{"192.0.2.1:9", "far.test:9"} {
		if _, err := d.Dial(t.Context(), "udp", address, dial.Options{}); !errors.Is(err, dialtest.ErrBlocked) {
			t.Errorf("%s: got %v, want %v", address, err, dialtest.ErrBlocked)
		}
		if got, want := d.TakeBlocked(), []string{"192.0.2.1:9"}; !slices.Equal(got, want) {
			t.Errorf("%s: recorded %v, want %v", address, got, want)
		}
	}
	if _, err := d.Dial(t.Context(), "udp", "unknown.test:9", dial.Options{}); !errors.As(err, new(*net.DNSError)) {
		t.Errorf("an unknown name: got %v, want a DNS error", err)
	}
}

func TestAnAddressThatTheCallerRefusesIsSkipped(t *testing.T) {
	d := dialtest.New(t)
	d.SetHost("both.test", "192.0.2.1", "127.0.0.1")
	conn, err := d.Dial(t.Context(), "udp", "both.test:9", dial.Options{Check: func(addr netip.AddrPort) error {
		if !addr.Addr().IsLoopback() {
			return errors.New("forbidden")
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	got, blocked := conn.RemoteAddr().String(), d.TakeBlocked()
	if got != "127.0.0.1:9" {
		t.Errorf("connected to %s, want 127.0.0.1:9", got)
	}
	if len(blocked) > 0 {
		t.Errorf("blocked %v, want nothing", blocked)
	}
}

// recorder is a test that only notes its cleanup and whether it has failed.
type recorder struct {
	testing.TB
	cleanup func()
	failed  bool
}

func (r *recorder) Cleanup(f func())      { r.cleanup = f }
func (r *recorder) Errorf(string, ...any) { r.failed = true }

func TestABlockedAddressFailsTheTest(t *testing.T) {
	r := &recorder{TB: t}
	_, _ = dialtest.New(r).Dial(t.Context(), "udp", "192.0.2.1:9", dial.Options{})
	r.cleanup()
	if !r.failed {
		t.Error("the test passed")
	}
}
