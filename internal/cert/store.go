package cert

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/textfile/rawfile"
)

// maxFile is the largest certificate file that is read, in bytes.
const maxFile = 1 << 20

// ReadPEM reads a file of certificates or of a key. It accepts byte-order marks and UTF-16, as rawfile.ReadASCII does.
func ReadPEM(path string) ([]byte, error) { return rawfile.ReadASCII(path, maxFile) }

// Files are the paths of the PEM files that a Store reads.
type Files struct {
	Cert string // the certificate, followed by any intermediate certificates
	Key  string
	CA   string // the trusted authorities; "" for none
}

// Material is what the files contained when they were read. It is immutable.
type Material struct {
	Certificate *tls.Certificate // with its Leaf set
	Authorities *x509.CertPool   // nil without a CA file

	hash        [sha256.Size]byte // the hash of the files' contents
	description Description
	chain       Bundle // what Store.Chain returns
}

// Store holds the certificate from its files and can reload them. Its methods are safe for concurrent use.
type Store struct {
	files Files
	now   func() time.Time
	check func(*Material) error // the additional condition that was given to Open; may be nil

	current atomic.Pointer[Material] // the material in use; never nil after Open

	mu       sync.Mutex        // guards readHash
	readHash [sha256.Size]byte // hash of the files when they were last read
}

// Open reads the files. now returns the current time, which must be within the certificate's validity period. check, if not
// nil, is an additional condition on the material, for this read and all later ones.
func Open(files Files, now func() time.Time, check func(*Material) error) (*Store, error) {
	s := &Store{files: files, now: now, check: check}
	if _, err := s.Reload(); err != nil {
		return nil, err
	}
	return s, nil
}

// Certificate returns the current certificate, never nil.
func (s *Store) Certificate() *tls.Certificate { return s.current.Load().Certificate }

// Authorities returns the current trusted authorities, nil if the store has no CA file.
func (s *Store) Authorities() *x509.CertPool { return s.current.Load().Authorities }

// End returns the earliest time at which a certificate of the Chain expires.
func (s *Store) End() time.Time { return s.Chain().End() }

// Reload reads the files and reports whether they changed since they were last read. If the new content is unusable it returns the reason,
// and the store keeps its current material.
func (s *Store) Reload() (changed bool, err error) {
	m, changed, err := s.Read()
	if err == nil {
		s.Use(m)
	}
	return changed, err
}

// Read is the first half of Reload: it returns what the files hold, without using it.
func (s *Store) Read() (m *Material, changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	certPEM, keyPEM, caPEM, err := s.read()
	if err != nil {
		// Files that cannot be read count as a change only the first time: the zero hash stands for them.
		changed, s.readHash = s.readHash != [sha256.Size]byte{}, [sha256.Size]byte{}
		return nil, changed, err
	}

	sum := sha256.Sum256(bytes.Join([][]byte{certPEM, keyPEM, caPEM}, []byte{0}))
	changed, s.readHash = sum != s.readHash, sum

	if m, err = s.parse(certPEM, keyPEM, caPEM); err == nil {
		m.hash, m.description = sum, s.describe(m, caPEM)
	}
	return m, changed, err
}

// Use makes what Read has returned the current material, and reports whether it differs from the one before.
func (s *Store) Use(m *Material) bool {
	next := *m
	if current := s.current.Load(); current != nil {
		if current.hash == m.hash {
			return false
		}

		// Description.Dropped keeps the names of all earlier certificates that the new one lacks.
		earlier := slices.Concat(current.description.Names, current.description.Dropped)
		next.description.Dropped = slices.DeleteFunc(earlier, func(name string) bool { return slices.Contains(m.description.Names, name) })
	}

	s.current.Store(&next)
	return true
}

// read returns the contents of the files; nil for one that has no path.
func (s *Store) read() (certPEM, keyPEM, caPEM []byte, err error) {
	for _, f := range []struct {
		name string
		into *[]byte
	}{{s.files.Cert, &certPEM}, {s.files.Key, &keyPEM}, {s.files.CA, &caPEM}} {
		if f.name == "" {
			continue
		}
		if *f.into, err = ReadPEM(f.name); err != nil {
			return nil, nil, nil, err
		}
	}
	return certPEM, keyPEM, caPEM, nil
}

// parse returns the material for the contents of the files. It fails if the certificate does not match its key or is not valid at present,
// if the CA file has no certificate, or if the store's check refuses it.
func (s *Store) parse(certPEM, keyPEM, caPEM []byte) (*Material, error) {
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s with key %s: %w", s.files.Cert, s.files.Key, err)
	}

	if now := s.now(); now.After(pair.Leaf.NotAfter) || now.Before(pair.Leaf.NotBefore) {
		return nil, fmt.Errorf("%s is valid from %s to %s, but it is now %s: create another certificate, or correct the clock",
			s.files.Cert, pair.Leaf.NotBefore.Format(time.RFC3339), pair.Leaf.NotAfter.Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}

	m := &Material{Certificate: &pair, chain: chainOf(pair.Leaf, append(certificatesIn(certPEM), certificatesIn(caPEM)...))}
	if s.files.CA != "" {
		m.Authorities = x509.NewCertPool()
		if !m.Authorities.AppendCertsFromPEM(caPEM) {
			return nil, fmt.Errorf("%s contains no PEM certificate", s.files.CA)
		}
	}

	if s.check != nil {
		if err := s.check(m); err != nil {
			return nil, fmt.Errorf("%s: %w", s.files.Cert, err)
		}
	}
	return m, nil
}

// Chains returns an error unless the certificate was signed by one of m's authorities for use between nodes, as both server
// and client.
func (m *Material) Chains(now time.Time) error {
	// The certificates after the first are its intermediates.
	between := x509.NewCertPool()
	for _, der := range m.Certificate.Certificate[1:] {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		between.AddCert(c)
	}

	// Verify is content with any one of the usages that it is given, so each is verified separately.
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := m.Certificate.Leaf.Verify(x509.VerifyOptions{
			Roots: m.Authorities, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
			return errors.New("the certificate was not signed by an authority of the CA file")
		}
		if err != nil {
			return fmt.Errorf("the certificate is not valid for a node: %w", err)
		}
	}
	return nil
}

// OfNode returns a check for Open: the certificate must be that of the node, and nodes that trust the same authorities must
// accept it.
func OfNode(node, cluster string, now func() time.Time) func(*Material) error {
	return func(m *Material) error {
		if m.Authorities == nil {
			return errors.New("a node needs at least one trusted certificate authority")
		}

		got, err := NodeOf(m.Certificate.Leaf.DNSNames, cluster)
		if err != nil {
			return err
		}
		if got != node {
			return &NameError{Cluster: cluster, Want: node, Got: []string{got}}
		}

		return m.Chains(now())
	}
}
