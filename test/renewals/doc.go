// Package renewals runs clients against a model of a cluster in virtual time, and asks an oracle whether each lease that they lose could
// have been kept, and whether a Keeper could have replaced it sooner. scripts/renewals.sh compares package client with Vault's
// LifetimeWatcher.
//
// The model behaves like the server in these respects: a canceled request cancels its call to the target; a lease has one renewal at a
// time; a call to a target times out after 30 s; a batch calls 64 targets at a time, and responds when all have; a node without a leader
// holds a request for 1.5 s; rate limits have fixed windows; and leases end with their token. A seed fixes the scenario, but not the
// clients' own jitter.
package renewals
