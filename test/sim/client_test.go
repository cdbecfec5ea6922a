package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/replica"
)

const (
	callLimit  = 4 * time.Second // how long a client waits for an answer
	keyTries   = 8               // attempts of an issue with an idempotency key
	prefixes   = 6               // number of roles; each is a prefix that can be revoked
	rolePrefix = "db/creds/"
)

// client calls random nodes and records the results.
type client struct {
	s   *sim
	id  int
	rng *rand.Rand
	n   int

	tokens []holder // each is the parent of the next
	job    job      // the last one that it started
}

func (s *sim) client(id int) *client {
	return &client{s: s, id: id, rng: rand.New(rand.NewPCG(s.seed, 1000+uint64(id)))}
}

// run makes calls until ctx ends.
func (c *client) run(ctx context.Context) {
	for ctx.Err() == nil {
		c.call(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(c.rng.Int64N(int64(120 * time.Millisecond)))):
		}
	}
}

func (c *client) call(ctx context.Context) {
	id := c.pick()
	l := c.node()
	if l == nil {
		return
	}

	switch n := c.rng.IntN(100); {
	case n < 16 || id == "":
		c.issue(ctx, l, root, c.place(), c.rng.IntN(4) == 0)
	case n < 20:
		c.issue(ctx, l, tenant, seat, false)
	case n < 40:
		c.renew(ctx, l, id)
	case n < 60:
		c.lookup(ctx, l, id, false)
	case n < 64:
		c.lookup(ctx, l, id, true)
	case n < 72:
		c.revoke(ctx, l, id, c.rng.IntN(3) == 0)
	case n < 75:
		c.revokeRole(ctx, l, c.role(), n == 74)
	case n < 78:
		c.list(ctx, l, rolePrefix+c.role())
	case n < 81:
		c.search(ctx, l, c.role())
	case n < 85:
		c.batch(ctx, l)
	case n < 88:
		c.batchLookup(ctx, l)
	case n < 91 && c.job.id != 0:
		c.watchJob(ctx, l)
	default:
		c.useToken(ctx, l)
	}
}

func (c *client) role() string { return fmt.Sprint("r", c.rng.IntN(prefixes)) }

func (c *client) ttl() time.Duration { return time.Duration(2+c.rng.IntN(14)) * time.Second }

// pick returns one of the newest leases, or sometimes an older one. It returns "" if there are none.
func (c *client) pick() string {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if len(c.s.leases) == 0 {
		return ""
	}
	among := 12
	if c.rng.IntN(4) == 0 {
		among = 150
	}
	newest := c.s.leases[max(0, len(c.s.leases)-among):]
	return newest[c.rng.IntN(len(newest))]
}

func (c *client) node() *life {
	up := c.s.up()
	if len(up) == 0 {
		return nil
	}
	return up[c.rng.IntN(len(up))]
}

var errLost = errors.New("the connection broke")

// serve is forward for work that needs a read index first.
func (c *client) serve(
	ctx context.Context, l *life, write bool, work func(ctx context.Context, on *life, now lease.Time) error,
) (string, error) {
	begun := false
	out, err := c.forward(ctx, l, write, func(ctx context.Context, on *life) (err error) {
		now := on.node.Now()
		if c.s.opts.bug != stale {
			if now, err = clustertest.ReadIndex(ctx, on.node); err != nil {
				return err
			}
		}
		begun = true
		return work(ctx, on, now)
	})
	if !begun {
		return failed, err
	}
	return out, err
}

// forward runs work on the node that serves a call to l, as the API does, and returns the outcome. A read is served by l, and a
// write by the leader that l knows; it is forwarded only once.
func (c *client) forward(ctx context.Context, l *life, write bool, work func(ctx context.Context, on *life) error) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	ctx, done := l.untilEnd(ctx)
	defer done()

	on := l
	if write && !l.node.Ready() {
		if on = c.s.at(l.node.LeaderID()); on == nil || on == l || c.s.net.IsCut(l.id, on.id) || c.s.net.IsCut(on.id, l.id) {
			return failed, lease.ErrNotLeader
		}
		time.Sleep(c.s.net.TravelTime(l.id, on.id))
		var gone func()
		ctx, gone = on.untilEnd(ctx)
		defer gone()
	}

	err := work(ctx, on)
	if on != l && !on.gone() {
		time.Sleep(c.s.net.TravelTime(on.id, l.id))
	}
	if l.gone() || on.gone() || (on != l && c.s.net.IsCut(on.id, l.id)) {
		return unknown, errLost
	}
	return outcome(err), err
}

func outcome(err error) string {
	switch {
	case err == nil:
		return ok
	case lease.CodeOf(err) == lease.Uncertain:
		return unknown
	}
	return failed
}

// begin returns the record of a new call.
func (c *client) begin(kind string, l *life, id string) op {
	return op{Client: c.id, Kind: kind, Node: l.id, ID: id, Call: c.s.since()}
}

