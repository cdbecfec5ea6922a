package clusterapi

import (
	"context"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
)

// SealKeys is how the members store their seal keys. A source is what wraps a key on a member's disk, such as a key management service.
// Sources come from each member's own configuration, never from a request.
type SealKeys interface {
	// Wrapped returns this node's wrapped copies of a key.
	Wrapped(fingerprint string) seal.WrappedKey
	// Storage returns how the members that respond store their keys, by node ID. Only the fields Wrapped and Sources count.
	Storage(ctx context.Context) map[string]client.SealKeyMember
	// Wrap has each member wrap its keys for exactly the sources in its configuration.
	Wrap(ctx context.Context) (warnings []string, err error)
	// NewKey gives all members a new key.
	NewKey(ctx context.Context) (fingerprint string, err error)
	// Finished is called when a change of the key is finished.
	Finished(ctx context.Context) error
}

// unwrappedKeys implements SealKeys for a server without Config.SealKeys, whose keys have no sources.
type unwrappedKeys struct{}

var errNoSources = lease.Errorf(lease.Conflict, "this server has no sources for its seal key")

func (unwrappedKeys) Wrapped(id string) seal.WrappedKey { return seal.WrappedKey{Fingerprint: id} }

func (unwrappedKeys) Storage(context.Context) map[string]client.SealKeyMember { return nil }

func (unwrappedKeys) Wrap(context.Context) ([]string, error) { return nil, errNoSources }

func (unwrappedKeys) NewKey(context.Context) (string, error) { return "", errNoSources }

func (unwrappedKeys) Finished(context.Context) error { return nil }

// wrapSealKey serves sys/seal-key/wrap.
func (h *sealKeyHandlers) wrapSealKey(c route.Call) (route.Response, error) {
	warnings, err := h.keys.Wrap(c.Context())
	if err != nil {
		return route.Response{}, err
	}

	status, err := h.sealKey(c)
	status.Warnings = append(status.Warnings, warnings...)
	return status, err
}

// replaceSealKey serves sys/seal-key/replace.
func (h *sealKeyHandlers) replaceSealKey(c route.Call) (route.Response, error) {
	status, err := h.change.Status(nil)
	if err != nil {
		return route.Response{}, err
	}

	// While a change is under way, the request only reports on it, so that repeating it does not make yet another key.
	if status.State != barrier.SealKeyUnchanged && status.State != barrier.SealKeyFinished {
		shown, err := h.sealKey(c)
		shown.Warnings = append(shown.Warnings, "no key was made, because the change to "+status.Key+" is not finished yet")
		return shown, err
	}

	key, err := h.keys.NewKey(c.Context())
	if err != nil {
		return route.Response{}, err
	}
	return h.use(c, key)
}
