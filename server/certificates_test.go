package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/server/config"
)

func TestACertificateWithoutTheHostOfAPIAddrCausesAWarning(t *testing.T) {
	t.Parallel()
	p := certtest.New(t)
	p.Write("n1", cert.Request{Node: "n1", Names: []string{"n1.example.com", "2001:db8::1"}})

	for addr, want := range map[string]bool{
		"https://n1.example.com:8200": false,
		"https://[2001:db8::1]:8200":  false,
		"":                            false,
		"https://n2.example.com:8200": true,
		"https://192.0.2.1:8200":      true,
	} {
		c := config.Default()
		c.APIAddr, c.Listener.TLSCertFile, c.Listener.TLSKeyFile = addr, p.Path("n1.pem"), p.Path("n1-key.pem")

		var log strings.Builder
		if _, err := openCertificates(c, slog.New(slog.NewTextHandler(&log, nil))); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(log.String(), "api_addr"); got != want {
			t.Errorf("%q: got the log %q, want a warning: %v", addr, &log, want)
		}
	}
}
