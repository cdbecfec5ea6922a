package clusterapi

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/barrier"
)

// sealKeyNode asks all members for their seal keys.
type sealKeyNode interface {
	SealKeyMembers(ctx context.Context) ([]barrier.SealKeyMember, error)
}

// sealKeyHandlers change the seal key. Requests contain only fingerprints, never a key.
type sealKeyHandlers struct {
	node     sealKeyNode
	change   *barrier.SealKeyChange
	barrier  *barrier.Barrier
	keys     SealKeys
	changing chan struct{} // a semaphore for writes, so that no key is forgotten while another request begins to use it
}

// alone returns a handler that runs serve only while no other write of these handlers is running. A call waits for that until its context
// ends.
func (h *sealKeyHandlers) alone(serve func(route.Call) (route.Response, error)) func(route.Call) (route.Response, error) {
	return func(c route.Call) (route.Response, error) {
		select {
		case h.changing <- struct{}{}:
			defer func() { <-h.changing }()
			return serve(c)
		case <-c.Context().Done():
			return route.Response{}, lease.Errorf(lease.Unavailable, "another change of the seal key is still running")
		}
	}
}

// sealKey serves sys/seal-key.
func (h *sealKeyHandlers) sealKey(c route.Call) (route.Response, error) {
	members, err := h.node.SealKeyMembers(c.Context())
	if err != nil {
		return route.Response{}, err
	}
	status, err := h.change.Status(members)
	if err != nil {
		return route.Response{}, err
	}

	// The total is never shown as less than what is left.
	shown := client.SealKeyStatus{Key: status.Key, State: string(status.State),
		Total: max(status.Change.Total, status.Left), Left: status.Left, Members: []client.SealKeyMember{}}

	if since := status.Change.Since; since != 0 {
		at := since.Std().UTC()
		shown.Changed = &at
	}
	if end := status.Change.Finished; end != 0 {
		at := end.Std().UTC()
		shown.Finished = &at
	}

	if key := h.barrier.SealKeys().Find(status.Key); key != nil {
		shown.Hash = key.Hash()
	}

	change, storage := status.Change, h.keys.Storage(c.Context())

	// A member that responds is cleared if the key was never changed, or if it has removed from its disk all that the previous key opens.
	for _, m := range members {
		shown.Members = append(shown.Members, client.SealKeyMember{NodeID: m.ID, Answered: m.Answered, Keys: append([]string{}, m.Keys...),
			Cleared: m.Answered && (change.ID == 0 || (change.Clear != 0 && m.Cleared == change.Clear)),
			Wrapped: storage[m.ID].Wrapped, Sources: storage[m.ID].Sources})
	}
	return route.Response{Data: shown, Warnings: status.Warnings, MountType: route.SystemType}, nil
}

// useSealKey serves sys/seal-key/use.
func (h *sealKeyHandlers) useSealKey(c route.Call) (route.Response, error) {
	in := c.Reader()
	key := strings.ToLower(strings.TrimSpace(in.String("key")))
	if len(key) != fingerprintSize && in.Err() == nil {
		return route.Response{}, lease.Invalidf("key must be the fingerprint of a seal key, " +
			"8 hex digits as sys/seal-key shows them: the key itself is never sent").WithCode(lease.CodeFingerprintInvalid)
	}
	if err := in.Err(); err != nil {
		return route.Response{}, err
	}
	return h.use(c, key)
}

// use begins the change to the seal key with this fingerprint, and responds with the status.
func (h *sealKeyHandlers) use(c route.Call, key string) (route.Response, error) {
	members, err := h.node.SealKeyMembers(c.Context())
	if err != nil {
		return route.Response{}, err
	}
	if err := h.change.Use(c.Context(), key, members); err != nil {
		return route.Response{}, err
	}
	return h.sealKey(c)
}

// fingerprintSize is the length of a seal key's fingerprint, in hex digits.
const fingerprintSize = 8

// finishSealKey serves sys/seal-key/finish.
func (h *sealKeyHandlers) finishSealKey(c route.Call) (route.Response, error) {
	members, err := h.node.SealKeyMembers(c.Context())
	if err != nil {
		return route.Response{}, err
	}

	if err := h.change.Finish(c.Context(), members); err != nil {
		return route.Response{}, err
	}
	if err := h.keys.Finished(c.Context()); err != nil {
		return route.Response{}, err
	}

	return h.sealKey(c)
}
