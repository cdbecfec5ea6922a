package cluster

import (
	"context"
	"time"
)

// cancelAfter limits calls whose responses may well come later. After a missed deadline, the connection would count as dead, and be
// closed with all other calls on it.
func cancelAfter(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(d, cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}
