//go:build system

package credentials

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestTargetDownWhileLeasesExpire lets leases expire while one server is stopped and another one hangs. Soon after the servers
// are back, all their logins are gone, and no lease has become irrevocable. Meanwhile the logins of a third server are issued and dropped.
// (L5, L7)
func TestTargetDownWhileLeasesExpire(t *testing.T) {
	outage, n := envDuration(t, "LEASEHOLD_OUTAGE", 30*time.Second), envInt(t, "LEASEHOLD_LEASES", 400)
	// The longest pause between two attempts is the default, unless the outage is shorter.
	pause := min(outage, 5*time.Minute)
	config := map[string]any{"revoke_backoff_max": pause.String()}
	c := start(t)
	dead, hung, well := c.engine("dead", dbtest.StartPostgres(t), config), c.engine("hung", dbtest.StartPostgres(t), config),
		c.engine("well", dbtest.StartPostgres(t), nil)
	for _, e := range []*engine{dead, hung, well} {
		e.role("app", time.Hour)
	}

	fill, end := fillBefore(t, map[*engine]int{hung: max(n/4, 20), dead: n})
	if err := dead.srv.Stop(); err != nil {
		t.Fatal(err)
	}
	if err := hung.srv.Pause(); err != nil {
		t.Fatal(err)
	}

	p := startProbe(well)
	time.Sleep(time.Until(end) + outage)
	p.end(t)
	if n := c.irrevocable(); n > 0 {
		t.Errorf("%d leases are irrevocable at the end of the outage", n)
	}

	if err := dead.srv.Start(); err != nil {
		t.Fatal(err)
	}
	if err := hung.srv.Resume(); err != nil {
		t.Fatal(err)
	}
	back := time.Now()
	limit := pause + harness.WaitLimit + time.Duration(n)*100*time.Millisecond
	for _, e := range []*engine{hung, dead} {
		e.awaitGone(t, time.Until(back.Add(limit)))
		if !t.Failed() {
			t.Logf("all %d logins of %s were gone within %s of the server's return", len(fill[e]), e.path, time.Since(back))
		}
		step := max(1, len(fill[e])/50)
		for i := 0; i < len(fill[e]); i += step {
			e.wantLogin(t, fill[e][i], false)
		}
	}
	if n := c.irrevocable(); n > 0 {
		t.Errorf("%d leases are irrevocable", n)
	}
}

// TestServersOfAMountFailAlone revokes the logins of a server that is stopped and of one that hangs. Those of a third server of the
// same mount end although the next probe is far away, also under a new leader. (L7)
func TestServersOfAMountFailAlone(t *testing.T) {
	c := start(t)
	config := map[string]any{"revoke_backoff": "1h", "revoke_backoff_max": "1h", "revoke_timeout": "3s"}
	well := c.engine("db", dbtest.StartPostgres(t), config)
	dead, hung := well.beside("dead", dbtest.StartPostgres(t)), well.beside("hung", dbtest.StartPostgres(t))
	roles := map[string]*engine{"app": well, "dead": dead, "hung": hung}
	for role, e := range roles {
		e.role(role, time.Hour)
		e.fill(t, 100, role, func() time.Duration { return 0 })
	}

	revoke := func(role string) { c.must(1, "PUT", "sys/leases/revoke-prefix/db/creds/"+role, `{"sync":false}`) }
	awaitDown := func(want ...string) {
		harness.Eventually(t, fmt.Sprint("the connections that are down are ", want), func() bool {
			var mount struct {
				Data struct {
					Target struct {
						Down []string `json:"down_connections"`
					}
				}
			}
			c.must(1, "GET", "sys/mounts/db", "").into(t, &mount)
			return slices.Equal(slices.Sorted(slices.Values(mount.Data.Target.Down)), want)
		})
	}

	if err := errors.Join(dead.srv.Stop(), hung.srv.Pause()); err != nil {
		t.Fatal(err)
	}
	revoke("dead")
	revoke("hung")
	awaitDown("config/dead", "config/hung")

	revoke("app")
	well.awaitGone(t, harness.WaitLimit)

	c.must(1, "PUT", "sys/step-down", "")
	harness.Eventually(t, "a login is issued", func() bool {
		login, _ := well.ask(t.Context(), 1, "app", time.Second)
		return login != nil
	})
	well.awaitGone(t, harness.WaitLimit)
	awaitDown("config/dead", "config/hung")

	if err := errors.Join(dead.srv.Start(), hung.srv.Resume()); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, "the logins of both servers are dropped", func() bool {
		c.must(1, "PUT", "sys/leases/retry", `{"mount":"db"}`)
		return len(dead.inventory(t, "dead"))+len(hung.inventory(t, "hung")) == 0
	})
	awaitDown()
}

