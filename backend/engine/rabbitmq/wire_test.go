package rabbitmq_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestABrokerWithAnUnknownCertificateGetsNoPassword(t *testing.T) {
	dialer := dialtest.New(t)
	stranger := dialer.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a call has arrived") }))
	stranger.Config.ErrorLog = log.New(io.Discard, "", 0)
	stranger.StartTLS()

	_, err := newMountVia(t, dialer).try("config/connection", params{"connection_uri": stranger.URL, "username": "u", "password": "p"})
	if !strings.Contains(fmt.Sprint(err), "certificate") {
		t.Errorf("got %v, want an error about the certificate", err)
	}
}

func TestHTTPSNeverFallsBackToPlainHTTP(t *testing.T) {
	dialer := dialtest.New(t)
	plain := dialer.NewServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a call has arrived") }))
	plain.Start()

	uri := strings.Replace(plain.URL, "http:", "https:", 1)
	_, err := newMountVia(t, dialer).try("config/connection", params{"connection_uri": uri, "username": "u", "password": "p"})
	if err == nil {
		t.Error("the connection was accepted")
	}
}
