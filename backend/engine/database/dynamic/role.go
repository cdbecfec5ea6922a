package dynamic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// Roles are the stored roles of a mount, which issue leased logins.
var Roles = stored.Collection[Role]{Prefix: "roles/", Noun: "role"}

// Role has the connection and the statements for its logins.
type Role struct {
	Connection string `json:"connection"` // the name of the connection (db_name)

	Creation   []string `json:"creation,omitempty"`
	Revocation []string `json:"revocation,omitempty"`
	Renewal    []string `json:"renewal,omitempty"`
	Rollback   []string `json:"rollback,omitempty"`
	Owner      string   `json:"owner,omitempty"` // reassign_owned_to: who gets the objects of a dropped login

	DefaultTTL   time.Duration `json:"default_ttl,omitempty"`
	MaxTTL       time.Duration `json:"max_ttl,omitempty"`
	MaxHolders   int           `json:"max_holders,omitempty"`   // how many leases may exist at a time; 0 means no limit
	DefaultSince lease.Time    `json:"default_since,omitempty"` // when DefaultTTL got its value (see backend.RoleLimits)

	PasswordPolicy string `json:"password_policy,omitempty"` // the name of the policy; empty for the connection's
}

// roleStatements are the statements of a role for one purpose.
type roleStatements struct {
	dialect.Purpose
	texts *[]string // the role's field that has them
}

// statements returns the role's four lists of statements, so that they can be read, shown and checked in a loop.
func (r *Role) statements() []roleStatements {
	return []roleStatements{
		{dialect.ForCreation, &r.Creation}, {dialect.ForRevocation, &r.Revocation},
		{dialect.ForRenewal, &r.Renewal}, {dialect.ForRollback, &r.Rollback},
	}
}

// readRole serves a read of roles/<name>.
func readRole(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := Roles.Get(req.Store, name)
	if r == nil || err != nil {
		return nil, err
	}

	data := map[string]any{
		"db_name": r.Connection, "credential_type": "password", "reassign_owned_to": r.Owner, "max_holders": r.MaxHolders,
		"default_ttl": int64(r.DefaultTTL / time.Second), "max_ttl": int64(r.MaxTTL / time.Second),
	}
	for _, s := range r.statements() {
		data[s.Field()] = core.NotNil(*s.texts)
	}
	if r.PasswordPolicy != "" {
		data["credential_config"] = map[string]string{"password_policy": r.PasswordPolicy}
	}
	return &backend.Response{Data: data}, nil
}

