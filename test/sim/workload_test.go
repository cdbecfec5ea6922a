package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	api "github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// The calls of clients beyond those on one lease: tokens, batches, searches, jobs and quotas.

const (
	seatsMount = "seats/"
	seats      = 4 // the quota of seatsMount
)

// holder is the token with which a call is made.
type holder struct {
	bearer string
	chain  []string // the lease IDs of its ancestors and of itself, without the root token
}

// These tokens outlast the run. No quota refuses the root token.
var root, tenant = holder{bearer: rootToken}, holder{bearer: "tenant-of-the-simulation"}

// token returns the node's record of a token.
func (l *life) token(by holder) (t *lease.Token, err error) {
	hash, err := l.core.Barrier.HashToken(by.bearer)
	if err != nil {
		return nil, err
	}
	l.state.Read(func(v *fsm.View) { t = v.Token(hash) })
	if t == nil {
		return nil, lease.ErrDenied
	}
	return t, nil
}

// useToken creates a token, takes a lease with it, or ends it. The tokens of a client descend from each other.
func (c *client) useToken(ctx context.Context, l *life) {
	if len(c.tokens) == 0 {
		c.createToken(ctx, l, root)
		return
	}
	at := c.rng.IntN(len(c.tokens))
	by := c.tokens[at]
	switch n := c.rng.IntN(10); {
	case n < 2 && len(c.tokens) < 3:
		c.createToken(ctx, l, c.tokens[len(c.tokens)-1])
	case n < 7:
		c.issue(ctx, l, by, c.place(), false)
	case n < 8:
		c.lookup(ctx, l, by.chain[len(by.chain)-1], false)
	default:
		c.revokeToken(ctx, l, by)
		c.issue(ctx, l, c.tokens[len(c.tokens)-1], c.place(), false) // must be refused if the revocation was acknowledged
		c.tokens = c.tokens[:at]
	}
}

func (c *client) createToken(ctx context.Context, l *life, parent holder) {
	o := c.begin(kIssue, l, "")
	o.Inc, o.Token = time.Duration(5+c.rng.IntN(15))*time.Second, true
	var made *tokens.Created
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, _ lease.Time) error {
		caller, err := on.token(parent)
		if err == nil {
			made, err = on.core.Tokens.Create(ctx, caller, tokens.Request{Path: "auth/token/create", TTL: o.Inc})
		}
		return err
	})
	if out == ok {
		c.issued(&o, made.Lease)
		o.Owners = append(slices.Clone(parent.chain), o.ID)
		c.tokens = append(c.tokens, holder{made.Bearer, o.Owners})
	}
	c.end(o, out, err)
}

func (c *client) revokeToken(ctx context.Context, l *life, t holder) {
	o := c.begin(kRevokeToken, l, t.chain[len(t.chain)-1])
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, _ lease.Time) error {
		hash, err := on.core.Barrier.HashToken(t.bearer)
		if err == nil {
			_, err = on.core.Tokens.Revoke(ctx, replica.Progress{}, hash, false)
		}
		return err
	})
	c.end(o, out, err)
}

// batch issues, renews and revokes several leases together. Each item is recorded as a call of its own.
func (c *client) batch(ctx context.Context, l *life) {
	type item struct {
		op
		err error
	}

	var items []*item
	begun := c.begin(kIssue, l, "")
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, now lease.Time) error {
		b := on.core.Lessor.NewBatch(4)
		for range 4 {
			it, joined, err := &item{op: begun}, true, error(nil)
			it.Inc, it.Batch = c.ttl(), true

			switch n := c.rng.IntN(6); {
			case n < 2:
				at := []place{slot, seat}[n]
				it.Mount = at.mount
				r, failure := on.request(tenant, at, it.Inc, "", now)
				if failure != nil {
					return failure
				}
				joined, err = b.Issue(ctx, r, func(made *lessor.Issued, err error) {
					it.err = err
					if err == nil {
						c.issued(&it.op, made.Lease)
					}
				})
			case n < 5:
				it.Kind, it.ID = kRenew, c.pick()
				joined, err = b.Renew(ctx, "", it.ID, it.Inc, func(le *lease.Lease, _ []string, err error) {
					it.err = err
					if err == nil {
						it.Gen, it.Exp = uint64(le.Generation), c.s.logTime(le.ExpireTime)
					}
				})
			default:
				it.Kind, it.ID = kRevoke, c.pick()
				b.Revoke(ctx, "", "", it.ID, func(_ uint64, err error) { it.err = err })
			}

			it.err = err
			if joined {
				items = append(items, it)
			}
		}
		return b.Run(ctx)
	})

	for _, it := range items {
		if out == ok {
			c.end(it.op, outcome(it.err), it.err)
		} else {
			c.end(it.op, out, err)
		}
	}
}

