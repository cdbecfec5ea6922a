package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// These are the limits of a device.
const (
	maxQueued      = 8192     // records waiting for a device
	maxQueuedBytes = 32 << 20 // their total size in bytes
	maxBatch       = 1 << 20  // bytes after which a write begins; a single record may be longer
	errorPause     = 100 * time.Millisecond
	headPause      = time.Second // time between saves of a chain's head
)

var (
	errQueueFull = errors.New("too many records are queued for it")
	errTimeout   = errors.New("it did not accept the record in time")
	errClosed    = errors.New("it is closed")
)

// record is a line on its way to a device, without its place in the chain. It belongs to the device from put until its
// result is in done.
type record struct {
	text []byte
	done chan error // buffered for one result, so that the writer never waits
	pool *sync.Pool
}

// maxPooled limits the size of the buffers that are kept for reuse, in bytes.
const maxPooled = 64 << 10

// free returns a record to the pool after its result was received.
func (r *record) free() {
	if cap(r.text) <= maxPooled {
		r.pool.Put(r)
	}
}

// device is a running Device: a queue and the goroutine that writes it out.
type device struct {
	Device
	settings
	hash *hasher
	log  *slog.Logger

	diverted bool // it writes to a file in place of its collector

	mu     sync.Mutex // guards the queue
	queue  []*record
	bytes  int
	closed bool
	gone   bool // the device was disabled, and its chain's head is to be removed

	wake     chan struct{}
	reopened chan chan error
	ended    chan struct{}
	stalled  atomic.Bool // a caller timed out, and no write has ended since
	failing  lastError   // a copy of fault
	altered  lastError   // what was wrong with the end of the log

	taken, requestFailures, responseFailures, eventFailures atomic.Uint64

	// The fields below belong to the writer.
	sink  sink
	ready bool
	tried time.Time // time of the last failure
	fault error     // the last failure; nil if the device works
	chain head
	kept  headFile
	saved head
	batch []byte
	now   func() time.Time
}

// start starts a device. If its configuration is invalid, every record fails with the reason.
func start(d Device, cfg Config) *device {
	dev := &device{
		Device: d, hash: newHasher(d.Key), log: cfg.Log.With("device", d.Path), now: cfg.Now, wake: make(chan struct{}, 1),
		reopened: make(chan chan error), ended: make(chan struct{}), kept: headFileOf(cfg.Dir, d.ID), diverted: cfg.diverts(d),
	}
	var err error
	if dev.settings, err = read(d); err != nil {
		dev.sink = brokenSink{err}
	} else if dev.diverted {
		dev.sink = cfg.drillSink(d)
	} else {
		dev.sink = dev.settings.sink(cfg)
	}
	go dev.run()
	return dev
}

// brokenSink is the sink of a device that this build does not support.
type brokenSink struct{ err error }

func (s brokenSink) open() ([]byte, error) { return nil, s.err }
func (s brokenSink) write([]byte) error    { return s.err }
func (s brokenSink) reopen() error         { return s.err }
func (s brokenSink) close() error          { return nil }
func (s brokenSink) wroteNothing() bool    { return true }

// put queues a record for the writer.
func (d *device) put(r *record) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.closed:
		return errClosed
	case len(d.queue) >= maxQueued || (d.bytes+len(r.text) > maxQueuedBytes && len(d.queue) > 0):
		return errQueueFull
	}
	d.queue = append(d.queue, r)
	d.bytes += len(r.text)
	select {
	case d.wake <- struct{}{}:
	default:
	}
	return nil
}

// run writes queued records until the device is closed.
func (d *device) run() {
	defer close(d.ended)
	defer d.kept.close()
	tick := time.NewTicker(headPause)
	defer tick.Stop()
	var spare []*record // the memory of the last queue
	for {
		select {
		case <-d.wake:
		case <-tick.C:
			d.saveHead()
		case result := <-d.reopened:
			result <- d.reopen()
		}
		d.mu.Lock()
		list, closed, gone := d.queue, d.closed, d.gone
		d.queue, d.bytes = spare[:0], 0
		d.mu.Unlock()
		d.write(list)
		clear(list)
		spare = list
		if closed {
			if gone {
				d.kept.remove()
			} else {
				d.saveHead()
			}
			if err := d.sink.close(); err != nil {
				d.log.Warn("an audit device could not be closed", "err", err)
			}
			return
		}
	}
}

