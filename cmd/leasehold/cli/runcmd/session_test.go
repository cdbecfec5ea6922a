package runcmd

// These tests are inside the package because they need virtual time. They run "connect -print", which shares its Keeper and its messages
// with the other forms of "connect".

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

// sessionCluster has one database user with a TTL of an hour, its token, and maybe a parent of that token. It also collects the output.
type sessionCluster struct {
	tokenTTL, maxTTL, parentTTL time.Duration // the defaults are 8 h, 24 h, and no parent

	mu                                    sync.Mutex // guards the fields below
	leaseEnd, maxEnd, tokenEnd, parentEnd time.Time
	offline, revoked                      bool
	printed                               strings.Builder
}

func (c *sessionCluster) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *sessionCluster) Write(text []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.printed.Write(text)
}

func (c *sessionCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.offline {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETUNREACH}
	}

	status, body := c.respond(r.URL.Path)
	resp, err := response(status, body)
	resp.Header = http.Header{}
	resp.Header.Set(client.RequestIDHeader, "0a1b2c")
	return resp, err
}

func (c *sessionCluster) respond(route string) (int, string) {
	now := time.Now()
	tokensEnd := earlier(c.tokenEnd, c.parentEnd)
	secondsUntil := func(end time.Time) int64 { return int64(end.Sub(now) / time.Second) }

	switch name := path.Base(route); {
	case !now.Before(tokensEnd):
		return http.StatusForbidden, `{"errors":["permission denied"]}`

	case name == "lookup-self":
		token := client.TokenLookup{TTL: secondsUntil(c.tokenEnd), ExpireTime: &c.tokenEnd, Renewable: true, Orphan: c.parentTTL == 0}
		if !token.Orphan {
			token.LimitedBy = client.LimitToken
		}
		return lookupResponse(token)

	case name == "renew-self":
		c.tokenEnd = now.Add(c.tokenTTL)
		return http.StatusOK, fmt.Sprintf(`{"auth":{"client_token":"own","renewable":true,"lease_duration":%d}}`, secondsUntil(c.tokenEnd))

	case strings.Contains(route, "/revoke"):
		c.revoked = true
		return http.StatusNoContent, ""

	case name != "app" && (c.revoked || !now.Before(c.leaseEnd)):
		return http.StatusBadRequest, `{"errors":["lease not found"]}`

	case name == "lookup":
		lease := client.LeaseLookup{TTL: secondsUntil(c.leaseEnd), ExpireTime: &c.leaseEnd, Renewable: true}
		if tokensEnd.Before(c.leaseEnd) {
			lease.EndTime = &tokensEnd
		}
		return lookupResponse(lease)
	}

	c.leaseEnd = earlier(now.Add(time.Hour), c.maxEnd)
	return http.StatusOK, fmt.Sprintf(`{"lease_id":"db/creds/app/1","renewable":true,"lease_duration":%d,`+
		`"data":{"client_url":"postgresql://ann:secret@db/app?sslmode=verify-full"}}`, secondsUntil(c.leaseEnd))
}

func lookupResponse(data any) (int, string) {
	body, _ := json.Marshal(map[string]any{"data": data}) // the look-ups have only plain fields
	return http.StatusOK, string(body)
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// runningSession is a "connect -print" that has shown its user.
type runningSession struct {
	*sessionCluster
	t       *testing.T
	begin   time.Time
	signals chan os.Signal
	ended   chan struct{}
}

func startSession(t *testing.T, cluster *sessionCluster) *runningSession {
	const never = 1000 * time.Hour
	begin := time.Now()
	cluster.tokenTTL = cmp.Or(cluster.tokenTTL, 8*time.Hour)
	cluster.tokenEnd = begin.Add(cluster.tokenTTL)
	cluster.maxEnd = begin.Add(cmp.Or(cluster.maxTTL, 24*time.Hour))
	cluster.parentEnd = begin.Add(cmp.Or(cluster.parentTTL, never))

	c, err := client.New(client.Config{Address: "http://cluster", Token: "own", Transport: cluster})
	if err != nil {
		t.Fatal(err)
	}

	out := &kit.Output{Stdout: cluster, Stderr: cluster}
	flags := &runFlags{where: "db/creds/app", onLost: lostKill}
	h := &holder{out: out, rep: kit.NewReporter(nil, out, nil), shared: &flags.holderFlags, noWait: true, signals: make(chan os.Signal, 1)}
	s := &session{out: out, offer: client.Offer{MaxTTL: int64(cluster.maxEnd.Sub(begin) / time.Second), LimitedBy: client.LimitRole}}
	s.attach(h, flags)
	if err := s.runner.take(t.Context(), c); err != nil {
		t.Fatal(err)
	}

	running := &runningSession{sessionCluster: cluster, t: t, begin: begin, signals: h.signals, ended: make(chan struct{})}
	go func() {
		defer close(running.ended)
		printedSession{s.runner, s}.execute()
		_ = s.runner.stopKeeper() // it fails without a network
	}()
	t.Cleanup(running.interrupt)

	synctest.Wait()
	return running
}

// interrupt presses Ctrl-C, and waits for the end.
func (s *runningSession) interrupt() {
	select {
	case s.signals <- os.Interrupt:
	default:
	}
	<-s.ended
}

// wantAt waits until the session has the given age, and checks that it is in the given state, "running" or "ended".
func (s *runningSession) wantAt(age time.Duration, want string) {
	s.t.Helper()
	time.Sleep(time.Until(s.begin.Add(age)))
	synctest.Wait()

	got := "running"
	select {
	case <-s.ended:
		got = "ended"
	default:
	}
	if got != want {
		s.t.Fatalf("after %v: got %s, want %s:\n%s", age, got, want, s.output())
	}
}

func (s *runningSession) output() (text string) {
	s.change(func() { text = s.printed.String() })
	return text
}

func (s *runningSession) wantPrinted(times int, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if got := strings.Count(s.output(), text); got != times {
			s.t.Errorf("got %q %d times, want %d:\n%s", text, got, times, s.output())
		}
	}
}

