package keysource_test

import (
	"crypto/tls"
	"net/http"
	"os"
	"testing"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/keysource"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
	"github.com/leasehold/leasehold/internal/testonly/sourcetest"
	"github.com/leasehold/leasehold/server/config"
)

func TestMain(m *testing.M) {
	os.Setenv("NO_PROXY", "*") // a simulated network has none, and net/http reads the variable only once
	m.Run()
}

// serveAs serves HTTPS under a name, on a simulated network of its own.
func serveAs(t *testing.T, name string, h http.Handler) *dialtest.Dialer {
	pki, network := certtest.New(t), simnet.New(1)
	pki.Write("kms", cert.Request{Node: "kms", Names: []string{name}})
	t.Setenv("AWS_CA_BUNDLE", pki.Path("ca.pem"))
	pair := must(tls.LoadX509KeyPair(pki.Path("kms.pem"), pki.Path("kms-key.pem")))
	listener := tls.NewListener(must(network.Host("server").Listen("127.0.0.1:443")), &tls.Config{Certificates: []tls.Certificate{pair}})
	server := &http.Server{Handler: h}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	dialer := dialtest.Simulated(network, "node")
	dialer.SetHost(name, "127.0.0.1")
	return dialer
}

func TestThePreviousRegionOpensOldCopiesAndGetsNoNewOnes(t *testing.T) {
	old, next, key := sourcetest.NewKMSIn("eu-west-1"), sourcetest.NewKMSIn("eu-north-1"), newKey()
	dialer := serveAs(t, "kms.eu-west-1.amazonaws.com", old)
	before := wrap(t, key, keysource.Config{KMS: old.Config("")}.Sources(dialer)...)

	moved := config.Default()
	moved.NodeID, moved.BootstrapExpect = "n1", 1
	moved.Seal.KMS = next.Config(dialer.Serve(t, next)) // an endpoint serves only its own region
	after := moved.Seal.Sources(dialer)
	_, err := keysource.Open(t.Context(), after, before, key.Hash())
	wantError(t, err, "InvalidCiphertextException")

	during := must(config.Load(moved, "", []string{"LEASEHOLD_SEAL__AWSKMS__PREVIOUS_REGION=eu-west-1"}, nil)).Config.Seal.Sources(dialer)
	if _, err := keysource.Open(t.Context(), during, before, key.Hash()); err != nil {
		t.Fatalf("the old copy: %v", err)
	}
	// The alias is the same in both regions, so only this failure makes a node replace its copy.
	wantError(t, during[0].Prove(t.Context(), before.Copies[0], key), "InvalidCiphertextException")
	old.DeleteKeys()
	if _, err := keysource.Open(t.Context(), after, wrap(t, key, during...), key.Hash()); err != nil {
		t.Errorf("the new copy: %v", err)
	}
}
