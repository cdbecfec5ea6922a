package cluster

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// turnsPerTimeout divides the heartbeat time-out into turns, each of which is enough for one election.
const turnsPerTimeout = 4

// elections starts an election before raft would (decision 0023). Four detectors give it reasons: crashWatch, silenceWatch,
// firstElection and diskYield. A wrong reason costs an election, never safety.
type elections struct {
	*peers
	// timeoutNow sends raft's message that makes a node start an election at once.
	timeoutNow func(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error
	heartbeat  time.Duration // the heartbeat time-out
	log        *slog.Logger
}

// reason is why a detector wants an election now.
type reason struct {
	leader    string        // the leader to replace, which may be this node; "" if there is none
	ask       question      // the question for the other voters; nil if the reason needs no majority
	limit     time.Duration // how long they have to respond
	unanimous bool          // a majority is not enough
	turn      int           // how many candidates have had their turn before this one
	holds     func() bool   // the last check whether the reason still holds, after the candidate was chosen
	announce  func()        // logs that this node stands for election; may be nil
}

// question asks one voter for its opinion. If ok is false, the voter does not count towards the majority and cannot be the candidate.
type question func(context.Context, raft.Server) (_ opinion, ok bool)

// opinion is a voter's response to a question.
type opinion struct {
	voter     raft.Server // set by poll
	lastIndex uint64      // the last index of its log
	agrees    bool        // it is in favour of the election
	hasLeader bool        // it is or knows a working leader
}

// electionOutcome says how far elect got.
type electionOutcome int

const (
	leaderFound     electionOutcome = iota // one of the voters is or knows a working leader
	tooFewAgree                            // not enough voters are in favour
	notNow                                 // it is another voter's turn, this node is no voter, or the last check has failed
	startFailed                            // raft could not be made to start the election
	electionStarted                        // raft was told to start the election, which the candidate may still lose
)

// elect asks the voters, chooses the candidate, and starts its election. It returns the candidate, or the voter that has a leader.
func (e *elections) elect(ctx context.Context, r reason) (raft.Server, electionOutcome) {
	// A node yields if it is itself the leader to replace (diskyield.go). Any other node must be a voter to stand for election.
	yields := r.leader == e.self
	if !yields && !e.isVoter() {
		return raft.Server{}, notNow
	}

	opinions, voters := e.gather(ctx, r)
	if i := slices.IndexFunc(opinions, func(o opinion) bool { return o.hasLeader }); i >= 0 {
		return opinions[i].voter, leaderFound
	}

	candidate, ok := r.choose(opinions, voters)
	if !ok {
		return candidate, tooFewAgree
	}

	// A node stands only in its own turn. A leader that yields starts the election of another voter instead.
	if (!yields && string(candidate.ID) != e.self) || !r.holds() {
		return candidate, notNow
	}

	if r.announce != nil {
		r.announce()
	}
	if err := e.start(candidate, r.leader); err != nil {
		// A leader that yields logs nothing here, since the log's output may be on the disk that hangs.
		if !yields {
			e.log.Warn("could not start an election", "err", err)
		}
		return candidate, startFailed
	}
	return candidate, electionStarted
}

// gather returns the opinions of the voters, with this node's but without that of the leader to replace, and the number of all voters.
func (e *elections) gather(ctx context.Context, r reason) (opinions []opinion, voters int) {
	others := e.otherVoters()
	voters = len(others) + 1
	others = slices.DeleteFunc(others, func(s raft.Server) bool { return string(s.ID) == r.leader })

	own := opinion{voter: raft.Server{ID: raft.ServerID(e.self), Address: raft.ServerAddress(e.peerAddr)}, agrees: true}

	// If nobody is asked, all logs count as equal, so that each voter finds the same order.
	if r.ask == nil {
		for _, s := range others {
			opinions = append(opinions, opinion{voter: s})
		}
	} else {
		ctx, cancel := cancelAfter(ctx, r.limit)
		defer cancel()
		opinions = poll(ctx, others, r.ask)
		own.lastIndex = e.raft.LastIndex()
	}

	if r.leader != e.self {
		opinions = append(opinions, own)
	}
	return opinions, voters
}

// poll asks voters at the same time, and returns their opinions in the order of arrival. As soon as one has a leader, it cancels the
// remaining questions.
func poll(ctx context.Context, voters []raft.Server, ask question) (opinions []opinion) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	responses := make(chan opinion)
	for _, s := range voters {
		go func() {
			o, ok := ask(ctx, s)
			if ok {
				o.voter = s
			}
			responses <- o
		}()
	}

	// Every goroutine is waited for, also after the cancellation. An opinion without a voter stands for no usable response.
	for range voters {
		if o := <-responses; o.voter.ID != "" {
			opinions = append(opinions, o)
			if o.hasLeader {
				cancel()
			}
		}
	}
	return opinions
}

