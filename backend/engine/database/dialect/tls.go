package dialect

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	lru "github.com/hashicorp/golang-lru"

	"github.com/leasehold/leasehold/internal/dial"
)

// TLS has the TLS settings of a connection. The certificates and the key are in PEM.
type TLS struct {
	CA          string // the certificates that are trusted; "" if none were sent
	Certificate string // the client certificate; "" for none
	Key         string // the private key of Certificate
	ServerName  string // the name that the server's certificate must have; "" for the host's

	Demand TLSDemand
}

// TLSDemand says at which servers a connection uses verified TLS without being told so by its other settings. The zero value demands
// nothing. Connections store it.
type TLSDemand string

const (
	// TLSBeyondLoopback covers the servers of other machines. It yields to a mode in the URL.
	TLSBeyondLoopback TLSDemand = "beyond-loopback"
	// TLSEverywhere covers every server that has a host, whatever the URL says.
	TLSEverywhere TLSDemand = "everywhere"
)

// Covers reports whether the demand applies to a host.
func (d TLSDemand) Covers(host string) bool {
	return d == TLSEverywhere || (d == TLSBeyondLoopback && !dial.IsLoopback(host))
}

// TLSServer is one way in which a driver may reach a server.
type TLSServer struct {
	Host   string
	Config *tls.Config // nil if TLS is not required
}

// AreVerified computes Connections.VerifiesTLS from all the ways of a connection.
func AreVerified(servers []TLSServer) (verified bool) {
	for _, server := range servers {
		switch {
		case server.Config != nil && !server.Config.InsecureSkipVerify:
			verified = true
		case !dial.IsLoopback(server.Host):
			return false
		}
	}
	return verified
}

// maxParsed is the number of different CA bundles, and of key pairs, that are cached. Connections with a large bundle mostly share it.
const maxParsed = 64

// These caches are needed because even finding a connection's address makes its driver read the settings, and a bundle takes milliseconds
// to parse. lru.New fails only for a size below 1.
var (
	parsedRoots, _ = lru.New(maxParsed) // *x509.CertPool by its PEM
	parsedPairs, _ = lru.New(maxParsed) // tls.Certificate by the PEM of both parts
)

// Config returns the configuration for connecting to host, or nil if t has no settings. The caller may change it, but not the certificates
// in it, which are shared.
func (t TLS) Config(host string) (config *tls.Config, err error) {
	if t.CA == "" && t.Certificate == "" && t.ServerName == "" {
		return nil, nil
	}

	if len(t.CA) > MaxCA {
		return nil, fmt.Errorf("tls_ca: may have at most %d bytes of PEM", MaxCA)
	}
	if max(len(t.Certificate), len(t.Key)) > MaxPEM {
		return nil, fmt.Errorf("tls_certificate, private_key: each may have at most %d bytes of PEM", MaxPEM)
	}

	config = &tls.Config{ServerName: cmp.Or(t.ServerName, host), MinVersion: tls.VersionTLS12}
	if t.CA != "" {
		if config.RootCAs, err = rootsOf(t.CA); err != nil {
			return nil, err
		}
	}

	if t.Certificate != "" {
		pair, err := pairOf(t.Certificate, t.Key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// rootsOf parses a bundle of CA certificates, or takes it from the cache.
func rootsOf(bundle string) (*x509.CertPool, error) {
	if roots, known := parsedRoots.Get(bundle); known {
		return roots.(*x509.CertPool), nil
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(bundle)) {
		return nil, errors.New("tls_ca: contains no certificate: send one or more in PEM")
	}
	parsedRoots.Add(bundle, roots)
	return roots, nil
}

// pairOf parses a client certificate and its key, or takes them from the cache.
func pairOf(certificate, key string) (tls.Certificate, error) {
	both := [2]string{certificate, key}
	if pair, known := parsedPairs.Get(both); known {
		return pair.(tls.Certificate), nil
	}

	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	if err != nil {
		return pair, errors.New("tls_certificate and private_key are not a matching certificate and key: send both in PEM")
	}
	parsedPairs.Add(both, pair)
	return pair, nil
}
