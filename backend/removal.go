package backend

import "context"

type removalKey struct{}

// ForRemoval returns a context whose writes to a Store are accepted however little memory is left. It is for requests that remove
// data but have to write a little first, such as the mark of a deleted version. Every Delete request has such a context.
func ForRemoval(ctx context.Context) context.Context {
	return context.WithValue(ctx, removalKey{}, true)
}

// IsForRemoval reports whether ctx comes from ForRemoval.
func IsForRemoval(ctx context.Context) bool { return ctx.Value(removalKey{}) != nil }
