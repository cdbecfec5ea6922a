// Package conformance tests that Leasehold behaves as others expect. The tests use clients of other projects (the Go clients of
// Vault and OpenBao, Python's hvac, curl), the requests of Vault's command line, and the behaviours that upstream tests assert.
// All tests run on three real node processes and spread their requests over them, so that each behaviour is also tested through
// followers.
//
// A test named TestFact<n> checks line n in the list of upstream behaviours. facts_test.go contains the list and checks that it
// is complete.
//
// The nodes are harness.Steady, so the leader changes only when a test changes it. The tests of failover under load have their own
// nodes, with the default timeouts.
package conformance
