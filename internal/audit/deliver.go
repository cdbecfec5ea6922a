package audit

import (
	"time"

	"github.com/leasehold/leasehold/internal/fair"
)

// delivery is a record that was queued for one device.
type delivery struct {
	device  *device
	record  *record
	failing bool // the device was failing or hanging at that time
}

// deliver sends a record, written by encode, to all devices, and returns nil if at least one has written it. It calls countFailure for
// each device that is not known to have written it.
func (l *Log) deliver(devices []*device, owner fair.Owner, encode func(line) []byte, countFailure func(*device)) error {
	// The array keeps the usual case on the stack.
	var buf [4]delivery
	queued := l.send(buf[:0], devices, owner, encode, countFailure)

	if !l.awaitDeliveries(queued, countFailure) {
		return ErrNotRecorded
	}
	return nil
}

// send is the first half of deliver. It appends a delivery to queued for each device whose queue has taken the record.
func (l *Log) send(queued []delivery, devices []*device, owner fair.Owner, encode func(line) []byte, countFailure func(*device),
) []delivery {
	for _, d := range devices {
		r := l.records.Get().(*record)
		r.text = encode(line{device: d, b: r.text[:0]})
		if err := d.put(r, owner); err != nil {
			countFailure(d)
			r.free()
			continue
		}

		failing := d.failure() != nil
		queued = append(queued, delivery{device: d, record: r, failing: failing})
	}
	return queued
}

// awaitDeliveries waits for the results of one record, and reports whether at least one device has written it.
func (l *Log) awaitDeliveries(queued []delivery, countFailure func(*device)) bool {
	timer := l.timers.Get().(*time.Timer)
	timer.Reset(l.cfg.Timeout)
	defer l.timers.Put(timer)
	defer timer.Stop()
	timeout := l.startTimeout(timer)

	// Every device that works is waited for.
	recorded := false
	for _, sent := range queued {
		if sent.failing {
			continue
		}
		if err := sent.device.await(sent.record, &timeout); err != nil {
			countFailure(sent.device)
			continue
		}
		recorded = true
	}

	// A device that fails or hangs is waited for only while no other has the record: each attempt to reach a collector that is gone may
	// take the whole timeout.
	for _, sent := range queued {
		if !sent.failing {
			continue
		}
		if recorded {
			countFailure(sent.device)
			continue
		}
		if err := sent.device.await(sent.record, &timeout); err != nil {
			countFailure(sent.device)
			continue
		}
		recorded = true
	}
	return recorded
}

// await returns the result for a record.
func (d *device) await(r *record, timeout *writeTimeout) error {
	ok, err := timeout.wait(r.done)
	if !ok {
		// The writer still uses the record, so it is not freed.
		d.stalled.Store(true)
		return errTimeout
	}
	r.free()
	return err
}
