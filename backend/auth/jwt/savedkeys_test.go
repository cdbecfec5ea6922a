package jwt_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/barrier"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// The outcomes of a login.
const (
	accepted    lease.Code = 0
	refused                = lease.Invalid
	unavailable            = lease.Unavailable
)

// cluster is a replicated state with a mount and its issuer, in virtual time. Core is the leader; each node has its own memory.
type cluster struct {
	*lessortest.World
	t      *testing.T
	dialer *dialtest.Dialer
	mount  *lease.Mount
	url    string
	a, b   jose.JSONWebKey // at first, the issuer publishes a
	log    bytes.Buffer    // the log of all nodes

	mu        sync.Mutex // guards the fields below
	published []jose.JSONWebKey
	down      bool
	fetches   int
}

func inCluster(t *testing.T, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{World: lessortest.New(t), t: t, dialer: dialtest.InMemory(),
			a: signingKey("a"), b: signingKey("b")}
		server := c.dialer.NewServer(t, c)
		server.Start()
		c.url = server.URL
		c.publish(c.a)
		c.failOver()
		var err error
		if c.mount, err = c.Mounts.Enable(t.Context(), mounts.Request{Path: "jwt", Type: "jwt", Auth: true}); err != nil {
			t.Fatal(err)
		}
		c.configure(nil)
		c.write("role/ci", params{"user_claim": "sub", "bound_subject": "job"})
		test(c)
	})
}

func signingKey(id string) jose.JSONWebKey {
	_, key, _ := ed25519.GenerateKey(nil)
	return jose.JSONWebKey{Key: key, KeyID: id, Algorithm: string(jose.EdDSA)}
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	base := "http://" + r.Host
	switch {
	case c.down, r.URL.Path == "/token":
		w.WriteHeader(http.StatusBadGateway)
	case r.URL.Path == "/keys":
		c.fetches++
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: c.published})
	default:
		_ = json.NewEncoder(w).Encode(params{"issuer": base, "jwks_uri": base + "/keys", "authorization_endpoint": base + "/auth",
			"token_endpoint": base + "/token"})
	}
}

func (c *cluster) publish(keys ...jose.JSONWebKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.published, c.down = []jose.JSONWebKey{}, false
	for _, key := range keys {
		c.published = append(c.published, key.Public())
	}
}

func (c *cluster) stopIssuer() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = true
}

// failOver lets a node lead that has just started, and returns the former leader.
func (c *cluster) failOver() (former *core.Core) {
	method := jwt.New(jwt.Options{Dialer: c.dialer})
	c.t.Cleanup(func() { method.Close() })
	c.Backends = backend.NewRegistry(method)
	former, c.Core = c.Core, c.NewCore(slog.New(slog.NewTextHandler(&c.log, nil)))
	return former
}

func (c *cluster) pass(d time.Duration) {
	time.Sleep(d)
	c.Clock.Advance(d)
}

func (c *cluster) write(path string, p params) *backend.Response {
	c.t.Helper()
	req := c.Request(c.mount, backend.Write, path)
	req.Params = p
	resp, err := c.Router.Handle(c.t.Context(), req)
	if err != nil {
		c.t.Fatalf("%s: %v", path, err)
	}
	return resp
}

func (c *cluster) configure(p params) {
	c.t.Helper()
	if p == nil {
		p = params{"oidc_discovery_url": c.url, "oidc_client_id": "app", "oidc_client_secret": "secret"}
	}
	p["skip_jwks_validation"] = true
	c.write("config", p)
}

func (c *cluster) token(key jose.JSONWebKey) params {
	claims := jwttest.Claims{"iss": c.url, "sub": "job", "exp": time.Now().Add(time.Minute).Unix()}
	return params{"role": "ci", "jwt": jwttest.Sign(c.t, key, claims)}
}

func (c *cluster) call(op backend.Operation, path string, p params, want lease.Code) {
	c.t.Helper()
	req := c.Request(c.mount, op, path)
	req.Params = p
	_, err := c.Tokens.Login(c.t.Context(), req)
	if (err == nil) != (want == accepted) {
		c.t.Fatalf("%s: got the error %v; want it accepted: %v", path, err, want == accepted)
	}
	if err != nil && lease.CodeOf(err) != want {
		c.t.Fatalf("%s: code of %q = %v, want %v", path, err, lease.CodeOf(err), want)
	}
}

func (c *cluster) login(key jose.JSONWebKey, want lease.Code) {
	c.t.Helper()
	c.call(backend.Write, "login", c.token(key), want)
}

