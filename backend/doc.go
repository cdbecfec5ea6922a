// Package backend is the contract between the server and its engines, which are the secrets engines and the auth methods. An
// engine turns requests into leases. If a lease has a credential or another object at a target, the engine also creates, renews
// and destroys that object.
//
// An engine is one value, its Spec, from which the server learns about a type of mount. There are two exceptions: the state machine
// knows mounts of locks by their type, and a Target may also implement Disabler or BatchDestroyer. To add an engine, write a package below
// this one that has a Spec, list it in package all, and give it a page in docs. If it needs more from the server, extend the Spec.
//
// What an engine can rely on, and must do:
//   - It keeps in memory only what it can do without after a failover, such as connections and caches. It sees the replicated state
//     only through what a call passes to it. It reads its configuration from the Store of the request, and keeps roles and
//     connections in a stored.Collection, so that concurrent updates lose nothing.
//   - All of its functions are called concurrently.
//   - The intent, which contains the external name, is committed before Target.Create is called. When the lease ends, whichever node
//     leads calls Destroy until it succeeds or the lease is revoked by force. Both calls can be repeated after a failover. So Create
//     must be repeatable, and Destroy must treat an absent object as success.
//   - It schedules work at its target only as a Task or a Rotator. The leader runs those while it is allowed to touch the target.
//   - What older members could not serve waits for a feature level. For a setting, the engine calls Request.RequireLevel.
package backend
