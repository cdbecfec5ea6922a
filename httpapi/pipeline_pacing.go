package httpapi

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/pace"
)

// Reads that pause divide the time into cycles, and work only at the beginning of each.
const (
	paceWork   = 2 * time.Millisecond
	busyCycle  = 2 * paceWork // while they take all CPUs
	crowdCycle = 4 * paceWork // while further ones wait for a turn
)

// maxPacedCPUs is the number of CPUs up to which a node pauses its long reads.
const maxPacedCPUs = 2

// longReads makes searches and statistics pause while they keep all CPUs of a small node busy. It is safe for concurrent use.
//
// A renewal needs the network several times, and Go polls that only every 10 ms while no CPU is idle. So it does not help to yield: the
// reads must sleep, and all at the same time.
type longReads struct {
	cpus  int64
	epoch time.Time // when the first cycle began

	running       atomic.Int64 // how many have a turn, or encode the next part of a stream
	waiting       atomic.Int64 // how many wait for a turn, or for the budget of their response
	streams       atomic.Int64 // how many are being sent as a stream
	othersWaiting atomic.Int64 // how many other reads, such as lists, wait for the same
}

func newLongReads(cpus int64) *longReads { return &longReads{cpus: cpus, epoch: time.Now()} }

// await waits for a turn or for bytes, which reads keep while they pause. It lets them know who waits.
func (l *longReads) await(c *call, limit *fair.Limit, amount int64) (*fair.Share, error) {
	waiting := &l.othersWaiting
	if c.route.Pauses {
		waiting = &l.waiting
	}
	waiting.Add(1)
	defer waiting.Add(-1)

	return await(c, limit, amount)
}

// paced calls the handler of a read that has its turn, with a context in which pace.Rest has an effect.
func (l *longReads) paced(c *call, handle func(*call) (response, error)) (response, error) {
	l.running.Add(1)
	defer l.running.Add(-1)

	begun, unpaced := time.Now(), c.ctx
	defer func() { c.ctx = unpaced }()
	c.ctx = pace.NewContext(unpaced, func() { l.rest(begun) })
	return handle(c)
}

// pacedStream is paced for a response that is encoded while it is sent, after its turn.
func (l *longReads) pacedStream(c *call, stream func(http.ResponseWriter) error) error {
	l.streams.Add(1)
	defer l.streams.Add(-1)

	_, err := l.paced(c, func(c *call) (response, error) { return response{}, stream(restingWriter{c.w, l}) })
	return err
}

// restingWriter keeps a stream from counting as running while it waits for its client.
type restingWriter struct {
	http.ResponseWriter
	reads *longReads
}

// Write implements io.Writer.
func (w restingWriter) Write(p []byte) (int, error) {
	w.reads.running.Add(-1)
	defer w.reads.running.Add(1)
	return w.ResponseWriter.Write(p)
}

// rest sleeps until the next cycle if it is time for a pause.
func (l *longReads) rest(begun time.Time) {
	// A read keeps its turn and its budget while it sleeps, which must not delay a list.
	takeAllCPUs := l.cpus <= maxPacedCPUs && l.running.Load() >= l.cpus
	if !takeAllCPUs || l.othersWaiting.Load() > 0 {
		return
	}

	// Streams have no turns that limit their number, and each must be over before its connection's timeout.
	cycle := busyCycle
	if l.waiting.Load() > 0 && l.streams.Load() == 0 {
		cycle = crowdCycle
	}

	// A read that has just begun goes on, since it may be a short one.
	now := time.Now()
	inCycle := now.Sub(l.epoch) % cycle
	if inCycle >= paceWork && now.Sub(begun) >= paceWork {
		time.Sleep(cycle - inCycle)
	}
}
