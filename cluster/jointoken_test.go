package cluster_test

import (
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// tokenCluster is a cluster that requires join tokens, with the tokens of the joining nodes.
type tokenCluster struct {
	*clustertest.Cluster
	log bytesLog

	mu     sync.Mutex // guards tokens
	tokens map[string]string
}

// bytesLog is a log that the test can read.
type bytesLog struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *bytesLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *bytesLog) has(parts ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		found := true
		for _, p := range parts {
			found = found && strings.Contains(line, p)
		}
		if found {
			return true
		}
	}
	return false
}

func hashForTests(token string) (string, error) {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:]), nil
}

func newTokenCluster(t *testing.T, required bool) *tokenCluster {
	d := &tokenCluster{tokens: map[string]string{}}
	d.Cluster = clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		id := cfg.NodeID
		cfg.RequireJoinToken, cfg.HashJoinToken = required, hashForTests
		cfg.Log = slog.New(slog.NewTextHandler(&d.log, nil))
		cfg.JoinToken = func() (string, error) {
			d.mu.Lock()
			defer d.mu.Unlock()
			return d.tokens[id], nil
		}
	}})
	d.WaitLeader()
	return d
}

func (d *tokenCluster) make(t *testing.T, id string, ttl time.Duration) string {
	t.Helper()
	made, err := d.WaitLeader().CreateJoinToken(within(t, 5*time.Second), id, ttl)
	if err != nil {
		t.Fatalf("make a token for %s: %v", id, err)
	}
	return made.Token
}

func (d *tokenCluster) give(id, token string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tokens[id] = token
}

func (d *tokenCluster) refused(t *testing.T, what, id string, seconds time.Duration) {
	t.Helper()
	time.Sleep(seconds) // long enough for a wrong admission
	if _, member := voter(t, d.WaitLeader(), id); member {
		t.Errorf("%s: %s was let in", what, id)
	}
}

func (d *tokenCluster) member(t *testing.T, id string) {
	t.Helper()
	d.Wait(id+" to be a member", func() bool { _, member := voter(t, d.WaitLeader(), id); return member })
}

// TestT9_JoinNeedsAToken: a new node is admitted only with a token that was created for it. Otherwise both sides log the reason.
func TestT9_JoinNeedsAToken(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		d := newTokenCluster(t, true)
		n4 := d.Join()
		d.Wait("both sides to say so", func() bool {
			return d.log.has("a node was not admitted", "id=n4", "presented no join token") &&
				d.log.has("the cluster refuses to admit this node", "join-token n4")
		})
		d.refused(t, "no token", "n4", 500*time.Millisecond)

		d.give("n4", "join.guessed")
		d.Wait("the leader to say so", func() bool { return d.log.has("a node was not admitted", "id=n4", "not the newest token") })

		d.give("n4", d.make(t, "n5", 0))
		d.refused(t, "another node's token", "n4", time.Second)

		old := d.make(t, "n4", 0)
		token := d.make(t, "n4", 0)
		d.give("n4", old)
		d.refused(t, "a token that was replaced", "n4", time.Second)

		d.give("n4", token)
		d.member(t, "n4")
		mustPut(t, d.WaitLeader(), "p", "text")
		mustGet(t, n4, "p", "text")

		if d.log.has(token) {
			t.Error("the spent token is in the log")
		}
		if d.log.has(old) {
			t.Error("the replaced token is in the log")
		}
		d.WaitLeader().State().Read(func(v *fsm.View) {
			if made, ok := v.JoinToken("n4"); ok {
				t.Errorf("the spent token is kept: %+v", made)
			}
			switch made, ok := v.JoinToken("n5"); {
			case !ok:
				t.Error("n5's token is not kept")
			case strings.Contains(made.Hash, token):
				t.Errorf("n5's token at rest contains a token in the clear: %+v", made)
			case len(made.Hash) != 64:
				t.Errorf("the hash of n5's token has %d characters, want 64: %+v", len(made.Hash), made)
			}
		})

		if _, err := d.WaitLeader().CreateJoinToken(within(t, time.Second), "n4", 0); code(err) != lease.Conflict {
			t.Errorf("a token for a member: got %v, want a conflict", err)
		}
	})
}

// TestT9_ASpentTokenLetsNobodyIn: this includes the node for which the token was created, after it was removed.
func TestT9_ASpentTokenLetsNobodyIn(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		d := newTokenCluster(t, true)
		token := d.make(t, "n4", 0)
		d.give("n4", token)
		n4 := d.Join()
		d.member(t, "n4")
		mustPut(t, d.WaitLeader(), "p", "text")
		mustGet(t, n4, "p", "text")

		if err := d.WaitLeader().RemovePeer(within(t, 5*time.Second), "n4"); err != nil {
			t.Fatal(err)
		}
		d.Wait("n4 to stop", func() bool { return d.Fatal("n4") != nil })

		d.Stop("n4")
		d.Wipe("n4")
		d.Rejoined("n4")
		d.refused(t, "a spent token", "n4", time.Second)

		d.give("n4", d.make(t, "n4", 0))
		d.member(t, "n4")
	})
}

// TestT9_AnExpiredToken: log time decides when a token expires.
func TestT9_AnExpiredToken(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		d := newTokenCluster(t, true)
		d.give("n4", d.make(t, "n4", 100*time.Millisecond))
		time.Sleep(200 * time.Millisecond)
		mustPut(t, d.WaitLeader(), "p", "text") // a new entry, which advances log time
		d.Join()
		d.Wait("the leader to say so", func() bool { return d.log.has("a node was not admitted", "it has expired") })
		d.refused(t, "an expired token", "n4", 500*time.Millisecond)
	})
}

// TestT9_MembersNeedNoToken: a member that returns with another address is known.
func TestT9_MembersNeedNoToken(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		d := newTokenCluster(t, true)
		id := others(d.Cluster, d.WaitLeader().ID())[0]

		d.Stop(id)
		d.Move(id)
		n := d.Restart(id)
		mustPut(t, d.WaitLeader(), "p", "text")
		mustGet(t, n, "p", "text")

		d.Wait("its new address", func() bool {
			cfg, err := d.WaitLeader().Members()
			if err != nil {
				return false
			}
			for _, s := range cfg.Servers {
				if s.ID == id {
					return s.Address == n.PeerAddr()
				}
			}
			return false
		})
	})
}

// TestT9_ATokenThatIsPresentedMustBeGood: a request with an invalid token is refused, even if no token is required.
func TestT9_ATokenThatIsPresentedMustBeGood(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		d := newTokenCluster(t, false)
		d.give("n4", "join.guessed")
		d.Join()
		d.refused(t, "a bad token", "n4", time.Second)
		d.give("n4", "")
		d.member(t, "n4")
	})
}
