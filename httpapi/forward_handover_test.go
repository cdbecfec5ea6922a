package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

var wrappedForAMinute = header("X-Vault-Wrap-TTL", "1m")

// handOver begins a planned hand-over at n1, and returns when it waits or has ended.
func (f *failover) handOver() {
	go f.servers["n1"].HandOver(f.t.Context(), func() error {
		f.depose()
		return nil
	})
	synctest.Wait()
}

// hangWrapped starts a wrapped issuance that waits at its target until it is released.
func (f *failover) hangWrapped() (response <-chan reply, release func()) {
	release = f.Fake.Hang(fake.Create)
	response = later(func() reply { return f.ask("GET", "db/creds/r", "root", "", wrappedForAMinute) })
	time.Sleep(100 * time.Millisecond)
	return response, release
}

func atEachNode(t *testing.T, test func(t *testing.T, f *failover)) {
	for _, entry := range []string{"n1", "n2"} {
		t.Run(entry, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newFailover(t, entry, "n2")) })
		})
	}
}

func TestAPlannedHandOverHoldsUpOnlyCallsThatCannotBeContinued(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		f.must("POST", "sys/auth/approle", `{"type":"approle"}`)
		f.must("POST", "auth/approle/role/app", `{"role_id":"app","bind_secret_id":false,"token_bound_cidrs":"0.0.0.0/0"}`)
		const login = `{"role_id":"app"}`
		once := f.newToken(`"num_uses":1`)
		f.must("POST", "sys/namespaces/team", `{}`)
		const patch = `{"custom_metadata":{"owner":"core"}}`
		mergePatch := header("Content-Type", "application/merge-patch+json")
		running, release := f.hangWrapped()
		f.handOver()
		held := []<-chan reply{later(func() reply { return f.ask("GET", "auth/token/lookup-self", once, "") })}
		held = append(held, later(func() reply { return f.ask("PATCH", "sys/namespaces/team", "root", patch, mergePatch) }))
		for range 10 { // more than have a turn at once
			held = append(held, later(func() reply { return f.ask("POST", "auth/approle/login", "", login, wrappedForAMinute) }))
		}
		time.Sleep(6 * time.Second) // longer than any wait for an election

		want(t, "a plain lease", f.ask("POST", "plain/a", "root", ""), 200)
		want(t, "a plain login", f.ask("POST", "auth/approle/login", "", login), 200)
		want(t, "a read", f.ask("GET", "sys/mounts", "root", ""), 200)
		want(t, "a read at the leader", f.ask("GET", "sys/ha-status", "root", ""), 200)
		for i, response := range held {
			if len(response) > 0 {
				t.Errorf("new call %d has not waited", i)
			}
			if f.struck.Load() {
				t.Errorf("at new call %d, the hand-over has not waited", i)
			}
		}
		release()
		want(t, "the running call", <-running, 200)
		for i, response := range held {
			want(t, fmt.Sprint("new call ", i), <-response, 200)
		}
	})
}

func TestAPlannedHandOverWaitsForABoundedTime(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		running, release := f.hangWrapped()
		begin := time.Now()
		want(t, "the step-down", f.ask("PUT", "sys/step-down", "root", ""), 204)
		if took := time.Since(begin); took < httpapi.HandOverWait || took > httpapi.HandOverWait+time.Second {
			t.Errorf("it took %v, want %v", took, httpapi.HandOverWait)
		}
		release()
		<-running

		begin = time.Now()
		want(t, "a step-down without other calls", f.ask("PUT", "sys/step-down", "root", ""), 204)
		if took := time.Since(begin); took > 100*time.Millisecond {
			t.Errorf("it took %v, want no wait", took)
		}
	})
}

func TestHeldCallsFollowAnUnplannedChangeOfTheLeader(t *testing.T) {
	atEachNode(t, func(t *testing.T, f *failover) {
		running, release := f.hangWrapped()
		go f.servers["n1"].HandOver(t.Context(), func() error { return nil })
		synctest.Wait()
		time.AfterFunc(time.Second, f.depose)
		begin := time.Now()
		want(t, "a new call", f.ask("POST", "plain/a", "root", "", wrappedForAMinute), 200)
		if took := time.Since(begin); took > 2*time.Second {
			t.Errorf("it took %v, want it to end with the election", took)
		}
		release()
		<-running
	})
}

// The leader is lost after the call's first command, so that the second is refused.
func TestACallThatHasChangedSomethingNeverGets503(t *testing.T) {
	for name, prepare := range map[string]func(f *failover) (path, token string){
		"a lease":   func(*failover) (_, _ string) { return "plain/a", "root" },
		"a token":   func(*failover) (_, _ string) { return "auth/token/create", "root" },
		"a use":     func(f *failover) (_, _ string) { return "plain/a", f.newToken(`"num_uses":2`) },
		"a lock":    func(*failover) (_, _ string) { return "mutex/a", "root" },
		"a renewal": func(f *failover) (_, _ string) { return "auth/token/renew-self", f.newToken(`"num_uses":0`) },
	} {
		t.Run(name, func(t *testing.T) {
			atEachNode(t, func(t *testing.T, f *failover) {
				path, token := prepare(f)
				f.loseAt(1, lessortest.Refuse)
				want(t, "the wrapped call", f.ask("POST", path, token, "", wrappedForAMinute), 504)
				time.Sleep(time.Second)
			})
		})
	}
}

// onceEngine is an engine whose issuances cannot be continued, like those of STS.
type onceEngine struct{ *fake.Backend }

func (e onceEngine) Spec() *backend.Spec {
	routes := slices.Clone(e.Routes())
	for i := range routes {
		routes[i].Once = routes[i].Class == backend.Issue
	}
	e.RouteTable = backend.NewRouteTable(routes)
	spec := e.Backend.Spec()
	spec.Type = "once"
	return spec
}

func TestAPlannedHandOverWaitsForABatchThatCannotBeContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		engine := onceEngine{fake.New()}
		f := newFailover(t, "n2", "n2", engine)
		f.Enable("sts/", "once", lease.MountConfig{})
		send := func() reply {
			return f.ask("POST", "sys/leases/batch", "root", batchBody(item("issue", "path", "sts/creds/r")))
		}

		release := engine.Hang(fake.Create)
		running := later(send)
		time.Sleep(time.Second)

		f.handOver()
		held := later(send)
		time.Sleep(time.Second)
		if f.struck.Load() {
			t.Error("the hand-over has not waited")
		}

		release()
		for _, got := range []reply{<-running, <-held} {
			if !strings.Contains(got.text, `"status":200`) {
				t.Errorf("got %d %s, want a lease", got.status, got.text)
			}
		}
		if got := len(engine.Calls(fake.Create)); got != 2 {
			t.Errorf("got %d calls to the target, want 2", got)
		}
	})
}

func TestASlowCallIsInterruptedByOneHandOverOnly(t *testing.T) {
	for _, entry := range []string{"n1", "n2"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFailover(t, entry, "n1")
			release := f.Fake.Hang(fake.Create)
			running := later(func() reply { return f.ask("GET", "db/creds/r", "root", "") })

			for _, waits := range []bool{false, true} {
				time.Sleep(2 * time.Second)
				f.struck.Store(false)
				if f.handOver(); f.struck.Load() == waits {
					t.Errorf("at %s, a hand-over has waited: %t, want %t", entry, !waits, waits)
				}

				time.Sleep(time.Second)
				earlier := release
				if !waits {
					release = f.Fake.Hang(fake.Create)
				}
				earlier()
			}

			want(t, "the call", <-running, 200)
			time.Sleep(time.Second)
		})
	}
}
