package withserver_test

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// keeperStory is a Keeper's set-up, and what happens to it.
type keeperStory struct {
	Token, Credential string
	TTL, TokenTTL     time.Duration
	Events            []string
	Heals             bool // it has time to recover before it is stopped
}

// After such events, a Keeper's idea of what lives can be wrong either way. It must recover, and Stop must leave nothing.
func TestAKeeperRecoversAndCleansUpAfterAnything(t *testing.T) {
	seed := testseed.Get(t)
	for run := range uint64(testsize.Pick(15, 120)) {
		rng := rand.New(rand.NewPCG(seed, run))
		pick := func(of ...string) string { return of[rng.IntN(len(of))] }
		s := keeperStory{
			Token: pick("login", "agent", "own"), Credential: pick("lease", "child token", "orphan token"),
			TTL: 30 * time.Second << rng.IntN(4), TokenTTL: 30 * time.Second << rng.IntN(4), Heals: rng.IntN(2) == 0,
		}
		for range 1 + rng.IntN(4) {
			s.Events = append(s.Events, pick("calm", "outage", "lost responses", "hang", "revocation"))
		}
		synctest.Test(t, func(t *testing.T) { s.play(t, rng) })
	}
}

func (s keeperStory) play(t *testing.T, rng *rand.Rand) {
	c := newCluster(t, s.TTL, 3*s.TTL)
	var event atomic.Value
	k := s.start(c, func(r *http.Request) (*http.Response, error) {
		switch event.Load() {
		case "outage":
			return unavailable(), nil
		case "hang":
			return nil, delay(r, time.Hour)
		case "lost responses":
			_, _ = c.RoundTrip(r)
			return nil, io.ErrUnexpectedEOF
		}
		return c.RoundTrip(r)
	})

	last, _ := k.Secret(t.Context())
	follow := func(d time.Duration) {
		time.Sleep(d)
		synctest.Wait()
		if len(k.Changes()) > 0 {
			last = <-k.Changes()
		}
	}

	for _, name := range s.Events {
		if event.Store(name); name == "revocation" && last.Auth != nil {
			c.must("auth/token/revoke", map[string]any{"token": last.Auth.ClientToken})
		} else if name == "revocation" {
			c.must("sys/leases/revoke/"+last.LeaseID, nil)
		}
		follow(time.Duration(rng.Int64N(int64(2 * time.Minute))))
	}

	event.Store("calm")
	if s.Heals && s.Token != "own" { // which may have been given up
		follow(2 * time.Minute)
		if !c.lives(last) {
			t.Errorf("%+v: the credential does not work two minutes later", s)
		}
	}

	if err := k.Stop(); err != nil {
		t.Errorf("%+v: Stop: %v", s, err)
	}
	if c.lives(last) {
		t.Errorf("%+v: the credential lives after Stop, want it revoked", s)
	}
}

func (s keeperStory) start(c *cluster, transport transportFunc) *client.Keeper {
	connection, config := client.Config{Transport: transport}, client.KeeperConfig{Fetch: fetch}
	if s.Credential != "lease" {
		config.Fetch = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Write(ctx, "auth/token/create", map[string]any{"ttl": s.TTL.String(), "no_parent": s.Credential == "orphan token"})
		}
	}

	shared := c.must("auth/token/create", map[string]any{"period": s.TokenTTL.String()})
	keepWith(c.t, c.client(""), client.RenewerConfig{}, []*client.Secret{shared})
	switch s.Token {
	case "own":
		connection.Token = shared.Auth.ClientToken
	case "agent":
		config.Login = func(context.Context, *client.Client) (*client.Secret, error) {
			return &client.Secret{Auth: &client.Auth{ClientToken: shared.Auth.ClientToken}}, nil
		}
	default:
		config.Login = func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			limits := client.TokenCreateRequest{TTL: s.TokenTTL.String(), ExplicitMaxTTL: (3 * s.TokenTTL).String()}
			return c.WithToken(lessortest.RootToken).CreateToken(ctx, limits)
		}
	}

	k, err := newClient(c.t, connection).Keep(c.t.Context(), config)
	if err != nil {
		c.t.Fatal(err)
	}
	return k
}

func (c *cluster) lives(secret *client.Secret) bool {
	if secret.Auth != nil {
		_, err := c.client(secret.Auth.ClientToken).LookupSelf(c.t.Context())
		return err == nil
	}
	found, err := c.client(lessortest.RootToken).LookupLease(c.t.Context(), secret.LeaseID)
	return err == nil && found.Data.Status == client.StatusActive
}
