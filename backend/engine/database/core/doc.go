// Package core has the connections of the database engine, and their pools. The other parts of the engine build on it, and it knows
// neither them nor any kind of server: a connection gets its dialect.Kind from the Registry when it is loaded.
//
// A part loads a connection with Registry.Usable, and reaches its server with Pools.Use. It turns the server's errors into its own with
// Connection.Failure or Connection.Scrub, which remove the secrets.
//
//	registry.go                          the kinds of databases of one engine
//	connection.go, options.go            the stored connection, and the fields that dialects add to it
//	edit.go, connectionapi.go            its write and its read; fields.go, readback.go, tls.go and url.go have the details
//	candidates.go, persistence.go        the passwords of its own account
//	passwordpolicy.go, name.go           new passwords, and the names of logins
//	pool.go, poolchanges.go, refusal.go  the pools, and the limits on their calls
//	errors.go, hints.go                  errors without secrets, and what to do about them
package core
