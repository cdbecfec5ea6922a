// Package httpapi serves Vault's lease API over HTTP, on every node of the cluster.
//
// Each resource has a group of handlers (leaseHandlers, tokenHandlers, mountHandlers and others). A group holds only what
// its handlers use and, in its method routes, its rows of the route table. A row has all that is known of a route: path,
// operations, required permissions, the node that may serve it, parameters, response, handler and help. The router, access
// control, warnings about unknown parameters, path-help, the OpenAPI document and the tests use the same table. handlers.go
// combines the groups.
//
// A request passes through the pipeline (pipeline.go), whose steps are separate types:
//
//	call           parses method, path and body, within limits
//	locator        finds the namespace, route and mount of the path
//	findOwner      decides which tenant the limits of the following steps charge
//	rateLimiter    counts the request, at the node that the client reached
//	targetCalls    limits the number of calls that wait for targets
//	consistency    forwards writes to the leader; for reads it waits until this node's state includes every
//	               write acknowledged before, unless the client accepts a stale one or the route needs no leader
//	authenticator  looks up the token in that state
//	authorizer     checks the token's policies for the path, and the lease's owner if a rule requires it
//	responseBudget bounds the memory of responses
//	auditor        records the request and later the response
//	handler        decodes the parameters, calls the lessor, encodes the result
//
// An item of a batch is a call like any other: it passes the same steps and reaches the same handler (handle_batch.go).
//
// Paths are taken from URL.Path, which is decoded exactly once, and access is checked for the same string that the handler
// uses. One table (errors.go) maps error codes to statuses, and one function (response.go) puts results into Vault's envelope.
//
// Small interfaces next to the code that calls them describe what the package needs from the node; Node and Operator combine them.
//
// Requests forwarded by other nodes arrive on a separate listener. Only there are the internal headers of forward.go
// accepted; on clients' connections they are removed.
//
// # Files
//
// The prefix of a file names its part. To follow a request, read server.go, pipeline.go and pipeline_call.go first.
//
// pipeline.go runs the steps. They are in pipeline_*.go, here in about the order in which a request meets them:
//
//	call, request                           the state of a request, grouped by the step that sets it
//	trace, forwardedfor                     its span; the address of a client behind a proxy
//	path, locate, names, pathhints          method and path; what they lead to; the spelling of names; hints for wrong paths
//	shapehints                              hints for a URL or a token header of the wrong form
//	owner                                   whom the node's limits charge
//	ratelimiter, ratewait, batchlimits      rate limits
//	body, bodybudget, sizes                 the body and the parameters; the memory for large ones; which field is too large
//	loginqueue, waiting, targetcalls        limits for logins, for calls that wait for locks, and for those that wait for targets
//	consistency, leaderless                 which node serves a request, and from which state
//	authenticate, failures                  the token; the limit for failed attempts
//	authorize, aclcache, reading, memory    policies; their cache; how they see parameters; who may act while memory is low
//	writeback                               own fields that a write leaves unchanged, which its rule need not allow
//	clientcert, proxycert                   the client's certificates
//	responsebudget, audit                   the memory for responses; audit records
//	query                                   parameters of the query in a write
//	coverage, misdirected                   what an empty result does not cover; names that belong to another namespace
//	confirm, retry                          around the handler: confirms a result without a log entry; repeats a refused write
//
// forward.go takes a request to the leader, with the help of forward_*.go:
//
//	send, conns                             sends a request and relays the response; the connections for that
//	electionwatch, leaderwatch              how long a call waits for a leader; ends calls to a former one
//	finish, finishearlier, finishwire       continues a call after a failover; what its earlier attempts mean; its headers
//	handover                                keeps a planned change of the leader from failing calls
//
// handlers.go combines the groups of handlers, which are in handle_*.go:
//
//	engines, notoken, scan                  all paths below a mount
//	leases, irrevocable, jobs, stats, own   leases
//	search, searchfields, username          searches for leases
//	preview, safeguards                     what a revocation would end, and the checks before one
//	batch, batchitem, batchresponse         batches
//	events, eventstream, history, viewer    events, the history of leases, and who sees them
//	locks, rotations, maintenance           locks, rotated passwords, and failing targets
//	tokens, tokenlist, tokenroles           tokens
//	roottoken, wrapping, cubbyhole          new root tokens; wrapped responses
//	policies, capabilities                  policies
//	passwordpolicies, namespaces            password policies; namespaces
//	mounts, mountconfig, mountfields        mounts
//	targetstatus, advice, longlived         the status of a mount's target; warnings about writes that succeed
//	quotas, ratequotas, auditdevices        quotas; audit devices
//	health, metrics, pprof, diagnose        the condition of nodes
//	members, join, gossip, clock            the cluster
//	snapshot, restore, recover              snapshots
//	hold, sourcemembers                     the hold after a restore
//	sealkey, sealsources                    the seal key
//	help                                    path-help and the OpenAPI document
//
// The files without a prefix serve all three parts:
//
//	server, port, shed, streams             the server, its listeners, and the ends of connections and streams
//	node                                    what the package needs from the node
//	routes, router                          the columns of the route table; finds the row of a path
//	fields, page, timeparam, checkwrite     parameters that several routes have; checks a write without a server
//	response, shapes, unchanged             successful responses
//	errors, errorresponse, partialerror     error responses
package httpapi
