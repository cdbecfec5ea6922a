package mysql

import (
	"crypto/tls"
	"net"
	"strings"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// secure puts the connection's own TLS settings, if it has any, in the place of those in the URL. Without them, it applies the
// connection's demand.
func secure(c *dialect.Connection, config *gomysql.Config) error {
	host := hostOf(config)
	settings, err := c.TLS.Config(host)
	if err != nil {
		return err
	}

	urlDecides := config.TLSConfig != "" && c.TLS.Demand != dialect.TLSEverywhere
	if settings == nil && !urlDecides && !isSocket(config) && c.TLS.Demand.Covers(host) {
		settings = &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	}

	if settings != nil {
		config.TLS = settings
		config.AllowFallbackToPlaintext = false
	}
	return nil
}

// configAt returns a copy of config that leads to a replica.
func configAt(c *dialect.Connection, config *gomysql.Config, addr string) *gomysql.Config {
	out := config.Clone()
	out.Net, out.Addr = "tcp", addr

	// The certificate must be for the replica's own host, unless the connection names one for all servers.
	if out.TLS != nil && c.TLS.ServerName == "" {
		out.TLS.ServerName = hostOf(out)
	}

	// There is no error, since config was made from the same settings.
	_ = secure(c, out)
	return out
}

func hostOf(config *gomysql.Config) string {
	host, _, err := net.SplitHostPort(config.Addr)
	if err != nil {
		return config.Addr
	}
	return host
}

func isSocket(config *gomysql.Config) bool { return !strings.HasPrefix(config.Net, "tcp") }

// VerifiesTLS implements dialect.Connections.
func (d Dialect) VerifiesTLS(c *dialect.Connection) bool {
	config, err := d.config(c)
	if err != nil {
		return false
	}

	configs := []*gomysql.Config{config}
	for _, addr := range c.Replicas {
		configs = append(configs, configAt(c, config, addr))
	}

	var servers []dialect.TLSServer
	for _, one := range configs {
		switch {
		case isSocket(one):
		case one.AllowFallbackToPlaintext:
			servers = append(servers, dialect.TLSServer{Host: hostOf(one)})
		default:
			servers = append(servers, dialect.TLSServer{Host: hostOf(one), Config: one.TLS})
		}
	}
	return dialect.AreVerified(servers)
}

// TLSRemedy implements dialect.Connections.
func (Dialect) TLSRemedy() string {
	return "send the server's CA as tls_ca, or decline with tls=skip-verify (not verified) or tls=false in connection_url"
}
