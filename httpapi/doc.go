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
//	rateLimiter    counts the request, at the node that the client reached
//	targetCalls    limits the number of calls that wait for targets
//	consistency    forwards writes to the leader; for reads it waits until this node's state includes every
//	               write acknowledged before
//	authenticator  looks up the token in that state
//	authorizer     checks the token's policies for the path, and the lease's owner if a rule requires it
//	responseBudget bounds the memory of responses
//	auditor        records the request and later the response
//	handler        decodes the parameters, calls the lessor, encodes the result
//
// An item of a batch is a call like any other: it passes the same steps and reaches the same handler (batch.go).
//
// Paths are taken from URL.Path, which is decoded exactly once, and access is checked for the same string that the handler
// uses. One table (errors.go) maps errors to statuses, and one function (response.go) puts results into Vault's envelope.
//
// Small interfaces next to the code that calls them describe what the package needs from the node; Node combines them.
//
// Requests forwarded by other nodes arrive on a separate listener. Only there are the internal headers of forward.go
// accepted; on clients' connections they are removed.
package httpapi
