package audit

import (
	"time"

	"github.com/leasehold/leasehold/internal/awake"
)

// writeTimeout is the time that the devices have together to write what was sent to them.
type writeTimeout struct {
	cfg            *Config
	timer          *time.Timer // set to cfg.Timeout when watch was started
	watch          awake.Stopwatch
	extended, over bool
}

// wait returns the result of a record, or false if the time is over.
func (t *writeTimeout) wait(done <-chan error) (ok bool, result error) {
	for !t.over {
		select {
		case result = <-done:
			return true, result
		case <-t.timer.C:
		}
		if !t.extended && t.watch.MostlyPaused() { // and so was the device's writer
			t.extended = true
			t.timer.Reset(t.cfg.Timeout)
		} else {
			t.over = true
		}
	}
	select {
	case result = <-done: // it came at the last moment
		return true, result
	default:
		return false, nil
	}
}
