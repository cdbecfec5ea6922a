package clientcert_test

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"net/url"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/clientcert"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

type params = map[string]any

// now is a time at which all certificates of the tests are valid.
var now = time.Date(2026, 9, 1, 12, 0, 0, 0, time.UTC)

// issuer is a certificate with its key.
type issuer struct{ *certtest.Signed }

var serials int64

// issue returns a certificate from a template, signed by an issuer; nil: self-signed.
func issue(t testing.TB, by *issuer, template x509.Certificate) *issuer {
	t.Helper()
	if template.SerialNumber == nil {
		serials++
		template.SerialNumber = big.NewInt(serials)
	}
	if template.NotAfter.IsZero() {
		template.NotBefore, template.NotAfter = now.Add(-time.Hour), now.Add(time.Hour)
	}

	if by == nil {
		return &issuer{certtest.Sign(template, nil)}
	}
	return &issuer{certtest.Sign(template, by.Signed)}
}

func authority(t testing.TB, by *issuer, name string) *issuer {
	return issue(t, by, x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign})
}

// oid is the OID of the extension in the certificate of web, with the text "blue".
var oid = asn1.ObjectIdentifier{1, 2, 3, 45}

// web returns the template of a client certificate with everything that a role can require.
func web(t testing.TB) x509.Certificate {
	blue, err := asn1.Marshal("blue")
	if err != nil {
		t.Fatal(err)
	}
	return x509.Certificate{
		Subject: pkix.Name{CommonName: "w1.web.test", OrganizationalUnit: []string{"shop", "web"}}, DNSNames: []string{"w1.web.test", "w1"},
		EmailAddresses: []string{"ops@web.test"}, URIs: []*url.URL{{Scheme: "spiffe", Host: "web.test", Path: "/w1"}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, ExtraExtensions: []pkix.Extension{{Id: oid, Value: blue}},
	}
}

func (i *issuer) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.Raw}))
}

// crl returns a revocation list for some certificates, in PEM.
func (i *issuer) crl(t testing.TB, revoked ...*issuer) string {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: now, NextUpdate: now.Add(time.Minute)}
	for _, c := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: now})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, i.Certificate, i.Key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

// rig is a mount of the method.
type rig struct {
	*backendtest.AuthMount[*clientcert.Backend]
}

func newRig(t testing.TB) *rig {
	return &rig{backendtest.NewAuthMount(t, clientcert.New(clientcert.Options{Now: func() time.Time { return now }}))}
}

// over returns the context of a call over a connection with certificates, the client's own first.
func over(chain ...*issuer) context.Context {
	p := &backend.ClientChain{}
	for _, one := range chain {
		p.Chain = append(p.Chain, one.Certificate)
	}
	return backend.WithClientChain(context.Background(), p)
}

func (r *rig) login(role string, chain ...*issuer) (*backend.LoginPlan, error) {
	p := params{}
	if role != "" {
		p["name"] = role
	}
	return r.Login(over(chain...), p)
}
