package certtest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

// Signed is a certificate with its private key. Unlike those of a PKI, it can be any certificate, such as a target's or another CA's.
//
// The functions that make one panic if the template is invalid, which is a mistake in the test.
type Signed struct {
	*x509.Certificate
	Key crypto.Signer
}

// Sign makes a certificate from a template, with a new key. If issuer is nil, the certificate signs itself.
func Sign(template x509.Certificate, issuer *Signed) *Signed {
	return SignKey(template, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), issuer)
}

// SignKey makes a certificate from a template, for a given key. If issuer is nil, the certificate signs itself. With fixed Ed25519 keys and
// a serial number in the template, the result is the same in every run.
func SignKey(template x509.Certificate, key crypto.Signer, issuer *Signed) *Signed {
	if issuer == nil {
		issuer = &Signed{Certificate: &template, Key: key}
	}

	der := must(x509.CreateCertificate(rand.Reader, &template, issuer.Certificate, key.Public(), issuer.Key))
	return &Signed{Certificate: must(x509.ParseCertificate(der)), Key: key}
}

// SelfSigned makes a certificate for DNS names and IP addresses that is its own CA. The first name is also its common name. It is valid
// for two days before and after now, so that a node whose clock a test has moved accepts it too.
func SelfSigned(names ...string) *Signed {
	template := x509.Certificate{
		Subject:               pkix.Name{CommonName: names[0]},
		NotBefore:             time.Now().Add(-2 * day),
		NotAfter:              time.Now().Add(2 * day),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}

	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return Sign(template, nil)
}

// FromTLS returns the first certificate of a pair that package tls has loaded, so that it can sign others.
func FromTLS(pair tls.Certificate) *Signed {
	return &Signed{Certificate: pair.Leaf, Key: pair.PrivateKey.(crypto.Signer)}
}

// TLS returns the certificate and its key for a tls.Config.
func (s *Signed) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{s.Raw}, PrivateKey: s.Key}
}

// PEM returns the certificate in PEM.
func (s *Signed) PEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Raw}))
}

// KeyPEM returns the private key in PEM, as PKCS #8.
func (s *Signed) KeyPEM() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(s.Key))}))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