// saves returns the log entries that have saved keys.
func (c *cluster) saves() (saves []*command.SwapEntry) {
	for _, cmd := range c.Proposer.Commands() {
		if swap, ok := cmd.(*command.SwapEntry); ok && swap.Key == "issuer/keys" {
			saves = append(saves, swap)
		}
	}
	return saves
}

func TestKeysLastADayAfterTheLastFetchAcrossFailovers(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.pass(30 * time.Minute)
		c.login(c.a, accepted) // the last successful fetch

		c.stopIssuer()
		c.pass(time.Hour)
		c.login(c.a, accepted)

		for range 22 {
			c.failOver()
			c.pass(time.Hour)
			c.login(c.a, accepted)
		}

		c.pass(59 * time.Minute)
		c.failOver()
		c.login(c.a, accepted)

		c.pass(time.Minute)
		c.login(c.a, unavailable)
		c.failOver()
		c.login(c.a, unavailable)
	})
}

func TestSavedKeysExpireByEitherClock(t *testing.T) {
	for _, pass := range []func(*cluster){
		func(c *cluster) { time.Sleep(24 * time.Hour) },
		func(c *cluster) { c.Clock.Advance(24 * time.Hour) },
	} {
		inCluster(t, func(c *cluster) {
			c.stopIssuer()
			pass(c)
			c.failOver()
			c.login(c.a, unavailable)
		})
	}
}

func TestANewLeaderAsksTheIssuerBeforeItUsesSavedKeys(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.publish(c.b)
		c.failOver()
		c.login(c.a, refused)
	})
}

func TestAWithdrawnKeyDoesNotComeBack(t *testing.T) {
	// Each history begins when the issuer has replaced the key a by b, and no node knows it yet.
	for name, history := range map[string]func(*cluster){
		"a failover": func(c *cluster) {
			c.login(c.b, accepted)
			c.failOver()
		},

		"a failover after explain": func(c *cluster) {
			c.write("explain", c.token(c.b))
			c.failOver()
		},

		"the former leader leads again": func(c *cluster) {
			former := c.failOver()
			c.login(c.b, accepted)
			c.Core = former
		},

		"a follower has fetched, and then leads for a while": func(c *cluster) {
			c.failOver()
			c.Proposer.FailOn(&command.SwapEntry{}, lessortest.Refuse)
			c.write("explain", c.token(c.b))
			c.Proposer.Fault(nil)
			c.stopIssuer()
			c.pass(time.Minute)
			c.login(c.b, accepted)
			c.failOver()
		},

		"the write of a deposed leader arrives late": func(c *cluster) {
			c.publish(c.a, c.b)
			var late fsm.Command
			c.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
				late = cmd
				return lessortest.LoseBefore
			})

			c.write("explain", c.token(c.b))
			c.Proposer.Fault(nil)

			c.publish(c.b)
			c.pass(time.Minute)
			former := c.failOver()
			c.login(c.b, accepted)
			c.stopIssuer()

			_, _ = c.Proposer.Propose(c.t.Context(), late)
			c.Core = former
			c.login(c.b, accepted) // an occasion to save again
			c.failOver()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.pass(time.Minute)
				c.publish(c.b)
				history(c)

				c.stopIssuer()
				c.login(c.b, accepted)
				c.pass(time.Second)
				c.login(c.a, unavailable)
			})
		})
	}
}

func TestWhatEndsSavedKeys(t *testing.T) {
	for name, event := range map[string]func(*cluster){
		"a restore":     func(c *cluster) { c.RestoreElsewhere(c.t, false) },
		"another URL":   func(c *cluster) { c.stopIssuer(); c.configure(params{"jwks_url": c.url + "/other"}) },
		"a write again": func(c *cluster) { c.stopIssuer(); c.configure(nil) },
		"an empty key set": func(c *cluster) {
			c.publish()
			c.pass(10 * time.Minute)
			c.login(c.a, unavailable)
		},
		"a withdrawal while there is no room for the new keys": func(c *cluster) {
			size := len(c.saves()[0].Value)
			c.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
				if swap, ok := cmd.(*command.SwapEntry); ok && len(swap.Value) > size {
					return lessortest.Refuse
				}
				return lessortest.Commit
			})
			c.publish(c.b, signingKey("c"))
			c.pass(time.Minute)
			c.login(c.b, accepted)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				event(c)

				c.stopIssuer()
				c.pass(time.Second)
				c.login(c.a, unavailable)
				c.failOver()
				c.login(c.a, unavailable)
			})
		})
	}
}

