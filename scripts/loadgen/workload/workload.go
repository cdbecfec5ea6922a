// Package workload has the commands that measure a running cluster. Start one with "scripts/cluster.sh up", and export the two variables
// that it prints.
//
// A run uses the addresses that it was given, and those that the cluster reports for its leader and members. It creates leases only in the
// mount of -mount and in those that it enables itself. Except for "fill", it revokes them when it has succeeded.
package workload

import (
	"flag"

	"github.com/leasehold/leasehold/scripts/loadgen/command"
)

// Commands returns the workloads.
func Commands() []command.Command {
	return []command.Command{
		{Name: "ops", Summary: "Issue, renew, look up and revoke with many clients", Define: onTarget(defineOps)},
		{Name: "batch", Summary: "Issue, renew, look up and revoke leases in batches", Define: onTarget(defineBatch)},
		{Name: "fill", Summary: "Issue many leases and leave them in place", Define: onTarget(defineFill)},
		{Name: "revoke-prefix", Summary: "Revoke a large tree with one call while other leases are renewed",
			Define: onTarget(definePrefix)},
		{Name: "watchers", Summary: "Renew at the leader with and without event streams", Define: onTarget(defineWatchers)},
		{Name: "audit", Summary: "Issue with and without an audit device", Details: auditDetails, Define: onTarget(defineAudit)},
		{Name: "expiry", Summary: "Measure the time from a lease's expiry until it is gone on every node",
			Details: expiryDetails, Define: onTarget(defineExpiry)},
		{Name: "mass-expiry", Summary: "Let many leases expire in one second while other leases are renewed",
			Details: massDetails, Define: onTarget(defineMass)},
		{Name: "hanging-target", Summary: "Renew and look up leases while a target hangs",
			Details: hangingDetails, Define: onTarget(defineHanging)},
		{Name: "logins", Summary: "Renew and look up leases while many pods log in at once",
			Details: loginsDetails, Define: onTarget(defineLogins)},
		{Name: "failover", Summary: "Measure the time from the leader's failure until a survivor acknowledges a write",
			Details: failoverDetails, Define: onTarget(defineFailover)},
		{Name: "scale", Summary: "Measure memory, snapshots, restarts and failovers with many leases",
			Details: scaleDetails, Define: onTarget(defineScale)},
		{Name: stormCommand, Define: func(*flag.FlagSet) command.Run { return runStorm }},
	}
}
