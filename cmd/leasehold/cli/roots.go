package cli

import "slices"

// clusterCommands connect to nothing but the cluster. They need public CAs only if no other is given, and then ask for them.
var clusterCommands = []string{
	"audit", "auth", "delete", "kv", "lease", "list", "login", "namespace", "policy", "read", "secrets", "status", "token", "unwrap",
	"version", "write",
}

// mayCallOthers reports whether a command line may connect to something other than the cluster.
func mayCallOthers(args []string) bool {
	return len(args) == 0 || !slices.Contains(clusterCommands, args[0])
}
