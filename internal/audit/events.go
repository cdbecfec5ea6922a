package audit

import (
	"sync"
	"time"
)

// These are the limits of the queue of events. Revocations continue even if they cannot be recorded.
const (
	maxEvents      = 65536
	eventBatch     = 256
	firstRetry     = 200 * time.Millisecond // after no device accepted the events
	longRetry      = 5 * time.Second
	alarmPause     = 10 * time.Second // between two alarms of one kind
	eventCloseWait = 5 * time.Second
)

// events is the queue of events that wait for a device.
type events struct {
	log *Log

	mu      sync.Mutex // guards the fields below
	queue   []Event
	lost    uint64 // since the start of the node
	gap     int    // lost since the last accepted event
	alarmed time.Time
	closed  bool

	wake  chan struct{}
	stop  chan struct{}
	ended chan struct{}
}

func (e *events) open(l *Log) {
	e.log = l
	e.wake, e.stop, e.ended = make(chan struct{}, 1), make(chan struct{}), make(chan struct{})
	go e.run()
}

// Record queues events. It never waits: if the queue is full, events are lost and counted. The loss is reported in the
// server's log and, later, in the audit log.
func (l *Log) Record(list ...Event) {
	if !l.Enabled() || len(list) == 0 {
		return
	}
	at := l.cfg.Now()
	e := &l.events
	e.mu.Lock()
	for i := range list {
		if len(e.queue) >= maxEvents || e.closed {
			e.lost += uint64(len(list) - i)
			e.gap += len(list) - i
			e.alarm(at, "audit events are lost: no audit device accepts them, and the queue is full")
			break
		}
		e.queue = append(e.queue, list[i])
		e.queue[len(e.queue)-1].at = at
	}
	e.mu.Unlock()
	e.wakeUp()
}

// alarm logs an error, but not too often. The caller holds e.mu.
func (e *events) alarm(now time.Time, text string) {
	if now.Sub(e.alarmed) < alarmPause {
		return
	}
	e.alarmed = now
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
	pause := time.Duration(0)
	for {
		var again <-chan time.Time
		if pause > 0 {
			again = time.After(pause)
		}
		select {
		case <-e.stop:
			for e.step() == stepTaken { // record as much as possible before the end
			}
			return
		case <-e.wakeUnless(pause):
		case <-again:
		}
		switch e.step() {
		case stepTaken:
			pause = 0
			e.wakeUp()
		case stepFailed:
			pause = min(max(2*pause, firstRetry), longRetry)
		default:
			pause = 0
		}
	}
}

// wakeUnless returns the channel that announces new events, or nil during a pause.
func (e *events) wakeUnless(pause time.Duration) <-chan struct{} {
	if pause > 0 {
		return nil
	}
	return e.wake
}

// These are the possible results of a step.
const (
	stepIdle = iota
	stepTaken
	stepFailed
)

// step records the oldest events.
func (e *events) step() int {
	e.mu.Lock()
	n := min(len(e.queue), eventBatch)
	batch := e.queue[:n:n]
	gap := e.gap
	e.mu.Unlock()
	now := e.log.cfg.Now()
	if n == 0 {
		return stepIdle
	}
	if gap > 0 {
		batch = append(batch, Event{Kind: Lost, Count: gap, at: now}) // append makes a copy, since the slice is at capacity
	}
	devices := *e.log.devices.Load()
	if len(devices) > 0 && !e.log.deliverEvents(devices, batch) {
		e.mu.Lock()
		e.alarm(now, "audit events are queued: no audit device accepts them")
		e.mu.Unlock()
		return stepFailed
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gap -= gap
	if e.queue = e.queue[n:]; len(e.queue) == 0 {
		e.queue = nil
	}
	return stepTaken
}

// deliverEvents sends a batch to each device and reports whether one of them wrote all of it.
func (l *Log) deliverEvents(devices []*device, batch []Event) bool {
	sent := make([][]*record, len(devices))
	for i, d := range devices {
		for k := range batch {
			r := l.records.Get().(*record)
			ln := line{d, r.text[:0]}
			ln.event(&batch[k], l.cfg.Node)
			r.text = ln.b
			if d.put(r) != nil {
				r.free()
				break
			}
			sent[i] = append(sent[i], r)
		}
	}
	timer := time.NewTimer(l.cfg.Timeout)
	defer timer.Stop()
	timeout, whole := &writeTimeout{cfg: &l.cfg, timer: timer, watch: l.cfg.Awake.Start()}, false
	for i, d := range devices {
		taken := 0
		for _, r := range sent[i] {
			if d.await(r, timeout) == nil {
				taken++
			}
		}
		if taken < len(batch) {
			d.eventFailures.Add(uint64(len(batch) - taken))
		}
		whole = whole || taken == len(batch)
	}
	return whole
}

// close records the remaining events if possible, and ends the goroutine.
func (e *events) close() {
	e.mu.Lock()
	closed := e.closed
	e.closed = true
	e.mu.Unlock()
	if !closed {
		close(e.stop)
	}
	select {
	case <-e.ended:
	case <-time.After(eventCloseWait):
	}
}
