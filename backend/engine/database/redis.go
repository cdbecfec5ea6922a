package database

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/redis"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/feature"
)

// redisDialect is the dialect of Redis and Valkey. docs/redis.md describes it.
type redisDialect struct{}

func (redisDialect) level() uint32                { return feature.Redis }
func (redisDialect) maxName() int                 { return 100 }
func (redisDialect) resolve(c *connection) string { return c.URL }
func (redisDialect) user(c *connection) string    { return c.Username }

// ruleScript is the script of Redis: a user's rules.
type ruleScript redis.Rules

func (s ruleScript) empty() bool                                { return len(s) == 0 }
func (s ruleScript) render(map[string]string) ([]string, error) { return s, nil }

func (redisDialect) parse(p purpose, texts []string) (script, error) {
	if p != forCreation {
		if !blank(texts) {
			return nil, errors.New("they are not supported for Redis: leave them out")
		}
		return ruleScript(nil), nil
	}
	rules, err := rulesOf(texts)
	return ruleScript(rules), err
}

func (redisDialect) adopt(c *connection) error {
	if c.URL == "" {
		return nil
	}
	u, account, err := splitRedisURL(c.URL)
	if err != nil || account == "" {
		return err
	}
	if account, err = adoptAccount(c, account, url.PathUnescape); err != nil {
		return err
	}
	c.URL = u.Scheme + "://" + account + "@" + u.Host + u.EscapedPath()
	return nil
}

func (redisDialect) place(c *connection) string {
	topology, addrs, err := c.redisAddrs()
	switch place := strings.Join(addrs, ", "); {
	case err != nil:
		return ""
	case topology == redis.Sentinel:
		return fmt.Sprintf("%s of the Sentinels %s", c.Redis.PrimaryName, place)
	case topology == redis.Cluster:
		return "the cluster of " + place
	default:
		return place
	}
}

func (redisDialect) open(dialer dial.Dialer, c *connection) (server, error) {
	config, err := c.redisConfig()
	if err != nil {
		return nil, err
	}
	config.Dialer = dialer
	return &redisServer{nodes: redis.Open(config)}, nil
}

func (redisDialect) classify(err error) errorClass {
	e, ok := errors.AsType[*redis.Error](err)
	if !ok {
		return errorClass{}
	}
	return errorClass{reason: e.Error(), login: e.Kind == redis.Login, permanent: e.Kind == redis.Login || e.Kind == redis.Refused}
}

// redisServer is all nodes of a deployment.
type redisServer struct {
	nodes *redis.Deployment
	// leased has the users of the mount's active leases by name, so that a round decrypts only new ones. Rounds take turns.
	leased map[string]*leasedUser
}

func (s *redisServer) close()                         { s.nodes.Close() }
func (s *redisServer) ping(ctx context.Context) error { return s.nodes.Ping(ctx) }

func (s *redisServer) create(ctx context.Context, l *login) ([]string, error) {
	rules, _ := l.script.(ruleScript)
	warnings, err := s.nodes.Create(ctx, &redis.User{Name: l.name, Hash: redis.Hash(l.secret), Rules: redis.Rules(rules)})
	if errors.As(err, new(*redis.Unsent)) {
		return nil, unsent{err}
	}
	return warnings, err
}

// renew calls no node: users do not expire, one that is missing is about to be repaired, and leases must survive an outage.
func (*redisServer) renew(context.Context, *login) error { return nil }

// drop waits for single nodes, so that they neither open the mount's breaker nor make the lease irrevocable.
func (s *redisServer) drop(ctx context.Context, l *login) error {
	err := s.nodes.Delete(ctx, l.name)
	if errors.As(err, new(*redis.Incomplete)) {
		return &waitError{fmt.Errorf("it was deleted on the nodes that respond, and is waiting for %w", err)}
	}
	return err
}

// names returns all names at once, since the server has no pages.
func (s *redisServer) names(ctx context.Context, mark, after string, _ int) ([]string, error) {
	if after != "" {
		return nil, nil
	}
	listing := s.nodes.List(ctx, mark)
	return slices.Sorted(maps.Keys(listing.Names())), listing.Err
}

func (s *redisServer) check(ctx context.Context, _ *connection) ([]string, error) {
	return s.nodes.Check(ctx)
}
