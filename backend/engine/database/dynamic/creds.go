package dynamic

import (
	"context"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// A request for creds/<role> takes two calls of the engine. Prepare, in this file, checks the request and plans the lease without
// contacting the server. The lessor commits that plan as an intent, so that no login is created without a record of it. Then Create
// (target.go) makes the login at the server.

// LeaseData is stored encrypted with a lease. It has what is needed to create and drop the login, even after the role has been deleted.
// It contains no password.
type LeaseData struct {
	Connection string `json:"connection"` // the name of the connection through which the login was created
	Plugin     string `json:"plugin"`     // that connection's plugin at the time

	// These are the role's statements and its reassign_owned_to at the time of the issue. Creation and Rollback are removed once the login
	// exists, unless it has a Repair.
	Creation   []string `json:"creation,omitempty"`
	Rollback   []string `json:"rollback,omitempty"`
	Revocation []string `json:"revocation,omitempty"`
	Owner      string   `json:"owner,omitempty"`

	// Repair is set for a user at Redis nodes, which is created again at a node that loses it.
	Repair *Repairable `json:"repair,omitempty"`
	// Policy is the role's password policy.
	Policy string `json:"password_policy,omitempty"`

	// These help a dialect to find the login's sessions. A revocation works without them.
	Mark  string                `json:"mark,omitempty"`          // the cluster's mark
	Older dialect.OlderSessions `json:"older_sessions,omitzero"` // the server's sessions from before the login existed
}

// Encode returns the form in which a lease stores the data.
func (data *LeaseData) Encode() ([]byte, error) { return stored.FormatLease(data) }

// DecodeLeaseData is the reverse of Encode.
func DecodeLeaseData(encoded []byte) (*LeaseData, error) {
	return stored.ParseLease[LeaseData](encoded)
}

// Prepare checks a request for creds/<name>, and returns the plan of its lease.
func (ls *Logins) Prepare(_ context.Context, req *backend.Request) (*backend.Plan, error) {
	name := strings.TrimPrefix(req.Path, "creds/")
	r, err := Roles.Get(req.Store, name)
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, core.ErrUnknownRole(req, name, "roles", "static-creds")
	}

	c, d, err := ls.dialects.Usable(req.Store, r.Connection)
	if err != nil {
		return nil, err
	}
	if err := r.checkUsable(req, name, c, d); err != nil {
		return nil, err
	}

	in := credsFields.Read(req.Params)
	plan := &backend.Plan{
		Path:         req.Path,
		Role:         name,
		TTL:          in.Duration("ttl"),
		DefaultTTL:   r.DefaultTTL,
		MaxTTL:       r.MaxTTL,
		Renewable:    true,
		Target:       true,
		ExternalName: c.LoginNamer(req, name),
		Exclusive:    backend.InTurn(in, r.MaxHolders),
		Connection:   core.Connections.Prefix + r.Connection,
	}
	if err := in.Err(); err != nil {
		return nil, err
	}

	data := LeaseData{
		Connection: r.Connection,
		Plugin:     c.Plugin,
		Creation:   r.Creation,
		Rollback:   r.Rollback,
		Revocation: r.Revocation,
		Owner:      r.Owner,
		Policy:     r.PasswordPolicy,
	}
	plan.Internal, err = data.Encode()
	if err != nil {
		return nil, err
	}
	return plan, nil
}

// checkUsable returns an error if a role cannot issue a login through its connection. This is checked for each request, because the
// connection and the password policies can change after the role was written.
func (r *Role) checkUsable(req *backend.Request, name string, c *core.Connection, d dialect.Dialect) error {
	if !c.Allows(name) {
		return core.ErrNotAllowed(name)
	}

	// Missing creation statements have Vault's message, so the role's name is not added to it.
	err := r.parse(d)
	if errors.Is(err, dialect.ErrNoCreation) {
		return lease.Errorf(lease.Internal, "%s", err)
	}
	if err != nil {
		return lease.Errorf(lease.Invalid, "role %q: %s", name, err)
	}
	if err := r.checkIssue(name, c); err != nil {
		return err
	}

	if r.PasswordPolicy == "" && c.PasswordPolicy == "" {
		return nil
	}
	return c.CheckPolicy(req, r.PasswordPolicy, r.passwordScripts(d)...)
}

// Repairable is what a lease keeps, beside its creation statements, to put its user back on a node.
type Repairable struct {
	// Hash is the hash of the password.
	Hash string `json:"hash"`
	// Lineage is the cluster's lineage when the password was set (see backend.Request.LeaseLineage).
	Lineage string `json:"lineage"`
	// Replaced means that the issuance was repeated, so the user may have had another password before.
	Replaced bool `json:"replaced,omitempty"`
}