// A machine that wakes without a network is in the same position as one that has had none since the start.
func TestASessionIsRenewedUntilItHasReallyEnded(t *testing.T) {
	for name, test := range map[string]struct{ tokenTTL, end time.Duration }{
		"the lease expires first": {8 * time.Hour, time.Hour},
		"the token expires first": {20 * time.Minute, 20 * time.Minute},
	} {
		t.Run(name+", and the network returns in time", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSession(t, &sessionCluster{tokenTTL: test.tokenTTL})
				s.change(func() { s.offline = true })

				s.wantAt(test.end-3*time.Second, "running")
				s.wantPrinted(1, "has not been renewed yet (the cluster cannot be reached: network is unreachable)")
				s.change(func() { s.offline = false })

				s.wantAt(test.end+5*time.Minute, "running")
				s.wantPrinted(1, "no longer about to end")
				s.wantPrinted(0, "cannot be renewed any further", "http://")

				s.interrupt()
				if !s.revoked {
					t.Error("the user was not dropped at the end")
				}
			})
		})

		t.Run(name+", and the network stays away", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startSession(t, &sessionCluster{tokenTTL: test.tokenTTL})
				s.change(func() { s.offline = true })

				s.wantAt(test.end-time.Millisecond, "running")
				s.wantPrinted(0, "Lost")

				time.Sleep(time.Millisecond)
				synctest.Wait()
				s.wantPrinted(1, "which has expired, because its renewal has failed (the cluster cannot be reached: network is unreachable)")
			})
		})
	}
}

func TestASessionAtItsLimitGetsANoticeAndAllOfItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSession(t, &sessionCluster{maxTTL: 2 * time.Hour})

		s.wantAt(2*time.Hour-5*time.Second, "running")
		s.wantPrinted(1, "Note: ", "cannot be renewed any further")

		s.wantAt(2*time.Hour, "ended")
		s.wantPrinted(1, "which has expired;")
	})
}

func TestARevocationAfterTheNoticeEndsTheSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSession(t, &sessionCluster{maxTTL: time.Hour})

		s.wantAt(55*time.Minute, "running")
		s.change(func() { s.revoked = true })

		s.wantAt(56*time.Minute, "ended")
		s.wantPrinted(1, "which has expired or was revoked")
	})
}

func TestASessionAnnouncesTheEndOfAParentToken(t *testing.T) {
	for parentTTL, announcement := range map[time.Duration]string{
		20 * time.Minute: "in 20m, when a token above yours expires",
		70 * time.Minute: "It ends sooner if a token above yours expires",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startSession(t, &sessionCluster{parentTTL: parentTTL})
			s.wantPrinted(1, announcement)

			s.wantAt(parentTTL-time.Minute, "running")
			s.wantPrinted(1, "unless the token above yours is renewed")

			s.wantAt(parentTTL+2*time.Second, "ended")
			s.wantPrinted(1, "Note: ", "a new login is needed")
			s.wantPrinted(0, "status 403", "0a1b2c")
		})
	}
}

func TestASessionGoesOnIfItsParentTokenIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSession(t, &sessionCluster{parentTTL: 20 * time.Minute})

		s.wantAt(20*time.Minute-time.Second, "running")
		s.change(func() { s.parentEnd = s.parentEnd.Add(8 * time.Hour) })

		s.wantAt(30*time.Minute, "running")
		s.wantPrinted(1, "no longer about to end")
	})
}

func TestASessionDoesNotTakeItsOwnTokenForAParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSession(t, &sessionCluster{tokenTTL: time.Minute})

		s.wantAt(30*time.Minute, "running")
		s.wantPrinted(0, "above yours", "Note: ")
	})
}

func TestAPrintedSessionShowsTheTLSMode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := startSession(t, &sessionCluster{}).output()
		if !strings.Contains(strings.Join(strings.Fields(got), " "), " tls_mode verify-full ") {
			t.Errorf("got\n%s\nwant a row with the TLS mode", got)
		}
	})
}
