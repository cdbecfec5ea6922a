package config

import "github.com/leasehold/leasehold/backend/outgoing"

// IssuerProxySetting is the setting that turns the proxy for jwt and oidc on.
const IssuerProxySetting = "issuer_proxy.url"

// ProxyForIssuers returns the proxy through which the auth methods jwt and oidc reach some hosts.
func (c *Config) ProxyForIssuers() (proxy outgoing.Proxy) {
	// Validate has refused invalid values.
	proxy.Address, _ = outgoing.ProxyAddress(c.IssuerProxy.URL)
	for _, text := range c.IssuerProxy.Hosts {
		if host, err := outgoing.ProxiedHost(text); err == nil {
			proxy.Hosts = append(proxy.Hosts, host)
		}
	}
	return proxy
}

// issuerProxy checks the proxy's URL and its hosts, which are only useful together.
func (c *checker) issuerProxy() {
	const hosts = "issuer_proxy.hosts"
	p := c.IssuerProxy

	switch _, err := outgoing.ProxyAddress(p.URL); {
	case p.URL == "" && len(p.Hosts) == 0:
	case p.URL == "":
		c.fault(IssuerProxySetting, `is required with %s: name the proxy, such as "http://proxy.example.com:3128"`, hosts)
	case err != nil:
		c.fault(IssuerProxySetting, "%s", err)
	case len(p.Hosts) == 0:
		c.fault(hosts, `is required with %s: list the hosts that need the proxy, such as ["id.example.com"]`, IssuerProxySetting)
	}

	for _, text := range p.Hosts {
		if _, err := outgoing.ProxiedHost(text); err != nil {
			c.fault(hosts, "names %q, which %s", quotable(text), err)
		}
	}
}
