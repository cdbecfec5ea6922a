package audit

import "time"

// writeTimeout is the time that the devices have together to write what was sent to them.
type writeTimeout struct {
	cfg            *Config
	timer          *time.Timer // set to cfg.Timeout at begun
	begun          time.Time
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
		// A timer that fires late shows that the process was paused, and the device's writer with it.
		if late := t.cfg.Now().Sub(t.begun) - t.cfg.Timeout; late > t.cfg.Timeout/20 && !t.extended {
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
