package server

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/cert"
	"github.com/leasehold/leasehold/internal/textfile"
	"github.com/leasehold/leasehold/server/config"
)

// certificates are the node's certificates for the API and for other nodes. A nil store means no TLS.
type certificates struct {
	api, peers *cert.Store
	watched    []*watchedCert // those of the two that exist, with their files
	minVersion uint16         // the oldest version of TLS that the API accepts
}

// certificateFiles are the files of one certificate, and the settings that name them.
type certificateFiles struct {
	setting, keySetting string
	cert.Files
	check func(*cert.Material) error // a further condition that the files must meet whenever they are read; may be nil

	// checkSuccessor is a further condition for replacing the certificate while the node runs. It may be nil.
	checkSuccessor func(current, next *x509.Certificate) error
}

// apiFiles returns the files of the API's certificate. Its CA verifies client certificates.
func apiFiles(c *config.Config) certificateFiles {
	l := c.Listener
	return certificateFiles{
		setting:        "listener.tls_cert_file",
		keySetting:     "listener.tls_key_file",
		Files:          cert.Files{Cert: l.TLSCertFile, Key: l.TLSKeyFile, CA: l.TLSClientCAFile},
		checkSuccessor: func(current, next *x509.Certificate) error { return checkAPISuccessor(c, current, next) },
	}
}

// checkAPISuccessor returns an error if next cannot replace current as the certificate of this node's API.
func checkAPISuccessor(c *config.Config, current, next *x509.Certificate) error {
	// The certificate of another node is refused, unless the current certificate is that node's too.
	nextNode, err := cert.NodeOf(next.DNSNames, c.ClusterName)
	if err == nil && nextNode != c.NodeID {
		currentNode, _ := cert.NodeOf(current.DNSNames, c.ClusterName)
		if currentNode != nextNode {
			return &cert.NameError{Cluster: c.ClusterName, Want: c.NodeID, Got: []string{nextNode}}
		}
	}

	return cert.CheckSuccessor(current, next, apiHost(c))
}

// apiHost returns the host of api_addr, "" if there is none.
func apiHost(c *config.Config) string {
	api, err := url.Parse(c.APIAddr)
	if err != nil {
		return ""
	}
	return api.Hostname()
}

// peerFiles returns the files of the certificate for connections to other nodes.
func peerFiles(c *config.Config) certificateFiles {
	p := c.ClusterTLS
	return certificateFiles{
		setting:    "cluster_tls.cert_file",
		keySetting: "cluster_tls.key_file",
		Files:      cert.Files{Cert: p.CertFile, Key: p.KeyFile, CA: p.CAFile},
		check:      cert.OfNode(c.NodeID, c.ClusterName, time.Now),
	}
}

// open reads the files; it returns nil if the settings name none.
func (f certificateFiles) open() (*cert.Store, error) {
	if f.Cert == "" {
		return nil, nil
	}
	return cert.Open(f.Files, time.Now, f.check)
}

// openCertificates reads the certificates that the settings name.
func openCertificates(c config.Config, log *slog.Logger) (all certificates, err error) {
	all.minVersion = c.MinTLSVersion()

	all.api, err = all.openAndWatch(apiFiles(&c), log)
	if err != nil {
		return all, err
	}
	all.peers, err = all.openAndWatch(peerFiles(&c), log)
	if err != nil {
		return all, err
	}

	// A certificate without the host of api_addr is no error, since a proxy with a certificate of its own may be at that address.
	host := apiHost(&c)
	if all.api != nil && host != "" && all.api.Certificate().Leaf.VerifyHostname(host) != nil {
		log.Warn("the API's certificate is not valid for the host of api_addr, so clients that are sent there will refuse it: "+
			"add the name, or correct api_addr", "host", host, "path", c.Listener.TLSCertFile)
	}
	return all, nil
}

// openAndWatch reads one certificate, and adds it to those whose files are watched. It returns nil if the settings name none.
func (all *certificates) openAndWatch(files certificateFiles, log *slog.Logger) (*cert.Store, error) {
	store, err := files.open()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", files.setting, err)
	}
	if store == nil {
		return nil, nil
	}

	// A key that others can read is only worth a warning: the node still starts.
	if info, err := os.Stat(files.Key); err == nil && textfile.Exposed(info) {
		log.Warn("the key can be read by others on this machine: allow only its owner (chmod 600)",
			"setting", files.keySetting, "path", files.Key)
	}

	all.watched = append(all.watched, &watchedCert{Store: store, certificateFiles: files})
	return store, nil
}

// apiConfig returns the TLS configuration of the API, nil if it has no TLS. Each handshake uses the current certificate and the current CAs
// for clients. Without such CAs, a client's certificate is optional, and is asked for only while requested returns true.
func (all certificates) apiConfig(requested func() bool, log *slog.Logger) *tls.Config {
	store := all.api
	if store == nil {
		return nil
	}

	conf := &tls.Config{
		MinVersion:     all.minVersion,
		CipherSuites:   tls12CipherSuites,
		NextProtos:     []string{"h2", "http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return store.Certificate(), nil },
	}
	if store.Authorities() == nil {
		return logOldClients(withClientCerts(conf, requested), log)
	}

	// With a CA for clients, every client needs a certificate. Sessions are not resumed, so each connection's certificate is verified in
	// full against the current CAs.
	conf.ClientAuth = tls.RequireAndVerifyClientCert
	conf.SessionTicketsDisabled = true

	// The CA file may be reloaded, so each handshake gets a configuration of its own.
	outer := conf.Clone()
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		current := conf.Clone()
		current.ClientCAs = store.Authorities()
		return current, nil
	}
	return logOldClients(outer, log)
}

// register adds a metric with the expiry time of each certificate. It is 0 for a port without TLS.
func (all certificates) register(reg prometheus.Registerer) {
	for name, store := range map[string]*cert.Store{"listener": all.api, "cluster_tls": all.peers} {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_certificate_expiration_timestamp_seconds",
			Help: "When this node's certificate for clients (listener) or for other nodes (cluster_tls) expires, " +
				"or a CA in its chain if that is earlier, in seconds since 1970; 0 without one.",
			ConstLabels: prometheus.Labels{"certificate": name},
		}, func() float64 {
			if store == nil {
				return 0
			}
			return float64(all.endOf(store).Unix())
		}))
	}
}

// fact returns the line about TLS in the startup block.
func (all certificates) fact() string {
	if all.api == nil && all.peers == nil {
		return "off: everything is sent in plain text"
	}

	describe := func(s *cert.Store, mode string) string {
		if s == nil {
			return "off: plain text on loopback"
		}
		return fmt.Sprintf("%s, until %s", mode, all.endOf(s).UTC().Format(time.DateTime))
	}

	api := "1.3"
	if all.minVersion == tls.VersionTLS12 {
		api = "1.2 or 1.3"
	}
	if all.api != nil && all.api.Authorities() != nil {
		api += " with clients' certificates"
	}
	return "api " + describe(all.api, api) + "; peers " + describe(all.peers, "1.3, both sides")
}
