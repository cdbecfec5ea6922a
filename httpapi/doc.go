// Package httpapi serves Vault's lease API over HTTP, on every node of the cluster.
//
// This package is the pipeline that every request passes, and decides who may call a route. The handlers are in the packages below it:
// clusterapi, accessapi, mountapi and leaseapi. A handler has a row in the route table, gets a route.Call, and returns a route.Response.
// What only a few handlers need from the pipeline is in the interface Pipeline of their package, which pipeline_services.go implements.
//
// A row has all that is known of a route: path, operations, required permissions, the node that may serve it, parameters, response, handler
// and help. The router, access control, the refusal of unknown parameters, path-help, the OpenAPI document and the tests use the same
// table, which table.go puts together from each package's routes.go.
//
// # Who may call what
//
// The row says it, in the columns Access, Operation and RootOnly. pipeline_authenticate.go finds the token, and pipeline_authorize.go
// checks its policies. A handler can only narrow that:
//
//   - An open route that changes the cluster requires a proof of the seal key, or a cluster without state. The column Help says which.
//   - Lists show only what the caller could read by other means: see leaseapi/viewer.go for events and the history, and mountapi/scan.go.
//   - A new token gets no more than its creator or its role has, unless the pipeline reports sudo: see lessor/tokens/rules.go.
//
// # The pipeline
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
// An item of a batch is a call like any other: it passes the same steps and reaches the same handler (pipeline_batch.go).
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
// The prefix of a file names its part. To follow a request, read server.go, pipeline.go, pipeline_serve.go and pipeline_call.go first.
//
// pipeline.go puts the steps in order, and pipeline_serve.go runs them. They are in pipeline_*.go, here in about the order in which a
// request meets them:
//
//	call, request                           the state of a request, grouped by the step that sets it
//	trace, forwardedfor                     its span; the address of a client behind a proxy
//	path, locate, names, pathhints          method and path; what they lead to; the spelling of names; hints for wrong paths
//	shapehints                              hints for a URL or a token header of the wrong form
//	owner                                   whom the node's limits charge
//	ratelimiter, ratesharing, ratewait      rate limits; their counts across the cluster; a rule that was just written
//	body, bodybudget, sizes                 the body and the parameters; the memory for large ones; which field is too large
//	loginqueue, waiting, targetcalls        limits for logins, for calls that wait for locks, and for those that wait for targets
//	consistency, leaderless                 which node serves a request, and from which state
//	authenticate                            the token
//	subject                                 the lease or token that a call is about, and the namespace to which it leads
//	authorize, aclcache, reading, memory    policies; their cache; how they see parameters; who may act while memory is low
//	authmethods                             auth methods on the paths for secrets engines
//	grant, scope, capabilities              what else the policies allow; reads of the namespaces below; the answer to sys/capabilities
//	writeback                               own fields that a write leaves unchanged, which its rule need not allow
//	clientcert, proxycert                   the client's certificates
//	responsebudget, audit                   the memory for responses; audit records
//	query                                   parameters of the query in a write
//	notes                                   what a handler reports beside the body of its response
//	coverage, misdirected                   what an empty result does not cover; names that belong to another namespace
//	confirm, retry                          around the handler: confirms a result without a log entry; repeats a refused write
//	safeguards, preview, revocations        parameters that must not be ignored; what a revocation would end; warnings after one
//	handlercall, services                   what every handler can reach of a call; what the pipeline does for single handlers
//	mountrequest, cputurns                  the request for an engine; turns for decoding
//	batch, batchitem, batchresponse         batches, with their row of the route table
//	batchlimits                             how rate limits count their items
//	wrapping, cubbyhole                     wrapped responses, with their rows of the route table
//	help                                    path-help
//
// forward.go takes a request to the leader, with the help of forward_*.go:
//
//	send, conns                             sends a request and relays the response; the connections for that
//	electionwatch, leaderwatch              how long a call waits for a leader; ends calls to a former one
//	finish, finishearlier, finishwire       continues a call after a failover; what its earlier attempts mean; its headers
//	handover                                keeps a planned change of the leader from failing calls
//
// The files without a prefix are around both:
//
//	server, port, connections               the server and its listeners
//	shed, streams                           the ends of connections, and streams
//	node, leadingsince, metrics             what the package needs from the node; since when that leads; the metrics of requests
//	table, routes, router                   puts the route table together; questions about it; finds the row of a path
//	openapi, checkwrite, debugpath          the OpenAPI document; checks a write without a server; /debug/pprof
//	response, errors, errorresponse         successful responses, and errors
//
// Tests that go through HTTP are all in this package. Those of handlers are in handle_*_test.go.
package httpapi
