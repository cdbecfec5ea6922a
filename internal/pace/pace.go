// Package pace lets the owner of a context interrupt a long calculation, such as a search, between its steps.
package pace

import "context"

// restKey is the key of a context's function for Rest.
type restKey struct{}

// NewContext returns a context with which Rest calls rest.
func NewContext(ctx context.Context, rest func()) context.Context {
	return context.WithValue(ctx, restKey{}, rest)
}

// Rest pauses if the owner of ctx wants that. A calculation calls it between its steps, and holds no lock then.
func Rest(ctx context.Context) {
	if rest, ok := ctx.Value(restKey{}).(func()); ok {
		rest()
	}
}
