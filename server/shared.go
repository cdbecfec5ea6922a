package server

import (
	"net/url"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/health"
)

// effectiveConfig returns the settings in use: those of the start, with the seal key's as they were last reloaded.
func (n *Node) effectiveConfig() config.Config {
	c, keys := n.config, n.keys.Settings()
	c.Seal.KeyFile, c.Seal.Config = keys.KeyFile, keys.Sources
	return c
}

// setup returns what the members compare.
func (n *Node) setup() health.Setup {
	c := n.effectiveConfig()
	api, peers := n.certs.api.Describe(), n.certs.peers.Describe()
	host, _ := config.SplitAddr(c.ClusterAddr)
	s := health.Setup{
		Settings: c.Shared(), Hosts: []string{host},
		Certificates: health.Certificates{APINames: api.Names, PeerNames: peers.Names, Trusted: peers.Trusted, Issuers: peers.Issuers},
	}
	if u, err := url.Parse(c.APIAddr); err == nil {
		s.Hosts = append(s.Hosts, u.Hostname())
	}
	return s
}
