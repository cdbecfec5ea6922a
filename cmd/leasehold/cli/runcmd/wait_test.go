package runcmd

// These tests are inside the package because they need virtual time, in which a command can neither start processes nor handle signals.

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/login"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/supervise"
)

// queue is a cluster with one slot, which is free from a certain time. Its tokens last a minute from their login or renewal.
type queue struct {
	free      time.Time
	renewable bool
	fault     func(*http.Request) error                                  // may fail a request, or let it hang
	denied    bool                                                       // no token may take the slot
	limited   bool                                                       // its tokens have a limited number of uses
	loginOnce bool                                                       // the secret ID has one use
	serveSlot func(r *http.Request, wait string) (*http.Response, error) // if set, it serves the requests for the slot

	mu     sync.Mutex // guards the fields below
	tokens map[string]time.Time
	logins int
	uses   []string // the last segment of the path of each request with a valid token
}

func response(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (q *queue) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil { // a real transport sends nothing then
		return nil, err
	}
	if q.fault != nil {
		if err := q.fault(r); err != nil {
			return nil, err
		}
	}

	if r.URL.Path == "/v1/locks/a" && r.Body != nil && !q.denied {
		var asked struct{ Wait string }
		body, _ := io.ReadAll(r.Body)
		_ = kit.Decode(body, &asked)
		if q.serveSlot != nil {
			return q.serveSlot(r, asked.Wait)
		}
		wait, _ := time.ParseDuration(asked.Wait)
		select {
		case <-time.After(min(wait, time.Until(q.free))):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}

	return response(q.respond(r.URL.Path, r.Header.Get("X-Vault-Token")))
}

func (q *queue) respond(path, token string) (int, string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Now().Before(q.tokens[token]) {
		q.uses = append(q.uses, path[strings.LastIndex(path, "/")+1:])
	}

	usesLeft := 0
	if q.limited {
		usesLeft = 9
	}

	if path == "/v1/auth/approle/login" {
		q.logins++
		if q.loginOnce && q.logins > 1 {
			return http.StatusBadRequest, `{"errors":["invalid role or secret ID"]}`
		}
		token = fmt.Sprint("login-", q.logins)
	} else if time.Now().After(q.tokens[token]) || (path == "/v1/locks/a" && q.denied) {
		return http.StatusForbidden, `{"errors":["permission denied"]}`
	}

	switch {
	case path == "/v1/auth/approle/login", path == "/v1/auth/token/renew-self":
		q.tokens[token] = time.Now().Add(time.Minute)
		return http.StatusOK, fmt.Sprintf(`{"auth":{"client_token":%q,"lease_duration":60,"renewable":%t,"num_uses":%d}}`,
			token, q.renewable, usesLeft)
	case path == "/v1/auth/token/revoke-self":
		delete(q.tokens, token)
	case path == "/v1/locks/a" && time.Now().Before(q.free):
		return http.StatusConflict, `{"errors":["lock is held"]}`
	}
	return http.StatusOK, fmt.Sprintf(`{"lease_id":"locks/a/1","lease_duration":60,"data":{"type":"lock","fencing_token":7,"ttl_ms":60000,`+
		`"waited_ms":1,"ttl":%d,"renewable":%t,"num_uses":%d}}`, int(time.Until(q.tokens[token]).Seconds()), q.renewable, usesLeft)
}

// waitIn waits as a command does, releases what it got, and returns how long the wait took.
func waitIn(t *testing.T, q *queue, command, method string, wait kit.Seconds) (time.Duration, error) {
	begin := time.Now()
	q.tokens = map[string]time.Time{"own": begin.Add(time.Minute)}
	c, err := client.New(client.Config{Address: "http://cluster", Token: "own", Transport: q, MaxRetries: client.NoRetries})
	if err != nil {
		t.Fatal(err)
	}

	flags := holderFlags{method: method, login: []string{"role_id=r"}, wait: wait, data: map[string]any{}}
	out := &kit.Output{Stdout: io.Discard, Stderr: io.Discard}
	h := &holder{
		out: out, auth: login.New(nil, out, &kit.Input{}), rep: kit.NewReporter(nil, out, nil),
		shared: &flags, c: c, end: begin.Add(wait.Duration()),
	}
	h.keeperRenews = command == "run"
	var it holding = &runner{holder: h, flags: &runFlags{holderFlags: flags, lease: "locks/a", where: "locks/a"}}
	if command == "lock" {
		it = &locker{holder: h, flags: &lockFlags{holderFlags: flags, name: "locks/a", limit: 1}, watchdog: &supervise.Watchdog{}}
	}

	err = h.await(t.Context(), it, "waiting")
	took := time.Since(begin)
	if err == nil {
		it.release()
		h.dropToken()
	}
	return took, err
}

func forBothCommands(t *testing.T, name string, test func(t *testing.T, command string)) {
	for _, command := range []string{"lock", "run"} {
		t.Run(command+" "+name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, command) }) })
	}
}

