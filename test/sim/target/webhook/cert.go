package webhook

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

// selfSigned returns the TLS settings of a server with this name, and its certificate in PEM.
func selfSigned(name string) (*tls.Config, string) {
	// A seed must replay. With an Ed25519 key that is derived from the name, the certificate depends on nothing else, and the messages of a
	// handshake always have the same length.
	seed := sha256.Sum256([]byte(name))
	key := ed25519.NewKeyFromSeed(seed[:])
	signed := certtest.SignKey(x509.Certificate{
		SerialNumber: big.NewInt(1),
		DNSNames:     []string{name},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC),
	}, key, nil)

	return &tls.Config{
		Certificates:           []tls.Certificate{signed.TLS()},
		CurvePreferences:       []tls.CurveID{tls.X25519}, // a cheap key exchange
		SessionTicketsDisabled: true,
	}, signed.PEM()
}
