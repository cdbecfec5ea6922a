package httpapi

import (
	"context"
	"net/http"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/policy"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

// call is one request on its way through the pipeline. Its fields are grouped by the step that sets them.
//
// The groups are values, so a call is one allocation. pipeline.serve makes the call of a request. The call of an item lies in its
// batchItem, and batchItem.begin gives it the few fields that it inherits from its batch. After a failover, pipeline.run resets
// perAttempt, restores ctx and releases slots.response. It keeps the rest.
type call struct {
	request  // what the client sent
	resource // what its path leads to

	pipeline *pipeline
	item     *batchItem // the item of a batch that this call serves; nil for a request by itself
	w        http.ResponseWriter
	engines  *engines.Router // used to interpret parameters
	ctx      context.Context

	life    callLife
	rate    callRate
	slots   callSlots
	forward callForward

	// continuation is what the finisher needs to continue the call after a failover; nil if it cannot be continued. Items share that of
	// their batch.
	continuation *continuation
	// firstWrites is what handler.writes points to in the first attempt, which then needs no allocation for it.
	firstWrites replica.Witness

	perAttempt
}

// perAttempt is what a node has found out and done in one attempt at a call. The next attempt begins with the zero value.
type perAttempt struct {
	// attempt labels the commands that the call proposes. The finisher sets it; it is nil unless this node serves a call that can be
	// continued.
	attempt *replica.Attempt

	basis   callBasis
	caller  callCaller
	grant   callGrant
	audit   callAudit
	handler callHandler
}

// callLife has the deadline of a call and what happens at its end. Any step may add to it, through atEnd, limitTime or streams.begin.
type callLife struct {
	// cleanup runs all that atEnd has registered; nil if there is nothing.
	cleanup func()
	// streamBegan is when a stream without an end began, which is where the measured duration of its request stops; zero for all other
	// responses.
	streamBegan time.Time
	// hasDeadline means that the call's context has its deadline.
	hasDeadline bool
}

// callRate is how rate limits count a call. The rateLimiter and countItems set and read it, and the forwarder tells the leader which
// items they have refused.
type callRate struct {
	// limitedIn is the ID of the namespace whose rate limits count the call.
	limitedIn string
	// limitedItems are the items of a batch that rate limits have refused. It is valid if itemsCounted is set.
	limitedItems itemSet
	// itemsCounted means that the call is a batch that countItems has seen.
	itemsCounted bool
	// countsLater means that the call is counted once its body is known, which has the role of a login or the subject of a call.
	countsLater bool
}

// callSlots is what a call holds of the node's limited resources. Each limiter sets its own field when it admits the call. The
// forwarder reads what the call waits for, to choose a connection and to decide whether a hand-over must wait.
type callSlots struct {
	// owner is whom the limits charge for the call; findOwner sets it. issues means that the call, or an item of it, creates a lease.
	owner  fair.Owner
	issues bool
	// token is the call's token and tokenNS the namespace of that, if the call has shown a valid one: see hasValidToken.
	token   *lease.Token
	tokenNS route.Namespace
	// destination is the namespace into which the call is going to follow its lease or token; nil if it stays, or has arrived.
	destination *route.Namespace

	// running is the call's share of runningCalls; nil if it has none. uncounted is what it takes there without a share, in bytes.
	running   *fair.Share
	uncounted int64
	// response is the call's share of responseBudget; nil if it has none.
	response *fair.Share
	// body is the memory that the call holds in bodyBudget while it arrives or waits; nil if it needs none.
	body *fair.Share
	// turn is the call's turn in bodyBudget, which turnTimer ends if it takes too long; nil if the call has none.
	turn      *fair.Share
	turnTimer *time.Timer
	// queuedUntil is when a batch that has not begun is refused.
	queuedUntil time.Time
	// cpuTurns is where the call can take a turn to decode a large value; nil unless the handler of a read is running. cpuTurn is that turn.
	cpuTurns *cpuTurns
	cpuTurn  *fair.Share
	// endLoginTurn ends the call's turn in loginQueue, and may be called again; nil if it has none.
	endLoginTurn func()

	// waitsForTarget means that the call may wait for a target.
	waitsForTarget bool
	// waitsForLock means that the call has asked to wait for a lock or for its change.
	waitsForLock bool
	// waitCounted means that targetCalls or waitingCalls counts the call. They count none that is anonymous.
	waitCounted bool
}

// callForward records what has happened to a call on its way to the leader. The forwarder sets it, with its finisher and its handOverGate.
// Apart from them, only the metrics read it.
type callForward struct {
	// arrivalSeq is the number of the next command at the time when a client's call with an Idempotency-Key first needed the leader; else
	// 0. It becomes replica.Progress.ArrivalSeq if the call was held or its leader has changed.
	arrivalSeq uint64
	// held means that the call has waited for a leader.
	held bool
	// delaysHandOver means that the call is counted by handOverGate.
	delaysHandOver bool
	// relayed means that another node has served the request, and this node has passed its response on.
	relayed bool
}

// callBasis describes the state that the response is based on. The consistency step sets it, on the leader through the forwarder.
// The authenticator and the handlers read the time, and the confirmation of a result reads the term.
type callBasis struct {
	// now is the log time for which the response is valid.
	now lease.Time
	// term is that of the leadership that serves the call. It is 0 on followers, and can be 0 on the leader, as for a stale read.
	term uint64
	// confirmed means that a majority has confirmed this leader's state since the call began.
	confirmed bool
	// leaderless means that this node responds from its own state, because there is no leader.
	leaderless bool
}

// callCaller is who makes a call. The authenticator sets it, though earlier steps may have hashed the token.
// The authorizer, the auditor and the handlers read it.
type callCaller struct {
	// token is the caller's token; nil if the route needs none, or if the request has no valid one.
	token *lease.Token
	// tokenNS is the namespace that token belongs to.
	tokenNS route.Namespace
	// pathToTokenNS is the path of tokenNS relative to the namespace that the request names, if the request is served in tokenNS instead
	// (see servedIn); else "".
	pathToTokenNS string
	// hashed is the last result of hashToken.
	hashed hashedToken
	// useTaken means that the call has consumed its use of a limited-use token.
	useTaken bool
}

// callGrant is what the caller's policies allow. The authorizer sets it. Handlers read it, to show and do only what is allowed.
type callGrant struct {
	// acl has the compiled policies of the token; nil before the authorizer has run, or if they grant nothing because there are none or one
	// cannot be read.
	acl *policy.ACL
	// createOnly means that the policies allow this write to a mount only if it creates something.
	createOnly bool
	// reacher answers the questions of reaches for acl; nil until it is needed.
	reacher *policy.Reacher
}

// reaches reports whether the policies allow anything at or below a path of the token's namespace. All such questions of a call share
// one limit on their work.
func (g *callGrant) reaches(path string) bool {
	if g.reacher == nil {
		g.reacher = g.acl.Reacher()
	}
	return g.reacher.Reaches(path)
}

// callAudit says which audit records a call has so far. The auditor sets and reads it, except that the rate limiter and the code for
// batches set unrecorded.
type callAudit struct {
	// entry is the record of the request; nil until it is created.
	entry *audit.Request
	// requestRecorded means that the request was recorded before it was carried out.
	requestRecorded bool
	// responseRecorded means that no further record of the response is to be written: it has one, no device accepted it, or the call was
	// refused or interrupted and needs none.
	responseRecorded bool
	// unrecorded means that the call is refused, and gets no records.
	unrecorded bool
}

// callHandler is what the handler has read and done. The handler and the code around it set it (handleConfirmed, wrap). The pipeline
// reads it to decide whether a result must be confirmed, and whether the call may be repeated.
type callHandler struct {
	// fieldReader reads the parameters, and keeps the first error among them; nil until the handler asks for it.
	fieldReader *field.Reader
	// writes notices the commands that the handler proposes; nil before the handler runs.
	writes *replica.Witness
	// nothingProposed means that the handler has put nothing into the log, so that its result rests on this leader's state alone.
	nothingProposed bool
	// undelivered means that the handler has succeeded, and its response could not be wrapped.
	undelivered bool

	// coverage is what the handler has searched for, and whether it has found anything.
	coverage callCoverage
}

// reader returns the reader for the call's parameters. All callers share one, and with it the first error.
func (c *call) reader() *field.Reader {
	if c.handler.fieldReader == nil {
		c.handler.fieldReader = c.route.Input.Read(c.params)
	}
	return c.handler.fieldReader
}

// policyPrefix returns the prefix of the request's paths in the token's policies, which are relative to the token's
// namespace. The request's namespace is always the same or below: see enterNamespace.
func (c *call) policyPrefix() string { return c.ns.Path[len(c.caller.tokenNS.Path):] }

// atEnd registers a function that runs when the request is over, whatever happens to the response. The last one runs first.
func (c *call) atEnd(do func()) {
	before := c.life.cleanup
	c.life.cleanup = func() {
		do()
		if before != nil {
			before()
		}
	}
}

// end releases all that the call holds.
func (c *call) end() {
	// Only the entry node follows a call in the log, and it follows a batch as a whole.
	if c.continuation != nil && !c.fromPeer && c.item == nil {
		c.continuation.followed.Stop()
	}

	if c.life.cleanup != nil {
		c.life.cleanup()
	}
}

// limitTime sets the deadline of a request that may wait for other systems, unless it has one or is a stream without an end. Reads from
// this node's own state do not need one, because waiting for the state has its own limits.
func (c *call) limitTime(now func() time.Time) {
	if c.life.hasDeadline || c.endless() {
		return
	}
	c.life.hasDeadline = true

	limit := requestTimeout
	if c.route != nil && c.route.Slow {
		limit = slowTimeout

		// A slow request also outlasts the deadlines of its connection. The errors are ignored because not every ResponseWriter
		// has deadlines: those of multiplex and of tests have none.
		deadline := now().Add(slowWrite)
		_ = http.NewResponseController(c.w).SetWriteDeadline(deadline)

		// The upload of a snapshot gets all of that time, for reading its body too.
		if c.route.Stream {
			limit = slowWrite
			_ = http.NewResponseController(c.w).SetReadDeadline(deadline)
		}
	}

	ctx, cancel := context.WithTimeout(c.ctx, limit)
	c.ctx = ctx
	c.atEnd(cancel)
}
