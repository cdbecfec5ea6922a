package postgres

import (
	"crypto/tls"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// secure gives the connection's TLS settings priority over those of the URL: with a CA, a certificate or a server name, TLS is required and
// the server's name is checked. Without them, it applies the connection's demand.
func (Dialect) secure(c *dialect.Connection, config *pgx.ConnConfig) error {
	settings, err := c.TLS.Config(config.Host)
	if err != nil {
		return err
	}
	if settings == nil {
		meetDemand(c, config)
		return nil
	}

	// With direct negotiation, the server demands ALPN.
	if config.SSLNegotiation == "direct" {
		settings.NextProtos = []string{"postgresql"}
	}
	config.TLSConfig = settings

	// The fallbacks for the first host only differ in their use of TLS, and are dropped. Those for other hosts get the same settings.
	var fallbacks []*pgconn.FallbackConfig
	for _, f := range config.Fallbacks {
		if f.Host != config.Host || f.Port != config.Port {
			f.TLSConfig, err = c.TLS.Config(f.Host)
			if err != nil {
				return err
			}
			f.TLSConfig.NextProtos = settings.NextProtos
			fallbacks = append(fallbacks, f)
		}
	}
	config.Fallbacks = fallbacks
	return nil
}

// meetDemand makes config verify each server for which the connection demands that, and leaves no other way to reach it.
func meetDemand(c *dialect.Connection, config *pgx.ConnConfig) {
	isDemanded := func(way *pgconn.FallbackConfig) bool { return !isSocket(way) && c.TLS.Demand.Covers(way.Host) }
	ways := serversOf(config)
	if !slices.ContainsFunc(ways, isDemanded) || (c.TLS.Demand != dialect.TLSEverywhere && namesSSLMode(config)) {
		return
	}

	// The driver lists a server twice if it is to be tried both with and without TLS.
	var kept []*pgconn.FallbackConfig
	for _, way := range ways {
		isSameServer := func(other *pgconn.FallbackConfig) bool { return other.Host == way.Host && other.Port == way.Port }
		switch {
		case !isDemanded(way):
			kept = append(kept, way)
		case !slices.ContainsFunc(kept, isSameServer):
			kept = append(kept, &pgconn.FallbackConfig{Host: way.Host, Port: way.Port, TLSConfig: verifying(c, ways, way.Host)})
		}
	}
	config.TLSConfig, config.Fallbacks = kept[0].TLSConfig, kept[1:]
}

// verifying returns settings that verify a host. They keep the files that the driver has read for ways, such as sslrootcert.
func verifying(c *dialect.Connection, ways []*pgconn.FallbackConfig, host string) *tls.Config {
	settings := &tls.Config{MinVersion: tls.VersionTLS12}
	if i := slices.IndexFunc(ways, func(way *pgconn.FallbackConfig) bool { return way.TLSConfig != nil }); i >= 0 {
		settings = ways[i].TLSConfig.Clone()
	}

	settings.InsecureSkipVerify = false
	if c.TLS.ServerName == "" {
		settings.ServerName = host
	}
	return settings
}

// namesSSLMode reports whether the URL of a configuration has a mode of its own.
func namesSSLMode(config *pgx.ConnConfig) bool {
	// There is no error, since checkFiles has accepted the same text.
	named, _ := namedOptions(config.ConnString(), slices.Concat(fileOptions, []string{"sslmode"}))
	return named["sslmode"] != ""
}

func isSocket(way *pgconn.FallbackConfig) bool {
	network, _ := pgconn.NetworkAddress(way.Host, way.Port)
	return network == "unix"
}

// VerifiesTLS implements dialect.Connections.
func (d Dialect) VerifiesTLS(c *dialect.Connection) bool {
	config, err := d.config(c)
	if err != nil {
		return false
	}

	ways := serversOf(config)
	for _, addr := range c.Replicas {
		host, port, _ := dialect.SplitAddress(addr)
		ways = append(ways, serversOf(configAt(c, config, host, port))...)
	}

	var servers []dialect.TLSServer
	for _, way := range slices.DeleteFunc(ways, isSocket) {
		servers = append(servers, dialect.TLSServer{Host: way.Host, Config: way.TLSConfig})
	}
	return dialect.AreVerified(servers)
}

// TLSRemedy implements dialect.Connections.
func (Dialect) TLSRemedy() string {
	return "send the server's CA as tls_ca, or decline with sslmode=require (not verified) or sslmode=disable in connection_url"
}
