package client

import (
	"maps"
	"time"
)

// This file paces the scheduler's requests after a rate limit has refused some with status 429. Without it, all refused leases would
// be retried at once and refused again, and the most urgent ones would have no better chance than the others.
//
// A rate limit refuses in one of two ways:
//
//   - It refuses a whole request, and says in Retry-After when to return. Such a limit counts requests, so the client waits that long,
//     within limits, and then sends as few and as large batches as it can.
//   - It refuses items within a batch, which carry no Retry-After. Such a limit counts leases, so the client has to guess the pause, and
//     sends only a part of its backlog after each pause.
//
// The scheduler's mutex is held in all of this file.

const (
	// pauseMargin is added to a pause, so that the next request arrives after the rate limit has begun a new interval.
	pauseMargin = 20 * time.Millisecond
	// shortestPause is a little longer than the shortest interval of a rate limit.
	shortestPause = time.Second + pauseMargin
	// staleThrottleAge is the time without a request after which a throttle can have no tasks waiting for it.
	staleThrottleAge = 2 * longestRetryAfter

	// triesBeforeDeadline is how many pauses must fit into the time that the most urgent lease has left.
	triesBeforeDeadline = 4
	// backlogSpeedup is how many times faster a backlog is sent than would just meet the deadline. The limit is shared with other clients,
	// so only a part of what is sent gets through.
	backlogSpeedup = 6
)

// throttle slows a lane down after a 429, until its backlog has been sent.
type throttle struct {
	sent    time.Time     // when the last request was sent
	pause   time.Duration // the time between requests
	perItem bool          // the limit counts leases, so that a larger batch does not get more of them through
}

// slowDown throttles a lane after a rate limit has refused some leases of a flight. refused is their number, and err one of the refusals.
func (s *scheduler) slowDown(now time.Time, f *flight, refused int, err error) {
	l := f.lane
	retryAfter := requestedWait(err)
	perItem := retryAfter == 0

	var pause time.Duration
	switch {
	case !perItem:
		// Requests are what is scarce, so the mounts share their batches for a while. The throttle belongs to that shared lane.
		pause = retryAfter + pauseMargin
		s.mountsShareUntil = now.Add(withoutBatches)
		l.mount = ""

	case refused == len(f.tasks):
		// Nothing got through, so the last pause ended within the same interval of the limit.
		pause = 2 * f.pause

	default:
		// Some leases got through, so a new interval had begun, and a shorter pause may do.
		pause = f.pause / 2
	}
	pause = min(max(pause, shortestPause), longestRetryAfter)

	// admit never removes the throttle of a lane whose leases have all ended while they waited. Clean those up whenever the map grows.
	if _, known := s.throttles[l]; !known {
		maps.DeleteFunc(s.throttles, func(_ lane, t throttle) bool { return now.Sub(t.sent) > staleThrottleAge })
	}

	s.throttles[l] = throttle{sent: f.sent, pause: pause, perItem: perItem}
}

// admit returns those of a lane's tasks that may be sent now, and postpones the rest. The tasks must be sorted, the most urgent first.
func (s *scheduler) admit(now time.Time, l lane, tasks []*task) []*task {
	limit, throttled := s.throttles[l]
	if !throttled {
		return tasks
	}

	// The pause is cut short if it would leave the most urgent lease too few tries, even if the server has asked for a longer one.
	mostUrgent := tasks[0].r
	left := max(mostUrgent.deadline(now).Sub(limit.sent)-mostUrgent.took(), shortestPause)
	pause := min(limit.pause, max(left/triesBeforeDeadline, shortestPause))

	// Nothing is sent until the pause is over.
	admitted := 0
	if now.Sub(limit.sent) >= pause {
		limit.sent = now
		admitted = len(tasks)

		// If each lease counts against the limit, the backlog is spread over the pauses that fit into the time left.
		if limit.perItem || tasks[0].needsOwnRequest() {
			perPause := int(backlogSpeedup * pause * time.Duration(len(tasks)) / left)
			admitted = min(admitted, 1+perPause)
		}
	}

	// Without a backlog the throttle ends. Another refusal brings it back.
	s.throttles[l] = limit
	if admitted == len(tasks) {
		delete(s.throttles, l)
	}

	for _, t := range tasks[admitted:] {
		t.schedule(limit.sent.Add(pause))
	}
	return tasks[:admitted]
}
