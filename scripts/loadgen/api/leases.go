package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// LongTTL is the TTL, in seconds, of leases that must not expire while they are in use. Renewals ask for it too.
const LongTTL = 3600

// item is the body of a call for one lease, or an item of a batch.
type item struct {
	Operation string          `json:"operation,omitempty"`
	LeaseID   string          `json:"lease_id,omitempty"`
	Increment int             `json:"increment,omitempty"`
	Path      string          `json:"path,omitempty"`
	TTL       int             `json:"ttl,omitempty"`
	KeepData  bool            `json:"keep_data,omitempty"`
	Data      json.RawMessage `json:"data,omitempty"`
}

// result is the response to an item.
type result struct {
	LeaseID string `json:"lease_id"`
}

// Issue creates a lease below path, and returns its ID. ttl is in seconds.
func (c *Client) Issue(ctx context.Context, path string, ttl int) (string, error) {
	var made result
	if err := c.Call(ctx, http.MethodPost, path, item{TTL: ttl}, &made); err != nil {
		return "", err
	}
	if made.LeaseID == "" {
		return "", errors.New("the response has no lease: is the mount of type lease?")
	}
	return made.LeaseID, nil
}

// Renew renews a lease for LongTTL.
func (c *Client) Renew(ctx context.Context, id string) error {
	return c.Write(ctx, "sys/leases/renew", item{LeaseID: id, Increment: LongTTL})
}

// LookUp looks a lease up. The status is 400 if it does not exist.
func (c *Client) LookUp(ctx context.Context, id string) error {
	return c.Write(ctx, "sys/leases/lookup", item{LeaseID: id})
}

// Revoke revokes a lease.
func (c *Client) Revoke(ctx context.Context, id string) error {
	return c.Write(ctx, "sys/leases/revoke", item{LeaseID: id})
}

// Singles is the measure.LeaseClient that has one lease in each call.
type Singles struct {
	*Client
	Path string // where it issues leases
}

// Issue creates a lease of LongTTL.
func (s Singles) Issue(ctx context.Context) (string, error) {
	return s.Client.Issue(ctx, s.Path, LongTTL)
}

// Batches is the measure.LeaseClient that has a batch of leases in each call. A call fails if any of its items does.
type Batches struct {
	Client *Client
	Path   string          // where it issues leases
	Size   int             // how many it issues in one call
	TTL    int             // of each, in seconds
	Data   json.RawMessage // what each keeps; may be nil
}

// Issue creates a batch of leases, and returns their IDs.
func (b Batches) Issue(ctx context.Context) ([]string, error) {
	one := item{Operation: "issue", Path: b.Path, TTL: b.TTL, KeepData: b.Data != nil, Data: b.Data}
	response, err := b.send(ctx, slices.Repeat([]item{one}, b.Size))
	if err != nil {
		return nil, err
	}

	var body struct{ Data struct{ Results []result } }
	if err := json.Unmarshal(response, &body); err != nil {
		return nil, err
	}
	if len(body.Data.Results) != b.Size {
		return nil, fmt.Errorf("%d results for %d items", len(body.Data.Results), b.Size)
	}

	ids := make([]string, b.Size)
	for i, made := range body.Data.Results {
		ids[i] = made.LeaseID
	}
	return ids, nil
}

// Renew renews leases for LongTTL.
func (b Batches) Renew(ctx context.Context, ids []string) error {
	return b.apply(ctx, item{Operation: "renew", Increment: LongTTL}, ids)
}

// LookUp looks leases up.
func (b Batches) LookUp(ctx context.Context, ids []string) error {
	return b.apply(ctx, item{Operation: "lookup"}, ids)
}

// Revoke revokes leases.
func (b Batches) Revoke(ctx context.Context, ids []string) error {
	return b.apply(ctx, item{Operation: "revoke"}, ids)
}

// apply sends a batch that has the same item for each of the leases.
func (b Batches) apply(ctx context.Context, each item, ids []string) error {
	items := make([]item, len(ids))
	for i, id := range ids {
		items[i] = each
		items[i].LeaseID = id
	}

	_, err := b.send(ctx, items)
	return err
}

func (b Batches) send(ctx context.Context, items []item) ([]byte, error) {
	response, err := b.Client.Send(ctx, http.MethodPost, "sys/leases/batch", Fields{"items": items})

	// The response is searched and not decoded, since the nodes on this machine need the CPU time.
	if at := bytes.Index(response, []byte(`"errors":`)); at >= 0 {
		return nil, fmt.Errorf("an item was refused: %.300s", response[at:])
	}
	return response, err
}
