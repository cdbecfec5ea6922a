package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/leasehold/leasehold/internal/fair"
)

// These bound the memory of the responses that are being read, decoded and passed on, for all mounts together.
const (
	// These are the size of the budget and its reserve, in bytes. If a tenant's service stalls in the middle of its responses, its
	// issuances, its other calls and its background work leave a quarter of the reserve. Half of that holds the largest response.
	budgetSize    = 48 << 20
	budgetReserve = 32 << 20
	// smallResponse is the size in bytes up to which a body needs no share. With the default max_answer, no call ever waits.
	smallResponse = DefaultMaxAnswer
	// costPerByte estimates the memory for each byte of a body: the body itself, the decoder's growing buffer, and the values.
	costPerByte = 4
)

// errNoTurn is the error of a call that has ended while its response waited for the budget. The service has done its work by then, so
// this must not count as a call that has created nothing.
var errNoTurn = errors.New("this node is busy with other large responses")

// readLarge waits for a share of the budget, and then reads the rest of the body, up to one byte more than limit in all.
func (received *response) readLarge(ctx context.Context, budget *fair.Limit, resp *http.Response, limit int) (err error) {
	size := int64(limit)
	if resp.ContentLength >= 0 {
		size = min(size, resp.ContentLength)
	}

	// The share is taken at once for the most that can arrive. Calls that each held a part and waited for more could block each other.
	received.share, err = budget.Acquire(ctx, fair.OwnerOf(ctx), costPerByte*size)
	if err != nil {
		return fmt.Errorf("read the response of %s: %w: %w", received.host, errNoTurn, err)
	}

	// The buffer has room for the last read too, so it never grows.
	body := bytes.NewBuffer(make([]byte, 0, size+1+bytes.MinRead))
	body.Write(received.body)
	_, received.err = body.ReadFrom(io.LimitReader(resp.Body, int64(limit+1-body.Len())))
	received.body = body.Bytes()
	return nil
}

// release gives back what the response holds of the budget.
func (received *response) release() { received.share.Release() }
