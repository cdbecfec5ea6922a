// Package failover strikes three real nodes with faults while clients call all of them. Package history then checks what the
// clients and a target saw. scripts/failover.sh runs it, and docs/internals/reliability.md has the results.
//
// A run is a series of strikes. Before each one the cluster is healthy and under load. A fault then strikes a node, lasts for a
// while, and is healed. When every node serves again, the clients pause for an audit: every acknowledged lease is looked up on
// every node, the nodes' states, the leases and the target are compared, and everything that was seen since the last audit is
// checked.
package failover
