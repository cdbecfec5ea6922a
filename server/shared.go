package server

import (
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/server/config"
	"github.com/leasehold/leasehold/server/diagnose"
)

// effectiveConfig returns the settings that the node started with, with those of the seal key replaced by the last ones reloaded.
func (n *Node) effectiveConfig() config.Config {
	c, keys := n.config, n.keys.Settings()
	c.Seal.KeyFile, c.Seal.Config = keys.KeyFile, keys.Sources
	return c
}

// setup describes this node's settings, hosts and certificates, so that they can be compared with those of the other members.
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