// write writes records in as few batches as possible.
func (d *device) write(list []*record) {
	for len(list) > 0 {
		chain, n := d.chain, 0
		err := d.prepare()
		if err == nil {
			chain = d.chain // opening may have found the head of the chain
			for d.batch = d.batch[:0]; n < len(list) && (n == 0 || len(d.batch)+len(list[n].text) <= maxBatch); n++ {
				from := len(d.batch)
				d.batch = chain.link(append(d.batch, list[n].text...), from)
			}
			err = d.sink.write(d.batch)
			if err == nil || !d.sink.wroteNothing() {
				d.chain = chain
			}
			// Only a file has its last line after a crash. saveHead reports a failure.
			if _, isFile := d.sink.(*fileSink); !isFile && d.chain != d.saved && d.kept.overwrite(d.chain) == nil {
				d.saved = d.chain
			}
			d.note(err)
		} else {
			n = len(list)
		}
		for _, r := range list[:n] {
			if err == nil {
				d.taken.Add(1)
			}
			r.done <- err
		}
		d.stalled.Store(false)
		list = list[n:]
		if cap(d.batch) > 4*maxBatch {
			d.batch = nil
		}
	}
}

// prepare opens the sink if necessary. Shortly after a failure it returns the same error without another attempt, so that
// waiting callers get a result.
func (d *device) prepare() error {
	if d.ready {
		return nil
	}
	if d.fault != nil && d.now().Sub(d.tried) < errorPause {
		return d.fault
	}
	last, err := d.sink.open()
	if err == nil {
		err = d.resume(last)
	}
	d.ready = err == nil
	if err != nil {
		d.note(err)
	}
	return err
}

// resume finds the head of the chain: in memory, in the sink, or in the head file.
func (d *device) resume(last []byte) error {
	if d.chain.Seq != 0 {
		return nil
	}
	kept, err := d.kept.load()
	if err != nil {
		d.log.Error("the head of an audit chain cannot be read: the end of its log is trusted as it is", "err", err)
	}
	found, err := headOf(last)
	if len(last) == 0 || err != nil {
		found = head{}
	}
	switch {
	case len(last) > 0 && err != nil:
		d.log.Error("the last line of an audit log is not a record of this node: it was altered, or the file belongs to another node",
			"err", err)
		d.altered.set(errors.New("the last line is not a record of this node"))
	case found.Seq < kept.Seq && len(last) > 0:
		d.log.Error("the end of an audit log is missing", "last_record", found.Seq, "written", kept.Seq)
		d.altered.set(fmt.Errorf("records %d to %d are missing", found.Seq+1, kept.Seq))
	case found.Seq == kept.Seq && found.Hash != kept.Hash:
		d.log.Error("the last record of an audit log was altered", "record", found.Seq)
		d.altered.set(fmt.Errorf("record %d was altered", found.Seq))
	}
	d.chain = found
	if kept.Seq >= found.Seq {
		d.chain = kept // missing lines will show as a gap
	}
	d.saved = kept
	return nil
}

// note logs when a sink begins to fail and when it works again.
func (d *device) note(err error) {
	switch {
	case err != nil:
		d.ready = false
		if d.fault == nil {
			d.log.Error("an audit device is not accepting records", "err", err)
		}
		d.tried = d.now()
	case d.fault != nil:
		d.log.Warn("an audit device is accepting records again")
	}
	d.fault = err
	d.failing.set(err)
}

func (d *device) reopen() error {
	if !d.ready {
		return nil // the next record opens it
	}
	d.saved = head{} // the reopened file may be empty, so the head must be saved outside it
	d.saveHead()
	err := d.sink.reopen()
	d.note(err)
	return err
}

// saveHead saves the head if it has changed.
func (d *device) saveHead() {
	if d.chain == d.saved || d.chain.Seq == 0 {
		return
	}
	if err := d.kept.save(d.chain); err != nil {
		d.log.Warn("the head of an audit chain was not saved", "err", err)
		return
	}
	d.saved = d.chain
}

// askReopen asks the writer to reopen its sink, and waits for it up to the timeout.
func (d *device) askReopen(timeout time.Duration) error {
	result := make(chan error, 1)
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case d.reopened <- result:
	case <-d.ended:
		return nil
	case <-timer.C:
		return errTimeout
	}
	select {
	case err := <-result:
		return err
	case <-timer.C:
		return errTimeout
	}
}

// stop ends the writer after it has written the queue. With gone it also removes the chain's head. It does not wait.
func (d *device) stop(gone bool) {
	d.mu.Lock()
	d.closed, d.gone = true, gone
	d.mu.Unlock()
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

func (d *device) hasEnded() bool {
	select {
	case <-d.ended:
		return true
	default:
		return false
	}
}