func (c *client) end(o op, out string, err error) {
	ended := errors.Is(err, lease.ErrLeaseExpired) || errors.Is(err, lease.ErrLeaseNotFound) || errors.Is(err, lease.ErrIrrevocable)
	if out == failed && ((o.Kind == kRenew && ended) || (o.Mount == seatsMount && lease.CodeOf(err) == lease.Limited)) {
		out = refused
	}
	o.Ret, o.Out = c.s.since(), out
	if err != nil {
		o.Err = err.Error()
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.s.hist.Ops = append(c.s.hist.Ops, o)
	if o.Kind == kIssue && out == ok && !o.Token && !slices.Contains(c.s.leases, o.ID) {
		c.s.leases = append(c.s.leases, o.ID)
	}
}

// issue asks for a lease. With an idempotency key, it repeats a call of unknown outcome until the outcome is known.
func (c *client) issue(ctx context.Context, l *life, by holder, at place, keyed bool) {
	c.n++
	o := c.begin(kIssue, l, "")
	o.Inc, o.Mount, o.Owners = c.ttl(), at.mount, by.chain
	if keyed {
		o.Key = fmt.Sprintf("c%d-%d", c.id, c.n)
	}

	for range keyTries {
		var made *lessor.Issued
		out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, now lease.Time) (err error) {
			made, err = on.issue(ctx, by, at, o.Inc, o.Key, now)
			return err
		})
		if out == ok {
			c.issued(&o, made.Lease)
		}
		e, refused := errors.AsType[*lease.Error](err)
		if refused && e.Code == lease.Conflict && strings.HasSuffix(e.Message, "has ended") {
			o.Spent = strings.Split(e.Message, `"`)[1]
		}

		if out == ok || !keyed || ctx.Err() != nil {
			c.end(o, out, err)
			return
		}

		time.Sleep(time.Duration(100+c.rng.IntN(900)) * time.Millisecond)
		if next := c.node(); next != nil {
			l = next
		}
	}
	c.end(o, unknown, errLost)
}

// issued records the lease that a call has made.
func (c *client) issued(o *op, le *lease.Lease) {
	o.ID, o.Gen, o.Exp, o.Name = le.ID, uint64(le.Generation), c.s.logTime(le.ExpireTime), le.ExternalName()
}

// issue issues a lease on the node that serves the call.
func (l *life) issue(ctx context.Context, by holder, at place, ttl time.Duration, key string, now lease.Time) (*lessor.Issued, error) {
	r, err := l.request(by, at, ttl, key, now)
	if err != nil {
		return nil, err
	}
	return l.core.Lessor.Issue(ctx, r)
}

func (l *life) request(by holder, at place, ttl time.Duration, key string, now lease.Time) (r engines.Request, err error) {
	r = engines.Request{Operation: at.verb, Path: at.path, IdempotencyKey: key, Now: now,
		Params: map[string]any{"ttl": json.Number(fmt.Sprint(int(ttl / time.Second)))}}
	l.state.Read(func(v *fsm.View) { r.Mount = v.MountOf("", at.mount+at.path) })
	if r.Mount == nil {
		return r, lease.Errorf(lease.Internal, "no mount at %s", at.mount)
	}
	r.Token, err = l.token(by)
	return r, err
}

func (c *client) renew(ctx context.Context, l *life, id string) {
	o := c.begin(kRenew, l, id)
	o.Inc = c.ttl()
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, _ lease.Time) error {
		le, _, err := on.core.Lessor.Renew(ctx, replica.Progress{}, "", id, o.Inc)
		if err == nil {
			o.Gen, o.Exp = uint64(le.Generation), c.s.logTime(le.ExpireTime)
		}
		return err
	})
	c.end(o, out, err)
}

func (c *client) lookup(ctx context.Context, l *life, id string, stale bool) {
	kind := kLookup
	if stale {
		kind = kStale
	}
	o := c.begin(kind, l, id)

	look := func(_ context.Context, on *life, now lease.Time) error {
		f, err := on.core.Lessor.Lookup("", id, now)
		if errors.Is(err, lease.ErrInvalidLease) {
			o.Status, err = absent, nil
			return err
		}
		if err != nil {
			return err
		}

		o.Gen, o.Exp, o.Name = uint64(f.Lease.Generation), c.s.logTime(f.Lease.ExpireTime), f.Lease.ExternalName()
		switch {
		case f.EffectiveStatus == lease.Active:
			o.Status = active
		case f.Lease.Ending != nil:
			o.Status = ending
		default:
			o.Status = overdue
		}
		return nil
	}

	if stale {
		err := look(ctx, l, l.node.Now())
		c.end(o, ok, err)
		return
	}

	out, err := c.serve(ctx, l, false, look)
	if out == ok && o.Status == absent {
		o.Left = c.s.hasCredential(id)
	}
	c.end(o, out, err)
}

// hasCredential reports whether the credential of a lease exists at the target.
func (s *sim) hasCredential(id string) bool {
	s.mu.Lock()
	name := s.names[id].Name
	s.mu.Unlock()
	return name != "" && slices.Contains(s.target.Living(), name)
}

func (c *client) revoke(ctx context.Context, l *life, id string, sync bool) {
	o := c.begin(kRevoke, l, id)
	o.Sync = sync
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, _ lease.Time) error {
		_, err := on.core.Lessor.RevokeLease(ctx, replica.Progress{}, "", "", id, sync)
		return err
	})
	var e *lease.Error
	// The revocation was accepted, and an attempt at the target failed, or a paused job holds it back.
	if out == failed && errors.As(err, &e) && (e.Code == lease.Invalid || strings.Contains(e.Message, "is paused")) {
		out = ok
	} else if out == ok && sync {
		o.Left = c.s.hasCredential(id)
	}
	c.end(o, out, err)
}

func (c *client) list(ctx context.Context, l *life, prefix string) {
	o := c.begin(kList, l, prefix)
	out, err := c.serve(ctx, l, false, func(_ context.Context, on *life, _ lease.Time) (err error) {
		o.Listed, _, err = on.core.Lessor.List("", prefix, "", 0)
		return err
	})
	c.end(o, out, err)
}
