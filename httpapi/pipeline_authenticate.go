package httpapi

import (
	"cmp"
	"crypto/subtle"
	"log/slog"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/route"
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
	state   *fsm.State
	barrier *barrier.Barrier
	tokens  *tokens.Store
	log     *slog.Logger
	forward *forwarder
}

// tokenLookup is what one consistent view of the state has about the token of a request.
type tokenLookup struct {
	token     *lease.Token    // the token; unknownToken if there is none
	alive     bool            // it exists, has not ended, and has a use left if its uses are limited
	namespace route.Namespace // the namespace of the token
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
	c.slots.token = c.caller.token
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
		if c.route == nil || !c.route.Unwraps {
			return route.Denied("a wrapping token can only be used to unwrap its response, with sys/wrapping/unwrap")
		}
		return nil
	case c.caller.token.NumUses == 0, c.caller.useTaken:
		// The token's uses are not limited, or the call has paid already.
		return nil
	case c.basis.leaderless:
		// Taking a use is a write.
		return route.ErrNoLeader
	}
	return a.consumeUse(c)
}

// identify sets the token of a call if it is valid and may be used from the client's address. Otherwise it returns the refusal.
func (a *authenticator) identify(c *call) error {
	secret := c.bearer()
	hash, err := c.hashToken(a.barrier)
	if err != nil {
		return err
	}

	found := a.lookUp(c, hash)
	valid := secret != "" && found.alive && tokenparams.Permits(found.token.BoundCIDRs, c.origin())
	if !valid {
		return c.tokenRefusal(secret)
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
		return route.ErrNoLeader
	}

	// Vault has a special error for a wrapping token that is sent as the caller's own. It shows the caller that someone else has
	// already unwrapped the response.
	unwrapsOwnToken := secret != "" && c.route != nil && c.route.Unwraps && c.params["token"] == nil
	if unwrapsOwnToken {
		return tokens.ErrBadWrapping
	}
	return lease.ErrDenied
}

// enterNamespace checks that the request is for the token's namespace or one below it. For any other namespace the response does not reveal
// whether it exists. A request that follows its token (see servedIn) is moved into the token's namespace instead.
func (c *call) enterNamespace() error {
	if c.servedIn(c.caller.tokenNS) {
		c.caller.pathToTokenNS = c.caller.tokenNS.Path[len(c.ns.Path):]
		c.ns = c.caller.tokenNS
		return nil
	}

	// A namespace that does not exist is judged by the path that was asked for, so that it is refused like one that does.
	asked := c.ns.Path
	if !c.nsKnown {
		asked = c.askedNS + "/"
	}
	switch {
	case !strings.HasPrefix(asked, c.caller.tokenNS.Path):
		return route.Denied("the token belongs to another namespace")
	case !c.nsKnown:
		return route.ErrNoNamespace
	}

	// If the request's header names a namespace, so does that of the response.
	if c.askedNS != "" && c.item == nil {
		c.w.Header()[headerNamespace] = []string{c.ns.Path}
	}
	return nil
}

// followsToken reports whether the request concerns the token itself or a single lease. Then it may name a namespace above the
// token's: clients that were given a token or a lease often do not know about namespaces.
func (s *resource) followsToken() bool {
	return s.nsKnown && s.route != nil && (s.route.AboutSelf || s.route.OneLease != "")
}

// servedIn reports whether the request is served in the namespace of its token, instead of the one that it names.
func (s *resource) servedIn(tokenNS route.Namespace) bool {
	tokenIsBelow := len(tokenNS.Path) > len(s.ns.Path) && strings.HasPrefix(tokenNS.Path, s.ns.Path)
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
		l.namespace = route.Namespace{ID: ns.ID, Path: ns.Path}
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
		return route.Denied("on this path, a token with limited uses is only accepted by the leader")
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

// needsNoToken reports whether a request is served without a token: its route is open, or the token is optional and none was sent.
func (c *call) needsNoToken() bool {
	if c.route == nil || c.needsTokenToWrap() {
		return false
	}
	return c.route.Access == route.Open || (c.route.Access == route.OptionalToken && c.bearer() == "")
}

// needsTokenToWrap reports whether a call needs a token because its response is to be wrapped, and so stored. Routes that hand out a token
// are exempt, since their callers prove in another way who they are. Help is never wrapped.
func (c *call) needsTokenToWrap() bool {
	handsOutToken := c.route.Class == backend.Login || c.route.GivesRootToken
	return c.wrapTTL != 0 && !handsOutToken && !c.help
}

// reauthenticate sets the token of a call that an earlier attempt has authenticated. Unless the call is committed, that token must not have
// ended, except through its last use.
func (a *authenticator) reauthenticate(c *call) error {
	hash, err := c.hashToken(a.barrier)
	if err != nil {
		return err
	}

	used := c.earlierUse()
	allowed := c.committed()
	var tokenNS *fsm.Namespace
	a.state.Read(func(v *fsm.View) {
		// The token may be gone by now. The first choice is the token as it was after its use was taken.
		stored := v.Token(hash)
		c.caller.token = cmp.Or(used, stored, c.goneToken(hash))
		tokenNS = v.Namespace(c.caller.token.Namespace)

		if !allowed && tokenNS != nil {
			allowed = v.TokenAlive(stored, c.basis.now) || c.isOnlySpent(v, stored)
		}
	})

	switch {
	case !allowed:
		c.caller.token = nil
		return lease.ErrDenied
	case tokenNS == nil:
		// The call is committed, but its namespace has been deleted since.
		return errOutcomeUnknown
	}

	c.caller.tokenNS = route.Namespace{ID: tokenNS.ID, Path: tokenNS.Path}
	c.caller.useTaken = used != nil
	return nil
}

// goneToken returns a stand-in for a call's token that the state no longer has. If the result of an earlier attempt contains the token, it
// is that one. Otherwise it has no policies, and belongs to the namespace in which the call was served.
func (c *call) goneToken(hash string) *lease.Token {
	gone := &lease.Token{Hash: hash, Namespace: c.ns.ID}
	earlier := c.earlier()
	if earlier.Done == nil {
		return gone
	}

	// The call may have been served in its token's namespace, and not in the one that it names. Its result tells which that was.
	switch {
	case earlier.Done.Token != nil && earlier.Done.Token.Hash == hash:
		return earlier.Done.Token
	case earlier.RevokedIn != nil:
		gone.Namespace = *earlier.RevokedIn
	case earlier.Done.Lease != nil:
		gone.Namespace = earlier.Done.Lease.Namespace
	}
	return gone
}

// isOnlySpent reports whether the call's token has ended because its last use was taken, and would be valid otherwise. stored is what
// the state has of it, or nil.
func (c *call) isOnlySpent(v *fsm.View, stored *lease.Token) bool {
	// The token would have ended with its parent in any case.
	if parent := c.caller.token.Parent; parent != "" && !v.TokenAlive(v.Token(parent), c.basis.now) {
		return false
	}

	if c.progress().Spent {
		return true
	}

	// Otherwise only the token's lease can tell why it has ended.
	if stored == nil {
		return false
	}
	le := v.Lease(stored.LeaseID)
	return le != nil && le.Ending != nil && le.Ending.Cause == lease.CauseTokenSpent
}
