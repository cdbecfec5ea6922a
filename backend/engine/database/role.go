package database

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

var roles = stored.Collection[role]{Prefix: "roles/", Noun: "role"}

// role has the connection and the statements for its logins.
type role struct {
	Connection   string        `json:"connection"`
	Creation     []string      `json:"creation,omitempty"`
	Revocation   []string      `json:"revocation,omitempty"`
	Renewal      []string      `json:"renewal,omitempty"`
	Rollback     []string      `json:"rollback,omitempty"`
	Owner        string        `json:"owner,omitempty"` // reassign_owned_to
	DefaultTTL   time.Duration `json:"default_ttl,omitempty"`
	MaxTTL       time.Duration `json:"max_ttl,omitempty"`
	MaxHolders   int           `json:"max_holders,omitempty"`
	DefaultSince lease.Time    `json:"default_since,omitempty"` // see backend.RoleLimits

	PasswordPolicy string `json:"password_policy,omitempty"` // "": the connection's
}

// roleStatements are the statements of a role for one purpose.
type roleStatements struct {
	purpose
	texts *[]string
}

func (r *role) statements() []roleStatements {
	return []roleStatements{{forCreation, &r.Creation}, {forRevocation, &r.Revocation}, {forRenewal, &r.Renewal},
		{forRollback, &r.Rollback}}
}

func readRole(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	r, err := roles.Get(req.Store, name)
	if r == nil || err != nil {
		return nil, err
	}
	data := map[string]any{
		"db_name": r.Connection, "credential_type": "password",
		"default_ttl": int64(r.DefaultTTL / time.Second), "max_ttl": int64(r.MaxTTL / time.Second),
	}
	for _, s := range r.statements() {
		data[s.field()] = notNil(*s.texts)
	}
	if r.Owner != "" {
		data["reassign_owned_to"] = r.Owner
	}
	if r.PasswordPolicy != "" {
		data["credential_config"] = map[string]string{"password_policy": r.PasswordPolicy}
	}
	if r.MaxHolders > 0 {
		data["max_holders"] = r.MaxHolders
	}
	return &backend.Response{Data: data}, nil
}

