package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// repeatOperations are those of programs that lose a response, and ask again with their own Idempotency-Key, perhaps much later.
var repeatOperations = []operation{
	{name: "repeat a lost issuance", times: 5, share: 25, run: onMount((*actor).repeatIssuance)},
	{name: "repeat a lost grant", times: 5, share: 15, run: (*actor).repeatGrant},
}

// ownKey is an Idempotency-Key that outlasts one call of the Go client.
type ownKey struct {
	text     string
	attempts atomic.Int64
}

// attach returns the request as the next attempt with the key.
func (k *ownKey) attach(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	r.Header.Set("Idempotency-Key", k.text)
	r.Header.Set("Idempotency-Key-Attempt", strconv.FormatInt(k.attempts.Add(1), 10))
	return r
}

// loseResponse makes a call with a new key, ignores its response, and waits. It returns when it sent the call.
func (a *actor) loseResponse(call func() reply) judge.Time {
	a.key = &ownKey{text: fmt.Sprint("key-", a.rng.Uint32())}
	first := call()
	a.tell("the response for %s is lost", a.key.text)
	a.wait(0, pick(a.rng, []time.Duration{2 * time.Second, 20 * time.Second}))
	return first.Sent
}

func (a *actor) repeatIssuance(m *mount) {
	t, role := a.anyToken(m), pick(a.rng, m.roles)
	if t == nil {
		return
	}
	path := a.pathOf(m) + "/creds/" + role
	first := a.loseResponse(func() reply {
		_, r := a.askForCredential(t, m, path)
		return r
	})
	if secret, r := a.askForCredential(t, m, path); r.ok() {
		whole := r.Call
		whole.Sent = first
		a.received(t, m, path, secret, whole, r.Call)
	}
}

// repeatGrant holds a lock as a program without the Go client does: for the time that the response names.
func (a *actor) repeatGrant() {
	m, name := a.mounts[0], "job"
	t, path := a.anyToken(m), locksPath+"/"+name
	if t == nil {
		return
	}

	var secret *api.Secret
	take := func() reply {
		return a.call(caller{t.secret, m.namespace}, "take "+path+" as "+t.name, func(ctx context.Context, c *api.Client) (err error) {
			secret, err = c.Write(ctx, path, map[string]any{"wait": "3s"})
			return err
		})
	}

	a.loseResponse(take)
	r := take()
	if !r.ok() {
		return
	}

	var grant api.LockGrant
	text, _ := json.Marshal(secret.Data) // it came from JSON
	if err := json.Unmarshal(text, &grant); err != nil {
		a.recordError(err)
		return
	}

	until := r.Sent + time.Duration(grant.WaitedMS+grant.TTLMS*9/10)*time.Millisecond
	a.tell("%s holds %s with the fencing token %d until %.3f s", t.name, path, grant.FencingToken, until.Seconds())
	a.granted(r.Call, t, m, path, !a.flaky)
	holding := judge.Holding{Lock: name, Limit: lockLimits[name], Acquire: r.Call, Until: until, FencingToken: grant.FencingToken}
	a.record(func(h *judge.History) { h.Holdings = append(h.Holdings, holding) })
}
