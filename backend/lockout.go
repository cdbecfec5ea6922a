package backend

import "context"

// Disabler is a Target that can make many credentials unusable much faster than it destroys them.
type Disabler interface {
	// LockOut disables the credentials of one mount by their exact names, ends their sessions, and returns how many it has
	// disabled. It is only a shortcut: Destroy follows for each, so it skips what it cannot disable at once, and goes on with the rest. It
	// may run concurrently with Destroy of the same credential, or long after it.
	LockOut(ctx context.Context, batch []*Destruction) (int, error)
}

// BatchDestroyer is a Disabler that can also destroy many credentials at once, if they are disabled and need no special care.
type BatchDestroyer interface {
	Disabler
	// DestroyBatch destroys credentials that LockOut has marked as Destruction.Batchable, and returns how many. It too is only a shortcut:
	// Destroy follows for each, and alone decides whether a credential is gone. So it skips any for which Destroy would do more. It may
	// run concurrently with Destroy of the same credential, or long after it.
	DestroyBatch(ctx context.Context, batch []*Destruction) (int, error)
}