// writeRole creates a role, or changes the fields that were sent if it exists.
func writeRole(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	var resp *backend.Response
	err := roles.Update(ctx, req.Store, name, func(r *role, exists bool) (err error) {
		if err := checkRoleName(staticRoles, req.Store, name); err != nil {
			return err
		}
		was, defaultTTL := r.Connection, r.DefaultTTL
		in := roleFields.Read(req.Params)
		if r.read(in); !exists || r.DefaultTTL != defaultTTL {
			r.DefaultSince = req.Now
		}
		if r.MaxHolders, err = backend.ReadMaxHolders(ctx, req, in, r.MaxHolders); err != nil {
			return err
		}
		if err := in.Err(); err != nil {
			return err
		}
		if err := r.check(in, req.Store); err != nil {
			return err
		}
		advice, err := r.checkOwner(req.Store)
		if err != nil {
			return err
		}
		ofPolicy, err := r.admitPolicy(ctx, req)
		if err != nil {
			return err
		}
		ofRules, err := r.admitRules(in, req.Store)
		if err != nil {
			return err
		}
		if resp = backend.Advised(in.Warnings(), slices.Concat(advice, ofPolicy, ofRules)); was == r.Connection {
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
func (r *role) read(in *field.Reader) {
	if in.Has("reassign_owned_to") {
		r.Owner = in.String("reassign_owned_to")
	}
	if in.Has("db_name") {
		r.Connection = in.String("db_name")
	}
	for _, s := range r.statements() {
		if in.Has(s.field()) {
			*s.texts = in.Strings(s.field())
		}
	}
	if in.Has("default_ttl") {
		r.DefaultTTL = in.Duration("default_ttl")
	}
	if in.Has("max_ttl") {
		r.MaxTTL = in.Duration("max_ttl")
	}
	if kind := in.String("credential_type"); kind != "" && kind != "password" {
		in.Failf("credential_type: %q is not supported: leave it out, or send password", field.CleanText(kind))
	}
	r.PasswordPolicy = policyInConfig(in, r.PasswordPolicy)
}

func (r *role) check(in *field.Reader, store backend.Store) error {
	if r.Connection == "" {
		return lease.Errorf(lease.Invalid, "database name is required")
	}
	if err := checkName(r.Connection); err != nil {
		return lease.Errorf(lease.Invalid, "db_name: %q is not a valid connection name", field.CleanText(r.Connection))
	}
	if r.MaxTTL > 0 && r.DefaultTTL > r.MaxTTL {
		in.Failf("default_ttl: %v is longer than max_ttl %v: make it shorter, or max_ttl longer", r.DefaultTTL, r.MaxTTL)
	}
	// A role may be written before its connection. Then only statements that are invalid in every dialect are refused; the others
	// are checked when a login is requested.
	possible := everyDialect
	if _, d, err := usable(store, r.Connection); err == nil {
		possible = []dialect{d}
	} else if blank(r.Creation) { // most likely a mistake, although Redis needs none
		possible = everyDialect[:1]
	}
	if !slices.ContainsFunc(possible, func(d dialect) bool { return r.parse(d) == nil }) {
		in.Failf("%s", r.parse(possible[0]))
	}
	return in.Err()
}

// reassignsTo matches the new owner in a REASSIGN OWNED statement.
var reassignsTo = regexp.MustCompile(`(?i)\bREASSIGN\s+OWNED\s+BY\s.+?\sTO\s+("[^"]+"|\w+)`)

// checkOwner checks whom the role names as the owner of what its logins leave. Statements that name the connection's account are
// only warned of: they do no harm until a login leaves something that runs with its owner's rights, and then they are undone.
func (r *role) checkOwner(store backend.Store) (advice []string, err error) {
	if most := (postgresDialect{}).maxName(); len(r.Owner) > most || field.CleanText(r.Owner) != r.Owner {
		return nil, lease.Errorf(lease.Invalid, "reassign_owned_to: send the name of a PostgreSQL role, of at most %d bytes", most)
	}
	account := ""
	if c, d, err := usable(store, r.Connection); err == nil {
		if account = d.user(c); r.Owner != "" && d != postgreSQL {
			return nil, lease.Errorf(lease.Invalid, "reassign_owned_to: only PostgreSQL can give objects another owner: leave it out")
		}
	}
	const remedy = "would get that account's rights: name a role that has no more rights than the logins"
	if r.Owner != "" && r.Owner == account {
		return nil, lease.Errorf(lease.Invalid, "reassign_owned_to: this is the connection's account, and views and functions %s", remedy)
	}
	own := []string{"current_user", "current_role", "session_user", account}
	for _, to := range reassignsTo.FindAllStringSubmatch(strings.Join(r.Revocation, "\n"), -1) {
		if to[1] == `"`+account+`"` || slices.Contains(own, strings.ToLower(to[1])) {
			return []string{"revocation_statements reassign to the connection's account. " +
				"A login that leaves views or functions will be kept, since they " + remedy}, nil
		}
	}
	return nil, nil
}

// parse lets a dialect read all statements.
func (r *role) parse(d dialect) error {
	for _, s := range r.statements() {
		if _, err := d.parse(s.purpose, *s.texts); errors.Is(err, errNoCreation) {
			return err
		} else if err != nil {
			return fmt.Errorf("%s: %w", s.field(), err)
		}
	}
	return nil
}

// Limits returns the current TTLs of a role.
func (*Backend) Limits(store backend.Store, name string) (*backend.RoleLimits, error) {
	r, err := roles.Get(store, name)
	if r == nil || err != nil {
		return nil, err
	}
	return &backend.RoleLimits{DefaultTTL: r.DefaultTTL, MaxTTL: r.MaxTTL, DefaultSince: r.DefaultSince}, nil
}
