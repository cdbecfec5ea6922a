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

// scheduler sends the renewals and checks of all Renewers and Keepers that share connections, with one timer. renewal.go decides when
// each of them is due, and has the overview.
//
// A renewal that is due is sent, and is then due again a little later at the next node, until some response extends the lease.
// Earlier requests stay open until then. So a retry, a hedge and a failover are the same thing.
//
// When the timer fires, sendDue takes these steps:
//
//  1. It takes the due tasks off the queue, and sorts them by deadline, so that a rate limit holds back those that have most time.
//  2. It groups them into lanes: tasks that can share a batch.
//  3. The throttle of each lane admits some or all of them, and queues the rest again (throttle.go).
//  4. The admitted tasks are split into requests, called flights, each with a goroutine that waits for the response (flight.go).
//
// The scheduler has no goroutine of its own. The timer, the flights and the Renewers all make their changes through update.
type scheduler struct {
	// origin is the time from which ticks are counted. It is random, so that processes do not send at the same moments.
	origin      time.Time
	connections *connections

	mu        sync.Mutex // guards the fields below, and the state of all tasks, flights and Renewers
	queue     taskQueue
	timer     *time.Timer       // fires when the first task of the queue is due
	firesAt   time.Time         // the time for which the timer is set; zero while it is not
	throttles map[lane]throttle // the lanes that a rate limit has slowed down
	batchSize int               // the most tasks in one request; it drops to half of a batch that is refused as too large

	// Until mountsShareUntil, the leases of all mounts share their batches. A rate limit has refused a whole request, so fewer requests
	// matter more than keeping slow targets apart.
	mountsShareUntil time.Time

	// These fields serve to notice a sleep: see waking.go.
	running    map[*Renewer]bool // the set of Renewers that run
	pulse      *time.Timer       // calls update every pulseInterval; nil while no Renewer runs
	lastUpdate time.Time         // when update last ran
}

// task is the renewal of a lease, the check whether it was revoked, or the target check (keeperlost.go). Each Renewer has one of each.
type task struct {
	r        *Renewer
	due      time.Time // when the next attempt is sent, if the task is queued
	position int       // its position in the queue, counted from 1; 0 if it is not queued

	// These fields describe the attempts since the last reset. A renewal is reset after each success.
	began    time.Time // when the first was sent; zero before that
	last     *flight   // the one that was sent last
	open     []*flight // those that have no response yet, oldest first
	failures int       // how many attempts to renew have failed
	alone    bool      // its batch or its probe was refused, so the next attempt is a request of its own
	probe    bool      // if the next attempt finds a request still open, it is a look-up: see flight.go
}

// lane names the tasks that can share a batch. A batch responds when its slowest target has, so each mount with a target has its own.
type lane struct {
	token, namespace, operation, mount string // mount is "" for leases that need not be kept apart
	ofToken                            bool   // the tasks are about the token itself, not about leases
}

func newScheduler(over *connections) *scheduler {
	return &scheduler{
		origin:      clockNow().Add(-rand.N(time.Hour)),
		connections: over,
		throttles:   make(map[lane]throttle),
		batchSize:   MaxBatch,
		running:     make(map[*Renewer]bool),
	}
}

