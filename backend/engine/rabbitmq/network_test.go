package rabbitmq_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

func TestAHangingBrokerEndsTheCheckOfAConnection(t *testing.T) {
	for name, test := range map[string]struct {
		scheme string
		cut    bool
		want   time.Duration
	}{
		"no connection":    {"http", true, 5 * time.Second},
		"no TLS handshake": {"https", false, 5 * time.Second},
		"no response":      {"http", false, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := simnet.New(1)
				silent, err := network.Host("broker").Listen("broker.test:15672")
				must(t, err)
				defer silent.Close()
				m := newMountVia(t, dialtest.Simulated(network, "node"))
				if test.cut {
					network.Cut("node", "broker")
				}

				begin := time.Now()
				_, err = m.try("config/connection",
					params{"connection_uri": test.scheme + "://broker.test:15672", "username": "u", "password": "p"})
				wantError(t, err, lease.Invalid, "did not respond in time")
				if took := time.Since(begin); took != test.want {
					t.Errorf("took %v, want %v", took, test.want)
				}
			})
		})
	}
}

// T16, calls to internal addresses.
func TestT16_ABrokersNameThatResolvesToAForbiddenAddress(t *testing.T) {
	dialer := dialtest.New(t)
	dialer.SetHost("broker.invalid", "169.254.169.254")
	m := newMountVia(t, dialer)
	m.write("config/connection", offline(nil))
	err := m.engine.Accounts.TryConnection(t.Context(), m.store, "config/connection")
	if want := "169.254.169.254 is a link-local address, and calls to it are blocked"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
