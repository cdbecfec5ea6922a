package audit

import (
	"bytes"
	"slices"
	"time"
)

// fileBlock is the usual block size of a file system, in bytes. On a full disk, shorter writes may still fit in a file's last block.
const fileBlock = 4096

// AllFailing reports whether there are devices, and the last write of each has failed or still hangs.
func (l *Log) AllFailing() bool {
	devices := *l.devices.Load()
	return len(devices) > 0 && !slices.ContainsFunc(devices, func(d *device) bool { return d.failure() == nil })
}

// SelfTest reports whether a request could be recorded now, by recording events of the kind Test. It takes two, because the first
// write to a collector that has gone away succeeds.
func (l *Log) SelfTest() bool {
	if !l.recordTest() {
		return false
	}
	time.Sleep(errorPause)
	return l.recordTest()
}

func (l *Log) recordTest() bool {
	devices := *l.devices.Load()
	if len(devices) == 0 {
		return true
	}
	devices = slices.DeleteFunc(slices.Clone(devices), (*device).backedUp)
	event := Event{Kind: Test, at: l.cfg.Now()}
	encode := func(ln line) []byte {
		ln.event(&event, l.cfg.Node)
		if _, isFile := ln.sink.(*fileSink); isFile {
			return append(ln.b, bytes.Repeat([]byte{' '}, fileBlock)...)
		}
		return ln.b
	}
	return l.deliver(devices, encode, func(*device) {}) == nil
}

// backedUp reports whether the device hangs with records in its queue. Tests would only pile up behind them.
func (d *device) backedUp() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stalled.Load() && len(d.queue) > 0
}