// writeRole creates a role, or changes the fields that were sent if it exists.
func (ls *Logins) writeRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	var resp *backend.Response
	err := Roles.Update(ctx, req.Store, name, func(r *Role, exists bool) (err error) {
		if err := core.CheckRoleName(ls.staticExists, req.Store, name); err != nil {
			return err
		}

		was, defaultTTL := r.Connection, r.DefaultTTL
		in := roleFields.Read(req.Params)
		r.read(in)

		// A lease keeps its TTL in renewals until the role's default changes, so the time of that change is recorded.
		if !exists || r.DefaultTTL != defaultTTL {
			r.DefaultSince = req.Now
		}

		r.MaxHolders = backend.ReadMaxHolders(in, r.MaxHolders)
		if err := in.Err(); err != nil {
			return err
		}

		// The connection may not exist yet, and then c is nil.
		c, _, _ := ls.dialects.Usable(req.Store, r.Connection)
		candidates := ls.dialects.Candidates(c)
		account := ""
		if c != nil {
			account = c.User()
		}

		if err := r.check(in, candidates); err != nil {
			return err
		}
		if err := r.checkOwner(ls.dialects, account, candidates); err != nil {
			return err
		}
		if err := r.checkStatements(account, candidates); err != nil {
			return err
		}
		ofPolicy, err := r.admitPolicy(req, c)
		if err != nil {
			return err
		}
		ofCreation, err := r.validate(candidates)
		if err != nil {
			return err
		}

		ofStatements := r.advice(account, candidates)
		resp = backend.Advised(nil, slices.Concat(ofStatements, ofPolicy, ofCreation, r.adviceOnConnection(req, name, c)))

		// The role's leases still need a connection that it has just left. If it keeps its connection, there is none to record.
		if was == r.Connection {
			was = ""
		}
		return recordFormer(ctx, req, name, was)
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// read applies the fields that were sent; the empty value clears a field.
func (r *Role) read(in *field.Reader) {
	field.Update(in, "reassign_owned_to", &r.Owner)
	field.Update(in, "db_name", &r.Connection)
	for _, s := range r.statements() {
		field.Update(in, s.Field(), s.texts)
	}
	field.Update(in, "default_ttl", &r.DefaultTTL)
	field.Update(in, "max_ttl", &r.MaxTTL)
	if kind := in.String("credential_type"); kind != "" && kind != "password" {
		in.Failf("credential_type: %q is not supported: leave it out, or send password", field.CleanText(kind))
	}
	r.PasswordPolicy = core.PolicyInConfig(in, r.PasswordPolicy)
}

// check returns an error for settings that cannot work. possible has the dialect of the role's connection, or all if that is unknown.
func (r *Role) check(in *field.Reader, possible []dialect.Dialect) error {
	if r.Connection == "" {
		return lease.Errorf(lease.Invalid, "database name is required").WithHint("send db_name: the name of a connection, as in config/NAME")
	}
	if err := core.CheckName(r.Connection); err != nil {
		return lease.Errorf(lease.Invalid, "db_name: %q is not a valid connection name", field.CleanText(r.Connection))
	}

	if r.MaxTTL > 0 && r.DefaultTTL > r.MaxTTL {
		in.Failf("default_ttl: %v is longer than max_ttl %v: make it shorter, or max_ttl longer", r.DefaultTTL, r.MaxTTL)
	}

	// A role may be written before its connection. Then only statements that are invalid in every dialect are refused; the others are
	// checked when a login is requested. Blank creation statements are judged by the first dialect alone: they are most likely a mistake,
	// although some dialects need none.
	if dialect.Blank(r.Creation) {
		possible = possible[:1]
	}
	if !slices.ContainsFunc(possible, func(d dialect.Dialect) bool { return r.parse(d) == nil }) {
		err := r.parse(possible[0])
		if errors.Is(err, dialect.ErrNoCreation) && in.Err() == nil {
			return lease.Errorf(lease.Invalid, "%s", err).WithHint("send creation_statements: the SQL that creates a login")
		}
		in.Failf("%s", err)
	}
	return in.Err()
}

// parse has a dialect read all statements of the role, and returns the first error.
func (r *Role) parse(d dialect.Dialect) error {
	for _, s := range r.statements() {
		// ErrNoCreation has Vault's text, so the name of the field is not added to it.
		if _, err := d.Parse(s.Purpose, *s.texts); errors.Is(err, dialect.ErrNoCreation) {
			return err
		} else if err != nil {
			return fmt.Errorf("%s: %w", s.Field(), err)
		}
	}
	return nil
}

// Limits returns the current TTLs of a role.
func (*Logins) Limits(store backend.Store, name string) (*backend.RoleLimits, error) {
	r, err := Roles.Get(store, name)
	if r == nil || err != nil {
		return nil, err
	}
	return &backend.RoleLimits{DefaultTTL: r.DefaultTTL, MaxTTL: r.MaxTTL, DefaultSince: r.DefaultSince}, nil
}

// OfferRoles implements backend.Spec.Offers. It keeps the connections that it has read, since many roles may use the same one.
func OfferRoles(store backend.Store) func(string) (clientURL string, usable bool, err error) {
	known := map[string]*core.Connection{}
	return func(name string) (string, bool, error) {
		r, err := Roles.Get(store, name)
		if r == nil || err != nil {
			return "", false, err
		}

		c := known[r.Connection]
		if c == nil {
			if c, err = core.Connections.Get(store, r.Connection); c == nil || err != nil {
				return "", false, err
			}

			// The CA is dropped, so that a pass over many connections does not hold all their bundles in memory.
			c.CA = ""
			known[r.Connection] = c
		}
		return strings.TrimSpace(c.ClientURL), c.Allows(name), nil
	}
}
