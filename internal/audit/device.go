package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/fair"
)

// These are the limits of a device.
const (
	maxQueued      = 8192     // records waiting for a device
	maxQueuedBytes = 32 << 20 // their total size in bytes
	maxBatch       = 1 << 20  // the approximate limit of one write, in bytes; a single record may be longer
	errorPause     = 100 * time.Millisecond
	headPause      = time.Second // how often the writer wakes by itself, to save the chain's head and check for a deleted file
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
	room *fair.Share // its share of the device's queue, until the writer takes it
	done chan error  // buffered for one result, so that the writer never waits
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

	diverted bool // it writes to a file or to standard output in place of its collector

	room *fair.Limit // the bytes of queue

	mu       sync.Mutex // guards the fields of this group
	queue    queue
	closed   bool
	disabled bool // the device was disabled, and its chain's head is to be removed
	// lastSizeAlarm is when checkSize last logged a refusal.
	lastSizeAlarm time.Time

	wake           chan struct{}
	reopenRequests chan chan error
	ended          chan struct{}
	stalled        atomic.Bool // a caller timed out, and no write has ended since
	failing        lastError   // a copy of fault that other goroutines may read
	altered        lastError   // what was wrong with the end of the log

	taken, requestFailures, responseFailures, eventFailures atomic.Uint64

	// The fields below belong to the writer, except that sink is set before it starts, and others may look at its type and path.
	sink     sink
	ready    bool      // the sink is open, and has not failed since
	failedAt time.Time // time of the last failure
	fault    error     // the last failure; nil if the device works
	chain    head      // the head after the last line that may have been written
	headFile headFile
	saved    head // the head that was last loaded from headFile or stored in it; reopen clears it to force a save
	batch    []byte
	now      func() time.Time
}

// startDevice starts a device. If its configuration is invalid, every record fails with the reason.
func startDevice(d Device, cfg Config) *device {
	dev := &device{
		Device:         d,
		hash:           newHasher(d.Key),
		log:            cfg.Log.With("device", d.Path),
		diverted:       cfg.diverts(d),
		room:           fair.New(fair.Config{Size: maxQueuedBytes}),
		wake:           make(chan struct{}, 1),
		reopenRequests: make(chan chan error),
		ended:          make(chan struct{}),
		headFile:       headFileOf(cfg.Dir, d.ID),
		now:            cfg.Now,
	}

	var err error
	dev.settings, err = parseSettings(d)
	switch {
	case err != nil:
		dev.sink = brokenSink{err}
	case dev.diverted:
		dev.sink = cfg.drillSink(d)
	default:
		dev.sink = dev.settings.newSink(cfg)
	}

	go dev.run()
	return dev
}

// brokenSink is the sink of a device whose settings this build cannot parse.
type brokenSink struct{ err error }

func (s brokenSink) open() ([]byte, error) { return nil, s.err }
func (s brokenSink) write([]byte) error    { return s.err }
func (s brokenSink) reopen() error         { return s.err }
func (s brokenSink) close() error          { return nil }
func (s brokenSink) wroteNothing() bool    { return true }

// put queues a record for the writer, and charges owner for its room in the queue.
func (d *device) put(r *record, owner fair.Owner) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return errClosed
	}
	if err := d.checkSize(r); err != nil {
		return err
	}

	// A short record counts for more than its size, which also limits their number.
	size := max(len(r.text), maxQueuedBytes/maxQueued)
	if r.room = d.room.TryAcquire(owner, int64(size)); r.room == nil {
		return errQueueFull
	}

	d.queue.push(r, owner.Account)
	d.wakeUp()
	return nil
}

// checkSize refuses a record that the device could never write. In the queue it would fail the others of its write, and the device for a
// while. The caller holds d.mu.
func (d *device) checkSize(r *record) error {
	if d.network != "udp" || d.diverted || len(r.text)+maxLink <= maxDatagram {
		return nil
	}

	err := fmt.Errorf("a record of %d bytes does not fit in a datagram of %d: use tcp", len(r.text)+maxLink, maxDatagram)
	if now := time.Now(); now.Sub(d.lastSizeAlarm) >= alarmPause {
		d.lastSizeAlarm = now
		d.log.Error("an audit device has refused a record", "err", err)
	}
	return err
}

// isCrowdedFor reports whether an account has two turns' worth of records in the queue, or has used half of its room there.
func (d *device) isCrowdedFor(account fair.Account) bool {
	held, room := d.room.Usage(account)
	return held >= min(room, 2*turnSize)
}

// wakeUp makes the writer look at the queue. It never waits.
func (d *device) wakeUp() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// askReopen asks the writer to reopen its sink, and waits for it up to the timeout.
func (d *device) askReopen(timeout time.Duration) error {
	timer := time.NewTimer(timeout)
	defer timer.Stop()

	result := make(chan error, 1)
	select {
	case d.reopenRequests <- result:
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

// stop ends the writer after it has written the queue. If the device is disabled, the writer also removes the chain's head. stop does
// not wait.
func (d *device) stop(disabled bool) {
	d.mu.Lock()
	d.closed = true
	d.disabled = disabled
	d.mu.Unlock()

	d.wakeUp()
}

// awaitEnd waits for the writer to end after stop, and returns an error if it has not within the timeout.
func (d *device) awaitEnd(timeout time.Duration) error {
	timer := time.NewTimer(timeout)
	defer timer.Stop()

	select {
	case <-d.ended:
		return nil
	case <-timer.C:
		return fmt.Errorf("audit device %s hangs: its pending records are lost", d.Path)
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
