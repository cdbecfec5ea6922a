// Package webhook is the "webhook" engine: Leasehold calls a service of the user to create, renew and destroy objects, and
// manages their leases.
//
// A mount has one config (the allowed hosts and the settings for calls) and roles (the URLs, and the key that signs the calls).
// The service creates the object for a lease at creds/<role>. To find it again, the service gets the external name and the
// "internal" data of its own response. docs/engines/webhook.md is the page for authors of such services.
//
// What the package guarantees:
//   - Only hosts in the mount's config are called; on a -dev server, loopback hosts too. Calls use https, except to loopback. The
//     address is checked when the connection is opened, after DNS, so a name cannot lead to a forbidden address that is not listed
//     itself (T16, calls to internal addresses). There are no redirects and no proxies.
//   - Every call but a probe is signed. A call for a lease has the fencing index, and the same Idempotency-Key at every attempt (T17,
//     forged calls).
//   - Whatever the service returns, the size and the time of the response are limited. Of a failed issue or renewal, the caller of
//     the API sees only the status and a user_message, without control characters and with at most backend.MaxErrorText bytes (T24,
//     malicious targets).
//   - A lease can be revoked after its role has been deleted.
//   - An inventory is either complete or an error: if a role has no inventory_url, the mount has no inventory.
package webhook

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// Options are the dependencies of a Backend.
type Options struct {
	Dialer dial.Dialer      // opens the connections to the services
	Now    func() time.Time // the clock for signatures and for dates in Retry-After; nil for the system's
}

// Backend is the engine. It has no state but its connections and its budget for responses, and is safe for concurrent use.
type Backend struct {
	*backend.RouteTable

	now      func() time.Time
	clients  *clients
	budget   *fair.Limit // the memory of the large responses that are being read and decoded, in bytes
	maxNames int         // the most names in the inventory of one role; MaxInventory, except in tests
}

// New makes the engine.
func New(opts Options) *Backend {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	return &Backend{RouteTable: backend.NewRouteTable(routes()), now: opts.Now, clients: &clients{dialer: opts.Dialer},
		budget: fair.New(fair.Config{Size: budgetSize, Reserve: budgetReserve}), maxNames: MaxInventory}
}

// Close closes the idle connections.
func (b *Backend) Close() error {
	b.clients.close()
	return nil
}

// Spec declares the engine.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "webhook", API: b, Target: b, Fenced: true, Limits: b.Limits, Inventory: b.Inventory, InventoryParts: inventoryParts,
		Probe: b.Probe, Close: b.Close,
		Roles: roles.Names,
	}
}

// routes returns the routes of the engine. Those of creds/ have no handler, because Prepare and Create serve them.
func routes() []backend.Route {
	return []backend.Route{
		{Path: "config", Operation: backend.Read, Output: configFields, Serve: readConfig, Connection: true,
			Help: "Reads the allowed hosts and the settings of calls."},
		{Path: "config", Operation: backend.Write, Input: configFields, Serve: writeConfig, Stores: settings.Prefix, Connection: true,
			Help: "Sets the allowed hosts and how to call them: allowed_hosts, ca_cert, client_cert, client_key, " +
				"tls_server_name, timeout, max_answer."},
		// The routes that show or write roles are marked as Connection too, since a role has the address of its service and the secret.
		{Path: "roles", Operation: backend.List, Input: field.Paging, Serve: roles.ServeList, Connection: true,
			Help: "Lists the roles: after, limit."},
		{Path: "roles/{name}", Operation: backend.Read, Input: onlyName, Output: roleFields, Serve: readRole, Connection: true,
			Help: "Reads a role."},
		{Path: "roles/{name}", Operation: backend.Write, Input: roleFields, Serve: writeRole, Stores: roles.Prefix, Connection: true,
			TTLs: backend.TTLFields{Default: "default_ttl", Max: []string{"max_ttl"}},
			Help: "Creates or changes a role: issue_url, renew_url, revoke_url, inventory_url, secret, default_ttl, max_ttl, " +
				"renewable, params."},
		{Path: "roles/{name}", Operation: backend.Delete, Input: onlyName, Serve: deleteRole,
			Help: "Deletes a role. Its leases are still destroyed."},
		{Path: "creds/{name}", Operation: backend.Read, Class: backend.Issue, Waits: true, Input: credsFields, Output: field.FreeForm(),
			Help: "Creates an object at the role's service, with a lease: ttl."},
		{Path: "creds/{name}", Operation: backend.Write, Class: backend.Issue, Waits: true, Input: credsFields, Output: field.FreeForm(),
			Help: "Creates an object at the role's service, with a lease: ttl, params."},
	}
}

