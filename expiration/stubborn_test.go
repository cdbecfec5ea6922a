package expiration_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
)

// stubborn is a backend whose Destroy ignores its context, as calls into some libraries do.
type stubborn struct {
	*fake.Backend
	release chan struct{}
	began   chan struct{}
}

func (s stubborn) Destroy(context.Context, *backend.Destruction) error {
	close(s.began)
	<-s.release
	return nil
}

// TestS24_RunWaitsForCallsThatDoNotHeedTheirContext: Run returns only after the last call has ended. Otherwise the node's next
// leadership could work on a lease at the same time as an old worker.
func TestS24_RunWaitsForCallsThatDoNotHeedTheirContext(t *testing.T) {
	bubble(t, func(r *rig) {
		target := stubborn{r.backend, make(chan struct{}), make(chan struct{})}
		r.target("a/creds/1", time.Second)
		stop := r.lead(2, func(cfg *expiration.Config) { cfg.Backends = backend.NewRegistry(r.backend.With(target)) })
		<-target.began
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			stop()
		}()
		time.Sleep(time.Millisecond)
		select {
		case <-ended:
			t.Error("Run returned while a call that it began was under way")
		default:
		}
		close(target.release)
		<-ended
	})
}
