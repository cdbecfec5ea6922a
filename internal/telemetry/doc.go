// Package telemetry collects a node's metrics: it has the registry on which other packages register theirs, and the two
// formats in which sys/metrics shows them.
//
// There are three kinds of series.
//
//   - Our own, leasehold_*, follow the conventions of Prometheus. They are registered on a Registry, which is a
//     prometheus.Registerer.
//   - Those that Vault has too keep Vault's names, after the registry's prefix. Gauges and series with labels are
//     registered on Registry.Vault; other events are a Counter, or a Sample if they have a duration. A Sample is in
//     milliseconds, as in Vault.
//   - Those of raft, its store and the gossip come through go-metrics, which has one sink per process.
//     Registry.AddLibraries shows them; several nodes in one process share them.
//
// Series without labels exist from the start, so that alert rules do not depend on a first event. For the libraries, that holds only for
// the series that libraries.go declares. A label has few values, such as mounts, routes, verbs, causes or peers; never a lease, the path of
// a request, a token or a user.
package telemetry
