package lessor

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

// idempotency converts a client's key to the form for the log. It is bound to the caller, the path and the parameters.
// Object keys are sorted before hashing, so their order has no effect. A repeat may wait for another time.
func (l *Lessor) idempotency(r engines.Request, plan *backend.Plan) (*command.Idempotency, error) {
	if plan.Exclusive != nil {
		rest := make(map[string]any, len(r.Params))
		maps.Copy(rest, r.Params)
		delete(rest, backend.WaitParam)
		r.Params = rest
	}
	params, err := json.Marshal(r.Params)
	if err != nil {
		return nil, &lease.Error{Code: lease.Invalid, Message: "the parameters cannot be encoded", Err: err}
	}
	k := &command.Idempotency{
		Key:  digest(r.Mount.Namespace, r.Token.Hash, r.Mount.Path, r.IdempotencyKey),
		Body: digest(r.Path, string(params)),
	}
	if l.replica.FeatureLevel() < feature.ShortLivedKeys {
		return k, nil // members with an earlier feature level would keep it for a day in any case
	}
	k.Attempt = r.KeyAttempt
	if r.KeyTTL > 0 {
		k.Ttl = int64(max(r.KeyTTL, l.intentDeadline)) // an intent never outlives its key
	}
	return k, nil
}

// digest hashes parts so that different lists of parts have different hashes.
func digest(parts ...string) []byte {
	h := sha256.New()
	for _, p := range parts {
		h.Write(binary.AppendUvarint(nil, uint64(len(p))))
		h.Write([]byte(p))
	}
	return h.Sum(nil)
}

// observe reads what decide needs of the state. id is "" for a request that knows of no lease, and key may be nil.
func (l *Lessor) observe(earlier replica.Progress, id string, key *command.Idempotency) observation {
	o := observation{earlier: earlier, createTimeout: l.createTimeout, keyed: key != nil, numbered: key.GetAttempt() != 0}
	if id == "" {
		return o
	}
	o.now = l.replica.Now()
	l.replica.Read(func(v *fsm.View) {
		o.level, o.superseded = v.FeatureLevel(), v.KeySuperseded(key)
		if o.lease = v.Lease(id); o.lease != nil {
			o.status, o.whyEnded = v.EffectiveStatus(o.lease, o.now), v.WhyEnded(id)
			o.restored = v.RestoreHold() != nil && o.lease.IssueTime <= v.RestoreHold().Since
			o.creating = v.MayBeCreating(o.lease)
		}
	})
	return o
}

// repeat serves a request whose key or earlier attempt has already created a lease. If decide allows it, an intent is completed, and
// an active lease gets a new secret, since the first one was not stored.
func (i *issue) repeat(ctx context.Context, first *lease.Lease) (*Issued, error) {
	unlock, err := i.l.locks.Lock(ctx, i.r.Mount.ID, first.ID)
	if err != nil {
		return nil, err
	}
	defer unlock()
	i.id = first.ID
	engine := i.l.backends.OfType(i.req.Mount.Type)
	seen := i.l.observe(i.r.Earlier, i.id, i.grant.Idempotency)
	seen.locked, seen.targetFenced = true, engine.Fenced
	seen.hasItem = seen.lease != nil && i.l.barrier.HasItem(engine, seen.lease)
	next, err := decide(seen)
	if err != nil {
		return nil, err
	}
	le, err := i.becomeCreator(ctx, seen.lease, next)
	if err != nil {
		return nil, err
	}
	if le.Status == lease.Pending {
		return i.create(ctx, le, nil)
	}
	return i.replaceSecret(ctx, le, seen)
}

// becomeCreator commits the entry that makes the remaining work of earlier creators ineffective, and returns the lease after it.
func (i *issue) becomeCreator(ctx context.Context, le *lease.Lease, how action) (*lease.Lease, error) {
	if !i.l.supportsIssueFencing() {
		return le, nil
	}
	cmd := &command.Resume{Id: i.id, Timeout: int64(i.l.createTimeout), Fenced: how == resumeFenced}
	if how == resumeRenamed {
		if err := i.rename(cmd, le); err != nil {
			return nil, err
		}
	}
	res, err := i.l.replica.Propose(ctx, cmd)
	return res.Lease, err
}

// replaceSecret creates the credential of an active lease again.
func (i *issue) replaceSecret(ctx context.Context, le *lease.Lease, seen observation) (*Issued, error) {
	i.fence = le.Fence
	sameName := le.ExternalName() == seen.lease.ExternalName()
	made, err := i.callCreate(ctx, le, le.Remaining(seen.now), sameName)
	ended := i.confirmActive(ctx, le, made, sameName && !i.mayStillArrive(err)) // in any case: a failed call may have created something
	if err != nil {
		return nil, lease.UpstreamError(err)
	}
	if ended != nil {
		return nil, ended
	}
	done := i.l.replica.Now()
	issued := i.issued(le, made.Data, done, made.Warnings)
	if made.TTL > 0 { // the target may grant the new secret less time than the lease has
		issued.Duration = min(issued.Duration, max(made.TTL-done.Sub(seen.now), 0).Round(time.Second))
	}
	return issued, nil
}

