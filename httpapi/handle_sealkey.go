package httpapi

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/client"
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

func (h *sealKeyHandlers) routes() []route {
	return []route{
		{path: "sys/seal-key", operation: read, where: onLeader, access: sudo, output: client.SealKeyStatus{}, serve: h.sealKey,
			help: "Returns the current seal key, the keys that the members have, and the progress of a change."},
		{path: "sys/seal-key/use", operation: write, where: onLeader, access: sudo,
			input: field.NewTable(textField("key", "The fingerprint of the seal key.")).Named("SealKey"), output: client.SealKeyStatus{},
			serve: h.alone(h.useSealKey), slow: true,
			help: "Changes to a seal key that all members have, and re-encrypts everything: key."},
		{path: "sys/seal-key/finish", operation: write, where: onLeader, access: sudo, output: client.SealKeyStatus{},
			serve: h.alone(h.finishSealKey), slow: true, help: "Completes the change of the seal key when no member needs the old one."},
		{path: "sys/seal-key/wrap", operation: write, where: onLeader, access: sudo, output: client.SealKeyStatus{},
			serve: h.alone(h.wrapSealKey), slow: true,
			help: "Has each member wrap the seal key for exactly the sources in its own configuration."},
		{path: "sys/seal-key/replace", operation: write, where: onLeader, access: sudo, output: client.SealKeyStatus{},
			serve: h.alone(h.replaceSealKey), slow: true,
			help: "Changes to a new seal key that the members wrap for their sources, unless a change is under way."},
	}
}

// alone returns a handler that runs serve only while no other write of these handlers is running. A call waits for that until its context
// ends.
func (h *sealKeyHandlers) alone(serve func(*call) (response, error)) func(*call) (response, error) {
	return func(c *call) (response, error) {
		select {
		case h.changing <- struct{}{}:
			defer func() { <-h.changing }()
			return serve(c)
		case <-c.ctx.Done():
			return response{}, lease.Errorf(lease.Unavailable, "another change of the seal key is still running")
		}
	}
}

// sealKey serves sys/seal-key.
func (h *sealKeyHandlers) sealKey(c *call) (response, error) {
	members, err := h.node.SealKeyMembers(c.ctx)
	if err != nil {
		return response{}, err
	}
	status, err := h.change.Status(members)
	if err != nil {
		return response{}, err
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

	change, storage := status.Change, h.keys.Storage(c.ctx)

	// A member that responds is cleared if the key was never changed, or if it has removed from its disk all that the previous key opens.
	for _, m := range members {
		shown.Members = append(shown.Members, client.SealKeyMember{NodeID: m.ID, Answered: m.Answered, Keys: append([]string{}, m.Keys...),
			Cleared: m.Answered && (change.ID == 0 || (change.Clear != 0 && m.Cleared == change.Clear)),
			Wrapped: storage[m.ID].Wrapped, Sources: storage[m.ID].Sources})
	}
	return response{data: shown, warnings: status.Warnings, mountType: systemType}, nil
}

// useSealKey serves sys/seal-key/use.
func (h *sealKeyHandlers) useSealKey(c *call) (response, error) {
	in := c.reader()
	key := strings.ToLower(strings.TrimSpace(in.String("key")))
	if len(key) != fingerprintSize && in.Err() == nil {
		return response{}, lease.Invalidf("key must be the fingerprint of a seal key, " +
			"8 hex digits as sys/seal-key shows them: the key itself is never sent").WithCode(lease.CodeFingerprintInvalid)
	}
	if err := in.Err(); err != nil {
		return response{}, err
	}
	return h.use(c, key)
}

// use begins the change to the seal key with this fingerprint, and responds with the status.
func (h *sealKeyHandlers) use(c *call, key string) (response, error) {
	members, err := h.node.SealKeyMembers(c.ctx)
	if err != nil {
		return response{}, err
	}
	if err := h.change.Use(c.ctx, key, members); err != nil {
		return response{}, err
	}
	return h.sealKey(c)
}

// fingerprintSize is the length of a seal key's fingerprint, in hex digits.
const fingerprintSize = 8

// finishSealKey serves sys/seal-key/finish.
func (h *sealKeyHandlers) finishSealKey(c *call) (response, error) {
	members, err := h.node.SealKeyMembers(c.ctx)
	if err != nil {
		return response{}, err
	}

	if err := h.change.Finish(c.ctx, members); err != nil {
		return response{}, err
	}
	if err := h.keys.Finished(c.ctx); err != nil {
		return response{}, err
	}

	return h.sealKey(c)
}
