//go:build system

package failover

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
	"github.com/leasehold/leasehold/test/failover/history"
	"github.com/leasehold/leasehold/test/harness"
)

// Size of the race for a quota.
const (
	quotaLimit   = 150
	quotaCallers = 100
)

// contested is a path with a quota of quotaLimit leases.
type contested struct {
	path, quota string
	target      *target // nil if the leases have none

	made    atomic.Int64 // credentials at the target
	unknown atomic.Int64 // calls whose outcome is unknown
	refused atomic.Int64

	mu    sync.Mutex
	acked []string // keys of the leases, below path
}

// quotaRace is callers without special rights, and what they call.
type quotaRace struct {
	*caller
	t      *testing.T
	ctx    context.Context
	token  string
	places []*contested
}

// TestS27_AQuotaIsExact: a hundred callers race on three nodes for the leases of two quotas, and the leader is killed meanwhile. They get
// exactly as many as the quotas allow. The leases of one of them stand for credentials of a target, which creates none for a refused call.
// LEASEHOLD_QUOTA_KILLS is the number of leaders to kill, one in each race.
func TestS27_AQuotaIsExact(t *testing.T) {
	kills := envInt(t, "LEASEHOLD_QUOTA_KILLS", 2)
	c := startPlain(t)
	r := newQuotaRace(t, c)
	for kill := range kills {
		begin := time.Now()
		killed := r.run()
		for _, p := range r.places {
			r.settle(p)
		}
		t.Logf("race %2d of %d: node %d was killed; each of %d callers was refused; %d and %d calls got no answer; %.1f s",
			kill+1, kills, killed, quotaCallers, r.places[0].unknown.Load(), r.places[1].unknown.Load(), time.Since(begin).Seconds())
		for _, p := range r.places {
			r.want(http.MethodPut, "sys/leases/revoke-prefix/"+p.path, "")
			p.acked = nil
			p.made.Store(0)
			p.unknown.Store(0)
			p.refused.Store(0)
		}
	}
}

