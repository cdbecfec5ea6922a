package config

import (
	"crypto/tls"

	"github.com/leasehold/leasehold/internal/cert"
)

// Scheme returns the beginning of the API's URL: "https://" or "http://".
func (c *Config) Scheme() string {
	if c.Listener.TLSCertFile != "" {
		return "https://"
	}
	return "http://"
}

// MinTLSVersion returns the oldest version of TLS that the API accepts. TLS between nodes always requires 1.3.
func (c *Config) MinTLSVersion() uint16 {
	if c.Listener.TLSMinVersion == "tls12" {
		return tls.VersionTLS12
	}
	return tls.VersionTLS13
}

func (c *checker) tlsVersion() {
	if v := c.Listener.TLSMinVersion; v != "tls12" && v != "tls13" {
		c.fault("listener.tls_min_version", "%q is not supported: use tls13, or tls12 for clients that lack TLS 1.3", v)
	}
}

// tls checks that settings which belong together are set together.
func (c *checker) tls() {
	l, p := c.Listener, c.ClusterTLS
	switch {
	case l.TLSCertFile == "" && l.TLSKeyFile == "" && l.TLSClientCAFile != "":
		c.fault("listener.tls_client_ca_file", "has no effect without TLS: set listener.tls_cert_file and listener.tls_key_file too")
	case l.TLSCertFile == "" && l.TLSKeyFile != "":
		c.fault("listener.tls_cert_file", "is required with listener.tls_key_file: name the certificate of that key")
	case l.TLSCertFile != "" && l.TLSKeyFile == "":
		c.fault("listener.tls_key_file", "is required with listener.tls_cert_file: name the key of that certificate")
	}

	// TLS between nodes is optional, but needs all three files.
	if p.CAFile == "" && p.CertFile == "" && p.KeyFile == "" {
		return
	}
	for _, f := range []struct{ key, file, what string }{
		{"cluster_tls.ca_file", p.CAFile, "the authorities that certify nodes"},
		{"cluster_tls.cert_file", p.CertFile, "this node's certificate"},
		{"cluster_tls.key_file", p.KeyFile, "the key of this node's certificate"},
	} {
		if f.file == "" {
			c.fault(f.key, "is missing: TLS between nodes needs all of cluster_tls; "+
				"name the file with %s (\"leasehold tls\" creates them)", f.what)
		}
	}

	// The node's name must also fit into a certificate. An invalid name has been reported already, by names.
	if err := cert.CheckNodeName(c.NodeID, c.ClusterName); err != nil && IsName(c.NodeID) && IsName(c.ClusterName) {
		c.fault("node_id", "%v", err)
	}
}