// Prepare reads a request for creds/<name>, and returns the plan for its lease.
func (b *Backend) Prepare(_ context.Context, req *backend.Request) (*backend.Plan, error) {
	name := strings.TrimPrefix(req.Path, "creds/")
	r, err := roles.Get(req.Store, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, lease.Errorf(lease.Invalid, "unknown role: %s", field.CleanText(name)).WithHint("%s", req.HintOfRoles())
	}

	cfg, err := loadConfig(req.Store)
	if err != nil {
		return nil, err
	}

	in := credsFields.Read(req.Params)
	plan := &backend.Plan{
		Path: req.Path, Role: name, TTL: in.Duration("ttl"),
		DefaultTTL: r.DefaultTTL, MaxTTL: r.MaxTTL, Renewable: r.Renewable, Target: true,
		Exclusive: backend.InTurn(in, r.MaxHolders),
	}

	// The role's URLs are checked again, because the config may have changed since the role was written.
	params := mergeParams(in, r.Params)
	r.checkHosts(in, cfg, req)
	if err := in.Err(); err != nil {
		return nil, err
	}

	// The lease keeps a copy of the role, so that it can be revoked whatever becomes of the role.
	if plan.Internal, err = newLeaseData(*r, params, req.DevMode).encode(); err != nil {
		return nil, err
	}
	return plan, nil
}

// mergeParams returns the caller's params together with the role's, which are fixed. The caller must not send a param that the role sets,
// because this could extend what the role allows.
func mergeParams(in *field.Reader, fixed map[string]any) map[string]any {
	params := map[string]any{}
	for key, value := range in.Object("params") {
		if isFixed(key, fixed) {
			in.Failf("params: %q is set by the role: leave it out", field.CleanText(key))
		}
		params[key] = value
	}
	for key, value := range fixed {
		params[key] = value
	}

	checkParams(in, params)
	return params
}

// isFixed reports whether a service could take a name for that of a fixed param. Case does not count, because some decoders of JSON,
// such as Go's, ignore it.
func isFixed(name string, fixed map[string]any) bool {
	for fixedName := range fixed {
		if strings.EqualFold(name, fixedName) {
			return true
		}
	}
	return false
}

// leaseData is stored encrypted with a lease: the role at the time of the issue and the data of the service.
type leaseData struct {
	Role     role            `json:"role"`               // the role, without its Params
	Params   map[string]any  `json:"params,omitempty"`   // the role's params together with the caller's
	Internal json.RawMessage `json:"internal,omitempty"` // the service's data in its response to issue
	Dev      bool            `json:"dev,omitempty"`      // loopback hosts may be called without being listed
}

// newLeaseData returns the data of a lease before the service has responded.
func newLeaseData(r role, params map[string]any, dev bool) *leaseData {
	// The role's Params are already in params, and a lease does not need the other two fields.
	r.Params, r.InventoryURL, r.DefaultSince = nil, "", 0
	return &leaseData{Role: r, Params: params, Dev: dev}
}

// params returns the params for calls; never nil, so that JSON has an object.
func (k *leaseData) params() map[string]any {
	if k.Params == nil {
		return map[string]any{}
	}
	return k.Params
}

func (k *leaseData) encode() ([]byte, error) { return stored.FormatLease(k) }

func decodeLeaseData(data []byte) (*leaseData, error) { return stored.ParseLease[leaseData](data) }
