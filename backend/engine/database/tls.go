package database

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

// splitPEM separates the key from the certificates, because reads return the certificates.
func (c *connection) splitPEM() {
	var certificates, keys []byte
	for rest := []byte(c.Certificate); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		} else {
			keys = append(keys, pem.EncodeToMemory(block)...)
		}
	}
	if keys != nil {
		c.Certificate, c.Key = string(certificates), string(keys)
	}
}

// tlsConfig returns the TLS settings for a server at host; nil if the connection has none.
func (c *connection) tlsConfig(host string) (*tls.Config, error) {
	if c.CA == "" && c.Certificate == "" && c.ServerName == "" {
		return nil, nil
	}
	if max(len(c.CA), len(c.Certificate), len(c.Key)) > MaxPEM {
		return nil, fmt.Errorf("tls_ca, tls_certificate, private_key: each may have at most %d bytes of PEM", MaxPEM)
	}
	if c.ServerName != "" {
		host = c.ServerName
	}
	config := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	if c.CA != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(c.CA)) {
			return nil, errors.New("tls_ca: contains no certificate: send one or more in PEM")
		}
	}
	if c.Certificate != "" {
		pair, err := tls.X509KeyPair([]byte(c.Certificate), []byte(c.Key))
		if err != nil {
			return nil, errors.New("tls_certificate and private_key are not a matching certificate and key: send both in PEM")
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