// batchLookup looks up the newest leases with one request to the leader's HTTP API, which sees to its consistency itself.
func (c *client) batchLookup(ctx context.Context, l *life) {
	c.s.mu.Lock()
	var request api.LeaseBatch
	for _, id := range c.s.leases[max(0, len(c.s.leases)-8):] {
		request.Items = append(request.Items, api.BatchItem{Operation: api.BatchLookup, LeaseID: id})
	}
	c.s.mu.Unlock()

	begun := c.begin(kBatchLookup, l, "")
	var answer struct{ Data api.LeaseBatchResults }
	out, _ := c.forward(ctx, l, true, func(ctx context.Context, on *life) error {
		body, err := json.Marshal(request)
		if err != nil {
			return err
		}

		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/sys/leases/batch", bytes.NewReader(body))
		r.Header.Set("X-Vault-Token", rootToken)
		on.api.ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			return errors.New(w.Body.String())
		}
		return json.Unmarshal(w.Body.Bytes(), &answer)
	})
	if out != ok {
		return
	}

	for i, result := range answer.Data.Results {
		o, found := begun, api.LeaseLookup{}
		o.ID = request.Items[i].LeaseID
		switch {
		case result.Status == http.StatusBadRequest:
			o.Status = absent
		case result.Status != http.StatusOK || json.Unmarshal(result.Data, &found) != nil:
			continue
		case found.Status == lease.Active.String():
			o.Status, o.Exp = active, c.s.logTime(lease.At(*found.ExpireTime))
		case found.Cause != "":
			o.Status = ending
		default:
			o.Status = overdue
		}
		c.end(o, ok, nil)
	}
}

// search finds the leases of a role in one of the orders, page by page. It must find what a list shows.
func (c *client) search(ctx context.Context, l *life, role string) {
	o := c.begin(kSearch, l, rolePrefix+role)
	req := lessor.SearchRequest{Criteria: c.criteria(role), Order: fsm.Order(c.rng.IntN(3)), Descending: c.rng.IntN(2) == 0, Limit: 3}
	if req.Order == fsm.ByEnd {
		req.Limit = 1000 // a renewal moves a lease to another page
	}

	out, err := c.serve(ctx, l, false, func(ctx context.Context, on *life, now lease.Time) error {
		for {
			page, err := on.core.Lessor.Search(ctx, "", req, now)
			if err != nil {
				return err
			}
			for _, f := range page.Leases {
				o.Listed = append(o.Listed, strings.TrimPrefix(f.Lease.ID, o.ID+"/"))
			}
			req.After = page.Next
			if page.Next == "" {
				return nil
			}
		}
	})
	c.end(o, out, err)
}

// criteria returns one of the ways to ask for the leases of a role.
func (c *client) criteria(role string) lessor.Criteria {
	return []lessor.Criteria{{Prefix: rolePrefix + role}, {Mount: "db", Role: role}, {Role: role}}[c.rng.IntN(3)]
}

// job is a revocation job that a client has started.
type job struct {
	id      uint64
	covered []string // leases that were acknowledged before
}

// revokeRole revokes the leases of a role: by their prefix, or by a search, with a limit that is sometimes too low.
func (c *client) revokeRole(ctx context.Context, l *life, role string, search bool) {
	o := c.begin(kPrefix, l, rolePrefix+role)
	o.Search = search

	var started job
	c.s.mu.Lock()
	for _, id := range c.s.leases {
		if below(id, o.ID) {
			started.covered = append(started.covered, id)
		}
	}
	c.s.mu.Unlock()

	criteria, limit := c.criteria(role), lessor.FoundOptions{AtMost: c.rng.IntN(8)}
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, _ lease.Time) (err error) {
		if search {
			started.id, err = on.core.Lessor.RevokeFound(ctx, "", criteria, role, limit)
		} else {
			var revoked lessor.Revoked
			revoked, err = on.core.Lessor.RevokePrefix(ctx, "", o.ID, lessor.PrefixOptions{})
			started.id = revoked.Job
		}
		return err
	})
	c.end(o, out, err)
	if out != ok {
		return
	}

	c.job = started
	if c.rng.IntN(3) == 0 {
		c.paceJob(ctx, l, lessor.Pace{Paused: new(c.rng.IntN(2) == 0), Rate: new(c.rng.IntN(5))})
	}
}

func (c *client) paceJob(ctx context.Context, l *life, pace lessor.Pace) {
	o := c.begin(kPace, l, fmt.Sprint("job ", c.job.id))
	out, err := c.serve(ctx, l, true, func(ctx context.Context, on *life, _ lease.Time) error {
		_, err := on.core.Lessor.PaceJob(ctx, "", c.job.id, pace)
		return err
	})
	c.end(o, out, err)
}

// watchJob reads the client's last job, and resumes it if it is paused. A finished job has left no credential below its
// prefix. That of another search leaves out the leases that had ended before.
func (c *client) watchJob(ctx context.Context, l *life) {
	o := c.begin(kJob, l, fmt.Sprint("job ", c.job.id))
	var j *lease.Job
	out, err := c.serve(ctx, l, false, func(_ context.Context, on *life, _ lease.Time) (err error) {
		j, err = on.core.Lessor.Job("", c.job.id)
		return err
	})
	if lease.CodeOf(err) == lease.NotFound {
		o.Status = absent
	}
	o.Left = out == ok && j.State == lease.JobFinished && j.Selector.Kind == lease.SelectPrefix &&
		slices.ContainsFunc(c.job.covered, c.s.hasCredential)
	c.end(o, out, err)
	if out == ok && j.Paused {
		c.paceJob(ctx, l, lessor.Pace{Paused: new(false)})
	}
}

// place is where leases are issued.
type place struct {
	mount, path string
	verb        backend.Operation
}

var (
	slot = place{"slots/", "job", backend.Write}
	seat = place{seatsMount, "seat", backend.Write}
)

// place returns a random role of the mount with a target, or one time in three a place for plain leases.
func (c *client) place() place {
	if c.rng.IntN(3) == 0 {
		return slot
	}
	return place{"db/", "creds/" + c.role(), backend.Read}
}