// fillBefore issues n[e] leases of each engine, which all end at about the same time, after the last was issued. A machine
// that is too slow for that gets more time, until it is enough.
func fillBefore(t *testing.T, n map[*engine]int) (fill map[*engine][]*credential, end time.Time) {
	t.Helper()
	for pace := 20 * time.Millisecond; pace <= 320*time.Millisecond; pace *= 2 {
		fill, end = map[*engine][]*credential{}, time.Now().Add(5*time.Second)
		for _, count := range n {
			end = end.Add(time.Duration(count) * pace)
		}

		left := func() time.Duration { return max(time.Second, time.Until(end).Truncate(time.Second)) }
		for e, count := range n {
			fill[e] = e.fill(t, count, "app", left)
		}
		// left cuts off up to one second, and the target needs a moment to be stopped.
		if d := time.Until(end); d > 3*time.Second {
			t.Logf("all logins issued %s before they end", d)
			return fill, end
		}

		for e := range n {
			e.awaitGone(t, harness.WaitLimit)
		}
	}
	t.Fatal("this machine issues fewer than 3 logins a second")
	return nil, time.Time{}
}

// awaitGone waits until a mount has no logins and no leases.
func (e *engine) awaitGone(t *testing.T, limit time.Duration) {
	t.Helper()
	logins, leases := 0, 0
	for deadline := time.Now().Add(limit); ; time.Sleep(200 * time.Millisecond) {
		if logins, leases = len(e.inventory(t, "app")), len(e.leases(t, "app")); logins+leases == 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("%s: %d logins and %d leases are left after %s", e.path, logins, leases, limit)
			return
		}
	}
}

// probe issues two short leases of a mount a second, and measures when their logins end.
type probe struct {
	*engine
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu   sync.Mutex // guards the fields below
	lags []time.Duration
	err  error
}

func startProbe(e *engine) *probe {
	ctx, cancel := context.WithCancel(context.Background())
	p := &probe{engine: e, stop: cancel}
	p.wg.Go(func() {
		for i := 0; sleep(ctx, 500*time.Millisecond); i++ {
			p.wg.Go(func() {
				if err := p.one(i%3 + 1); err != nil {
					p.mu.Lock()
					defer p.mu.Unlock()
					p.err = err
				}
			})
		}
	})
	return p
}

// one follows a login from its issuance until the server refuses it.
func (p *probe) one(node int) error {
	c, r := p.ask(context.Background(), node, "app", 2*time.Second)
	if c == nil {
		return fmt.Errorf("a login: got %v", r)
	}
	end, err := p.engine.end(node, c.id)
	if err != nil && time.Now().After(c.earliest()) { // the machine has stalled
		end, err = c.latest(), nil
	}
	if err != nil {
		return err
	}
	lag, err := p.lag(context.Background(), c, end)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lags = append(p.lags, lag)
	return err
}

// end stops the probe, and waits until all its logins were dropped. The other servers stay down until then.
func (p *probe) end(t *testing.T) {
	t.Helper()
	harness.Eventually(t, "twenty logins of the healthy server have ended", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.lags) >= 20 || p.err != nil
	})
	p.stop()
	p.wg.Wait()
	if p.err != nil {
		t.Fatalf("the healthy server: %v", p.err)
	}
	p.awaitGone(t, harness.WaitLimit)
	slices.Sort(p.lags)
	n := len(p.lags) - 1
	t.Logf("the healthy server meanwhile: %d logins, refused a median of %s after their leases' ends, p99 %s, worst %s",
		n+1, p.lags[n/2], p.lags[n*99/100], p.lags[n])
}
