package config

import (
	"strings"
	"time"
)

// The keys of the two values that only a -dev server takes.
const (
	DevRootTokenID   = "dev_root_token_id"
	DevListenAddress = "dev_listen_address"
)

// Dev returns the configuration of "leasehold server -dev" before flags: everything in memory, and timeouts with which a single node is
// ready at once.
func Dev() Config {
	c := Default()
	c.Dev, c.NodeID, c.BootstrapExpect, c.Storage.Path = true, "dev", 1, ""
	c.Listener.ClusterAddress = "127.0.0.1:0"
	c.Storage.HeartbeatTimeout, c.Storage.ElectionTimeout = 50*time.Millisecond, 50*time.Millisecond
	c.Storage.LeaderLeaseTimeout, c.Storage.CommitTimeout = 50*time.Millisecond, 10*time.Millisecond
	return c
}

// loadDevEnv reads the variables with which compose files and CI services configure the dev servers of Vault and OpenBao.
func (l *Loader) loadDevEnv(environ []string) {
	if !l.Config.Dev {
		return
	}

	// If both are set, the variable of OpenBao wins. An empty one counts as not set.
	for _, prefix := range []string{"VAULT_", "BAO_"} {
		for _, pair := range environ {
			switch name, value, _ := strings.Cut(pair, "="); {
			case value == "":
			case name == prefix+strings.ToUpper(DevListenAddress):
				l.set("listener.address", value, name)
			case name == prefix+strings.ToUpper(DevRootTokenID):
				l.Config.DevRootTokenID, l.origins[DevRootTokenID] = value, origin{name: name}
			}
		}
	}
}
