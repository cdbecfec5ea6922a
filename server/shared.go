package server

import (
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/diagnose"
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
	return health.Setup{
		Settings: c.Shared(), Hosts: diagnose.Hosts(c.APIAddr, c.ClusterAddr),
		Certificates: health.Certificates{
			APINames: api.Names, Dropped: api.Dropped, PeerNames: peers.Names, Trusted: peers.Trusted, Issuers: peers.Issuers,
		},
	}
}
