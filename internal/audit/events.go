package audit

import (
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/fair"
)

// These are the limits of the queue of events. Revocations continue even if they cannot be recorded.
const (
	maxEvents      = 65536
	eventBatch     = 256
	firstRetry     = 200 * time.Millisecond // the first pause after no device accepted the events
	longRetry      = 5 * time.Second        // the longest such pause
	alarmPause     = 10 * time.Second       // the least time between two alarms of one kind
	eventCloseWait = 5 * time.Second
)

// events is the queue of events that wait for a device.
type events struct {
	log *Log

	mu         sync.Mutex // guards the fields below, except the channels
	queue      []Event
	lost       uint64 // the number of events lost since the start of the node
	unreported int    // the number of lost events that no event of the kind Lost has reported yet
	closed     bool

	// Each kind of alarm has its own pause, so that the one about queued events cannot hide a loss.
	lastLostAlarm, lastQueuedAlarm time.Time

	wake  chan struct{}
	stop  chan struct{}
	ended chan struct{}
}

// open starts the goroutine that passes events to the devices of l.
func (e *events) open(l *Log) {
	e.log = l
	e.wake = make(chan struct{}, 1)
	e.stop = make(chan struct{})
	e.ended = make(chan struct{})
	go e.run()
}

// Record queues events. It never waits: if the queue is full, events are lost and counted. The loss is reported in the
// server's log and, later, in the audit log.
func (l *Log) Record(list ...Event) {
	if !l.Enabled() || len(list) == 0 {
		return
	}
	l.events.add(list, l.cfg.Now())
	l.events.wakeUp()
}

// add queues as many of the events as fit, and counts the others as lost.
func (e *events) add(list []Event, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for i, event := range list {
		if len(e.queue) >= maxEvents || e.closed {
			lost := len(list) - i
			e.lost += uint64(lost)
			e.unreported += lost
			e.alarm(&e.lastLostAlarm, now, "audit events are lost: no audit device accepts them, and the queue is full")
			return
		}

		event.at = now
		e.queue = append(e.queue, event)
	}
}

// alarm logs an error, but not too often: last is when it was last logged. The caller holds e.mu.
func (e *events) alarm(last *time.Time, now time.Time, text string) {
	if now.Sub(*last) < alarmPause {
		return
	}
	*last = now
	e.log.cfg.Log.Error(text, "pending", len(e.queue), "lost", e.lost)
}

func (e *events) wakeUp() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

func (e *events) counts() (pending int, lost uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.queue), e.lost
}

// run passes events to the devices until close.
func (e *events) run() {
	defer close(e.ended)

	var pause time.Duration
	for e.wait(pause) {
		switch e.step() {
		case stepTaken:
			// The queue may have more than one batch.
			pause = 0
			e.wakeUp()
		case stepFailed:
			pause = max(2*pause, firstRetry)
			pause = min(pause, longRetry)
		case stepIdle:
			pause = 0
		}
	}

	// Record as much as possible before the end.
	for e.step() == stepTaken {
	}
}

// wait waits for the end of a pause or, if pause is 0, for new events. It returns false if the queue is being closed.
func (e *events) wait(pause time.Duration) bool {
	// New events do not end a pause.
	wake := e.wake
	var pauseOver <-chan time.Time
	if pause > 0 {
		wake = nil
		pauseOver = time.After(pause)
	}

	select {
	case <-e.stop:
		return false
	case <-wake:
		return true
	case <-pauseOver:
		return true
	}
}

// stepResult is what an attempt to record the oldest events has done.
type stepResult int

// These are the possible results of a step.
const (
	stepIdle   stepResult = iota // there were no events
	stepTaken                    // a batch has left the queue
	stepFailed                   // no device wrote all of the batch, which stays in the queue
)

// step records the oldest events. If all devices have been disabled, it discards them.
func (e *events) step() stepResult {
	e.mu.Lock()
	count := min(len(e.queue), eventBatch)
	batch := e.queue[:count:count]
	unreported := e.unreported
	e.mu.Unlock()

	now := e.log.cfg.Now()
	if count == 0 {
		return stepIdle
	}

	// The batch has no spare capacity, so append copies it and leaves the queue alone.
	if unreported > 0 {
		batch = append(batch, Event{Kind: Lost, Count: unreported, at: now})
	}

	devices := *e.log.devices.Load()
	done := len(devices) == 0 || e.log.deliverEvents(devices, batch)

	e.mu.Lock()
	defer e.mu.Unlock()
	if !done {
		e.alarm(&e.lastQueuedAlarm, now, "audit events are queued: no audit device accepts them")
		return stepFailed
	}

	e.unreported -= unreported
	e.queue = e.queue[count:]
	if len(e.queue) == 0 {
		e.queue = nil
	}
	return stepTaken
}

// deliverEvents sends a batch to each device and reports whether one of them wrote all of it.
func (l *Log) deliverEvents(devices []*device, batch []Event) bool {
	queued := make([][]*record, len(devices))
	for i, d := range devices {
		queued[i] = l.queueEvents(d, batch)
	}

	timer := time.NewTimer(l.cfg.Timeout)
	defer timer.Stop()
	timeout := l.startTimeout(timer)

	recorded := false
	for i, d := range devices {
		written := 0
		for _, r := range queued[i] {
			if d.await(r, &timeout) == nil {
				written++
			}
		}

		if written == len(batch) {
			recorded = true
		} else {
			d.eventFailures.Add(uint64(len(batch) - written))
		}
	}
	return recorded
}

// queueEvents queues a record for each event, until the device refuses one. It returns those that were queued.
func (l *Log) queueEvents(d *device, batch []Event) []*record {
	var queued []*record
	for i := range batch {
		r := l.records.Get().(*record)
		ln := line{device: d, b: r.text[:0]}
		r.text = ln.event(&batch[i], l.cfg.Node)

		if err := d.put(r, fair.Owner{}); err != nil {
			r.free()
			break
		}
		queued = append(queued, r)
	}
	return queued
}

// close records the remaining events if possible, and ends the goroutine.
func (e *events) close() {
	e.mu.Lock()
	wasClosed := e.closed
	e.closed = true
	e.mu.Unlock()

	if !wasClosed {
		close(e.stop)
	}
	select {
	case <-e.ended:
	case <-time.After(eventCloseWait):
	}
}
