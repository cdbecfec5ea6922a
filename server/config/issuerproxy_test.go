package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestIssuerProxyFaults(t *testing.T) {
	const url, hosts = "http://proxy.test:3128", `["id.test"]`
	for _, test := range []struct{ url, hosts, want string }{
		{"", hosts, "issuer_proxy.url is required with issuer_proxy.hosts"},
		{url, "[]", "issuer_proxy.hosts is required with issuer_proxy.url"},
		{"proxy.test:3128", hosts, "write it like http://proxy.example.com:3128"},
		{"http://proxy.test", hosts, "with its port"},
		{"http://proxy.test:80/proxy.pac", hosts, "is not the URL of a proxy"},
		{"socks5://proxy.test:1080", hosts, "must begin with http://"},
		{"http://ann:canary@proxy.test:3128", hosts, "contains a user name"},
		{"ann:canary@proxy.test:3128", hosts, "is not the URL of a proxy"},
		{url, `"id.test"`, `must be a list of strings, such as ["id.example.com"`},
		{url, `["*.test"]`, "without a scheme, port or wildcard"},
		{url, `["https://id.test"]`, "without a scheme, port or wildcard"},
		{url, `["localhost"]`, "would be the proxy's own machine"},
		{url, `["240.0.0.1"]`, "is a reserved address"},
	} {
		file := writeConfig(t, "c.hcl", fmt.Sprintf("issuer_proxy {\n  url = %q\n  hosts = %s\n}\n", test.url, test.hosts))
		_, _, err := readConfig(validConfig(), file, nil, nil)
		got := fmt.Sprint(err)
		if !strings.Contains(got, test.want) {
			t.Errorf("%q for %s: got %s, want %q", test.url, test.hosts, got, test.want)
		}
		if strings.Contains(got, "canary") {
			t.Errorf("%q for %s: got %s, want it without the password", test.url, test.hosts, got)
		}
	}
}

// Behind a balancer, or after a failover, a client would otherwise work at one member and fail at the next.
func TestMembersCompareWhatClientsDependOn(t *testing.T) {
	for _, test := range []struct {
		name    string
		change  func(*Config)
		differs string // the setting; "": none
	}{
		{"another TLS version", func(c *Config) { c.Listener.TLSMinVersion = "tls13" }, "listener.tls_min_version"},
		{"no proxy", func(c *Config) { c.IssuerProxy.URL = "" }, "issuer_proxy.url"},
		{"fewer hosts", func(c *Config) { c.IssuerProxy.Hosts = []string{"id.test"} }, "issuer_proxy.hosts"},
		{"the proxy of another site", func(c *Config) { c.IssuerProxy.URL = "http://west.test:3128" }, ""},
		{"other spellings", func(c *Config) { c.IssuerProxy.Hosts = []string{"keys.test.", "ID.test"} }, ""},
	} {
		one, other := every(), every()
		test.change(&other)

		got := ""
		for key, value := range one.Shared() {
			if other.Shared()[key] != value {
				got += key
			}
		}
		if got != test.differs {
			t.Errorf("%s: got a difference in %q, want one in %q", test.name, got, test.differs)
		}
	}
}
