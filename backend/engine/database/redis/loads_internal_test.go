package redis

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// A test with a server would have to wait in real time.
func TestANodeThatHidesItsLoadsIsAssumedToLoadRegularly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for refusal, want := range map[error]uint64{nil: 0, errors.New("NOPERM"): 3} {
			u, info := newUsers(), goredis.NewCmdResult("", refusal)
			for range 100 {
				u.noteLoads(info, info)
				time.Sleep(time.Second)
			}
			if got := u.loadCount(); got != want {
				t.Errorf("INFO gets %v: got %d loads in 100 s, want %d", refusal, got, want)
			}
		}
	})
}
