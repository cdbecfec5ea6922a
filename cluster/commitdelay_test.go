package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
)

func TestCommitDelay(t *testing.T) {
	for name, c := range map[string]struct {
		answered  int           // callers in the last entry
		pause     time.Duration // until the next ones come
		returning int
		delay     time.Duration // how long the next entry should wait
	}{
		"a lone client":            {answered: 1, returning: 1},
		"a few clients":            {answered: commitSiblings - 1, returning: 1},
		"many, which return":       {answered: 50, returning: 45},
		"many, which do not":       {answered: 50, returning: 44, delay: maxCommitDelay},
		"a lone client after many": {answered: 50, pause: maxCommitDelay, returning: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := newStillLog()
			p := runProposer(t, log)
			arrive := func(callers int) {
				for i := range callers {
					go p.propose(t.Context(), policy(i, 1))
					synctest.Wait()
				}
			}

			arrive(1 + c.answered)
			log.commit(t)
			if got := len(log.commit(t)); got != c.answered {
				t.Fatalf("%s: the last entry has %d commands, want %d", name, got, c.answered)
			}

			synctest.Wait()
			time.Sleep(c.pause)
			begin := time.Now()
			arrive(c.returning)
			if got := len(log.commit(t)); got != c.returning {
				t.Errorf("%s: the next entry has %d commands, want %d", name, got, c.returning)
			}
			if time.Since(begin) != c.delay {
				t.Errorf("%s: the next entry came after %s, want %s", name, time.Since(begin), c.delay)
			}
		})
	}
}

func TestACommandThatCanWaitSharesTheNextEntry(t *testing.T) {
	const step = maxCommitDelay / 3
	for name, c := range map[string]struct {
		canWait []bool // whether each command can wait; they arrive a step apart
		delay   time.Duration
	}{
		"alone":                         {[]bool{true}, maxCommitDelay},
		"others do not extend the wait": {[]bool{true, true, true}, maxCommitDelay},
		"an urgent one ends the wait":   {[]bool{true, false}, step},
		"an urgent one does not wait":   {[]bool{false}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := newStillLog()
			p := runProposer(t, log)
			begin := time.Now()
			p.canWait = func(fsm.Command) bool { return c.canWait[time.Since(begin)/step] }

			for i := range c.canWait {
				time.AfterFunc(time.Duration(i)*step, func() { p.propose(t.Context(), policy(i, 1)) })
			}
			if got := len(log.commit(t)); got != len(c.canWait) {
				t.Errorf("%s: the entry has %d commands, want %d", name, got, len(c.canWait))
			}
			if time.Since(begin) != c.delay {
				t.Errorf("%s: the entry came after %s, want %s", name, time.Since(begin), c.delay)
			}
		})
	}
}
