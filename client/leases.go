package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/sleep"
)

// IssueRequest requests a lease from a mount of type "lease". Durations are in Go's form ("10m").
type IssueRequest struct {
	TTL       string            `json:"ttl,omitempty"`
	MaxTTL    string            `json:"max_ttl,omitempty"`
	Renewable *bool             `json:"renewable,omitempty"` // nil: renewable
	Data      map[string]any    `json:"data,omitempty"`      // returned in the response, and stored only with KeepData
	KeepData  bool              `json:"keep_data,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
}

// Issue creates a lease at a path of a mount of type "lease". Retries within the call are safe: a retry after a lost
// response returns the lease that the first attempt created.
func (c *Client) Issue(ctx context.Context, path string, in IssueRequest) (*Secret, error) {
	return leased(ctx, c, request{method: http.MethodPost, path: path, body: in})
}

// LookupLease returns the status, expiry and TTL of a lease.
func (c *Client) LookupLease(ctx context.Context, id string) (*Envelope[LeaseLookup], error) {
	return call[LeaseLookup](ctx, c, request{
		method: http.MethodPut, path: "sys/leases/lookup", body: LeaseRequest{LeaseID: id},
	})
}

// ListLeases lists one level of lease IDs below a prefix; names that end in a slash have leases below them.
func (c *Client) ListLeases(ctx context.Context, prefix string, page Page) (*Envelope[KeyList], error) {
	return c.List(ctx, "sys/leases/lookup/"+prefix, page)
}

// RenewLease requests that a lease expires increment from now. An increment of 0 requests its original TTL, or its role's default if that
// has changed. The response has the TTL that was granted, which may be less.
func (c *Client) RenewLease(ctx context.Context, id string, increment time.Duration) (*Secret, error) {
	return call[map[string]any](ctx, c, request{
		method: http.MethodPut, path: "sys/leases/renew",
		body: LeaseRequest{LeaseID: id, Increment: wholeSeconds(increment)},
	})
}

// wholeSeconds converts d to the whole seconds of a request, rounding down. Less than a second counts as one, because 0 would mean "no
// increment".
func wholeSeconds(d time.Duration) *int64 {
	seconds := int64(d / time.Second)
	if d > 0 && seconds == 0 {
		seconds = 1
	}
	return &seconds
}

// Revocation selects when a call that revokes leases returns.
type Revocation bool

const (
	// Queued returns when the leases are no longer valid; their secrets are destroyed soon after.
	Queued Revocation = false
	// Waiting returns when the secrets of the leases are destroyed.
	Waiting Revocation = true
)

// ErrNotAwaited is the error of a revocation with Waiting that the server has only queued, because the token's policies do not allow the
// parameter sync. The leases have ended, but their secrets may still work.
var ErrNotAwaited = errors.New("the revocation is only queued: the token's policies do not allow the parameter sync")

// request returns a revocation at a path that waits or not, as r says. sync is sent in the query, where the server drops it if a policy
// does not allow it. In the body it would make such a policy refuse the revocation, and the secrets would stay alive.
func (r Revocation) request(path string) request {
	req := request{method: http.MethodPut, path: path}
	if r == Waiting {
		req.query = url.Values{"sync": {"true"}}
	}
	return req
}

// RevokeLease revokes a lease of the Client's namespace or of one below it. A lease that does not exist is no error, unless the token may
// revoke only its own leases, as under the default policy: it cannot tell such a lease from somebody else's, and gets an *Error of code
// Denied. A text that cannot be a lease ID gives one of code Invalid.
func (c *Client) RevokeLease(ctx context.Context, id string, how Revocation) error {
	_, err := c.revokeOne(ctx, id, how)
	return err
}

// revokeOne revokes a lease that may be somebody else's. A rule for the caller's own leases reports those of others as missing, and
// the caller must not take that for a lease that has ended.
func (c *Client) revokeOne(ctx context.Context, id string, how Revocation) (Revoked, error) {
	revoked, refusal, err := c.revokeInEitherForm(ctx, id, how)
	if refusal != nil && errors.Is(err, ErrLeaseNotFound) {
		refusal.Hint = "if the lease was this token's own, it has ended; otherwise check the ID, or add the missing rule to a policy"
		return Revoked{}, refusal
	}
	return revoked, err
}

// revokeOwn revokes a lease that the client's token has taken, and waits until its credential is destroyed, if the token may.
func (c *Client) revokeOwn(ctx context.Context, id string) (Revoked, error) {
	revoked, _, err := c.revokeInEitherForm(ctx, id, Waiting)
	if errors.Is(err, ErrNotAwaited) {
		return revoked, nil
	}

	// The holder can do nothing more about a credential that only expires.
	if refused, ok := errors.AsType[*Error](err); ok && refused.Subcode == SubcodeStillValid {
		// The reason follows Vault's text for a failed revocation.
		_, why, _ := strings.Cut(refused.Reason(), " err: ")
		return Revoked{Leases: 1, Warning: why}, nil
	}
	return revoked, err
}

// revokeInEitherForm revokes a lease. It first sends the ID in the path, which a rule can limit to a prefix. If no rule allows that, it
// sends the ID in the body: that is the form of Vault's clients, and the one that the default policy allows. refusal is then the error of
// the first request, and otherwise nil.
func (c *Client) revokeInEitherForm(ctx context.Context, id string, how Revocation) (revoked Revoked, refusal *Error, err error) {
	revoked, err = c.revoke(ctx, how.request("sys/leases/revoke/"+id))
	refusal, _ = errors.AsType[*Error](err)
	if refusal == nil || refusal.Code != Denied || refusal.says(deniedByRule) {
		return revoked, nil, err
	}

	inBody := how.request("sys/leases/revoke")
	inBody.body = LeaseRequest{LeaseID: id}
	revoked, err = c.revoke(ctx, inBody)

	// If both forms are denied, the first refusal is the error, unless the second names a rule.
	if second, ok := errors.AsType[*Error](err); ok && second.Code == Denied && !second.says(refusedByRule) {
		err = refusal
	}
	return revoked, refusal, err
}

// These are parts of the reasons that the server gives for a 403.
const (
	refusedByRule = "the policy rule for " // a rule has matched the path, and the reason says why it refuses
	deniedByRule  = `" denies "`           // a rule denies the path outright, so the other form must not be tried
)

// says reports whether one of the server's messages contains part.
func (e *Error) says(part string) bool {
	return slices.ContainsFunc(e.Errors, func(text string) bool { return strings.Contains(text, part) })
}

// RevokePrefix revokes every lease below a prefix, or the one lease with exactly that ID. It returns the ID of the revocation job, or "" if
// the server names none.
func (c *Client) RevokePrefix(ctx context.Context, prefix string, how Revocation) (job string, err error) {
	revoked, err := c.Revoke(ctx, prefix, RevokeOptions{Prefix: true, How: how})
	return revoked.Job, err
}

// RevokeForce removes every lease below a prefix, even if its secret could not be destroyed. Such secrets are left
// behind and must be cleaned up by hand.
func (c *Client) RevokeForce(ctx context.Context, prefix string) error {
	_, err := c.do(ctx, request{method: http.MethodPut, path: "sys/leases/revoke-force/" + prefix})
	return err
}

// RevokeOptions are the options of Revoke.
type RevokeOptions struct {
	Prefix bool       // revoke every lease below the target, not only the one with this ID
	Force  bool       // with Prefix: remove the leases even if their secrets cannot be destroyed; always waits
	How    Revocation // when the call returns
}

// Revoked is the result of Revoke.
type Revoked struct {
	Job    string // the ID of the job that continues the revocation, "" if there is none
	Leases int    // the number of leases that the revocation covers; -1 if the server does not say

	// Warning says that a paused job keeps some of the credentials from being destroyed, or what a target could not confirm. It is ""
	// if there is none.
	Warning string
}

// Revoke revokes the lease with the ID target, or all leases below it. A prefix without leases is no error. For a single lease that does
// not exist, see RevokeLease.
func (c *Client) Revoke(ctx context.Context, target string, o RevokeOptions) (Revoked, error) {
	switch {
	case o.Prefix && o.Force:
		return c.revoke(ctx, request{method: http.MethodPut, path: "sys/leases/revoke-force/" + target})
	case o.Prefix:
		return c.revoke(ctx, o.How.request("sys/leases/revoke-prefix/"+target))
	}
	return c.revokeOne(ctx, target, o.How)
}

// revoke sends a revocation and returns what the headers of its response say.
func (c *Client) revoke(ctx context.Context, r request) (Revoked, error) {
	resp, err := c.do(ctx, r)
	if err != nil {
		return Revoked{}, err
	}

	// The header is missing from Vault's responses, and from those about tokens and searches unless the number is 0.
	leases, err := strconv.Atoi(resp.header.Get(RevokedHeader))
	if err != nil {
		leases = -1
	}
	revoked := Revoked{Job: resp.header.Get(JobHeader), Leases: leases, Warning: resp.header.Get(WarningHeader)}

	if r.query.Has("sync") && resp.status == http.StatusAccepted && leases != 0 {
		return revoked, ErrNotAwaited
	}
	return revoked, nil
}

// TidyLeases starts a job that revokes the leases whose token is gone; the response's Job is its ID. While such a job
// is still marking leases no other is started, and the response names the running one.
func (c *Client) TidyLeases(ctx context.Context) (*Secret, error) {
	return call[map[string]any](ctx, c, request{method: http.MethodPut, path: "sys/leases/tidy"})
}

// Stats counts the leases below a prefix of path segments, "" for the whole namespace, by status, by expiry and by
// path segment; page selects the segments. The cost for the server does not grow with the number of leases.
func (c *Client) Stats(ctx context.Context, prefix string, page Page) (*Envelope[LeaseStats], error) {
	query := url.Values{}
	if prefix != "" {
		query.Set("prefix", prefix)
	}
	if page.After != "" {
		query.Set("after", page.After)
	}
	if page.Limit != 0 {
		query.Set("limit", strconv.Itoa(page.Limit))
	}
	return readInScope[LeaseStats](ctx, c, "sys/leases/stats", query)
}

// CountIrrevocable counts the leases that could not be revoked.
func (c *Client) CountIrrevocable(ctx context.Context) (*Envelope[LeaseCount], error) {
	return call[LeaseCount](ctx, c, request{
		method: http.MethodGet, path: "sys/leases/count", query: url.Values{"type": {StatusIrrevocable}},
	})
}

// ListIrrevocable lists the leases that could not be revoked, at most limit of them; 0 is the server's own limit, a
// negative value lists all.
func (c *Client) ListIrrevocable(ctx context.Context, limit int) (*Envelope[IrrevocableList], error) {
	query := url.Values{"type": {StatusIrrevocable}}
	switch {
	case limit > 0:
		query.Set("limit", strconv.Itoa(limit))
	case limit < 0:
		query.Set("limit", "none")
	}
	return call[IrrevocableList](ctx, c, request{method: http.MethodGet, path: "sys/leases", query: query})
}

// RetryRevocations makes failed revocations due at once, and returns their number. It does not wait for their result.
// Leases of a frozen mount still wait until it is thawed.
func (c *Client) RetryRevocations(ctx context.Context, which RetryRequest) (*Envelope[RetryCount], error) {
	if which == (RetryRequest{}) {
		return nil, fmt.Errorf("specify what to retry: a lease, a prefix, a mount or an error")
	}
	return call[RetryCount](ctx, c, request{method: http.MethodPost, path: "sys/leases/retry", body: which})
}

// Reconcile compares the leases of a mount with the secrets at its target. A mount whose engine cannot list them
// gives an *Error of code Unsupported. If some connections of the mount fail, it returns what was found at the others together with the
// error; see Reconciliation.NotCompared.
func (c *Client) Reconcile(ctx context.Context, in ReconcileRequest) (*Envelope[Reconciliation], error) {
	found, err := call[Reconciliation](ctx, c, request{method: http.MethodPost, path: "sys/leases/reconcile", body: in})
	if err != nil {
		return partialResult[Reconciliation](err), err
	}
	return found, nil
}

// Jobs lists the revocation jobs, newest first.
func (c *Client) Jobs(ctx context.Context) (*Envelope[JobList], error) {
	return call[JobList](ctx, c, request{method: http.MethodGet, path: "sys/leases/jobs"})
}

// Job returns the progress of one revocation job.
func (c *Client) Job(ctx context.Context, id string) (*Envelope[Job], error) {
	if id == "" {
		return nil, fmt.Errorf("the job ID is missing")
	}
	return call[Job](ctx, c, request{method: http.MethodGet, path: "sys/leases/jobs/" + id})
}

// JobPace says how fast a revocation job destroys credentials. A field that is nil leaves its setting as it is.
type JobPace struct {
	Paused *bool `json:"paused,omitempty"`
	Rate   *int  `json:"rate,omitempty"` // attempts a second; 0: no limit
}

// PaceJob pauses or resumes a revocation job, or limits its rate. Its leases have ended in any case.
func (c *Client) PaceJob(ctx context.Context, id string, pace JobPace) (*Envelope[Job], error) {
	if id == "" {
		return nil, fmt.Errorf("the job ID is missing")
	}
	return call[Job](ctx, c, request{method: http.MethodPost, path: "sys/leases/jobs/" + id, body: pace})
}

// These are the first and the longest pause between the polls of WaitJob and WaitMigration. The first is short, since most jobs are.
const (
	firstJobWait   = 100 * time.Millisecond
	longestJobWait = 2 * time.Second
)

// WaitJob waits until a revocation job is finished, or until ctx ends, and returns its last known state. If a poll fails, it returns only
// the error. It calls progress, unless that is nil, after each successful poll.
func (c *Client) WaitJob(ctx context.Context, id string, progress func(*Job)) (*Job, error) {
	delays := backoff.New(firstJobWait, longestJobWait)
	for {
		found, err := c.Job(ctx, id)
		if err != nil {
			return nil, err
		}

		job := &found.Data
		if progress != nil {
			progress(job)
		}
		if job.State == JobFinished {
			return job, nil
		}

		if err := sleep.For(ctx, delays.Next()); err != nil {
			return job, fmt.Errorf("job %s is not finished: %w", id, err)
		}
	}
}