func newQuotaRace(t *testing.T, c Cluster) *quotaRace {
	r := &quotaRace{caller: newCaller(c, time.Now()), t: t, ctx: t.Context()}
	r.http.Timeout = harness.WaitLimit // no node hangs here
	names, creds := &contested{path: "names/race", quota: "names"}, &contested{path: "creds/creds/race", quota: "creds"}
	r.places = []*contested{names, creds}

	var err error
	creds.target, err = startTarget(c.Host(), r.now, func(e history.Event) {
		if e.Verb == history.Made {
			creds.made.Add(1)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(creds.target.close)

	url := creds.target.url
	for _, q := range [][2]string{
		{"sys/mounts/names", `{"type":"lease"}`}, {"sys/mounts/creds", `{"type":"webhook"}`},
		{"creds/config", fmt.Sprintf(`{"allowed_hosts":[%q],"ca_cert":%q}`, url[len("https://"):], creds.target.ca)},
		{"creds/roles/race",
			fmt.Sprintf(`{"issue_url":%[1]q,"revoke_url":%[1]q,"secret":"a signing key for tests","default_ttl":"1h"}`, url)},
		{"sys/quotas/lease-count/names", fmt.Sprintf(`{"path":"names","max_leases":%d}`, quotaLimit)},
		{"sys/quotas/lease-count/creds", fmt.Sprintf(`{"path":"creds/creds/race","max_leases":%d}`, quotaLimit)},
		{"sys/policies/acl/race",
			`{"policy":"path \"names/*\" { capabilities = [\"create\", \"update\"] } path \"creds/*\" { capabilities = [\"create\", \"update\"] }"}`},
	} {
		r.want(http.MethodPost, q[0], q[1])
	}

	var login struct {
		Auth struct {
			Token string `json:"client_token"`
		} `json:"auth"`
	}
	if err := r.want(http.MethodPost, "auth/token/create", `{"policies":["race"],"ttl":"24h"}`).decode(&login); err != nil {
		t.Fatal(err)
	}
	r.token = login.Auth.Token // a quota does not hold for the root token
	return r
}

// want sends a request with the root token, and fails the test if it is refused.
func (r *quotaRace) want(method, path, body string) response {
	r.t.Helper()
	a := r.setUp(r.ctx, 1, method, path, body)
	if !a.done() {
		r.t.Fatalf("%s %s: got %d %s (%v)", method, path, a.status, a.body, a.err)
	}
	return a
}

// run lets the callers race until each of them was refused by both quotas. It kills the leader when half of the leases are taken, starts
// it again, and returns which node it was.
func (r *quotaRace) run() (killed int) {
	r.t.Helper()
	var callers sync.WaitGroup
	var acked atomic.Int64
	halfway := make(chan struct{})

	for i := range quotaCallers {
		callers.Go(func() {
			for at := range r.places {
				p := r.places[(i+at)%len(r.places)]
				for try := 0; r.issue(p, 1+(i+try)%r.c.Size(), func() {
					if acked.Add(1) == quotaLimit {
						close(halfway)
					}
				}); try++ {
					sleep.For(r.ctx, time.Duration(i%10)*time.Millisecond)
				}
			}
		})
	}

	select {
	case <-halfway:
	case <-time.After(recoveryLimit):
		r.t.Errorf("only %d leases were issued within %v", acked.Load(), recoveryLimit)
	}

	ctx, cancel := context.WithTimeout(r.ctx, 2*recoveryLimit)
	defer cancel()
	killed, err := r.c.Leader(ctx)
	if err == nil {
		err = r.c.Kill(ctx, killed)
	}
	callers.Wait()
	if err == nil {
		err = r.c.Start(ctx, killed)
	}
	if err == nil {
		err = awaitHealthy(ctx, r.c)
	}

	if err != nil {
		r.t.Fatal(err)
	}
	return killed
}

// issue asks a node for a lease once, and reports whether the caller should go on.
func (r *quotaRace) issue(p *contested, node int, acked func()) bool {
	a := r.send(r.ctx, node, http.MethodPost, p.path, `{"ttl":"1h"}`, "X-Vault-Token", r.token)
	switch {
	case a.good():
		var got struct {
			ID string `json:"lease_id"`
		}
		if err := a.decode(&got); err != nil {
			r.t.Errorf("a caller of %s got %s: %v", p.path, a.body, err)
			return false
		}
		if len(got.ID) <= len(p.path) {
			r.t.Errorf("a caller got %s, want a lease below %s", a.body, p.path)
			return false
		}

		p.mu.Lock()
		p.acked = append(p.acked, got.ID[len(p.path)+1:])
		p.mu.Unlock()
		acked()
	case a.status == http.StatusTooManyRequests && a.contains("lease count quota exceeded"):
		p.refused.Add(1)
		return false
	case a.unknown() || a.contains("leadership changed while the credential was being made"):
		p.unknown.Add(1)
	case !a.didNothing():
		r.t.Errorf("a caller of %s got %d %s", p.path, a.status, a.body)
		return false
	}
	return r.ctx.Err() == nil
}

// settle waits until the intents of the killed leader have been dropped, and has a caller take the leases that this frees. There must never
// be more than the quota allows, and exactly as many in the end, on each node and at the target.
func (r *quotaRace) settle(p *contested) {
	r.t.Helper()
	if n := p.refused.Load(); n != quotaCallers {
		r.t.Errorf("%s: %d callers were refused, want all %d", p.quota, n, quotaCallers)
	}
	if made, most := p.made.Load(), int64(len(p.acked))+p.unknown.Load(); made > most {
		r.t.Errorf("%s: the target made %d credentials for %d leases and %d calls without an answer",
			p.quota, made, len(p.acked), p.unknown.Load())
	}

	for end := time.Now().Add(tidy + recoveryLimit); ; sleep.For(r.ctx, 100*time.Millisecond) {
		for r.issue(p, 1, func() {}) {
		}
		active := r.active(p)
		if len(active) > quotaLimit {
			r.t.Fatalf("%s: %d leases exist, and the quota allows %d", p.quota, len(active), quotaLimit)
		}
		for _, key := range p.acked {
			if !active[key] {
				r.t.Fatalf("%s: the lease %s was acknowledged and is not there", p.quota, key)
			}
		}

		if len(active) == quotaLimit && (p.target == nil || len(p.target.held()) == quotaLimit) {
			break
		}
		if time.Now().After(end) {
			r.t.Fatalf("%s: %d leases exist and no more can be had, want %d", p.quota, len(active), quotaLimit)
		}
	}

	for node := 1; node <= r.c.Size(); node++ {
		var quota struct {
			Data struct{ Counter int }
		}
		a := r.setUp(r.ctx, node, http.MethodGet, "sys/quotas/lease-count/"+p.quota, "")
		if err := a.decode(&quota); err != nil {
			r.t.Errorf("%s: node %d responds with %s: %v", p.quota, node, a.body, err)
		} else if quota.Data.Counter != quotaLimit {
			r.t.Errorf("%s: node %d counts %s, want %d leases", p.quota, node, a.body, quotaLimit)
		}
	}
}

// active returns the keys of the active leases.
func (r *quotaRace) active(p *contested) map[string]bool {
	var list struct {
		Data struct {
			Info map[string]struct{ Status string } `json:"key_info"`
			Next string
		}
	}

	keys := map[string]bool{}
	for first := true; first || list.Data.Next != ""; first = false {
		a := r.want(http.MethodGet, "sys/leases/lookup/"+p.path+"?list=true&details=true&limit=500&after="+list.Data.Next, "")
		list.Data.Info, list.Data.Next = nil, ""
		if err := a.decode(&list); err != nil {
			r.t.Fatal(err)
		}
		for key, lease := range list.Data.Info {
			if lease.Status == "active" {
				keys[key] = true
			}
		}
	}
	return keys
}
