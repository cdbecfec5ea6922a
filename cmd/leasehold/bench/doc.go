// Package bench is "leasehold bench": it measures a running cluster through its HTTP API and prints figures that
// anyone can reproduce with the same command. docs/internals/benchmarks.md records them.
//
// The package has its own small HTTP client, because in most runs the load generator and the servers share a machine,
// and the processor time of the generator is lost to the nodes.
//
// Every run is limited in time and in requests, and uses only the addresses that it was given. It creates leases only
// below its own prefix, and revokes them at the end.
package bench
