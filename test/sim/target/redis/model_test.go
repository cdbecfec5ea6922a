package redis_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

// These tests are about what a real server does not have: the gate and the ledger.

func TestOutcomesOfTheGate(t *testing.T) {
	for outcome, want := range map[target.Outcome]struct {
		reply   string
		applied bool
	}{
		target.Served:  {"OK", true},
		target.Refused: {"-BUSY …", false},
		target.Dropped: {closed, false},
		target.Lost:    {closed, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := simulate(t, redis.Options{})
			s.env.Gate.Inject(target.Fault{WritesOnly: true, Outcome: outcome})
			s.server("redis-1").admin().want("ACL SETUSER app on >a", want.reply)
			if got := s.model.LogIn("redis-1", "app", "a"); got != want.applied {
				t.Errorf("outcome %d: the user exists: %v, want %v", outcome, got, want.applied)
			}
		})
	}
}

func TestACallThatHangsIsAppliedAfterItsCallerHasLeftButNotAfterARestart(t *testing.T) {
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := simulate(t, redis.Options{})
			s.env.Gate.Inject(target.Fault{WritesOnly: true, Hang: true})
			s.server("redis-1").admin().want("ACL SETUSER app on >a", closed)
			if restart {
				s.server("redis-1").restart()
			}
			s.env.Gate.Heal()
			synctest.Wait()
			if got := s.model.LogIn("redis-1", "app", "a"); got == restart {
				t.Errorf("restart %v: the user exists: %v, want %v", restart, got, !restart)
			}
		})
	}
}

func TestAFailoverDoesNotSplitThePipelineOfASentinel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, redis.Options{Nodes: 2, Sentinels: 1})
		c := s.server("redis-sentinel-1").connect()
		c.want("PING", "PONG")
		s.env.Gate.Inject(target.Fault{Times: 1, After: func(target.Call) { s.model.FailOver() }})
		got := c.pipeline("SENTINEL MASTER cache", "SENTINEL REPLICAS cache")
		want := []string{"… ip " + s.server("redis-1").ip + " …", "… ip " + s.server("redis-2").ip + " …"}
		if !slices.EqualFunc(got, want, matches) {
			t.Errorf("got %q, want %q", got, want)
		}
		c.want("SENTINEL MASTER cache", want[1])
	})
}

func TestANodeThatHasMissedAFailoverIsReconfiguredLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, redis.Options{Nodes: 2, Sentinels: 1, File: redis.ConfigFile})
		former := s.server("redis-1")
		former.stop()
		if !s.model.FailOver() {
			t.Fatal("there is no failover although the primary is stopped")
		}
		if s.model.FailOver() {
			t.Fatal("there is a second failover, want exactly one")
		}
		if s.model.Primary() != "redis-2" {
			t.Fatalf("the primary is %s, want redis-2", s.model.Primary())
		}

		former.start()
		c := former.admin()
		c.want("ACL SETUSER app on >a", "OK")
		time.Sleep(redis.ReconfigurationDelay + time.Millisecond)
		c.want("PING", closed)
		former.restart()
		former.wantLogin("app", "a", true)
	})
}

func TestTheLedgerHasEveryChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulate(t, redis.Options{File: redis.ACLFile})
		c := s.server("redis-1").admin()
		c.pipeline("ACL SETUSER app on >a >b +get", "ACL SAVE")
		s.model.LogIn("redis-1", "app", "a")
		c.pipeline("ACL SETUSER app off", "CLIENT KILL USER app", "ACL DELUSER app")
		s.server("redis-1").restart()
		s.model.LogIn("redis-1", "app", "b")
		s.model.Stop("redis-1", true)

		var got []string
		for _, c := range s.env.Ledger.Changes() {
			if c.Name == "app" {
				got = append(got, fmt.Sprintf("%s: %d passwords, %d sessions, gone %v", c.By.What, len(c.Secrets), c.Sessions, c.Gone))
			}
		}
		want := []string{
			"ACL SETUSER app: 2 passwords, 0 sessions, gone false",
			"login of app: 2 passwords, 1 sessions, gone false",
			"ACL SETUSER app: 0 passwords, 1 sessions, gone false",
			"CLIENT KILL USER app: 0 passwords, 0 sessions, gone false",
			"ACL DELUSER app: 0 passwords, 0 sessions, gone true",
			"start: 2 passwords, 0 sessions, gone false",
			"login of app: 2 passwords, 1 sessions, gone false",
			"stop: 2 passwords, 0 sessions, gone false",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}

		switch outages := s.env.Ledger.Outages(); {
		case len(outages) != 2:
			t.Errorf("the outages are %v, want two", outages)
		case outages[0].Until.IsZero():
			t.Errorf("the outages are %v, want the first to have ended", outages)
		case !outages[1].Until.IsZero():
			t.Errorf("the outages are %v, want the second to last", outages)
		}
	})
}
