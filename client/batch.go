package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// withoutBatches is how long requests are sent one by one after a node has shown that it does not know batches, or
	// that the token may not send them. Either may change in the meantime.
	withoutBatches = 5 * time.Minute
	// maxRefusedTokens is the number of tokens for which such a refusal is remembered.
	maxRefusedTokens = 1000
	// singlesAtOnce is how many requests are in progress at a time while items are sent one by one.
	singlesAtOnce = 16
	// batchBudgetExceeded is the beginning of the server's error for an item that it has skipped, because the responses to the batch had
	// become too large.
	batchBudgetExceeded = "the answers of this batch are larger than"
)

// batching remembers for which tokens batches were refused. All copies of a Client share it.
type batching struct {
	mu sync.Mutex // guards refusedUntil
	// refusedUntil says until when batches are not tried, by token. One token's policies say nothing about another's.
	refusedUntil map[string]time.Time
}

// isRefused reports whether a batch with this token was refused less than withoutBatches ago.
func (b *batching) isRefused(token string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().Before(b.refusedUntil[token])
}

// noteRefusal records that a batch with this token was refused.
func (b *batching) noteRefusal(token string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	// A full map is simply dropped. That costs each of its tokens one more refused batch.
	if b.refusedUntil == nil || len(b.refusedUntil) >= maxRefusedTokens {
		b.refusedUntil = make(map[string]time.Time)
	}
	b.refusedUntil[token] = time.Now().Add(withoutBatches)
}

// BatchOfRenewals returns an item for each of the leases. An increment of 0 means the same as for RenewLease.
func BatchOfRenewals(increment time.Duration, leaseIDs ...string) []BatchItem {
	items := make([]BatchItem, len(leaseIDs))
	for i, id := range leaseIDs {
		items[i] = BatchItem{Operation: BatchRenew, LeaseID: id, Increment: wholeSeconds(increment)}
	}
	return items
}

// Batch issues, renews, looks up and revokes many leases with few requests. The results are in the order of the items. Each item succeeds
// or fails by itself, as BatchResult.Err reports. An error of Batch means that the results from some item on are missing. The server does
// not promise an order among the items. Retries within the call are safe, as for Issue. With servers that do not know batches, or if a
// policy denies them, the items are sent one by one.
func (c *Client) Batch(ctx context.Context, items []BatchItem) ([]BatchResult, error) {
	if ctx == nil {
		return nil, errNoContext
	}

	results := make([]BatchResult, 0, len(items))
	for len(results) < len(items) {
		part := items[len(results):]
		part = part[:min(len(part), MaxBatch)]
		done, err := c.batch(ctx, part)
		results = append(results, done...)
		if err != nil {
			return results, err
		}
	}
	return results, nil
}

// batch carries out at most MaxBatch items: in one request if it can, in halves if that is too large, and one by one if batches are
// refused. After an error, it returns the results of the items before those that have failed.
func (c *Client) batch(ctx context.Context, items []BatchItem) ([]BatchResult, error) {
	// The server refuses a batch that asks for wrapping, and a result has no place for a wrapping token.
	c = c.WithWrapTTL(0)
	if c.shared.isRefused(c.token) {
		return c.oneByOne(ctx, items), nil
	}

	results, err := c.sendBatch(ctx, items)
	if refusesBatches(err) {
		return c.oneByOne(ctx, items), nil
	}

	if CodeOf(err) == TooLarge && len(items) > 1 {
		half := len(items) / 2
		first, err := c.batch(ctx, items[:half])
		if err != nil {
			return first, err
		}
		second, err := c.batch(ctx, items[half:])
		return append(first, second...), err
	}
	if err != nil {
		return nil, err
	}

	for i := range results {
		// If a lease exists but the response with its secret was lost, the lease is revoked and the item is sent again. If the token may
		// not revoke it, the lost lease expires at its TTL.
		if id, lost := lostLease(results[i].Err()); lost && items[i].Operation == BatchIssue {
			if err := c.RevokeLease(ctx, id, Queued); err == nil || CodeOf(err) == Denied {
				results[i] = c.single(ctx, items[i])
			}
		}
	}

	c.resendOverBudget(ctx, items, results)
	return results, nil
}

// sendBatch sends the items in one request, and returns a result for each. If the server refuses batches, that is noted for the token.
func (c *Client) sendBatch(ctx context.Context, items []BatchItem) ([]BatchResult, error) {
	resp, err := call[LeaseBatchResults](ctx, c, request{
		method: http.MethodPost, path: "sys/leases/batch", body: LeaseBatch{Items: items}, key: newLeaseKey(keyTTL),
	})
	if refusesBatches(err) {
		c.shared.noteRefusal(c.token)
	}
	if err != nil {
		return nil, err
	}

	if len(resp.Data.Results) != len(items) {
		return nil, fmt.Errorf("the server responded to %d items of %d", len(resp.Data.Results), len(items))
	}

	for i := range resp.Data.Results {
		r := &resp.Data.Results[i]
		r.Errors = withoutAgentHint(r.Errors)
	}
	return resp.Data.Results, nil
}

// refusesBatches reports whether the server does not know batches, or denies them. Vault and OpenBao deny the unknown path to a token
// without a policy for it.
func refusesBatches(err error) bool {
	code := CodeOf(err)
	return code == NotFound || code == Unsupported || code == Denied
}