// mayStillArrive reports whether the target may yet carry out a call that has failed, and so overwrite the secret of the next repeat.
func (i *issue) mayStillArrive(err error) bool {
	if err == nil || backend.IsNothingCreated(err) || i.l.replica.FeatureLevel() < feature.FinishedCalls {
		return false
	}
	return lease.CodeOf(lease.UpstreamError(err)) != lease.Conflict && !i.l.backends.OfType(i.req.Mount.Type).Fenced
}

// nameTagLen is short, because MySQL allows only 32 characters in a name.
const nameTagLen = 3

// rename gives the credential a new name. The call of an earlier creator may still arrive, from a process that was paused, and would
// overwrite the secret that this one returns. The name keeps the lease's random part, by which people find the lease of a login.
func (i *issue) rename(cmd *command.Resume, le *lease.Lease) error {
	random, err := i.l.replica.RandomText(lease.RandomLen)
	if err != nil {
		return err
	}
	internal, err := i.l.barrier.OpenInternal(le)
	if err != nil {
		return err
	}
	for cmd.ExternalName == "" || strings.EqualFold(cmd.ExternalName, le.ExternalName()) {
		tag, err := i.l.replica.RandomText(nameTagLen)
		if err != nil {
			return err
		}
		cmd.ExternalName = i.externalName("-" + tag)
	}
	cmd.LeftoverId = lease.NewID(le.Path(), random, le.Namespace)
	if cmd.LeftoverInternal, err = i.l.sealInternal(cmd.LeftoverId, internal); err != nil {
		return err
	}
	if le.Status == lease.Active { // it no longer has what is needed to create a credential
		internal = i.plan.Internal
	}
	cmd.Internal, err = i.l.sealInternal(le.ID, internal)
	return err
}

// confirmActive checks that the lease did not end while its credential was created again, possibly after it had been
// destroyed. It proposes an entry to be sure: a destruction claimed after that entry will find the new credential, and one
// claimed before it is visible now.
func (i *issue) confirmActive(ctx context.Context, le *lease.Lease, made *backend.Created, settled bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), targetTimeout)
	defer cancel()
	done, err := i.reissueDone(made, settled)
	if err != nil {
		return err
	}
	res, err := i.l.replica.Propose(ctx, done)
	if err != nil && !errors.Is(err, lease.ErrLeaseNotFound) {
		return err
	}
	ended, fence := false, lease.Fence(res.Seq)
	var hold *fsm.RestoreHold
	i.l.replica.Read(func(v *fsm.View) {
		cur := v.Lease(le.ID)
		ended = cur == nil || v.EffectiveStatus(cur, res.Now) != lease.Active
		hold = v.RestoreHold()
		if cur != nil && cur.Ending != nil && cur.Ending.Claim != 0 {
			fence = lease.Fence(cur.Ending.Claim) // with a higher one, the target would refuse that claim as if the log had gone back
		}
	})
	switch {
	case !ended:
		return nil
	case hold != nil:
		return hold.Refusal() // the credential is destroyed with the lease, or found as an orphan
	}
	internal, err := i.l.barrier.OpenInternal(le)
	if err == nil {
		err = i.target.Destroy(ctx, &backend.Destruction{
			LeaseID: le.ID, ExternalName: le.ExternalName(), Role: le.Role, Mount: i.r.Mount, Generation: uint64(le.Generation),
			Fence: fence, Attempt: 1, ExpireTime: i.l.wall(), Internal: internal, Store: i.req.Store, Now: i.l.replica.Now(),
		})
	}
	if err != nil {
		i.l.log.Warn("a credential that was created again for an ended lease could not be destroyed at once",
			"external_name", le.ExternalName(), "mount", i.r.Mount.Path, "err", lease.CauseText(err))
	}
	return lease.Errorf(lease.Conflict, "the lease %q that this Idempotency-Key created has ended", le.ID)
}

// reissueDone returns the entry that records that the target has responded for a lease that was already active. After a failure,
// the creator counts as done only if the credential is settled: it has its old name, and no call can still change it. Otherwise the next
// repeat starts over under another name.
func (i *issue) reissueDone(made *backend.Created, settled bool) (_ fsm.Command, err error) {
	if !i.l.supportsIssueFencing() || (made == nil && !settled) {
		return &command.Tick{}, nil
	}
	done := &command.Complete{Id: i.id, Fence: uint64(i.fence)}
	if made != nil {
		done.Internal, err = i.l.sealInternal(i.id, made.Internal)
	}
	return done, err
}
