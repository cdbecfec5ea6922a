package telemetry_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// The collector has a private CA and wants a client certificate, both of which the standard variables name.
func TestTheExporterGivesUpASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		dialer := dialtest.Simulated(network, "node")
		callers := make(chan string, 2)
		srv := dialer.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { callers <- r.RemoteAddr }))
		srv.EnableHTTP2, srv.TLS = true, &tls.Config{ClientAuth: tls.RequireAnyClientCert}
		srv.StartTLS()
		setCertificateVariables(t, srv)
		t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "100") // so that the second trace is sent before an idle connection is closed

		tracer, err := telemetry.OpenTracer(t.Context(), telemetry.TracerConfig{
			Export: telemetry.ReadExportSettings(srv.URL, func(string) string { return "" }),
			Log:    slog.New(slog.DiscardHandler), Dialer: dialer,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer tracer.Close(t.Context())

		export := func() (caller string) {
			_, span := tracer.Root(t.Context(), "work")
			span.End(false)
			select {
			case caller = <-callers:
			case <-time.After(time.Minute):
				t.Fatal("the collector got no trace")
			}
			synctest.Wait()
			return caller
		}

		before := export()
		network.Cut("server", "node")
		time.Sleep(15*time.Second + time.Millisecond)
		network.Heal()
		if after := export(); after == before {
			t.Errorf("both traces came from %s, want a new connection", after)
		}
	})
}

// setCertificateVariables makes the exporter trust the server, and use the server's own certificate as a client.
func setCertificateVariables(t *testing.T, srv *httptest.Server) {
	key, err := x509.MarshalPKCS8PrivateKey(srv.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}

	certificate := &pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}
	for name, block := range map[string]*pem.Block{
		"OTEL_EXPORTER_OTLP_CERTIFICATE":               certificate,
		"OTEL_EXPORTER_OTLP_TRACES_CLIENT_CERTIFICATE": certificate,
		"OTEL_EXPORTER_OTLP_TRACES_CLIENT_KEY":         {Type: "PRIVATE KEY", Bytes: key},
	} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
		t.Setenv(name, file)
	}
}
