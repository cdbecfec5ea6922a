package periodic_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachAccountShowsItsOwnTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		r := newRotating(t, func(_ context.Context, path string) error {
			if path == "main/a1" && !repaired.Load() {
				return errors.New("refused")
			}
			return nil
		})

		after := func(d time.Duration, want string) {
			t.Helper()
			r.wait(d, time.Second)
			all, err := r.Periodic.Accounts("")
			got := ""
			for _, a := range all {
				got += fmt.Sprintf("%s %q %t; ", a.Path, a.Cause(), a.Overdue)
			}
			if err != nil || got != want {
				t.Errorf("got %s and %v, want %s", got, err, want)
			}
		}

		r.lead()
		r.add("main/a", 2, 5*time.Second)
		after(10*time.Second, `db/main/a0 "" false; db/main/a1 "refused" false; `)
		after(time.Minute, `db/main/a0 "" false; db/main/a1 "refused" true; `)
		if all, err := r.Periodic.Accounts("other"); len(all) != 0 || err != nil {
			t.Errorf("another namespace has %v and %v, want nothing", all, err)
		}

		repaired.Store(true)
		after(time.Minute, `db/main/a0 "" false; db/main/a1 "" false; `)
	})
}
