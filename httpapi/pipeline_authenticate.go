package httpapi

import (
	"crypto/subtle"
	"log/slog"
	"strings"

	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// bearerPrefix precedes the token in the Authorization header.
const bearerPrefix = "Bearer "

// bearer returns the token that the request contains, "" if there is none. X-Vault-Token takes precedence over Authorization.
func (q *request) bearer() string {
	if t := q.r.Header.Get(headerToken); t != "" {
		return t
	}

	// There may be several of these headers, since one may contain the client's credentials for a proxy.
	for _, credentials := range q.r.Header["Authorization"] {
		if t, ok := strings.CutPrefix(credentials, bearerPrefix); ok {
			return strings.TrimSpace(t)
		}
	}
	return ""
}

// hashedToken is the hash of a request's token, with the keyring that has made it.
type hashedToken struct {
	hash string
	ring *seal.Keyring // nil until the hash is needed
}

// hashToken returns the hash of the request's token under the present keyring.
//
// The first steps need the hash before a follower has caught up, and a restore brings another keyring. So the hash is reused only while the
// keyring is the same.
func (c *call) hashToken(b *barrier.Barrier) (string, error) {
	ring, err := b.Keyring()
	if err != nil {
		return "", err
	}

	if c.caller.hashed.ring != ring {
		c.caller.hashed = hashedToken{hash: ring.HashToken(c.bearer()), ring: ring}
	}
	return c.caller.hashed.hash, nil
}

// authenticator identifies the token of a request.
type authenticator struct {
	state    *fsm.State
	barrier  *barrier.Barrier
	tokens   *tokens.Store
	log      *slog.Logger
	forward  *forwarder
	failures *failureLimiter
}

// tokenLookup is what one consistent view of the state has about the token of a request.
type tokenLookup struct {
	token     *lease.Token // the token; unknownToken if there is none
	alive     bool         // it exists, has not ended, and has a use left if its uses are limited
	namespace namespace    // the namespace of the token
}

// authenticate looks up the token in the state that the consistency step has accepted for the call.
// Missing, invalid, expired and revoked tokens go through the same steps and get the same response (T2, T29).
func (a *authenticator) authenticate(c *call) error {
	// An earlier attempt may have done something on another route, whose result this one cannot deliver.
	if c.routeChanged() {
		return errOutcomeUnknown
	}
	if c.needsNoToken() {
		return nil
	}

	// The batch has paid one use of a limited-use token, which goes to its first item.
	if c.item != nil {
		c.item.takeUse()
	}

	// A call that has taken a use keeps its token. That use may have been the last, and then a new lookup would fail.
	var err error
	switch {
	case c.earlierUse() != nil, c.committed():
		err = a.reauthenticate(c)
	case !c.caller.useTaken:
		err = a.identify(c)
	}
	if err != nil {
		return err
	}

	if err := c.enterNamespace(); err != nil {
		return err
	}

	// This node may not have known the token or the namespace when the call arrived.
	c.chargeTo(c.caller.tokenNS)
	return a.chargeToken(c)
}

// chargeToken takes a use of the call's token, if its uses are limited and the call has to pay one.
func (a *authenticator) chargeToken(c *call) error {
	switch {
	case c.committed():
		// An earlier attempt has done the work, and this one only responds.
		return nil
	case c.caller.token.Wrapping():
		// The only use of a wrapping token is for unwrapping; other requests must not consume it.
		if c.route == nil || !c.route.unwraps {
			return denied("a wrapping token can only be used to unwrap its response, with sys/wrapping/unwrap")
		}
		return nil
	case c.caller.token.NumUses == 0, c.caller.useTaken:
		// The token's uses are not limited, or the call has paid already.
		return nil
	case c.basis.leaderless:
		// Taking a use is a write.
		return errNoLeader
	}
	return a.consumeUse(c)
}

// identify sets the token of a call if it is valid and may be used from the client's address. Otherwise it counts a failure and returns the
// refusal.
func (a *authenticator) identify(c *call) error {
	secret := c.bearer()
	hash, err := c.hashToken(a.barrier)
	if err != nil {
		return err
	}

	found := a.lookUp(c, hash)
	valid := secret != "" && found.alive && tokenparams.Permits(found.token.BoundCIDRs, c.clientAddr())
	if !valid {
		// A call may be decided twice, and must count as one failure.
		if c.caller.badToken == nil {
			c.caller.badToken = a.failures.count(c, c.tokenRefusal(secret))
		}
		return c.caller.badToken
	}

	c.caller.token = found.token
	c.caller.tokenNS = found.namespace
	return nil
}

// lookUp looks up a call's token by its hash, at the time of the call's basis.
func (a *authenticator) lookUp(c *call, hash string) (found tokenLookup) {
	// An item reuses the lookup of the item before it while the state is the same. A token with limited uses changes with each item,
	// so it is always looked up.
	if c.item != nil {
		b := c.item.batch
		if b.token.alive && b.token.token.NumUses == 0 && b.tokenAt == a.state.Applied() {
			return b.token
		}
	}

	a.state.Read(func(v *fsm.View) {
		found.find(v, hash, c.basis.now)
		if c.item != nil {
			c.item.batch.token = found
			c.item.batch.tokenAt = v.Index()
		}
	})
	return found
}

// tokenRefusal returns the error for a bearer secret without a valid token.
func (c *call) tokenRefusal(secret string) error {
	// The cluster may know a token that this node does not.
	if c.basis.leaderless {
		return errNoLeader
	}

	// Vault has a special error for a wrapping token that is sent as the caller's own. It shows the caller that someone else has
	// already unwrapped the response.
	unwrapsOwnToken := secret != "" && c.route != nil && c.route.unwraps && c.params["token"] == nil
	if unwrapsOwnToken {
		return tokens.ErrBadWrapping
	}
	return lease.ErrDenied
}

// enterNamespace checks that the request is for the token's namespace or one below it. For any other namespace the response does not reveal
// whether it exists. A request that follows its token (see servedIn) is moved into the token's namespace instead.
func (c *call) enterNamespace() error {
	if c.servedIn(c.caller.tokenNS) {
		c.caller.pathToTokenNS = c.caller.tokenNS.path[len(c.ns.path):]
		c.ns = c.caller.tokenNS
		return nil
	}

	// A namespace that does not exist is judged by the path that was asked for, so that it is refused like one that does.
	asked := c.ns.path
	if !c.nsKnown {
		asked = c.askedNS + "/"
	}
	switch {
	case !strings.HasPrefix(asked, c.caller.tokenNS.path):
		return denied("the token belongs to another namespace")
	case !c.nsKnown:
		return errNoNamespace
	}

	// If the request's header names a namespace, so does that of the response.
	if c.askedNS != "" && c.item == nil {
		c.w.Header()[headerNamespace] = []string{c.ns.path}
	}
	return nil
}

// followsToken reports whether the request concerns the token itself or a single lease. Then it may name a namespace above the
// token's: clients that were given a token or a lease often do not know about namespaces.
func (s *resource) followsToken() bool {
	return s.nsKnown && s.route != nil && (s.route.aboutSelf || s.route.oneLease != "")
}

// servedIn reports whether the request is served in the namespace of its token, instead of the one that it names.
func (s *resource) servedIn(tokenNS namespace) bool {
	tokenIsBelow := len(tokenNS.path) > len(s.ns.path) && strings.HasPrefix(tokenNS.path, s.ns.path)
	return tokenIsBelow && s.followsToken()
}

// find looks up a token by its hash. It takes the same steps whether or not the token exists.
func (l *tokenLookup) find(v *fsm.View, hash string, now lease.Time) {
	t := v.Token(hash)
	if t == nil {
		t = unknownToken
	}
	l.token = t

	// The hashes differ if the token does not exist, which is how unknownToken is refused.
	sameHash := subtle.ConstantTimeCompare([]byte(t.Hash), []byte(hash)) == 1
	l.alive = v.TokenAlive(t, now) && sameHash && t.NumUses != lease.SpentUses

	// A token whose namespace is gone is not valid.
	if ns := v.Namespace(t.Namespace); ns != nil {
		l.namespace = namespace{ns.ID, ns.Path}
	} else {
		l.alive = false
	}
}

// unknownToken stands in for a token that does not exist, so that its lookup takes about the same time.
var unknownToken = &lease.Token{Hash: strings.Repeat("0", 64), LeaseID: "auth/token/create/none"}

// consumeUse consumes one use of a limited-use token, which only the leader can do.
func (a *authenticator) consumeUse(c *call) error {
	// A request about this node cannot be forwarded, so a follower has no way to take the use.
	local := c.isAboutThisNode()
	if local && c.basis.term == 0 {
		return denied("on this path, a token with limited uses is only accepted by the leader")
	}

	// The use turns a read into a write. So a follower forwards the call, and on the leader it has yet to pass the handOverGate.
	reachedLeader := c.item != nil || c.attempt != nil
	if !local && !reachedLeader {
		if err := a.forward.toLeader(c); err != nil {
			return err
		}
	}

	t, err := a.tokens.Use(c.ctx, c.caller.token)
	if err != nil {
		return err
	}
	c.caller.token = t
	c.caller.useTaken = true
	return nil
}

// revokeIfUsedUp revokes a token if this request was its last use, whatever the response.
func (a *authenticator) revokeIfUsedUp(c *call) {
	token := c.caller.token
	if token == nil || token.NumUses != lease.SpentUses {
		return
	}

	if err := a.tokens.RevokeSpent(c.ctx, token.Hash); err != nil {
		// The token cannot be used again, and it is removed when its lease expires.
		a.log.Warn("a used-up token was not revoked", "request_id", c.id, "accessor", token.Accessor,
			"namespace", a.state.NamespacePath(token.Namespace), "err", err)
	}
}

// denied returns a permission error with its reason. It is for callers with a valid token, who may know what they lack.
func denied(detail string) error {
	return &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message, Details: []string{detail}}
}
