package redis

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// tlsConfig returns the configuration for TLS with the nodes of a deployment, or nil if that is off. It refuses certificates without TLS:
// the password would be sent unencrypted although the connection looks protected.
func (s *settings) tlsConfig(deployment *Config) (*tls.Config, error) {
	with := s.conn.TLS
	with.CA = strings.TrimSpace(with.CA)

	// The certificates of ca_cert are added to those of tls_ca. Together they are limited to dialect.MaxPEM, because release 0.9.0 cannot
	// connect with more.
	if s.CA != "" {
		if with.CA = strings.TrimSpace(s.CA + "\n" + with.CA); len(with.CA) > dialect.MaxPEM {
			return nil, fmt.Errorf("ca_cert: may have at most %d bytes of PEM: send a longer bundle as tls_ca, and clear ca_cert",
				dialect.MaxPEM)
		}
	}

	config, err := with.Config("")
	if err != nil {
		return nil, errors.New(strings.Replace(err.Error(), "tls_ca", "ca_cert", 1))
	}

	// Terraform's provider cannot send tls=false, so insecure_tls without tls declines as well.
	isAskedFor := s.TLS || strings.HasPrefix(s.conn.URL, "rediss:") || strings.HasPrefix(s.conn.URL, "valkeys:")
	isDemanded := with.Demand != "" && !s.Insecure && (config != nil || deployment.reachesHostOf(with.Demand))

	switch on := isAskedFor || isDemanded; {
	case !on && config != nil:
		return nil, errors.New("tls: it is off, so certificates and tls_server_name would not be used: send tls=true, or clear them")
	case !on:
		return nil, nil
	case config == nil:
		config = &tls.Config{MinVersion: tls.VersionTLS12}
	}

	config.InsecureSkipVerify = s.Insecure
	return config, nil
}

// reachesHostOf reports whether a demand covers a server that is named, or one that may be announced. All nodes use TLS, or none.
func (c *Config) reachesHostOf(demand dialect.TLSDemand) bool {
	isCovered := func(addr string) bool {
		host, _, _ := dialect.SplitAddress(addr)
		return demand.Covers(host)
	}
	hasCovered := func(network netip.Prefix) bool { return demand.Covers(network.Addr().String()) }

	return slices.ContainsFunc(c.Addrs, isCovered) || (c.Topology != Listed && slices.ContainsFunc(c.Networks, hasCovered))
}

// VerifiesTLS implements dialect.Connections.
func (Dialect) VerifiesTLS(c *dialect.Connection) bool {
	config, err := settingsOf(c).config()
	return err == nil && config.TLS != nil && !config.TLS.InsecureSkipVerify
}

// TLSRemedy implements dialect.Connections.
func (Dialect) TLSRemedy() string {
	return "send the server's CA as ca_cert, or decline with tls=false (in Terraform: insecure_tls = true, without tls)"
}
