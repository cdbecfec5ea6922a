package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// The headers of a call.
const (
	signatureHeader   = "X-Leasehold-Signature"
	fencingHeader     = "X-Leasehold-Fencing"
	idempotencyHeader = "Idempotency-Key"
)

// The actions: the values of the field "action" in the body of a call.
const (
	issue     = "issue"
	renew     = "renew"
	revoke    = "revoke"
	inventory = "inventory"
)

// maxErrorBody limits how much of an error response is read, in bytes.
const maxErrorBody = 4 << 10

// call is the body of a call for one lease.
type call struct {
	Action       string          `json:"action"`
	LeaseID      string          `json:"lease_id"`
	ExternalName string          `json:"external_name"`
	Role         string          `json:"role"`
	Params       map[string]any  `json:"params"`
	TTL          int64           `json:"ttl,omitempty"`         // in seconds; absent in revoke
	ExpireTime   string          `json:"expire_time,omitempty"` // in RFC 3339
	Attempt      int             `json:"attempt"`               // counts the lease's revoke calls from 1; always 1 for the other actions
	Fence        lease.Fence     `json:"fencing_index"`
	Internal     json.RawMessage `json:"internal,omitempty"` // what the service has stored with the lease in its response to issue

	generation uint64 // the lease's generation; not in the body, but a part of the Idempotency-Key
}

// setEnd sets the TTL and the end of the lease. The TTL is rounded up to whole seconds, so that the object does not expire before the
// lease.
func (c *call) setEnd(ttl time.Duration, expire time.Time) {
	c.TTL = int64((ttl + time.Second - 1) / time.Second)
	if !expire.IsZero() {
		c.ExpireTime = expire.UTC().Format(time.RFC3339Nano)
	}
}

// idempotencyKey returns a key that is the same for every attempt at one action in one generation of the lease.
func (c *call) idempotencyKey() string {
	return fmt.Sprintf("%s-%s-%d", c.Action, c.ExternalName, c.generation)
}

// sign returns the signature header for a body that is sent at unix, in seconds.
func sign(secret string, unix int64, body []byte) string {
	t := strconv.FormatInt(unix, 10)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(t + "."))
	mac.Write(body)
	return "t=" + t + ",v1=" + hex.EncodeToString(mac.Sum(nil))
}

// response is the response to a call.
type response struct {
	host   string // the host that has responded, with its port if the URL has one
	status int
	header http.Header
	body   []byte      // at most max_answer bytes, and at most maxErrorBody of a failure
	cut    bool        // the body was longer than that
	err    error       // why the body ended early; nil if it did not
	share  *fair.Share // what the response holds of the budget; nil for a small one
}

// post makes a call for a lease. It adds the lease's params to the body, and the fencing index and the Idempotency-Key as headers.
func (b *Backend) post(ctx context.Context, cfg *config, k *leaseData, rawURL string, c *call) (*response, error) {
	c.Params = k.params()
	headers := map[string]string{
		fencingHeader: strconv.FormatUint(uint64(c.Fence), 10), idempotencyHeader: c.idempotencyKey(),
	}
	return b.send(ctx, cfg, k, rawURL, c.Action, c, headers)
}

// send makes a call that is signed with the role's secret, and reads the response. The config limits its duration and size. The
// caller must release the response when it has decoded it.
func (b *Backend) send(
	ctx context.Context, cfg *config, k *leaseData, rawURL, action string, message any, headers map[string]string,
) (*response, error) {
	// The URL was checked when the role was written, but the config may have changed since.
	u, err := cfg.permit(rawURL, k.Dev)
	if err != nil {
		return nil, &refusedURL{action + "_url", err}
	}
	client, err := b.clients.get(cfg, k.Dev)
	if err != nil {
		return nil, err
	}

	body, err := field.FormatJSON(message)
	if err != nil {
		return nil, fmt.Errorf("encode the call: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, cfg.timeout())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("make the call: %w", withoutURL(err))
	}

	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "leasehold")
	req.Header.Set(signatureHeader, sign(k.Role.Secret, b.now().Unix(), body))

	// A nil header is not sent, but allows the client to repeat the call after a stale connection.
	req.Header[idempotencyHeader] = nil
	for name, value := range headers {
		req.Header.Set(name, value)
	}

	// A call to a blocked address has contacted nothing, so it says nothing about the target.
	resp, err := client.Do(req)
	if !errors.As(err, new(*addressError)) {
		backend.NoteContact(ctx)
	}
	if err != nil {
		return nil, newNoResponse(u.Host, err)
	}
	defer resp.Body.Close()

	received := &response{host: u.Host, status: resp.StatusCode, header: resp.Header}
	if err := received.read(ctx, b.budget, resp, action, cfg.maxAnswer()); err != nil {
		return nil, err
	}
	return received, nil
}

// read reads as much of the body as is needed, and at most limit bytes. The body of a successful revoke is not needed; a short one is read
// all the same, so that the connection can be used again. It returns an error only if ctx ends while it waits for the budget.
func (received *response) read(ctx context.Context, budget *fair.Limit, resp *http.Response, action string, limit int) error {
	switch {
	case received.class() != accepted:
		limit = min(limit, maxErrorBody)
	case action == revoke && (resp.ContentLength < 0 || resp.ContentLength > maxErrorBody):
		return nil
	}

	// One byte more than a limit shows whether the body is longer.
	received.body, received.err = io.ReadAll(io.LimitReader(resp.Body, int64(min(limit, smallResponse))+1))
	if received.err == nil && len(received.body) > smallResponse && limit > smallResponse {
		if err := received.readLarge(ctx, budget, resp, limit); err != nil {
			return err
		}
	}

	if len(received.body) > limit {
		received.body, received.cut = received.body[:limit], true
	}
	return nil
}

// refusedURL is the error for a URL that the mount's config does not allow.
type refusedURL struct {
	field string // the role's field that has the URL, such as "revoke_url"
	err   error
}

func (e *refusedURL) Error() string { return e.field + ": " + e.err.Error() }
func (e *refusedURL) Unwrap() error { return e.err }

// withoutURL removes the URL from a client's error, because its path or query may be confidential.
func withoutURL(err error) error {
	var e *url.Error
	if errors.As(err, &e) {
		return e.Err
	}
	return err
}

// secretsOf returns the texts that are removed from errors: the signing key, and the longer texts in the service's internal data.
func secretsOf(k *leaseData) []string {
	var secrets []string
	if k.Role.Secret != "" {
		secrets = append(secrets, k.Role.Secret)
	}

	// Texts are collected at any depth of the data. The keys of objects do not count.
	var walk func(v any)
	walk = func(v any) {
		switch v := v.(type) {
		case string:
			if len(v) >= minInternalSecret {
				secrets = append(secrets, v)
			}
		case map[string]any:
			for _, item := range v {
				walk(item)
			}
		case []any:
			for _, item := range v {
				walk(item)
			}
		}
	}

	// Parsing fails for a lease without internal data, which then has no further secrets.
	if obj, err := field.ParseObject(k.Internal); err == nil {
		walk(obj)
	}
	return secrets
}

// minInternalSecret is the minimum length of a text in the internal data to count as a secret, in bytes. Shorter ones are taken for
// ordinary words.
const minInternalSecret = 8