// resendOverBudget resends the items that the server has skipped because the batch's budget was used up, and replaces their results.
func (c *Client) resendOverBudget(ctx context.Context, items []BatchItem, results []BatchResult) {
	// at has the position in results of each item in again.
	var again []BatchItem
	var at []int
	for i := range results {
		r := &results[i]
		if r.Status == http.StatusRequestEntityTooLarge && len(r.Errors) > 0 && strings.HasPrefix(r.Errors[0], batchBudgetExceeded) {
			again = append(again, items[i])
			at = append(at, i)
		}
	}

	// If no item was within the budget, the same batch would only exceed it again.
	if len(again) == 0 || len(again) == len(items) {
		return
	}

	// The items that the new batch has no result for get its error.
	more, err := c.batch(ctx, again)
	for n, i := range at {
		if n < len(more) {
			results[i] = more[n]
		} else {
			results[i] = resultOf(nil, err)
		}
	}
}

// oneByOne sends each item as a request of its own, singlesAtOnce at a time, and returns the results in the order of the items.
func (c *Client) oneByOne(ctx context.Context, items []BatchItem) []BatchResult {
	results := make([]BatchResult, len(items))

	// Each worker takes the next item that nobody has taken yet.
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(len(items), singlesAtOnce) {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)); i = next.Add(1) - 1 {
				results[i] = c.single(ctx, items[i])
			}
		})
	}
	wg.Wait()
	return results
}

// single sends one item as a request of its own.
func (c *Client) single(ctx context.Context, item BatchItem) BatchResult {
	var secret *Secret
	var err error
	switch item.Operation {
	case BatchIssue:
		// An item without parameters is sent as a read, and as a write if the path does not support reads.
		if len(item.Parameters) == 0 {
			secret, err = c.Read(ctx, item.Path, nil)
		}
		if len(item.Parameters) > 0 || CodeOf(err) == Unsupported {
			secret, err = leased(ctx, c, request{method: http.MethodPost, path: item.Path, body: item.Parameters})
		}

		// The read of a lock, for example, only shows its state. A write is not tried then, since at other paths it would replace data.
		if err == nil && len(item.Parameters) == 0 && secret.LeaseID == "" && secret.Auth == nil {
			err = &Error{StatusCode: http.StatusBadRequest, Code: Invalid, Errors: []string{
				fmt.Sprintf("path: %q has issued no lease: if that takes a write, give the item a parameter such as ttl", item.Path),
			}}
		}
	case BatchRenew, BatchLookup, BatchRevoke:
		secret, err = call[map[string]any](ctx, c,
			request{method: http.MethodPut, path: "sys/leases/" + item.Operation, body: item.alone()})
	default:
		err = &Error{
			StatusCode: http.StatusBadRequest, Code: Invalid, Errors: []string{fmt.Sprintf("operation: %q is not known", item.Operation)},
		}
	}
	return resultOf(secret, err)
}

// alone returns the body for sending a renewal, a look-up or a revocation as a request of its own.
func (i BatchItem) alone() map[string]any {
	body := map[string]any{"lease_id": i.LeaseID}
	if i.Increment != nil {
		body["increment"] = *i.Increment
	}
	if i.Sync != nil {
		body["sync"] = *i.Sync
	}
	maps.Copy(body, i.Parameters)
	return body
}

// resultOf converts the result of a single request into that of an item of a batch.
func resultOf(secret *Secret, err error) BatchResult {
	// A failure without a response has no status. Err returns the error itself in either case.
	if err != nil {
		r := BatchResult{Errors: []string{err.Error()}, err: err}
		if refused, ok := errors.AsType[*Error](err); ok {
			r.Status = refused.StatusCode
			r.Errors = refused.Errors
			r.ErrorCode = refused.ErrorCode
			r.Subcode = refused.Subcode
		}
		return r
	}

	r := BatchResult{Status: http.StatusOK, LeaseID: secret.LeaseID, Renewable: secret.Renewable, LeaseDuration: secret.LeaseDuration,
		TokenTTL: secret.TokenTTL, TokenExpiresIn: secret.TokenExpiresIn, Job: secret.Job(), Warnings: secret.Warnings}

	// The status of the response is not kept, so it is derived from its content.
	switch {
	case r.Job != "":
		r.Status = http.StatusAccepted
	case len(secret.Raw()) == 0:
		r.Status = http.StatusNoContent
	}

	if secret.Data != nil {
		// Encoding cannot fail, because the data was decoded from JSON.
		r.Data, _ = json.Marshal(secret.Data)
	}
	return r
}

// Err returns why the item was refused or failed, with the code and messages that its own call would return; nil after a
// success.
func (r *BatchResult) Err() error {
	switch {
	case r.err != nil:
		return r.err
	case r.Status < http.StatusBadRequest:
		return nil
	}
	return &Error{StatusCode: r.Status, Code: codeOfStatus(r.Status), Method: http.MethodPost, URL: "sys/leases/batch",
		Errors: r.Errors, ErrorCode: r.ErrorCode, Subcode: r.Subcode}
}

// secret converts the result to what a call of its own would have returned.
func (r *BatchResult) secret() (*Secret, error) {
	if err := r.Err(); err != nil {
		return nil, err
	}
	s := &Secret{
		LeaseID: r.LeaseID, Renewable: r.Renewable, LeaseDuration: r.LeaseDuration,
		TokenTTL: r.TokenTTL, TokenExpiresIn: r.TokenExpiresIn, Warnings: r.Warnings,
	}
	if len(r.Data) > 0 {
		if err := (&response{body: r.Data}).decode(&s.Data); err != nil {
			return nil, err
		}
	}

	// The Secret needs a raw body, since a renewal without one counts as an empty response.
	var err error
	s.raw, err = json.Marshal(s)
	return s, err
}
