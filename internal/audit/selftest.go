package audit

import (
	"bytes"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/fair"
)

// fileBlock is the usual block size of a file system, in bytes. On a full disk, shorter writes may still fit in a file's last block.
const fileBlock = 4096

// AllFailing reports whether there are devices, and the last write of each has failed or still hangs.
func (l *Log) AllFailing() bool {
	devices := *l.devices.Load()
	for _, d := range devices {
		if d.failure() == nil {
			return false
		}
	}
	return len(devices) > 0
}

// SelfTest reports whether a request could be recorded now, by recording events of the kind Test. It takes two, because the first write to
// a collector that has gone away may succeed.
func (l *Log) SelfTest() bool {
	if !l.recordTest() {
		return false
	}
	time.Sleep(errorPause)
	return l.recordTest()
}

// recordTest records one event of the kind Test. It reports whether a device has written it, or there are no devices.
func (l *Log) recordTest() bool {
	devices := *l.devices.Load()
	if len(devices) == 0 {
		return true
	}
	devices = slices.Clone(devices)
	devices = slices.DeleteFunc(devices, (*device).backedUp)

	event := Event{Kind: Test, at: l.cfg.Now()}
	encode := func(ln line) []byte {
		text := ln.event(&event, l.cfg.Node)

		// In a file the line is padded to more than a block, so that it fails on a full disk.
		if ln.writesToFile() {
			padding := bytes.Repeat([]byte{' '}, fileBlock)
			text = append(text, padding...)
		}
		return text
	}
	ignoreFailure := func(*device) {}

	err := l.deliver(devices, fair.Owner{}, encode, ignoreFailure)
	return err == nil
}

// backedUp reports whether the device hangs with records in its queue. Tests would only pile up behind them.
func (d *device) backedUp() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stalled.Load() && !d.queue.isEmpty()
}
