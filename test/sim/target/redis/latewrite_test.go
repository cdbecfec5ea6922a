package redis_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/redis"
)

func newLeasingMount(t *testing.T, nodes int) *mount {
	m := newMount(t, redis.Options{Nodes: nodes, File: redis.ACLFile})
	m.handle(backend.Write, "config/main", m.model.Connection(redis.ACLFile.Persistence()))
	m.handle(backend.Write, "roles/app", map[string]any{"db_name": "main", "creation_statements": `["~*", "+get"]`, "default_ttl": "1h"})
	return m
}

func (m *mount) issueWithKey() (user, password string, err error) {
	req := m.Request(m.mount, backend.Read, "creds/app")
	req.IdempotencyKey = "key"
	issued, err := m.Lessor.Issue(m.t.Context(), req)
	if err != nil {
		return "", "", err
	}
	return issued.Data["username"].(string), issued.Data["password"].(string), nil
}

// delayNextWrite holds back one write to a node, and returns the function that lets it arrive.
func (m *mount) delayNextWrite(node string) (arrive func()) {
	stop := m.env.Gate.Inject(target.Fault{Hosts: []string{node}, WritesOnly: true, Times: 1, Hang: true})
	return func() {
		stop()
		synctest.Wait()
	}
}

// compareFor runs a round each second. Rounds may fail while a node is away.
func (m *mount) compareFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		_, _ = m.Router.Jobs()[0].Run(m.t.Context(), m.mount, func() error { return nil })
	}
}

func TestALateFirstPasswordIsReplacedWhenRoundsGoOn(t *testing.T) {
	cut := func(m *mount, d time.Duration) {
		m.env.Net.Cut("leasehold", "redis-2")
		m.compareFor(d)
		m.env.Net.Restore("leasehold", "redis-2")
	}
	outage := func(_ *mount, d time.Duration) { time.Sleep(d) } // no round runs in one
	for _, test := range []struct {
		name  string
		pause func(*mount, time.Duration)
		lasts time.Duration
	}{
		{"a short outage of Leasehold", outage, time.Minute},
		{"a long outage of Leasehold", outage, 3 * time.Minute},
		{"a short cut of the link", cut, time.Minute},
		{"a long cut of the link", cut, 3 * time.Minute},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newLeasingMount(t, 2)
				arrive := m.delayNextWrite("redis-2")
				user, first, err := m.issueWithKey()
				must(t, err)
				m.compareFor(10 * time.Second)
				_, second, err := m.issueWithKey()
				must(t, err)
				m.compareFor(5 * time.Second)
				m.wantLogin(user, second, true)

				arrive()
				test.pause(m, test.lasts)
				m.compareFor(time.Minute)
				m.wantLogin(user, first, false)
				m.wantLogin(user, second, true)
			})
		})
	}
}

// The lease keeps the first password, and does not say that another one was sent.
func TestALatePasswordOfAFailedRepeatIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newLeasingMount(t, 1)
		user, password, err := m.issueWithKey()
		must(t, err)
		arrive := m.delayNextWrite("redis-1")
		if _, _, err := m.issueWithKey(); err == nil {
			t.Fatal("the repeat has got a response")
		}
		m.compareFor(40 * time.Second)
		m.wantLogin(user, password, true)

		arrive()
		m.compareFor(time.Minute)
		m.wantLogin(user, password, true)
	})
}