func TestAWaitOutlastsItsToken(t *testing.T) {
	for _, test := range []struct {
		name, method string
		renewable    bool
		logins       int
	}{
		{"renews the caller's token", "", true, 0},
		{"renews the token of its login", "approle", true, 1},
		{"logs in again before the token ends", "approle", false, 6},
	} {
		forBothCommands(t, test.name, func(t *testing.T, command string) {
			q := &queue{free: time.Now().Add(5 * time.Minute), renewable: test.renewable}
			took, err := waitIn(t, q, command, test.method, kit.Seconds(time.Hour))
			if err != nil {
				t.Errorf("wait for the slot: %v", err)
			}
			if took != 5*time.Minute {
				t.Errorf("the wait took %v, want 5m", took)
			}
			if q.logins != test.logins {
				t.Errorf("got %d logins, want %d", q.logins, test.logins)
			}

			delete(q.tokens, "own")
			if len(q.tokens) > 0 {
				t.Errorf("tokens were not revoked: %v", q.tokens)
			}
		})
	}

	forBothCommands(t, "does not begin anew with each login", func(t *testing.T, command string) {
		took, err := waitIn(t, &queue{free: time.Now().Add(time.Hour)}, command, "approle", kit.Seconds(5*time.Minute))
		if !errors.Is(err, client.ErrLockHeld) {
			t.Errorf("got %v, want \"lock is held\"", err)
		}
		if took.Round(2*time.Second) != 5*time.Minute {
			t.Errorf("the wait took %v, want 5m", took)
		}
	})
}

func TestAWaitCoversItsFirstCalls(t *testing.T) {
	for _, method := range []string{"", "approle"} {
		forBothCommands(t, "gives up on a silent node "+method, func(t *testing.T, command string) {
			q := &queue{fault: func(r *http.Request) error {
				<-r.Context().Done()
				return r.Context().Err()
			}}
			took, err := waitIn(t, q, command, method, kit.Seconds(8*time.Second))
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want a timeout", err)
			}
			if took != 8*time.Second {
				t.Errorf("the wait took %v, want 8s", took)
			}
		})

		forBothCommands(t, "repeats each call that fails "+method, func(t *testing.T, command string) {
			var seen sync.Map
			q := &queue{fault: func(r *http.Request) error {
				if _, before := seen.LoadOrStore(r.URL.Path, true); before || strings.Contains(r.URL.Path, "revoke") {
					return nil
				}
				return syscall.ECONNREFUSED
			}}
			if _, err := waitIn(t, q, command, method, forever); err != nil {
				t.Errorf("wait for the slot: %v", err)
			}
			if q.logins > 1 {
				t.Errorf("got %d logins, want at most one", q.logins)
			}
		})
	}
}

func TestAWaitEndsWhereWaitingCannotHelp(t *testing.T) {
	forBothCommands(t, "with a certificate that is not trusted", func(t *testing.T, command string) {
		q := &queue{fault: func(*http.Request) error {
			return &tls.CertificateVerificationError{Err: errors.New("unknown authority")}
		}}
		took, err := waitIn(t, q, command, "", kit.Seconds(time.Hour))
		if err == nil {
			t.Error("got the slot, want an error")
		}
		if took != 0 {
			t.Errorf("the wait took %v, want it to end at once", took)
		}
	})

	forBothCommands(t, "with a policy that denies", func(t *testing.T, command string) {
		q := &queue{denied: true}
		if _, err := waitIn(t, q, command, "approle", kit.Seconds(time.Hour)); !errors.Is(err, client.ErrDenied) {
			t.Errorf("got %v, want a denial", err)
		}
		if q.logins != 1 {
			t.Errorf("got %d logins, want 1", q.logins)
		}
	})
}

func TestAWaitWhoseTokenIsRevoked(t *testing.T) {
	for loginOnce, want := range map[bool]error{false: nil, true: client.ErrDenied} {
		forBothCommands(t, fmt.Sprint("with a secret ID of one use: ", loginOnce), func(t *testing.T, command string) {
			q := &queue{free: time.Now().Add(30 * time.Second), loginOnce: loginOnce}
			time.AfterFunc(time.Second, func() { q.respond("/v1/auth/token/revoke-self", "login-1") })
			if _, err := waitIn(t, q, command, "approle", forever); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			if q.logins != 2 {
				t.Errorf("got %d logins, want 2", q.logins)
			}
		})
	}
}

