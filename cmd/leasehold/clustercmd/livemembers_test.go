package clustercmd

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// A member that the leader cannot reach reports no names, so they are read from the certificate that it serves.
func TestTheNamesOfAMemberAreTakenOnlyFromACertificateOfAKnownCA(t *testing.T) {
	pki := certtest.New(t)
	pki.Write("n1", cert.Request{Node: "n1", Names: []string{"balancer"}})
	served, err := tls.LoadX509KeyPair(pki.Path("n1.pem"), pki.Path("n1-key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	trusted, err := cert.ReadBundle(pki.Path("ca.pem"))
	if err != nil {
		t.Fatal(err)
	}

	node := httptest.NewUnstartedServer(http.NotFoundHandler())
	node.TLS = &tls.Config{Certificates: []tls.Certificate{served}}
	node.StartTLS()
	defer node.Close()

	dialer := dialtest.New(t)
	m := liveMember{member: member{ID: "n1"}, api: node.URL}
	if err := m.probe(t.Context(), dialer, nil); err == nil {
		t.Errorf("got the names %q from a certificate of an unknown CA", m.PeerNames)
	}
	if err := m.probe(t.Context(), dialer, trusted); err != nil || !slices.Contains(m.PeerNames, "balancer") {
		t.Errorf("got the names %q and %v, want balancer", m.PeerNames, err)
	}
}
