package renewals

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	holdWithoutLeader = 1500 * time.Millisecond
	targetTimeout     = 30 * time.Second
	callsPerBatch     = 64

	// credsPath issues a lease at the first target.
	credsPath = "db0/creds/app"
)

// lease is a lease, or the token if its ID is empty. Times count from the start.
type lease struct {
	id             string
	number, target int // target is -1 for none
	ttl, issued    time.Duration
	lock           chan struct{}

	renewed time.Duration
	known   time.Duration // the last renewal of which the holder has learned
	givenUp time.Duration // 0 if it was not
}

// world is the model of a cluster, its targets and the network.
type world struct {
	scenario
	start   time.Time
	workers []chan struct{} // by target

	mu sync.Mutex // guards the fields below, and the times of the leases
	tally
	leases         map[string]*lease
	connections    map[string]*connection
	turn, admitted int
	windowEnd      time.Duration
}

type item struct {
	Operation string
	LeaseID   string `json:"lease_id"`
	Items     []item
}

type response struct {
	Status    int       `json:"status"`
	LeaseID   string    `json:"lease_id,omitempty"`
	Token     string    `json:"client_token,omitempty"`
	Seconds   int       `json:"lease_duration,omitempty"`
	Renewable bool      `json:"renewable,omitempty"`
	Auth      *response `json:"auth,omitempty"`
	Data      any       `json:"data,omitempty"`
	Errors    []string  `json:"errors,omitempty"`
	Code      string    `json:"error_code,omitempty"`
}

var (
	noLeader     = response{Status: http.StatusServiceUnavailable, Errors: []string{"no leader"}}
	uncertain    = response{Status: http.StatusGatewayTimeout, Errors: []string{"it may have happened"}}
	rateLimited  = response{Status: http.StatusTooManyRequests, Errors: []string{"rate limit quota exceeded"}}
	denied       = response{Status: http.StatusForbidden, Errors: []string{"permission denied"}}
	notFound     = response{Status: http.StatusBadRequest, Errors: []string{"lease not found"}, Code: "lease_not_found"}
	targetFailed = response{Status: http.StatusBadRequest, Errors: []string{"failed to renew entry"}, Code: "renewal_failed"}
	notIssued    = response{Status: http.StatusBadGateway, Errors: []string{"the target has failed"}}
)

func newWorld(s scenario) *world {
	w := &world{scenario: s, start: time.Now(), leases: make(map[string]*lease), connections: make(map[string]*connection)}
	for range s.Targets {
		w.workers = append(w.workers, make(chan struct{}, s.Capacity))
	}

	for i := range s.Leases {
		at := s.IssuedOver * time.Duration(i) / time.Duration(s.Leases)
		l := &lease{id: fmt.Sprint("names/a/", i), number: i, target: -1, ttl: s.TTL, issued: at, renewed: at, lock: make(chan struct{}, 1)}
		if s.Targets > 0 {
			l.target = i % s.Targets
			l.id = fmt.Sprintf("db%d/creds/app/%d", l.target, i)
			if s.OneMount {
				l.id = fmt.Sprintf("db/creds/app%d/%d", l.target, i)
			}
		}
		w.leases[l.id] = l
	}

	if s.TokenTTL > 0 {
		w.leases[""] = &lease{target: -1, ttl: s.TokenTTL}
	}
	return w
}

func (w *world) now() time.Duration { return time.Since(w.start) }

func (w *world) locked(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) has(kind faultKind, of int) bool { return w.during(w.now(), w.now(), of, kind) != nil }

// outlast waits until a fault is over, and reports whether that was within limit.
func (w *world) outlast(ctx context.Context, kind faultKind, of int, limit time.Duration) bool {
	f := w.during(w.now(), w.now(), of, kind)
	return f == nil || (sleep(ctx, min(f.To-w.now(), limit)) && w.now() >= f.To)
}

func (w *world) lease(id string) *lease {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leases[id]
}

func (w *world) left(l *lease) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return l.renewed + l.ttl - w.now()
}

func (w *world) overLimit() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.now() >= w.windowEnd {
		w.windowEnd, w.admitted = w.now()+time.Second, 0
	}
	w.admitted++
	return w.Rate > 0 && w.admitted > w.Rate
}

