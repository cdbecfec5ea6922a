package database

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// rulesOf returns the rules that creation statements give a user. A statement that is an empty list in JSON gives none. It accepts
// quotes, since existing leases may have them and must still be repaired.
func rulesOf(statements []string) (redis.Rules, error) {
	if blank(statements) {
		return redis.DefaultRules, nil
	}
	return redis.ParseRules(statements)
}

// ruleWarnings warns of harmful rules, for a role and for each of its users.
func ruleWarnings(statements []string) []string {
	rules, _ := rulesOf(statements)
	warnings := rules.Warnings()
	if blank(statements) {
		warnings = append(warnings, fmt.Sprintf("the role has no rules, so its users may read all keys (%s): write creation_statements",
			strings.Join(rules, " ")))
	}
	return warnings
}

// admitRules checks the rules of a role that is written. Without a connection they may be SQL, which is never valid as rules.
func (r *role) admitRules(in *field.Reader, store backend.Store) (advice []string, err error) {
	if _, d, err := usable(store, r.Connection); err == nil && d != redisKind {
		return nil, nil
	}
	// An empty list is how a role without statements reads back. The text looks like no rights, and would give the default ones.
	if text, _ := in.Raw(forCreation.field()).(string); strings.TrimSpace(text) != "" && blank(r.Creation) {
		return nil, lease.Errorf(lease.Invalid, "creation_statements: the list has no rules, so users could read all keys: "+
			`write rules such as ["~app:*", "+@read"], or ["-@all"] for no rights`)
	}
	return ruleWarnings(r.Creation), nil
}

// rewritesFile reports whether the nodes write their users into their configuration.
func (c *connection) rewritesFile() bool {
	return c.behindSentinel() || dialects[c.Plugin] == redisKind && redis.Persistence(c.Redis.Persistence) == redis.Rewrite
}

// checkRewrite returns an error if a user of the role would spoil the configuration of the nodes.
func (r *role) checkRewrite(name string, c *connection) error {
	if !c.rewritesFile() {
		return nil
	}
	if rules, _ := rulesOf(r.Creation); rules.RewriteHarm() != "" {
		return lease.Errorf(lease.Invalid, "role %q issues no users with Sentinel or persistence=rewrite: a rule %s: match it with ?",
			name, rules.RewriteHarm())
	}
	return nil
}

// unsafeRoles returns a warning for each role of a connection that checkRewrite refuses.
func (c *connection) unsafeRoles(store backend.Store, name string) (warnings []string) {
	if !c.rewritesFile() {
		return nil
	}
	names, _ := roles.Names(store) // a role that cannot be read issues nothing
	for _, role := range names {
		if r, _ := roles.Get(store, role); r != nil && r.Connection == name {
			if err := r.checkRewrite(role, c); err != nil {
				warnings = append(warnings, messageOf(err))
			}
		}
	}
	return warnings
}

// admitRedisUsers checks the names of a static role that is new at a connection.
func (s *staticRotation) admitRedisUsers(c *connection) error {
	switch {
	case dialects[c.Plugin] != redisKind || !slices.ContainsFunc(s.role.Usernames, redis.HasQuote):
	case c.rewritesFile():
		return lease.Errorf(lease.Invalid, "username: it %s: use another name", redis.QuoteHarm)
	default:
		s.advice = append(s.advice, "username: it "+redis.QuoteHarm)
	}
	return nil
}
