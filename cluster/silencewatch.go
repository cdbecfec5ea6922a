package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/cluster/silence"
	"github.com/leasehold/leasehold/internal/sleep"
)

// pollLimit is how long the other voters have to agree that the leader is silent. A later response would be outdated, and would show that
// the leader is not the only node that is slow.
const pollLimit = 60 * time.Millisecond

// silenceWatch detects a leader that is frozen or cut off, sooner than raft would (decision 0021). Package silence decides; this
// type takes the samples and makes the calls.
type silenceWatch struct {
	*elections
	off   bool        // an operator has changed the time-outs, so only raft replaces a silent leader
	votes func() bool // reports whether this node may vote, and its disk is not busy with an append
	now   func() time.Time

	// suspect is the leader that is suspected of being silent; nil if there is none. It stays set after that leader was replaced.
	suspect atomic.Pointer[peer.Addr]

	mu       sync.Mutex // guards detector
	detector *silence.Detector
}

func newSilenceWatch(n *Node) *silenceWatch {
	// If an append is still outstanding when the leader counts as silent, this node's disk hangs. Raft would handle an election only after
	// that append, when it is no longer needed. So such a node neither stands nor agrees.
	votes := func() bool { return n.admission.votes() && n.stores.Outstanding() == 0 }
	return &silenceWatch{elections: n.elections, off: n.cfg.FixedTimeouts(), votes: votes, now: n.cfg.Now,
		detector: silence.New(n.cfg.HeartbeatTimeout)}
}

// run takes samples until ctx ends. While the leader is suspected, it runs challenge in another goroutine, so that the samples stay on
// time.
func (w *silenceWatch) run(ctx context.Context) {
	if w.off {
		return
	}

	var challenges sync.WaitGroup
	defer challenges.Wait()
	var challenged atomic.Bool // a challenge is running

	tick := time.NewTimer(silence.Interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}

		sample, state := w.observe()
		tick.Reset(w.next())

		switch {
		case state != silence.Trusted && challenged.CompareAndSwap(false, true):
			challenges.Go(func() {
				defer challenged.Store(false)
				w.challenge(ctx, sample)
			})

		// The node that was suspected earlier is a trusted leader again.
		case state == silence.Trusted && !challenged.Load() && w.isSilent(sample.Leader):
			w.setSuspect(nil)
		}
	}
}

// observe takes a sample now, and returns it with the detector's verdict. Every verdict comes from a new sample, so that a node that has
// just woken up knows of its own stall before it judges the leader.
func (w *silenceWatch) observe() (silence.Sample, silence.LeaderState) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// The order of the fields matters. Raft counts a vote that it grants as a contact, but forgets the leader before it votes. Since the
	// contact is read before the leader, a vote is never mistaken for a message from the leader.
	s := silence.Sample{Contact: w.raft.LastContact(), Term: w.raft.CurrentTerm(), Leader: w.LeaderID(), Leads: w.IsLeader(), At: w.now()}
	return s, w.detector.Observe(s)
}

// challenge asks the suspected leader for a sign of life, and stands for election if there is none and the other voters agree. It returns
// when the leader is trusted again or was replaced. first is the sample in which the suspicion began.
func (w *silenceWatch) challenge(ctx context.Context, first silence.Sample) {
	// The leader may have changed since the sample.
	leader := w.leaderAddr()
	if leader.ID != first.Leader {
		return
	}
	w.setSuspect(&leader)

	ctx, cancel := context.WithCancel(ctx)
	var probing sync.WaitGroup
	defer probing.Wait()
	defer cancel()
	probing.Go(func() { w.probe(ctx, leader, first) })

	for ctx.Err() == nil {
		// The channel is fetched first, so that a change of the leader right after the sample still ends the wait below.
		changed := w.leaderChanges.next()
		sample, state := w.observe()

		switch {
		// The leader was replaced, or an election is under way. Reads that wait for its response now fail, and go to the next leader.
		case sample.Leader != leader.ID || sample.Term != first.Term:
			w.calls.Drop(leader)
			return

		// The leader has shown a sign of life, or the detector leaves the decision to raft.
		case state == silence.Trusted || !sample.Contact.Equal(first.Contact):
			w.setSuspect(nil)
			return

		case state == silence.Silent && w.votes():
			w.elect(ctx, w.silentSince(sample))
		}

		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(silence.Interval / 2):
		}
	}
}

// probe calls the leader until it responds, and then tells the detector that the leader was alive during the silence that the sample shows.
// The call uses another connection than the heartbeats, and needs neither node's disk.
func (w *silenceWatch) probe(ctx context.Context, leader peer.Addr, since silence.Sample) {
	for {
		// A refused connection ends the suspicion too: the leader's process has ended, and crashWatch deals with that.
		_, err := w.calls.Call(ctx, leader, peer.VerbTerm, nil)
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			break
		}

		if sleep.For(ctx, silence.Interval) != nil {
			return
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.detector.Answered(since.Contact)
}

// silentSince returns the reason to replace the leader that was silent in a sample.
func (w *silenceWatch) silentSince(s silence.Sample) reason {
	return reason{
		leader: s.Leader, limit: pollLimit,
		// A voter that agrees responds with the last index of its log, in 8 bytes: see serve.
		ask: func(ctx context.Context, voter raft.Server) (opinion, bool) {
			body, err := w.calls.Call(ctx, addrOf(voter), peer.VerbSilence, binary.BigEndian.AppendUint64(nil, s.Term))
			if err != nil || len(body) != 8 {
				return opinion{}, false
			}
			return opinion{lastIndex: binary.BigEndian.Uint64(body), agrees: true}, true
		},
		// The leader must still be silent after the poll, without a message in between.
		holds: func() bool {
			after, state := w.observe()
			return state == silence.Silent && after.Contact.Equal(s.Contact)
		},
		announce: func() {
			w.log.Warn("a majority finds the leader silent: starting an election", "leader", s.Leader,
				"silence", w.now().Sub(s.Contact).Round(time.Millisecond))
		},
	}
}

// serve answers VerbSilence, whose body is the caller's term. If the watch is on, and this node can vote, is in that term, and finds the
// leader silent too, it responds with the last index of its log. Otherwise the response is empty.
func (w *silenceWatch) serve(_ context.Context, term []byte) ([]byte, error) {
	if len(term) != 8 {
		return nil, errShortCall
	}

	if w.off || !w.votes() {
		return nil, nil
	}
	if sample, state := w.observe(); state != silence.Silent || sample.Term != binary.BigEndian.Uint64(term) {
		return nil, nil
	}
	return binary.BigEndian.AppendUint64(nil, w.raft.LastIndex()), nil
}

// setSuspect sets the suspected leader, nil for none, and wakes those who wait for news about the leader.
func (w *silenceWatch) setSuspect(leader *peer.Addr) {
	w.suspect.Store(leader)
	w.leaderChanges.notify()
}

// isSilent reports whether the node with this ID is the suspected leader.
func (w *silenceWatch) isSilent(id string) bool {
	suspect := w.suspect.Load()
	return suspect != nil && suspect.ID == id
}

// next returns the time until the next sample is due.
func (w *silenceWatch) next() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.detector.Next()
}

// limit returns how long the leader may be silent at present.
func (w *silenceWatch) limit() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.detector.Limit()
}