// A token that has spent its last use is revoked, and its leases with it.
func TestAWaitSpendsNoUseThatItCanSave(t *testing.T) {
	for _, test := range []struct {
		command, method string
		queued          time.Duration
		want            string
	}{
		{"lock", "", 5 * time.Second, "lookup-self a a 1"}, // the first "a" is the look-up of the mount
		{"run", "", 5 * time.Second, "lookup-self a 1"},
		{"run", "", 45 * time.Second, "lookup-self a a 1"},
		{"run", "approle", 45 * time.Second, "a renew-self a 1 revoke-self"},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &queue{free: time.Now().Add(test.queued), renewable: true, limited: true}

			_, err := waitIn(t, q, test.command, test.method, forever)
			if err != nil {
				t.Errorf("%+v: wait for the slot: %v", test, err)
			}
			if got := strings.Join(q.uses, " "); got != test.want {
				t.Errorf("%+v: requests = %q, want %q", test, got, test.want)
			}
		})
	}
}

// For a role without max_holders the server binds the key to "wait" too.
func TestRunFindsALeaseWhoseResponseWasLost(t *testing.T) {
	for _, arrives := range []time.Duration{0, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			begin, leases := time.Now(), map[string]string{}
			q := &queue{serveSlot: func(r *http.Request, wait string) (*http.Response, error) {
				key := r.Header.Get("Idempotency-Key")
				if leases[key] == "" && time.Since(begin) >= arrives {
					leases[key] = wait
				}
				switch {
				case time.Since(begin) < 8*time.Second:
					return nil, io.ErrUnexpectedEOF
				case leases[key] != wait:
					refusal, err := response(http.StatusConflict, `{"errors":["this Idempotency-Key was used for another request"]}`)
					refusal.Header = http.Header{client.ErrorCodeHeader: {string(client.CodeKeyReused)}}
					return refusal, err
				}
				return response(http.StatusOK, `{"lease_id":"locks/a/1","lease_duration":60}`)
			}}

			if _, err := waitIn(t, q, "run", "", kit.Seconds(20*time.Second)); err != nil {
				t.Errorf("a call arrives after %v: wait for the slot: %v", arrives, err)
			}
			if len(leases) != 1 {
				t.Errorf("a call arrives after %v: leases = %v, want one", arrives, leases)
			}
		})
	}
}

func TestRunTellsAFrozenNodeFromASlowTarget(t *testing.T) {
	const wait = 8 * time.Second
	for _, method := range []string{"", "approle"} {
		for _, freezes := range []time.Duration{time.Second, 12 * time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				q := &queue{fault: func(r *http.Request) error {
					if r.URL.Path == "/v1/locks/a" {
						select {
						case <-time.After(40 * time.Second):
						case <-r.Context().Done():
						}
					}
					if time.Since(begin) > freezes {
						<-r.Context().Done()
					}
					return r.Context().Err()
				}}

				limit := max(freezes+healthPause+shortestCall, wait)
				if method != "" {
					limit += client.DefaultStopTimeout // for the token's revocation
				}

				took, err := waitIn(t, q, "run", method, kit.Seconds(wait))
				if took < wait || took > limit {
					t.Errorf("method %q, the node freezes after %v: the wait took %v, want %v to %v", method, freezes, took, wait, limit)
				}
				if (err == nil) != (freezes == time.Hour) {
					t.Errorf("method %q, the node freezes after %v: got %v, want success only if it does not freeze in time", method, freezes, err)
				}
			})
		}
	}
}

func TestAWaitThatEndsInAnOutageDoesNotSayThatTheLockIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := time.Now().Add(time.Second)
		q := &queue{free: time.Now().Add(time.Hour), renewable: true}
		q.serveSlot = func(_ *http.Request, wait string) (*http.Response, error) {
			if wait != "" {
				time.Sleep(time.Until(down))
			}
			if time.Now().Before(down) {
				return response(http.StatusConflict, `{"errors":["lock is held"]}`)
			}
			return nil, syscall.ECONNREFUSED
		}
		if _, err := waitIn(t, q, "lock", "", kit.Seconds(12*time.Second)); err == nil || errors.Is(err, client.ErrLockHeld) {
			t.Errorf("got %v, want the failure of the cluster", err)
		}
	})
}

func TestARevocationThatReachesAHungNodeIsRepeated(t *testing.T) {
	forBothCommands(t, "", func(t *testing.T, command string) {
		var revocations atomic.Int32
		q := &queue{renewable: true, fault: func(r *http.Request) error {
			if strings.Contains(r.URL.Path, "/sys/leases/revoke/") {
				if revocations.Add(1) == 1 {
					<-r.Context().Done()
				}
			}
			return r.Context().Err()
		}}

		begin := time.Now()
		_, err := waitIn(t, q, command, "", kit.Seconds(time.Hour))
		if err != nil {
			t.Errorf("wait for the slot: %v", err)
		}
		if revocations.Load() != 2 {
			t.Errorf("got %d revocations, want 2", revocations.Load())
		}
		if time.Since(begin) > 5*time.Second {
			t.Errorf("the release was done after %v, want at most 5s", time.Since(begin))
		}
	})
}
