// Package policy parses policies written in Vault's language, as HCL or JSON, and decides what a token with these policies may do. It is
// pure: no clock, no I/O, no third-party code.
//
//	p, err := policy.Parse("app", text)
//	acl := policy.NewACL(p, q)
//	d := acl.Check(policy.Request{Path: "sys/leases/renew", Capability: policy.Update})
//
// A policy is a list of rules, each for one path pattern:
//
//	path "database/creds/+" { capabilities = ["read"] }
//	path "sys/leases/renew" {
//	  capabilities = ["update"]
//	  lease_scope  = "own"
//	}
//
// # Which rule applies
//
// A pattern is literal, except that a segment "+" matches any one segment and a "*" at the very end matches any rest. A
// rule whose pattern is literally the path has priority over all others. Otherwise, of all matching rules of all policies,
// exactly one pattern applies: the one whose first wildcard comes last; then the one that does not end in "*"; then the one
// with fewer "+"; then the longer; then the later in byte order. Rules with the same pattern are merged: capabilities add
// up, deny removes all of them, and a restriction remains even if the other rule has none. If both have one, their
// parameters are joined and the shorter wrapping times apply.
//
// Where a deny matches, each grant that covers all of that deny's paths is left out of this order. If another grant applies instead, it
// allows only what the one of the highest rank allows too, so nobody gets more than by rank alone.
//
// A LIST of p is checked as "p/". Since people often forget that slash, rules that match only p are considered too, in the
// same order, but only if they grant or deny list. So the default policy's update on sys/leases/lookup does not hide an
// operator's list on sys/leases/* (which it does in Vault: hashicorp/vault#9556).
//
// # Parameters
//
// A rule's parameters are compared with the values that would be stored, not with their spelling in the request. Only the
// code that serves the request knows those values; it provides them in Request.Reading.
//
// # lease_scope
//
// A rule with lease_scope = "own" reaches only leases of the calling token and its descendants. If merged rules grant a
// capability both with and without it, the capability is not limited. Only a caller that acts on one lease can enforce the
// scope; every other must treat Decision.OwnOnly as a refusal. The default policy's rules of this kind for exact paths do not
// restrict what other policies grant: if such a rule applies, and the wildcard pattern that would apply without it allows
// the request, that pattern decides.
//
// # Templates
//
// A pattern may contain {{identity.entity.aliases.<mount>.name}} and {{identity.entity.aliases.<mount>.metadata.<key>}}. ACL.For
// gives them the values of a login. A value is inserted after parsing, and the rule then ranks and merges like any other. A value
// that is empty, or has a "/", "*" or "+" that the policy does not allow, counts as missing.
//
// A token that lacks a value may do no more than it could with any value. So the rule grants nothing. If it is a deny, it denies
// every path that it could match, whatever its rank. Otherwise, wherever it could have had priority, a request must satisfy it
// as well as the rule that applies.
//
// # Flaws
//
// Parse accepts rules that leave access wider than they seem to, such as a deny that never matches, because stored policies have them.
// Whoever stores a policy refuses it if Flaws or FlawsAt finds one.
//
// # Memory
//
// Compile turns one policy into a radix tree whose size is proportional to its text. An ACL is only a list of such policies: a check asks
// each that could match, and merges their answers. NewACL does both steps. A server instead compiles each policy once, and makes ACLs
// with Join. Their policies come from a Source, so a cache can drop a policy that ACLs still refer to.
//
// # Syntax
//
// The language is HCL version 1, as in Vault, where several blocks and arguments may share a line and a closing brace may follow an
// argument. A parser for version 2 would reject such policies. Parsing is linear in the size of the text and limited in depth. Anything
// unknown is an error that names the line, because silently ignoring a restriction would be a security hole. This includes Vault's
// mfa_methods and control_group.
package policy
