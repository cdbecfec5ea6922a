package database

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/database/redis"
	"github.com/leasehold/leasehold/internal/dial"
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

// rotationAdvice warns if the nodes forget a rotation.
func (c *connection) rotationAdvice() []string {
	if p := redis.Persistence(c.Redis.Persistence); dialects[c.Plugin] != redisKind || p == redis.ACLFile || p == redis.Rewrite {
		return nil
	}
	return []string{"the new password is not saved, so a node that restarts has the one from its configuration again. " +
		"Leasehold keeps working with that; to retire it, set persistence and rotate again"}
}