// couldElect reports whether a majority of the voters responds, may vote, and has no leader. A voter that has one refuses its vote.
func (e *elections) couldElect(ctx context.Context, status *memberStatus) bool {
	const majorityLimit = 250 * time.Millisecond
	ctx, cancel := cancelAfter(ctx, majorityLimit)
	defer cancel()

	// missing is the number of other voters that a majority still needs. If this node is a voter, it counts towards the majority itself.
	others := e.otherVoters()
	var missing atomic.Int32
	missing.Store(int32(len(others)/2 + 1))
	if e.isVoter() {
		missing.Store(int32((len(others) + 1) / 2))
	}

	// poll only runs the questions here: they count down missing, and the one that completes the majority cancels the rest.
	poll(ctx, others, func(ctx context.Context, s raft.Server) (opinion, bool) {
		r, err := status.ask(ctx, s, nil)
		if err == nil && r.Health.Votes && !r.hasLeader(e.heartbeat) && missing.Add(-1) == 0 {
			cancel()
		}
		return opinion{}, false
	})
	return missing.Load() <= 0
}

// choose returns the voter whose turn it is, if enough agree. Two candidates would take each other's votes, so all nodes, also those of
// other releases, must find the same order: first the longest log, which is the most likely to get the votes, then the lowest ID.
//
// The order only proposes a candidate. Each voter still compares the logs by raft's rule, the term of the last entry first, and refuses a
// log that is longer but older.
func (r reason) choose(opinions []opinion, voters int) (candidate raft.Server, ok bool) {
	agreed := 0
	for _, o := range opinions {
		if o.agrees {
			agreed++
		}
	}

	// A reason with a question needs a majority of all voters, and a unanimous one needs every voter.
	if (r.ask != nil && agreed <= voters/2) || (r.unanimous && agreed < voters) {
		return raft.Server{}, false
	}

	slices.SortFunc(opinions, func(a, b opinion) int {
		return cmp.Or(cmp.Compare(b.lastIndex, a.lastIndex), cmp.Compare(a.voter.ID, b.voter.ID))
	})
	return opinions[r.turn%len(opinions)].voter, true
}

// start makes raft on the candidate start an election.
//
// To replace a leader, it sends the message of a transfer of leadership: there is no pre-vote, and the others vote although they
// believe in that leader. Otherwise the candidate is this node, and raft only ends its wait for a leader, as it does whenever its
// heartbeat time-out is lowered. Then it begins with a pre-vote, which nobody grants who has a leader.
func (e *elections) start(candidate raft.Server, leader string) error {
	if leader != "" {
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(e.self), Addr: []byte(e.peerAddr)}
		return e.timeoutNow(candidate.ID, candidate.Address, &raft.TimeoutNowRequest{RPCHeader: header}, new(raft.TimeoutNowResponse))
	}

	// Raise the time-outs by a nanosecond, so that setting them back counts as lowering them.
	usual := e.raft.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	if err := e.raft.ReloadConfig(longer); err != nil {
		return err
	}
	return e.raft.ReloadConfig(usual)
}
