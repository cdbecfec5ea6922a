package simnet

import "time"

// retransmit is the time after which a lost message, or an unanswered attempt to connect, is sent again.
const retransmit = 200 * time.Millisecond

// Quality describes one direction of the link between two hosts. The zero value is a perfect link.
type Quality struct {
	Delay  time.Duration // added to each message
	Jitter time.Duration // the longest additional, random delay of a message
	Loss   float64       // the share of messages that are lost: TCP sends them again, datagrams are gone
}

// direction is one direction of a link, given by the names of two hosts.
type direction struct{ from, to string }

// link is the state of one direction. The zero value has no faults.
type link struct {
	Quality
	cut        bool
	dropsDials bool
}

// SetLatency sets the time that every message takes on a perfect link. Without a latency, virtual time stands still during a loop of
// requests.
func (n *Network) SetLatency(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = d
}

// Cut holds back what one host sends to another over TCP, and drops its datagrams. Attempts to connect, in either direction, hang.
func (n *Network) Cut(from, to string) { n.change(from, to, func(l *link) { l.cut = true }) }

// DropDials makes one host's attempts to connect to another hang until Heal, and lets established connections go on, as a firewall does.
func (n *Network) DropDials(from, to string) {
	n.change(from, to, func(l *link) { l.dropsDials = true })
}

// Restore ends a Cut.
func (n *Network) Restore(from, to string) { n.change(from, to, func(l *link) { l.cut = false }) }

// Delay delays everything that one host sends to another from now on.
func (n *Network) Delay(from, to string, d time.Duration) {
	n.change(from, to, func(l *link) { l.Delay = d })
}

// SetQuality sets the delay, jitter and loss of what one host sends to another from now on.
func (n *Network) SetQuality(from, to string, q Quality) {
	n.change(from, to, func(l *link) { l.Quality = q })
}

// Heal ends the faults of all links.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()

	clear(n.links)
	for c := range n.conns {
		c.wake()
	}
}

// Reset breaks all connections between two hosts. Both ends get ECONNRESET.
func (n *Network) Reset(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.resetWhere(func(c *conn) bool { return c.inbound() == direction{a, b} || c.inbound() == direction{b, a} })
}

// IsCut reports whether what one host sends to another is held back.
func (n *Network) IsCut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.links[direction{from, to}].cut
}

// IsPerfect reports whether what one host sends to another is neither held back, delayed nor lost.
func (n *Network) IsPerfect(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.links[direction{from, to}] == link{}
}

// TravelTime returns the time that one message takes from one host to another. Each call draws the jitter and the losses anew.
func (n *Network) TravelTime(from, to string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.travelTime(direction{from, to})
}

func (n *Network) travelTime(dir direction) time.Duration {
	l := n.links[dir]
	d := n.delay(l)

	// Each loss costs a retransmission. The time is limited, so that a message arrives even on a link that loses everything.
	for n.loses(l) && d < 10*retransmit {
		d += retransmit
	}
	return d
}

// delay returns the time that a message takes on a link if it is not lost, with a random jitter.
func (n *Network) delay(l link) time.Duration {
	d := n.latency + l.Delay
	if l.Jitter > 0 {
		d += time.Duration(n.rng.Int64N(int64(l.Jitter)))
	}
	return d
}

// loses decides at random whether a link loses one message.
func (n *Network) loses(l link) bool { return l.Loss > 0 && n.rng.Float64() < l.Loss }

// change applies a change to one direction of a link.
func (n *Network) change(from, to string, change func(*link)) {
	n.mu.Lock()
	defer n.mu.Unlock()

	dir := direction{from, to}
	l := n.links[dir]
	change(&l)
	n.links[dir] = l

	// Readers behind a cut wait without a timer for their next message, so they have to look again.
	for c := range n.conns {
		if c.inbound() == dir {
			c.wake()
		}
	}
}

// resetWhere resets the open ends of connections that pick selects. The caller holds the mutex.
func (n *Network) resetWhere(pick func(*conn) bool) {
	for c := range n.conns {
		if pick(c) {
			c.fail(errReset)
		}
	}
}
