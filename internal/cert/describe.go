package cert

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"slices"
)

// Description is what a node tells the other members about a certificate.
type Description struct {
	Names   []string // DNS names and IP addresses
	Trusted []string // the Fingerprint of each authority in the CA file
	Issuers []string // those of them that the certificate chains to
}

// Fingerprint returns the SHA-256 of a certificate, in hex.
func Fingerprint(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

// Describe describes the current certificate. A nil Store has none.
func (s *Store) Describe() Description {
	if s == nil {
		return Description{}
	}
	return s.current.Load().description
}

func (s *Store) describe(m *Material, caPEM []byte) Description {
	leaf := m.Certificate.Leaf
	d := Description{Names: slices.Clone(leaf.DNSNames)}
	for _, ip := range leaf.IPAddresses {
		d.Names = append(d.Names, ip.String())
	}
	for block, rest := pem.Decode(caPEM); block != nil; block, rest = pem.Decode(rest) {
		authority, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue
		}
		d.Trusted = append(d.Trusted, Fingerprint(authority.Raw))
		alone := Material{Certificate: m.Certificate, Authorities: x509.NewCertPool()}
		alone.Authorities.AddCert(authority)
		if alone.Chains(s.now()) == nil {
			d.Issuers = append(d.Issuers, Fingerprint(authority.Raw))
		}
	}
	return d
}
