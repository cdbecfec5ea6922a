//go:build faults

package credentials

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/test/harness"
)

// distantBroker starts a server whose responses take 30 ms, and mounts the engine for it.
func (c *cluster) distantBroker() *broker {
	srv := rabbittest.Start(c.t)
	proxy := rabbittest.NewProxy(c.t, srv)
	proxy.Start()
	proxy.Plant(func(w http.ResponseWriter, _ *http.Request, forward func(http.ResponseWriter)) {
		forward(w)
		time.Sleep(30 * time.Millisecond) // the short response is sent when this returns
	})
	b := c.broker(srv, proxy.URL)
	b.proxy = proxy
	return b
}

// TestRabbitMQNoOrphanAfterLeaderKills is TestNoOrphanAfterLeaderKills with a real broker. (S12)
func TestRabbitMQNoOrphanAfterLeaderKills(t *testing.T) {
	killLeaders(t, startWith(t, shortIntents).distantBroker().engine)
}

// TestRabbitMQ checks the promises that all engines share, with three nodes and a real broker.
func TestRabbitMQ(t *testing.T) {
	b := startWith(t, append(harness.Steady(), shortIntents)...).distantBroker()
	b.role("app", time.Hour)
	for _, step := range []func(*broker, *testing.T){
		(*broker).expiry, (*broker).freeze, (*broker).outage, (*broker).orphan, (*broker).killedRotation, (*broker).disable,
	} {
		step(b, t)
	}
}

func (b *broker) revoke(c *credential) {
	b.write("sys/leases/revoke", map[string]any{"lease_id": c.id})
}

func (b *broker) awaitDeleted(t *testing.T, c *credential) {
	t.Helper()
	if _, err := b.awaitRefused(t.Context(), c); err != nil {
		t.Fatal(err)
	}
}

// shows waits until a lookup of a lease has a text.
func (b *broker) shows(t *testing.T, c *credential, text string) {
	t.Helper()
	harness.Eventually(t, "the lookup has "+text, func() bool {
		return strings.Contains(b.send(2, "POST", "sys/leases/lookup", `{"lease_id":"`+c.id+`"}`).body, text)
	})
}

func (b *broker) expiry(t *testing.T) {
	c := b.issue(t, 2, "app", 0)
	conn, err := b.srv.Login(c.username, c.password, "/")
	if err != nil {
		t.Fatal(err)
	}
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	b.write("sys/leases/renew", map[string]any{"lease_id": c.id, "increment": 1})
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Fatal("a connection outlived its lease")
	}
	b.wantLogin(t, c, false)
}

func (b *broker) cli(t *testing.T, args ...string) string {
	t.Helper()
	out, errs, code := b.CLI(args...)
	if code != 0 {
		t.Fatalf("%v: exit code %d: %s%s", args, code, out, errs)
	}
	return out
}

func (b *broker) freeze(t *testing.T) {
	c := b.issue(t, 3, "app", 0)
	b.cli(t, "secrets", "freeze", "-reason=maintenance", "-for=1h", b.path)
	b.revoke(c)
	b.shows(t, c, "maintenance")
	b.wantLogin(t, c, true)
	b.cli(t, "secrets", "thaw", b.path)
	b.awaitDeleted(t, c)
}

// outage opens the breaker. Leases are renewed meanwhile, and those that ended are destroyed afterwards.
func (b *broker) outage(t *testing.T) {
	all := b.fill(t, 8, "app", func() time.Duration { return 0 })
	kept, ended := all[0], all[1:]
	b.proxy.Plant(rabbittest.Drop)
	for _, c := range ended {
		b.revoke(c)
	}
	b.shows(t, ended[0], "target_down")
	b.write("sys/leases/renew", map[string]any{"lease_id": kept.id})
	if _, r := b.ask(t.Context(), 1, "app", 0); r.status < 500 {
		t.Errorf("an issue during the outage: got %v", r)
	}
	b.proxy.Heal()
	b.cli(t, "lease", "retry", "-mount="+b.path)
	for _, c := range ended {
		b.awaitDeleted(t, c)
	}
	b.wantLogin(t, kept, true)
}

// orphan brings a deleted user back, as an import of definitions does.
func (b *broker) orphan(t *testing.T) {
	c, other := b.issue(t, 1, "app", 0), b.issue(t, 1, "app", 0)
	b.write("sys/leases/revoke", map[string]any{"lease_id": c.id, "sync": true})
	b.srv.PutUser(t, c.username, c.password, "")
	if r := b.must(2, "POST", "sys/leases/reconcile", `{"mount":"rabbitmq"}`); !strings.Contains(r.body, c.username) {
		t.Errorf("the orphan %s is not in %v", c.username, r)
	}
	harness.Eventually(t, "the orphan is old enough, and destroyed", func() bool {
		b.must(2, "POST", "sys/leases/reconcile", `{"mount":"rabbitmq","fix":true}`)
		return len(b.srv.Users(t, c.username)) == 0
	})
	b.wantLogin(t, other, true)
}

// killedRotation kills the leader after the broker has changed the password, and before the leader has heard of it.
func (b *broker) killedRotation(t *testing.T) {
	c := b.issue(t, 1, "app", 0)
	b.write("rabbitmq/config/rotate-root", nil)

	lead, changed := b.leader(), make(chan struct{})
	b.proxy.Plant(rabbittest.When(func(r *http.Request) bool { return r.Method == http.MethodPut },
		rabbittest.After(func(_ http.ResponseWriter, r *http.Request, _ func(http.ResponseWriter)) {
			close(changed)
			<-r.Context().Done()
		})))

	responded := make(chan reply, 1)
	go func() { responded <- b.send(lead, "POST", "rabbitmq/config/rotate-root", "") }()
	select {
	case <-changed:
	case r := <-responded:
		t.Fatalf("the rotation: got %v", r)
	}

	b.proxy.Heal()
	b.strike(lead)
	b.script("start", strconv.Itoa(lead))
	<-responded

	harness.Eventually(t, "the next leader deletes a user", func() bool {
		return b.send(1, "POST", "sys/leases/revoke", `{"lease_id":"`+c.id+`","sync":true}`).status == http.StatusNoContent
	})
	b.awaitDeleted(t, c)
}

func (b *broker) disable(t *testing.T) {
	b.issue(t, 2, "app", 0)
	b.must(3, "DELETE", "sys/mounts/"+b.path, "")
	harness.Eventually(t, "no user is left", func() bool { return len(b.inventory(t, "app")) == 0 })
}