// update runs change under the mutex, and then sets the timer for the task that is due first.
func (s *scheduler) update(change func(now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := clockNow()
	s.noticeSleep(now)
	change(now)

	// Most changes leave the first task as it is, and with it the timer.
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
	s.firesAt = first
	if !first.IsZero() {
		s.timer = time.AfterFunc(first.Sub(now), func() { s.update(s.sendDue) })
	}
}

// tick rounds a time down by less than slack, so that tasks which are due at about the same time are due together.
func (s *scheduler) tick(t time.Time, slack time.Duration) time.Time {
	// The step is the largest power of two, in nanoseconds, that fits into the slack: a slack of 10 s gives 2^33 ns, or 8.59 s. So each
	// tick of a long step is a tick of all shorter steps too, and leases with different TTLs still meet.
	slack = min(slack, longestTick)
	step := time.Duration(1) << bits.Len64(uint64(slack/2))

	return s.origin.Add(t.Sub(s.origin).Truncate(step))
}

// sendDue sends the tasks that are due. The timer calls it.
func (s *scheduler) sendDue(now time.Time) {
	// The timer has fired, so update must set it again even if the next task is due at the same time.
	s.firesAt = time.Time{}

	due := s.takeDue(now)
	slices.SortStableFunc(due, func(a, b *task) int { return a.r.deadline(now).Compare(b.r.deadline(now)) })

	for _, tasks := range groupBy(due, func(t *task) lane { return t.lane(now) }) {
		l := tasks[0].lane(now)

		// The pause is read first, because admit removes the throttle of a lane that has no backlog left.
		pause := s.throttles[l].pause
		admitted := s.admit(now, l, tasks)

		for _, batch := range s.split(admitted) {
			f := &flight{tasks: batch, lane: l, sent: now, pause: pause}
			f.send()
		}
	}
}

// takeDue takes the due tasks off the queue, and returns those that are to be sent. Tasks of stopped Renewers are dropped.
func (s *scheduler) takeDue(now time.Time) (due []*task) {
	for len(s.queue) > 0 && !s.queue[0].due.After(now) {
		t := heap.Pop(&s.queue).(*task)

		// RenewerConfig promises that the next renewal waits until OnRenew and OnError have returned.
		if len(t.r.calls) > 0 {
			t.schedule(now.Add(shortestSilence))
			continue
		}

		if t.r.ctx.Err() == nil {
			due = append(due, t)
		}
	}
	return due
}

// groupBy groups the tasks by a key. It keeps their order, within the groups and among them.
func groupBy[K comparable](tasks []*task, key func(*task) K) (groups [][]*task) {
	positions := make(map[K]int)
	for _, t := range tasks {
		k := key(t)
		if _, found := positions[k]; !found {
			positions[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[positions[k]] = append(groups[positions[k]], t)
	}
	return groups
}

// lane returns the lane of the task's next attempt, which also says whether that is a renewal or a look-up.
func (t *task) lane(now time.Time) lane {
	l := lane{token: t.r.c.token, namespace: t.r.c.namespace, operation: BatchRenew, ofToken: t.r.leaseID == ""}

	// A look-up calls no target, so look-ups of all mounts can share a batch.
	isProbe := t.probe && len(t.open) > 0
	if t == &t.r.check || isProbe {
		l.operation = BatchLookup
		return l
	}

	if now.After(t.r.s.mountsShareUntil) {
		l.mount = mountWithTarget(t.r.leaseID)
	}
	return l
}

// mountWithTarget returns the mount of a credential, whose renewal waits for its target, and "" for other leases. It recognizes a
// credential by "/creds/" or "/sts/" in its lease ID.
func mountWithTarget(leaseID string) string {
	return leaseID[:max(strings.Index(leaseID, "/creds/"), strings.Index(leaseID, "/sts/"), 0)]
}

// isCheck reports whether the task is one of the checks of its Renewer, not the renewal.
func (t *task) isCheck() bool { return t != &t.r.renewal }

func (t *task) queued() bool { return t.position > 0 }

// underWay reports whether an attempt has been sent since the last reset.
func (t *task) underWay() bool { return !t.began.IsZero() }

// schedule sets the time of the task's next attempt. It replaces any time that was set before.
func (t *task) schedule(due time.Time) {
	t.due = due
	if t.queued() {
		heap.Fix(&t.r.s.queue, t.position-1)
	} else {
		heap.Push(&t.r.s.queue, t)
	}
}

// reset takes the task off the queue, forgets its attempts, and cancels those of its requests that no other task waits for.
func (t *task) reset() {
	if t.queued() {
		heap.Remove(&t.r.s.queue, t.position-1)
	}

	for _, f := range t.open {
		f.waiting--
		if f.waiting == 0 {
			f.cancel()

			// The request needs the mutex to finish, so it cannot be awaited here. The Renewer waits for it before it ends.
			t.r.canceled.Go(func() { <-f.done })
		}
	}

	*t = task{r: t.r}
}

// taskQueue is a heap, ordered by the time at which tasks are due. Its methods implement heap.Interface, and keep task.position up to date.
type taskQueue []*task

func (q taskQueue) Len() int           { return len(q) }
func (q taskQueue) Less(i, j int) bool { return q[i].due.Before(q[j].due) }

func (q taskQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].position = i + 1
	q[j].position = j + 1
}

func (q *taskQueue) Push(t any) {
	*q = append(*q, t.(*task))
	t.(*task).position = len(*q)
}

func (q *taskQueue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	*q = slices.Delete(*q, last, last+1)
	t.position = 0
	return t
}
