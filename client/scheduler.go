package client

import (
	"container/heap"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// longestTick limits how much earlier a request is sent so that it can share a batch.
const longestTick = 10 * time.Second

// scheduler sends the renewals and checks of all Renewers and Keepers that share connections, with one timer.
//
// A renewal that is due is sent, and is then due again a little later at the next node, until some response extends the lease.
// Earlier requests stay open until then. So a retry, a hedge and a failover are the same thing.
type scheduler struct {
	origin time.Time // of the ticks; random, so that processes do not send at the same moments

	mu           sync.Mutex // guards the fields below, and the state of all tasks, flights and Renewers
	queue        taskQueue
	timer        *time.Timer
	firesAt      time.Time // zero while the timer is not set
	throttles    map[lane]throttle
	crowdedUntil time.Time // a rate limit has refused a whole request, so mounts share their batches
	batchSize    int       // halved when a proxy finds a batch too large
}

// task is the renewal of a lease, or the check whether it was revoked.
type task struct {
	r        *Renewer
	due      time.Time
	position int // in the queue, from 1; 0 if it is not queued

	// These describe the attempts since the last success.
	began    time.Time // zero before the first
	last     *flight
	open     []*flight
	failures int
	alone    bool // its batch was refused, so the next attempt is a request of its own
	probe    bool // if the next attempt finds a request still open, it is a look-up: see flight.send
}

// lane names the tasks that can share a batch. A batch responds when its slowest target has, so each mount has its own.
type lane struct {
	token, namespace, operation, mount string
	ofToken                            bool
}

func newScheduler() *scheduler {
	return &scheduler{origin: time.Now().Add(-rand.N(time.Hour)), throttles: make(map[lane]throttle), batchSize: MaxBatch}
}

// update makes a change under the mutex, and sets the timer for the first task.
func (s *scheduler) update(change func(now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(time.Now())
	var first time.Time
	if len(s.queue) > 0 {
		first = s.queue[0].due
	}
	if first.Equal(s.firesAt) {
		return
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	if s.firesAt = first; !first.IsZero() {
		s.timer = time.AfterFunc(time.Until(first), func() { s.update(s.sendDue) })
	}
}

// tick rounds a time down by less than slack, so that tasks which are due at about the same time are due together.
func (s *scheduler) tick(t time.Time, slack time.Duration) time.Time {
	step := time.Duration(1) << bits.Len64(uint64(min(slack, longestTick)/2))
	return s.origin.Add(t.Sub(s.origin).Truncate(step))
}

func (s *scheduler) sendDue(now time.Time) {
	s.firesAt = time.Time{}
	var due []*task
	for len(s.queue) > 0 && !s.queue[0].due.After(now) {
		t := heap.Pop(&s.queue).(*task)
		if len(t.r.calls) > 0 { // it waits for the config's functions
			t.schedule(now.Add(shortestSilence))
		} else if t.r.ctx.Err() == nil {
			due = append(due, t)
		}
	}
	slices.SortStableFunc(due, func(a, b *task) int { return a.r.deadline(now).Compare(b.r.deadline(now)) })
	for _, tasks := range groupBy(due, func(t *task) lane { return t.lane(now) }) {
		l := tasks[0].lane(now)
		pause := s.throttles[l].pause
		for _, batch := range s.split(s.admit(now, l, tasks)) {
			(&flight{tasks: batch, lane: l, sent: now, pause: pause}).send()
		}
	}
}

// groupBy keeps the order of the tasks, within the groups and among them.
func groupBy[K comparable](tasks []*task, key func(*task) K) (groups [][]*task) {
	positions := make(map[K]int)
	for _, t := range tasks {
		k := key(t)
		if _, found := positions[k]; !found {
			positions[k], groups = len(groups), append(groups, nil)
		}
		groups[positions[k]] = append(groups[positions[k]], t)
	}
	return groups
}

func (t *task) lane(now time.Time) lane {
	l := lane{token: t.r.c.token, namespace: t.r.c.namespace, operation: BatchRenew, ofToken: t.r.leaseID == ""}
	if t.isCheck() || (t.probe && len(t.open) > 0) {
		l.operation = BatchLookup
	} else if now.After(t.r.s.crowdedUntil) {
		l.mount = mountWithTarget(t.r.leaseID)
	}
	return l
}

// mountWithTarget returns the mount of a credential, whose renewal waits for its target, and "" for other leases.
func mountWithTarget(leaseID string) string {
	return leaseID[:max(strings.Index(leaseID, "/creds/"), strings.Index(leaseID, "/sts/"), 0)]
}

func (t *task) isCheck() bool { return t == &t.r.check }

func (t *task) schedule(due time.Time) {
	t.due = due
	if t.position == 0 {
		heap.Push(&t.r.s.queue, t)
	} else {
		heap.Fix(&t.r.s.queue, t.position-1)
	}
}

// reset takes the task off the queue, and cancels those of its requests that no other task waits for.
func (t *task) reset() {
	if t.position > 0 {
		heap.Remove(&t.r.s.queue, t.position-1)
	}
	for _, f := range t.open {
		if f.waiting--; f.waiting == 0 {
			f.cancel()
			t.r.canceled.Go(func() { <-f.done })
		}
	}
	*t = task{r: t.r}
}

// taskQueue is a heap, ordered by the time at which tasks are due.
type taskQueue []*task

func (q taskQueue) Len() int           { return len(q) }
func (q taskQueue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }

func (q taskQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].position, q[j].position = i+1, j+1
}

func (q *taskQueue) Push(t any) {
	*q = append(*q, t.(*task))
	t.(*task).position = len(*q)
}

func (q *taskQueue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	*q, t.position = slices.Delete(*q, last, last+1), 0
	return t
}
