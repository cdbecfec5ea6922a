package config

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lazy"
)

const trustedProxiesSetting = "listener.x_forwarded_for_authorized_addrs"

// ProxyCertificate returns how proxies forward the certificates of their clients.
func (c *Config) ProxyCertificate() httpapi.ProxyCertificate {
	l := c.Listener
	return httpapi.ProxyCertificate{Header: l.ClientCertHeader, Encoding: encoding(l.ClientCertDecoders), Proxies: c.trustedProxies()}
}

// ForwardedFor returns the proxies whose X-Forwarded-For is believed. Being trusted for certificates is not enough: such a proxy may
// pass on whatever its clients send in that header.
func (c *Config) ForwardedFor() httpapi.Proxies {
	if !c.Listener.ForwardedClientAddr {
		return nil
	}
	return c.trustedProxies()
}

// trustedProxies returns the networks of x_forwarded_for_authorized_addrs. Validate has refused invalid ones.
func (c *Config) trustedProxies() (proxies httpapi.Proxies) {
	for _, text := range c.Listener.AuthorizedAddrs {
		if network, err := tokenparams.ParseCIDR(text); err == nil {
			proxies = append(proxies, network)
		}
	}
	return proxies
}

// encoding returns the first of a list of decoders, in upper case. Settings that were written for Vault or OpenBao may have DER or PEM
// after it, which has no effect here. With anything else after it, the result is "".
func encoding(decoders string) string {
	first, rest, _ := strings.Cut(strings.ToUpper(strings.ReplaceAll(decoders, " ", "")), ",")
	if rest != "" && rest != "DER" && rest != "PEM" {
		return ""
	}
	return first
}

var headerName = lazy.Regexp(`^[A-Za-z0-9-]+$`)

// proxies checks the settings for proxies, which are only useful together.
func (c *checker) proxies() {
	const (
		header   = "listener.x_forwarded_for_client_cert_header"
		decoders = "listener.x_forwarded_for_client_cert_header_decoders"
		client   = "listener.x_forwarded_for_client_addr"
		addrs    = trustedProxiesSetting
	)

	l := c.Listener
	for _, text := range l.AuthorizedAddrs {
		switch network, err := tokenparams.ParseCIDR(text); {
		case err != nil:
			c.fault(addrs, "%q %s", text, err)
		case network.Bits() == 0:
			c.fault(addrs, "has %s, so every client could claim any address or certificate: list only the addresses of the proxies", text)
		}
	}

	name := http.CanonicalHeaderKey(l.ClientCertHeader)
	switch {
	case l.ForwardedClientAddr && len(l.AuthorizedAddrs) == 0:
		c.fault(addrs, "is required with %s: list the addresses of the proxies, since others could claim any address", client)
	case l.ClientCertHeader == "" && l.ClientCertDecoders != "":
		c.fault(header, "is required with %s: name the header that holds the certificate", decoders)
	case l.ClientCertHeader == "" && len(l.AuthorizedAddrs) > 0 && !l.ForwardedClientAddr:
		c.fault(header, "is required for certificates from these proxies; X-Forwarded-For is not read unless %s is true", client)

	// The remaining cases are about the header for certificates, which is optional.
	case l.ClientCertHeader == "":
	// That header must have a valid name, and must not be one of Vault's or Leasehold's own, or carry the token or the client's address.
	case !headerName().MatchString(name) || strings.HasPrefix(name, "X-Vault-") || strings.HasPrefix(name, "X-Leasehold-") ||
		name == "Authorization" || (name == "X-Forwarded-For" && l.ForwardedClientAddr):
		c.fault(header, "%q cannot be used: choose a header that nothing else uses, such as X-Client-Cert", l.ClientCertHeader)

	case len(l.AuthorizedAddrs) == 0:
		c.fault(addrs, "is required with %s: list the addresses of the proxies, since others could send any certificate", header)
	}

	if known := httpapi.CertificateEncodings(); l.ClientCertHeader != "" && !slices.Contains(known, encoding(l.ClientCertDecoders)) {
		c.fault(decoders, "%q is not known: choose one of %s", l.ClientCertDecoders, strings.Join(known, ", "))
	}
}
