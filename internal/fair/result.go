package fair

import "context"

type resultKey struct{}

// WithResult returns a context for a request that keeps its result in memory until it calls done. See ReleaseWithResult.
func WithResult(ctx context.Context) (_ context.Context, done func()) {
	// The result outlives the request's deadline, so this does not derive from ctx.
	delivered, done := context.WithCancel(context.Background())
	return context.WithValue(ctx, resultKey{}, delivered), done
}

// ReleaseWithResult releases a share that covers a part of the result of a request, once the request is done with that. If ctx does not
// come from WithResult, that is now. The share may be nil.
func (s *Share) ReleaseWithResult(ctx context.Context) {
	if delivered, ok := ctx.Value(resultKey{}).(context.Context); ok && s != nil {
		context.AfterFunc(delivered, s.Release)
		return
	}
	s.Release()
}
