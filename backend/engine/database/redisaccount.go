package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// redisSession stands for the account on all nodes. It connects anew for each step, with every password that a node may have.
type redisSession struct {
	config   redis.Config
	password string // with which it has logged in
}

func (redisDialect) logIn(ctx context.Context, dialer dial.Dialer, c *connection, password string) (accountSession, error) {
	config, err := c.redisConfig()
	if err != nil {
		return nil, err
	}
	config.Dialer = dialer
	s := &redisSession{config: config, password: password}
	nodes := s.open(password)
	defer nodes.Close()
	if err := nodes.Accepts(ctx, password); err != nil {
		return nil, err
	}
	return s, nil
}

// open connects with a further password, which later steps try as well.
func (s *redisSession) open(password string) *redis.Deployment {
	if !slices.Contains(s.config.Account.Passwords, password) {
		s.config.Account.Passwords = append(slices.Clone(s.config.Account.Passwords), password)
	}
	return redis.Open(s.config)
}

func (s *redisSession) identify(ctx context.Context) (identity, error) {
	nodes := s.open(s.password)
	defer nodes.Close()
	servers, err := nodes.Servers(ctx)
	return identity{name: s.config.Account.Username, server: strings.Join(servers, " ")}, err
}

func (s *redisSession) change(ctx context.Context, _ []string, password string) (bool, error) {
	if s.config.Account.Username == "default" && (s.config.Topology != redis.Listed || len(s.config.Addrs) > 1) {
		return false, &operatorError{errors.New("replicas and Sentinels log in as default too, and would be locked out: " +
			"give Leasehold an account of its own")}
	}
	nodes := s.open(password)
	defer nodes.Close()
	return nodes.SetPassword(ctx, s.config.Account.Username, password)
}

func (s *redisSession) restore(ctx context.Context) error {
	_, err := s.change(ctx, nil, s.password)
	return err
}

func (*redisSession) close() {}

// knownPasswords returns all passwords with which the account may log in. A node of Redis may still have the one that was written.
func (c *connection) knownPasswords() []string {
	if written := c.Redis.Written; written != "" && !slices.Contains(c.passwords(), written) {
		return append(c.passwords(), written)
	}
	return c.passwords()
}

// savesUsers reports whether Leasehold makes the nodes save each change.
func (s *redisSettings) savesUsers() bool {
	p := redis.Persistence(s.Persistence)
	return p == redis.ACLFile || p == redis.Rewrite
}

// behindSentinel reports whether a failover makes the nodes rewrite their configuration, with the users of that moment.
func (c *connection) behindSentinel() bool {
	return dialects[c.Plugin] == redisKind && len(c.Redis.Sentinels) > 0
}

const persistenceRemedy = "set persistence to rewrite or aclfile"

// checkSavedPasswords refuses a rotation that no node saves, if a connection behind Sentinel would forget a password for it. Any
// password that was once in force may be in a node's file, and be the only one that works there after a restart.
func (r *rootRotation) checkSavedPasswords() error {
	if r.own.conn.Redis.savesUsers() {
		return nil
	}
	for _, h := range r.holders() {
		after := *h.conn
		after.Candidates = slices.Clone(after.Candidates)
		after.promote(r.old)
		after.addCandidate(r.new)
		forgotten := func(password string) bool { return !slices.Contains(after.knownPasswords(), password) }
		if h.conn.behindSentinel() && slices.ContainsFunc(h.conn.passwords(), forgotten) {
			return lease.Errorf(lease.Invalid, "another rotation would forget a password that Sentinel may have made a node save, "+
				"and lock Leasehold out after that node's restart: %s in connection %q", persistenceRemedy, r.own.name)
		}
	}
	return nil
}

// rotationAdvice warns if the nodes forget a rotation.
func (c *connection) rotationAdvice() []string {
	if dialects[c.Plugin] != redisKind || c.Redis.savesUsers() {
		return nil
	}
	return append([]string{"the new password is not saved, so a node that restarts has the one from its configuration again. " +
		"Leasehold keeps working with that; to retire it, set persistence and rotate again"}, c.sentinelAdvice()...)
}

// sentinelAdvice warns if checkSavedPasswords will end the rotations.
func (c *connection) sentinelAdvice() []string {
	if !c.behindSentinel() || c.Redis.savesUsers() {
		return nil
	}
	return []string{fmt.Sprintf("behind Sentinel, at most %d rotations are possible without persistence: %s",
		MaxCandidates+1, persistenceRemedy)}
}
