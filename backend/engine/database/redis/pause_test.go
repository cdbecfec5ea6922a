package redis_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/testonly/awaketest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestL16_APauseOpensNoBreakerOfANode(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ctx := awake.NewContext(t.Context(), awaketest.Clock(paused))
			dialer := dialtest.InMemory()
			silent := dialer.Listen(t)
			d := redis.Open(redis.Config{Dialer: dialer, Topology: redis.Listed, Addrs: []string{silent.Addr().String()}, MaxOpen: 1})
			defer d.Close()
			wantText(t, d.Ping(ctx), "does not respond in time")
			begun := time.Now()
			wantText(t, d.Ping(ctx), "does not respond in time")
			if tried := time.Since(begun) > 0; tried != paused {
				t.Errorf("paused %v: the next call tried the node: %v", paused, tried)
			}
		})
	}
}
