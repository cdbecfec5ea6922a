package compare

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Setting is how the systems of a comparison are run.
type Setting struct {
	peer       *Peer         // may be nil
	binary     string        // the binary of Leasehold to measure
	procs      int           // GOMAXPROCS of each node
	production bool          // TLS on the ports for clients and for Raft; for Leasehold also an ordinary token
	delay      time.Duration // added to a round trip between two nodes
	audit      bool          // Leasehold writes an audit log; only with production
	http2      bool          // Leasehold's clients use HTTP/2; only with production

	dir      string         // the temporary directory for the nodes' data and certificates
	roots    *x509.CertPool // the CA of the nodes' certificates; nil without TLS
	port     int            // the last port that was handed out
	cleanups []func()       // what close runs, in reverse order
}

// open makes the temporary directory below parent. With production, it also creates a certificate for each node there, which both systems
// use.
func (s *Setting) open(parent string) (err error) {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	if s.dir, err = os.MkdirTemp(parent, "compare"); err != nil {
		return err
	}
	s.Defer(func() { os.RemoveAll(s.dir) })

	// The ports are below those that the system gives to outgoing connections.
	s.port = 10000 + rand.IntN(20000)

	if !s.production {
		return nil
	}

	binary, err := filepath.Abs(s.binary)
	if err != nil {
		return err
	}
	for _, args := range []string{"tls ca create", "tls cert create -node=n0", "tls cert create -node=n1", "tls cert create -node=n2"} {
		cmd := exec.Command(binary, strings.Fields(args)...)
		cmd.Dir = s.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("create certificates: %w: %s", err, out)
		}
	}

	ca, err := os.ReadFile(filepath.Join(s.dir, "ca.pem"))
	s.roots = x509.NewCertPool()
	s.roots.AppendCertsFromPEM(ca)
	return err
}

// Dir returns the temporary directory for the nodes' data.
func (s *Setting) Dir() string { return s.dir }

// Defer has a function called when the comparison has ended.
func (s *Setting) Defer(cleanup func()) { s.cleanups = append(s.cleanups, cleanup) }

func (s *Setting) close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
}

// Certificate returns the paths of a node's TLS files; without TLS they are "".
func (s *Setting) Certificate(node int) (ca, cert, key string) {
	if !s.production {
		return "", "", ""
	}
	base := filepath.Join(s.dir, fmt.Sprint("n", node))
	return filepath.Join(s.dir, "ca.pem"), base + ".pem", base + "-key.pem"
}

// ClientTLS returns the TLS configuration of the clients; nil without TLS.
func (s *Setting) ClientTLS() *tls.Config {
	if !s.production {
		return nil
	}
	return &tls.Config{RootCAs: s.roots}
}

// URL returns the URL of an address, with or without TLS.
func (s *Setting) URL(address string) string {
	if s.production {
		return "https://" + address
	}
	return "http://" + address
}

// Address returns a free address on loopback.
func (s *Setting) Address() string {
	// If no port is free, the last one is returned all the same, and the node that gets it reports the error.
	for range 1000 {
		s.port++
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", s.port)); err == nil {
			l.Close()
			break
		}
	}
	return fmt.Sprint("127.0.0.1:", s.port)
}

// PeerAddress returns the address at which a node listens for other nodes, and the one at which they reach it.
func (s *Setting) PeerAddress() (listens, reached string, err error) {
	listens = s.Address()
	if s.delay == 0 {
		return listens, listens, nil
	}

	// To add the delay, the other nodes reach this one through a relay, which holds the data for half of it in each direction.
	l, err := net.Listen("tcp", s.Address())
	if err != nil {
		return "", "", err
	}
	s.Defer(func() { l.Close() })
	go relay(l, listens, s.delay/2)
	return listens, l.Addr().String(), nil
}
