package server

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/server/config"
)

// apiPort is the TLS of a node's API, on a simulated network.
type apiPort struct {
	t      *testing.T
	conf   *tls.Config
	client tls.Certificate
	log    strings.Builder
}

// newAPIPort returns a port with a tls_min_version, "" for the default. clientCerts is "requested", "required" or "".
func newAPIPort(t *testing.T, minVersion, clientCerts string) *apiPort {
	pki := certtest.New(t)
	pki.Write("n1", cert.Request{Node: "n1"})

	c := config.Default()
	c.Listener.TLSCertFile, c.Listener.TLSKeyFile = pki.Path("n1.pem"), pki.Path("n1-key.pem")
	if minVersion != "" {
		c.Listener.TLSMinVersion = minVersion
	}
	if clientCerts == "required" {
		c.Listener.TLSClientCAFile = pki.Path("ca.pem")
	}

	p := &apiPort{t: t}
	log := slog.New(slog.NewTextHandler(&p.log, nil))
	certs, err := openCertificates(c, log)
	if err != nil {
		t.Fatal(err)
	}
	p.conf = certs.apiConfig(func() bool { return clientCerts == "requested" }, log)
	p.client = *certs.api.Certificate()
	return p
}

// handshake connects a client that offers these cipher suites, and no version after newest. It returns the server's view.
func (p *apiPort) handshake(newest uint16, suites ...uint16) (tls.ConnectionState, error) {
	dialer := dialtest.InMemory()
	listener := dialer.Listen(p.t)
	go func() {
		conn, err := dialer.Dial(p.t.Context(), "tcp", listener.Addr().String(), dial.Options{})
		if err != nil {
			p.t.Error(err)
			return
		}
		defer conn.Close()

		// The read makes the handshake, and ends when the server closes the connection.
		_, _ = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS10, MaxVersion: newest,
			CipherSuites: suites, Certificates: []tls.Certificate{p.client}}).Read(make([]byte, 1))
	}()

	conn, err := listener.Accept()
	if err != nil {
		p.t.Fatal(err)
	}
	server := tls.Server(conn, p.conf)
	err = server.Handshake()
	state := server.ConnectionState()

	server.Close()
	time.Sleep(time.Second) // for the client to end
	return state, err
}

// T7 (eavesdropping): TLS 1.2 is spoken only if the setting allows it, and then without weak ciphers, however clients authenticate.
func TestT7_TheOldestTLSVersionOfTheAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for setting, oldest := range map[string]uint16{"": tls.VersionTLS13, "tls13": tls.VersionTLS13, "tls12": tls.VersionTLS12} {
			for _, clientCerts := range []string{"", "requested", "required"} {
				p := newAPIPort(t, setting, clientCerts)
				for _, offered := range []uint16{tls.VersionTLS11, tls.VersionTLS12, tls.VersionTLS13} {
					state, err := p.handshake(offered)
					if want := offered >= oldest; (err == nil) != want {
						t.Errorf("%q, certificates %q, %s: got %v, want it accepted: %t",
							setting, clientCerts, tls.VersionName(offered), err, want)
					}
					if err == nil && (state.Version != offered || (len(state.PeerCertificates) > 0) != (clientCerts != "")) {
						t.Errorf("%q, certificates %q, %s: got %s with %d certificates",
							setting, clientCerts, tls.VersionName(offered), tls.VersionName(state.Version), len(state.PeerCertificates))
					}
				}

				if _, err := p.handshake(tls.VersionTLS12, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA); err == nil {
					t.Errorf("%q, certificates %q: a cipher with CBC was accepted", setting, clientCerts)
				}
			}
		}
	})
}

func TestClientsWithAnOldTLSVersionAreLoggedSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newAPIPort(t, "", "")
		wantEntries := func(after string, offered uint16, want int) {
			t.Helper()
			_, _ = p.handshake(offered)
			if got := strings.Count(p.log.String(), "listener.tls_min_version"); got != want {
				t.Errorf("after %s: got %d entries, want %d:\n%s", after, got, want, &p.log)
			}
		}

		wantEntries("an accepted client", tls.VersionTLS13, 0)
		wantEntries("a refused client", tls.VersionTLS12, 1)
		wantEntries("another one at once", tls.VersionTLS12, 1)
		time.Sleep(time.Minute)
		wantEntries("another one a minute later", tls.VersionTLS12, 2)

		if !strings.Contains(p.log.String(), `offered="TLS 1.2"`) {
			t.Errorf("got the log %q, want the client's version in it", &p.log)
		}
	})
}