func (w *world) serve(ctx context.Context, node int, in item) response {
	for _, it := range append(in.Items, in) {
		if it.Operation == "renew" || it.Operation == "renew-self" {
			w.locked(func() { w.renewals++ })
		}
	}

	switch {
	case in.Operation == "health" && (w.has(cutOff, node) || w.has(leaderless, 0)):
		return noLeader
	case in.Operation == "health" || in.Operation == "lookup-self":
		return response{Status: http.StatusOK}
	case (!w.RatePerItem || in.Operation == "renew") && w.overLimit():
		return rateLimited
	case !w.outlast(ctx, cutOff, node, holdWithoutLeader), !w.outlast(ctx, leaderless, 0, holdWithoutLeader):
		return noLeader
	case w.TokenTTL > 0 && w.left(w.lease("")) <= 0:
		return denied
	case in.Operation == "batch":
		return w.serveBatch(ctx, in.Items)
	case in.Operation == "issue":
		return w.issue(ctx)
	case in.Operation == "revoke": // only the time until a lease is replaced is judged
		return response{Status: http.StatusOK}
	}
	return w.serveItem(ctx, in)
}

func (w *world) issue(ctx context.Context) response {
	l := &lease{ttl: w.TTL, lock: make(chan struct{}, 1)}
	if !w.callTarget(ctx, l) {
		return notIssued
	}
	if !sleep(ctx, w.Commit) {
		return uncertain
	}

	w.locked(func() {
		l.number, l.issued, l.renewed = len(w.leases), w.now(), w.now()
		l.id = fmt.Sprint(credsPath, "/", l.number)
		w.leases[l.id] = l
	})
	return response{Status: http.StatusOK, LeaseID: l.id, Seconds: int(l.ttl / time.Second), Renewable: true}
}

func (w *world) serveBatch(ctx context.Context, items []item) response {
	results, queue := make([]response, len(items)), make(chan int, len(items))
	for i, it := range items {
		if w.RatePerItem && it.Operation == "renew" && w.overLimit() {
			results[i] = rateLimited
		} else {
			queue <- i
		}
	}
	close(queue)

	atOnce := len(queue)
	if w.Targets > 0 {
		atOnce = min(atOnce, callsPerBatch)
	}
	var workers sync.WaitGroup
	for range atOnce {
		workers.Go(func() {
			for i := range queue {
				results[i] = w.serveItem(ctx, items[i])
			}
		})
	}
	workers.Wait()

	return response{Status: http.StatusOK, Data: map[string]any{"results": results}}
}

func (w *world) serveItem(ctx context.Context, it item) response {
	if w.LimitedUses {
		w.locked(func() { w.uses++ })
	}

	l := w.lease(it.LeaseID)
	switch left := w.left(l); {
	case left <= 0:
		return notFound
	case it.Operation == "lookup":
		end := time.Now().Add(left)
		return response{Status: http.StatusOK, Data: map[string]any{
			"status": "active", "renewable": true, "ttl": int(left / time.Second), "expire_time": end, "last_renewal": end.Add(-l.ttl),
		}}
	case l.target >= 0 && !holding(ctx, l.lock, func() bool { return w.callTarget(ctx, l) }):
		return targetFailed
	case !w.outlast(ctx, leaderless, 0, 3*holdWithoutLeader) || !sleep(ctx, w.Commit):
		return uncertain
	case w.left(l) <= 0:
		return notFound
	}

	w.locked(func() { l.renewed = w.now() })
	granted := response{Status: http.StatusOK, LeaseID: l.id, Seconds: int(l.ttl / time.Second), Renewable: true}
	if l.id == "" {
		granted.Token = token
		return response{Status: http.StatusOK, Auth: &granted}
	}
	return granted
}

func (w *world) callTarget(ctx context.Context, l *lease) bool {
	ctx, cancel := context.WithTimeout(ctx, targetTimeout)
	defer cancel()
	return !w.has(down, l.target) && holding(ctx, w.workers[l.target], func() bool {
		return w.outlast(ctx, hung, l.target, targetTimeout) && w.outlast(ctx, stuck, l.number, targetTimeout) && sleep(ctx, w.Target)
	})
}

// holding does some work in one of the slots.
func holding(ctx context.Context, slots chan struct{}, work func() bool) bool {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return work()
	case <-ctx.Done():
		return false
	}
}
