// Package leasehold is the root of the module. It holds no code. Its tests check which package may import which, which libraries
// each may use, and which versions of libraries go together.
//
// docs/internals/architecture.md draws the packages, and deps_test.go has the rules.
//
// A request passes through httpapi (authentication, authorization, forwarding to the leader), lessor/... (the operation), cluster
// (one log entry) and fsm (the decision). Work that is due at a certain time starts in fsm (what is due), passes through
// expiration (the plan and the calls to backends) and cluster, and ends in fsm.
package leasehold
