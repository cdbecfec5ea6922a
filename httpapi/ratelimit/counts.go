package ratelimit

import (
	"math"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/fair"
)

// maxWindows limits the stored windows. They are shared fairly between tenants. Once a tenant can have no more, its new groups of the
// same rule and kind share one window.
const maxWindows = 100_000

// Count is one rule for a request, with the group that it counts for.
type Count struct {
	Rule      *fsm.Quota
	Group     string       // the group's kind, a space, and its name, such as "ip 10.0.0.1"; "" if the requests are counted together
	Secondary bool         // the request lacks what the rule groups by, so the rule's secondary rate applies, if it has one
	Account   fair.Account // whom a new window is charged to
}

// limit returns how many requests the group may make in one interval: the rate rounded down, but at least 1.
func (n Count) limit() int {
	rate := n.Rule.Rate
	if n.Secondary && n.Rule.SecondaryRate > 0 {
		rate = n.Rule.SecondaryRate
	}
	return int(max(1, min(math.Floor(rate), math.MaxInt32)))
}

// Decision says whether the rules allow a request. Its numbers are those of the rule that refuses it, or else of the rule with the fewest
// requests left.
type Decision struct {
	Allowed          bool
	Rule             *fsm.Quota    // the rule that the fields below describe
	Limit, Remaining int           // requests in one interval, and how many of them are left after this one
	Reset            time.Duration // the time until the count starts again, or until a blocked client is served again
	Blocked          bool          // the group is refused for the rule's block interval
}

// key identifies a window. It includes the rule's sequence number, so that a rule that is written again counts from the start.
type key struct {
	rule  string
	seq   uint64
	group string
}

// window counts the requests of a group from its first request on, for one interval.
type window struct {
	room *fair.Share // its share of Counts.room; nil for a window that the groups without room have in common

	start    time.Time
	interval time.Duration
	used     int       // requests on this node
	blocked  time.Time // until when the group is blocked

	cluster bool           // the rule holds for all nodes together; only then are the fields below needed
	touched bool           // the window was used since it was last reported to the leader
	others  int            // requests on other nodes, as far as this one knows
	byNode  map[string]int // on the leader, the requests on each other node, by its ID
}

// over reports whether the window's interval has ended. The group may still be blocked.
func (w *window) over(now time.Time) bool { return !now.Before(w.start.Add(w.interval)) }

// Counts counts requests. It is safe for concurrent use. The zero value is ready to use.
type Counts struct {
	mu      sync.Mutex // guards the fields below
	windows map[key]*window
	room    *fair.Limit // counts the windows; nil until there is one
}

// Take decides whether all rules allow a request, and counts it for each of them if they do. A rule with a block interval that refuses it
// also blocks its group.
func (c *Counts) Take(counts []Count, now time.Time) Decision {
	c.mu.Lock()
	defer c.mu.Unlock()

	// All rules are checked before any counts the request, so that a refused one uses up nothing.
	best := Decision{Allowed: true, Remaining: math.MaxInt}
	for _, n := range counts {
		w, limit := c.window(n, now), n.limit()
		left := Decision{
			Allowed: true, Rule: n.Rule, Limit: limit, Remaining: limit - w.used - w.others, Reset: w.start.Add(w.interval).Sub(now),
		}

		switch {
		case now.Before(w.blocked):
			left.Allowed, left.Blocked, left.Reset = false, true, w.blocked.Sub(now)

		case left.Remaining <= 0:
			left.Allowed, left.Remaining = false, 0
			if n.Rule.BlockInterval > 0 {
				w.blocked = now.Add(n.Rule.BlockInterval)
				left.Blocked, left.Reset = true, n.Rule.BlockInterval
			}
		}

		if !left.Allowed {
			return left
		}
		if left.Remaining < best.Remaining {
			best = left
		}
	}

	for _, n := range counts {
		c.window(n, now).used++
	}

	// The decision was made before this request was counted.
	best.Remaining--
	return best
}

// window returns the window of a group, and begins a new one if the last is over.
func (c *Counts) window(n Count, now time.Time) *window {
	k := key{n.Rule.Name, n.Rule.Seq, n.Group}

	var room *fair.Share
	w := c.windows[k]
	if w == nil {
		// If there is no room for another window, the group shares one with the other new groups of its kind.
		if room = c.makeRoom(n.Account, now); room == nil {
			kind, _, _ := strings.Cut(n.Group, " ")
			k.group = "_other " + kind + " " + n.Account.Tenant
			w = c.windows[k]
		}
	}

	if w == nil {
		w = &window{room: room, interval: n.Rule.Interval, cluster: n.Rule.Cluster, start: now}
		c.windows[k] = w
	}

	if w.over(now) {
		w.restart(now)
	}
	w.touched = true
	return w
}

