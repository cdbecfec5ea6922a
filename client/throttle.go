package client

import (
	"maps"
	"time"
)

// shortestPause is a little longer than the shortest interval of a rate limit.
const shortestPause = time.Second + 20*time.Millisecond

// throttle slows a lane down after a 429, until its backlog has been sent.
type throttle struct {
	sent    time.Time     // the last request
	pause   time.Duration // between requests
	perItem bool          // the limit counts leases, so that a larger batch does not get more of them through
}

// slowDown notes that a rate limit has refused some leases of a flight. If it admitted others, its interval had begun anew.
func (s *scheduler) slowDown(now time.Time, f *flight, refused int, err error) {
	pause := f.pause / 2
	if refused == len(f.tasks) {
		pause = 2 * f.pause
	}
	l, perItem := f.lane, requestedWait(err) == 0 // items of a batch have no Retry-After
	if !perItem {
		l.mount, s.crowdedUntil, pause = "", now.Add(withoutBatches), requestedWait(err)+shortestPause-time.Second
	}
	if _, known := s.throttles[l]; !known { // the leases of other lanes may have ended while they waited
		maps.DeleteFunc(s.throttles, func(_ lane, t throttle) bool { return now.Sub(t.sent) > 2*longestRetryAfter })
	}
	s.throttles[l] = throttle{sent: f.sent, pause: min(max(pause, shortestPause), longestRetryAfter), perItem: perItem}
}

// admit returns those of a lane's tasks that may be sent now, and postpones the rest. The most urgent come first.
func (s *scheduler) admit(now time.Time, l lane, tasks []*task) []*task {
	limit, throttled := s.throttles[l]
	if !throttled {
		return tasks
	}
	first := tasks[0].r
	left := max(first.deadline(now).Sub(limit.sent)-first.took(), shortestPause)
	pause, admitted := min(limit.pause, max(left/4, shortestPause)), 0
	if now.Sub(limit.sent) >= pause {
		limit.sent, admitted = now, len(tasks)
		if limit.perItem || tasks[0].travelsAlone() { // six times as fast as would just do, since the limit is shared with others
			admitted = min(admitted, 1+int(6*pause*time.Duration(len(tasks))/left))
		}
	}
	s.throttles[l] = limit
	if admitted == len(tasks) {
		delete(s.throttles, l)
	}
	for _, t := range tasks[admitted:] {
		t.schedule(limit.sent.Add(pause))
	}
	return tasks[:admitted]
}
