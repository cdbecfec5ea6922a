// Package neighbours measures what one team's worst load costs another. On three real nodes, a quiet team does its ordinary work while a
// loud team fills one of the limits in docs/internals/sharing.md.
//
// It also measures what an auditor's reads of all namespaces cost. Both benchmarks have the build tag manual, and
// docs/internals/benchmarks.md has their results.
package neighbours