// makeRoom returns the room for a new window of an account, nil if there is none.
func (c *Counts) makeRoom(account fair.Account, now time.Time) *fair.Share {
	if c.windows == nil {
		c.windows = make(map[key]*window)
		c.room = fair.New(fair.Config{Size: maxWindows})
	}

	c.tidy(now)
	return c.room.TryAcquire(fair.Owner{Account: account}, 1)
}

// restart begins a new interval at now. It does not end a block.
func (w *window) restart(now time.Time) { w.start, w.used, w.others, w.byNode = now, 0, 0, nil }

// tidyStep is how many windows are looked at for each new one, so that those that are over do not pile up.
const tidyStep = 8

// tidy looks at up to tidyStep windows, and deletes those that are over and no longer blocked.
func (c *Counts) tidy(now time.Time) {
	n := 0

	// The order of a map is random, so over time all windows are looked at.
	for k, w := range c.windows {
		if w.over(now) && !now.Before(w.blocked) {
			delete(c.windows, k)
			w.room.Release()
		}
		n++
		if n >= tidyStep {
			return
		}
	}
}

// Shared is the count of one group on one node, or on all nodes, for a rule that holds for the cluster.
type Shared struct {
	Rule     string        `json:"rule"`
	Seq      uint64        `json:"seq"` // the rule's sequence number
	Group    string        `json:"group"`
	Age      time.Duration `json:"age"` // the time since the window began
	Interval time.Duration `json:"interval"`
	Used     int           `json:"used"` // the requests in the window
}

// maxShared limits the groups in one exchange.
const maxShared = 5000

// Report returns this node's counts for the leader: those of up to maxShared groups that have had requests since they were last reported.
// It includes only rules that hold for the cluster.
func (c *Counts) Report(now time.Time) (list []Shared) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for k, w := range c.windows {
		if w.cluster && w.touched && !w.over(now) && len(list) < maxShared {
			w.touched = false
			list = append(list, Shared{k.rule, k.seq, k.group, now.Sub(w.start), w.interval, w.used})
		}
	}
	return list
}

// Merge takes the report of another node, on the leader. It returns the groups with the counts of all nodes, except those whose window is
// over or for which there is no room. Reports contain totals and not increments, so one that is sent twice does no harm, and a group's next
// report makes up for one that was lost or went to an earlier leader.
func (c *Counts) Merge(node string, list []Shared, now time.Time) []Shared {
	c.mu.Lock()
	defer c.mu.Unlock()

	sums := make([]Shared, 0, len(list))
	for _, s := range list {
		// A report gives the age of a window and not its start, so the nodes' clocks need not agree.
		start := now.Add(-s.Age)
		if s.Interval <= 0 || s.Age >= s.Interval {
			continue
		}

		w := c.windows[key{s.Rule, s.Seq, s.Group}]
		if w == nil {
			// A report does not name tenants, so the windows of other nodes are charged together.
			room := c.makeRoom(fair.Account{Kind: fair.Background}, now)
			if room == nil {
				continue
			}
			w = &window{room: room, interval: s.Interval, cluster: true, start: start}
			c.windows[key{s.Rule, s.Seq, s.Group}] = w
		}

		// The nodes' windows for a group begin at different times. The earliest beginning counts for all.
		switch {
		case w.over(now):
			w.restart(start)
		case start.Before(w.start):
			w.start = start
		}

		// The node's count replaces the one that it has reported before.
		if w.byNode == nil {
			w.byNode = make(map[string]int)
		}
		w.byNode[node], w.others = s.Used, 0
		for _, n := range w.byNode {
			w.others += n
		}

		s.Age, s.Used = now.Sub(w.start), w.used+w.others
		sums = append(sums, s)
	}
	return sums
}

// Learn takes the leader's response, sums, to the report in reported. From then on the windows begin when the leader's do, and include the
// requests on other nodes.
func (c *Counts) Learn(sums, reported []Shared, now time.Time) {
	own := make(map[key]int, len(reported))
	for _, s := range reported {
		own[key{s.Rule, s.Seq, s.Group}] = s.Used
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	// Each sum includes what this node has reported, which its own window has counted already.
	for _, s := range sums {
		k := key{s.Rule, s.Seq, s.Group}
		if w := c.windows[k]; w != nil && !w.over(now) {
			w.start, w.others = now.Add(-s.Age), max(0, s.Used-own[k])
		}
	}
}