func TestSavedKeysOutlastAChangeOfTheSealKey(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.stopIssuer()

		next, err := seal.NewStaticKey(rand.Reader)
		if err != nil {
			c.t.Fatal(err)
		}
		both := seal.StaticKeys{c.SealKey, next}
		members := []barrier.SealKeyMember{{ID: "n1", Answered: true, Keys: both.IDs()}}
		if err := c.Barrier.SetSealKeys(both); err != nil {
			c.t.Fatal(err)
		}
		if err := c.SealKeyChange.Use(c.t.Context(), next.ID(), members); err != nil {
			c.t.Fatal(err)
		}

		ctx, stop := context.WithTimeout(c.t.Context(), time.Minute)
		defer stop()
		if err := c.Resealer.Run(ctx); err != nil {
			c.t.Fatal(err)
		}

		c.SealKey = next
		c.failOver()
		c.login(c.a, accepted)
	})
}

func TestForgedTokensDoNotFillTheLog(t *testing.T) {
	for name, test := range map[string]struct {
		flaps bool
		most  int
	}{"the issuer is up": {false, 3}, "every second fetch fails": {true, 14}} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				other := signingKey("c")
				c.publish(c.a, other)
				c.configure(nil)
				before := len(c.saves())

				for n := range 120 {
					c.pass(time.Minute)
					c.publish(c.a, other)
					if n%4 == 0 {
						c.publish(other, c.a)
					}
					if test.flaps && n%2 == 1 {
						c.stopIssuer()
						c.login(c.b, unavailable)
					} else {
						c.login(c.b, refused)
					}
				}

				if saves := len(c.saves()) - before; saves < 2 || saves > test.most {
					c.t.Errorf("%d fetches in two hours took %d log entries, want 2 to %d", c.fetches, saves, test.most)
				}
				if c.fetches < 60 {
					c.t.Errorf("got %d fetches in two hours, want at least 60", c.fetches)
				}
			})
		})
	}
}

func TestAFailedSaveIsLoggedOnce(t *testing.T) {
	inCluster(t, func(c *cluster) {
		rotate := func(wantWarnings int) {
			c.t.Helper()
			key := signingKey("next")
			c.publish(key)
			for range 3 {
				c.pass(time.Minute)
				c.login(key, accepted)
			}
			if got := strings.Count(c.log.String(), "keys were not saved"); got != wantWarnings {
				c.t.Fatalf("got %d warnings, want %d:\n%s", got, wantWarnings, &c.log)
			}
		}
		c.Proposer.FailOn(&command.SwapEntry{}, lessortest.Refuse) // as on a follower
		rotate(0)
		c.Proposer.FailOn(&command.SwapEntry{}, lessortest.LoseBefore)
		rotate(1)
		c.Proposer.Fault(nil)
		rotate(1)

		// Only the removal of the withdrawn key succeeds.
		swaps := 0
		c.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
			if _, ok := cmd.(*command.SwapEntry); ok {
				if swaps++; swaps == 1 {
					return lessortest.LoseBefore
				}
			}
			return lessortest.Commit
		})
		rotate(2)
		if !strings.Contains(c.log.String(), "mount="+c.mount.Path) {
			c.t.Errorf("the warning does not name the mount:\n%s", &c.log)
		}
	})
}

func TestKeysAreSavedAgainAfterTheCopyHasExpired(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.pass(25 * time.Hour)
		c.login(c.a, accepted)
		c.stopIssuer()
		c.failOver()
		c.login(c.a, accepted)
	})
}

// The provider's endpoints are saved with its keys. A callback that has saved keys and then fails may still be retried.
func TestBrowserLoginsWithSavedKeys(t *testing.T) {
	inCluster(t, func(c *cluster) {
		const back = "http://localhost:8250/oidc/callback"
		c.write("role/staff", params{"user_claim": "sub", "bound_subject": "ann", "allowed_redirect_uris": back})
		c.stopIssuer()
		c.failOver()
		address, err := url.Parse(c.write("oidc/auth_url", params{"role": "staff", "redirect_uri": back}).Data["auth_url"].(string))
		if err != nil || address.Path != "/auth" {
			c.t.Fatalf("got %v, %v, want the provider's login page", address, err)
		}
		c.publish(c.b)
		c.failOver()
		c.call(backend.Read, "oidc/callback", params{"state": address.Query().Get("state"), "code": "1"}, unavailable)
		if n := len(c.saves()); n != 2 {
			c.t.Errorf("keys were saved %d times, want 2", n)
		}
	})
}
