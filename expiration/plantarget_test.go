package expiration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

type targets = map[lease.Endpoint]*expiration.Target

var (
	atA    = lease.Endpoint{MountID: "a"}
	oneAtA = map[lease.Endpoint]int{atA: 1}
)

// failed makes one failing attempt at each lease. The next attempt is due after retry.
func (p *planner) failed(retry time.Duration, permanent bool, ids ...string) {
	for _, id := range ids {
		claim := p.do(&command.Claim{Epoch: 1, Ids: []string{id}, Timeout: int64(time.Minute)})[0].Seq
		p.do(&command.Fail{Id: id, Claim: claim, Error: "down", RetryAfter: int64(retry), Permanent: permanent})
	}
}

// TestPlanClaimsOfATargetThatIsDown: the circuit breaker of a mount is open. The cases list which leases are claimed, and whether
// as a probe. Five leases are due, and the first two have failed before.
func TestPlanClaimsOfATargetThatIsDown(t *testing.T) {
	soon := t0.Add(time.Hour + time.Minute)
	for _, c := range []struct {
		name   string
		target expiration.Target
		busy   expiration.InProgress
		force  bool
		want   string
		probe  bool
	}{
		{"it is time: one that was never tried, the last to have come due", expiration.Target{Open: true}, expiration.InProgress{},
			false, "a4", true},
		{"one such has failed: not before its time", expiration.Target{Open: true, ProbeAt: soon},
			expiration.InProgress{}, false, "", false},
		{"only others have failed: at once", expiration.Target{Open: true, ProbeAt: soon, EarlyProbe: true}, expiration.InProgress{},
			false, "a4", true},
		{"a call is under way", expiration.Target{Open: true}, expiration.InProgress{Calls: oneAtA}, false, "", false},
		{"what is being claimed is not claimed again", expiration.Target{Open: true},
			expiration.InProgress{Leases: map[string]bool{"a/creds/000004": true, "a/creds/000003": true}}, false, "a2", true},
		{"where all have been tried, the one that waits longest", expiration.Target{Open: true},
			expiration.InProgress{Leases: map[string]bool{"a/creds/000004": true, "a/creds/000003": true, "a/creds/000002": true}},
			false, "a0", true},
		{"unless it is not time", expiration.Target{Open: true, ProbeAt: soon, EarlyProbe: true},
			expiration.InProgress{Leases: map[string]bool{"a/creds/000004": true, "a/creds/000003": true, "a/creds/000002": true}},
			false, "", false},
		{"what is asked for does not wait, nor is it a probe", expiration.Target{Open: true, ProbeAt: soon,
			RequestedRetries: []string{"a/creds/000001", "gone", "a/creds/000003"}}, expiration.InProgress{Mounts: map[string]int{"a": 3}},
			false, "a1 a3", false},
		{"unless it is time for one", expiration.Target{Open: true, RequestedRetries: []string{"a/creds/000001"}}, expiration.InProgress{},
			false, "a1", true},
		{"slots bound what is asked for", expiration.Target{Open: true, RequestedRetries: []string{"a/creds/000001", "a/creds/000002"}},
			expiration.InProgress{Mounts: map[string]int{"a": 15}}, false, "a1", true},
		{"by force all are tried", expiration.Target{Open: true, ProbeAt: soon}, expiration.InProgress{}, true,
			"a0 a1 a2 a3 a4", false},
		{"closed, first attempts and then retries", expiration.Target{}, expiration.InProgress{}, false, "a2 a3 a4 a0 a1", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPlanner(t, fakeMount("a", lease.MountConfig{}))
			p.revoking("a/creds", 5)
			p.failed(0, false, "a/creds/000000", "a/creds/000001")
			p.now = p.now.Add(time.Hour)
			if c.force {
				p.do(&command.Revoke{
					Ids: []string{id("a/creds", 0), id("a/creds", 1), id("a/creds", 2), id("a/creds", 3), id("a/creds", 4)}, Force: true,
				})
			}

			c.busy.Targets = targets{atA: &c.target}
			todo := p.plan(&c.busy)
			probe := len(todo.Claim) > 0 && todo.Claim[0].Probe
			if got := claimIDs(todo); got != c.want {
				t.Errorf("claims = %q, want %q", got, c.want)
			}
			if probe != c.probe {
				t.Errorf("the first claim is a probe: %v, want %v", probe, c.probe)
			}
			if c.target.ProbeAt > p.now && todo.Wake != c.target.ProbeAt {
				t.Errorf("wake at %s, want when the next probe may be made, at %s", todo.Wake, c.target.ProbeAt)
			}
		})
	}
}

// TestARequestedRetryThatAPauseHoldsTakesNoProbesPlace: such a lease cannot be claimed. If it counted as the probe, the breaker would stay
// open, and the target's other credentials would live on for as long as the pause.
func TestARequestedRetryThatAPauseHoldsTakesNoProbesPlace(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}))
	p.add("a/held", 1, time.Hour)
	held := id("a/held", 0)

	job := p.do(revokeAll(false))[0].Job.ID
	p.do(&command.PaceJob{Job: job, Paused: true}, &command.Revoke{Ids: []string{held}})
	if claimed := p.do(&command.Claim{Epoch: 1, Ids: []string{held}, Timeout: int64(time.Minute)})[0].Leases; len(claimed) > 0 {
		t.Fatal("the pause does not hold the lease")
	}
	p.revoking("a/creds", 1)

	todo := p.plan(&expiration.InProgress{Targets: targets{atA: {Open: true, RequestedRetries: []string{held}}}})
	if got, want := claimIDs(todo), "a0"; got != want {
		t.Errorf("got the claims %q, want %q", got, want)
	}
}

// TestPlanClaimsInTheOrderOfBecomingDue: if the target responds, leases revoked by force and others are claimed in the order in
// which they became due.
func TestPlanClaimsInTheOrderOfBecomingDue(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{RevokeConcurrency: 3}))
	p.add("a/creds", 5, time.Hour)
	for i, force := range []bool{false, true, false, true, false} {
		p.now = p.now.Add(time.Second)
		p.do(&command.Revoke{Ids: []string{id("a/creds", 4-i)}, Force: force})
	}
	if got, want := claimIDs(p.plan(&expiration.InProgress{})), "a4 a3 a2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestPlanClaimsDoNotWaitForAnotherMount: a mount that is down and one that has used up its rate do not reduce the slots of
// others.
func TestPlanClaimsDoNotWaitForAnotherMount(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}), fakeMount("b", lease.MountConfig{RevokeRate: 4}),
		fakeMount("c", lease.MountConfig{RevokeConcurrency: 3}))
	for _, m := range []string{"a", "b", "c"} {
		p.revoking(m+"/creds", 9)
	}
	now := p.now
	busy := expiration.InProgress{Targets: targets{atA: {Open: true, ProbeAt: now.Add(time.Minute)}}, Rates: map[string]*expiration.Rate{
		"b": {Calls: []lease.Time{now.Add(-2 * time.Second), now.Add(-time.Second), now.Add(-999 * time.Millisecond), now, now}},
	}}

	todo := p.plan(&busy)
	if got, want := claimIDs(todo), "b0 c0 c1 c2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, c := range todo.Claim {
		if c.Rated != (c.MountID == "b") {
			t.Errorf("%+v: rated = %v, want only the claims of b rated", c, c.Rated)
		}
		if c.Probe {
			t.Errorf("%+v is a probe, want none", c)
		}
	}

	busy.Rates["b"].Calls = []lease.Time{now.Add(-900 * time.Millisecond), now, now, now}
	todo = p.plan(&busy)
	if got, want := claimIDs(todo), "c0 c1 c2"; got != want {
		t.Errorf("at its rate: claims = %q, want %q", got, want)
	}
	if todo.Wake != now.Add(100*time.Millisecond) {
		t.Errorf("at its rate: wakes at %s, want when the first of four calls is a second ago", todo.Wake)
	}
}

// TestPlanOfAFrozenMount: a frozen mount gets nothing from a plan, and does not wake the loop before the freeze ends.
func TestPlanOfAFrozenMount(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}), fakeMount("b", lease.MountConfig{}))
	p.revoking("a/creds", 3)
	p.add("b/creds", 1, time.Hour)
	p.add("a/later", 1, 5*time.Hour)
	p.do(&command.FreezeMount{Id: "a", Duration: int64(3 * time.Hour)})

	todo := p.plan(&expiration.InProgress{})
	if len(todo.Claim) != 0 {
		t.Errorf("claims %v, want none", todo.Claim)
	}
	if todo.Wake != t0.Add(time.Hour) {
		t.Errorf("wakes at %s, want when the other mount's lease ends", todo.Wake)
	}

	p.advance(time.Hour)
	p.do(&command.Expire{Epoch: 1, Leases: []*command.Ref{{Id: "b/creds/000000"}}})
	if todo = p.plan(&expiration.InProgress{Leases: map[string]bool{"b/creds/000000": true}}); len(todo.Claim) != 0 {
		t.Errorf("claims %v, want none", todo.Claim)
	}

	p.do(&command.Claim{Epoch: 1, Ids: []string{"b/creds/000000"}, Timeout: int64(9 * time.Hour)})
	if todo = p.plan(&expiration.InProgress{}); todo.Wake != t0.Add(3*time.Hour) {
		t.Errorf("wake %s, want the end of the freeze", todo.Wake)
	}

	p.advance(2 * time.Hour)
	if got, want := claimIDs(p.plan(&expiration.InProgress{})), "a0 a1 a2"; got != want {
		t.Errorf("after the freeze: %q, want %q", got, want)
	}
}

// TestPlanRetries: two kinds of leases are made due before their time: an irrevocable one as a probe, and, in steps, all that
// wait after an outage.
func TestPlanRetries(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}))
	p.revoking("a/creds", 2500)
	var quick, givenUp []string
	for i := range 2400 {
		if i%2 == 0 {
			quick = append(quick, id("a/creds", i))
		} else {
			givenUp = append(givenUp, id("a/creds", i))
		}
	}
	p.failed(time.Minute, false, quick...)
	p.failed(0, true, givenUp...)

	target := &expiration.Target{Open: true}
	busy := expiration.InProgress{Targets: targets{atA: target}, Claiming: true}
	if r := p.plan(&busy).Retry; r != nil {
		t.Errorf("open, and some are due: %+v, want none made due", r)
	}
	p.do(&command.Claim{Epoch: 1, Ids: rest("a/creds", 2400, 2500), Timeout: int64(time.Hour)})
	if r := p.plan(&busy).Retry; r != nil {
		t.Errorf("open, and one has a quick attempt left: %+v, want none made due", r)
	}

	*target = expiration.Target{Recovering: true, From: p.now}
	var got []string
	for step := 0; target.Recovering; step++ {
		r := p.plan(&busy).Retry
		switch {
		case r == nil:
			t.Fatalf("step %d: nothing is made due", step)
		case !r.Walk:
			t.Fatalf("step %d: got %+v, want a step of the walk", step, r)
		case step > 3:
			t.Fatalf("step %d: got %+v, want the walk to have ended after four steps", step, r)
		case len(r.Cmd.Ids) > fsm.MaxRetry:
			t.Fatalf("step %d: %d leases are made due, want at most %d", step, len(r.Cmd.Ids), fsm.MaxRetry)
		}
		got = append(got, r.Cmd.Ids...)
		p.do(r.Cmd)
		target.From, target.After, target.Recovering = r.From, r.After, !r.Last
	}
	if want := append(quick, givenUp...); strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("%d were made due, want all %d that failed, by their next attempts", len(got), len(want))
	}

	// Only irrevocable leases are left, and the next probe is due.
	p.do(&command.Revoke{Ids: append(quick, rest("a/creds", 2400, 2500)...), Force: true})
	p.failed(0, true, givenUp...)
	*target = expiration.Target{Open: true}
	first := fmt.Sprint([]string{givenUp[0]})
	switch r := p.plan(&busy).Retry; {
	case r == nil:
		t.Error("nothing is made due, want the first of the irrevocable ones")
	case r.Walk:
		t.Errorf("got %+v, want no walk for a probe", r)
	case fmt.Sprint(r.Cmd.Ids) != first:
		t.Errorf("%v are made due, want the first of the irrevocable ones, %s", r.Cmd.Ids, first)
	}

	for what, change := range map[string]func(*expiration.InProgress){
		"it is not time": func(b *expiration.InProgress) {
			b.Targets[atA] = &expiration.Target{Open: true, ProbeAt: p.now + 1}
		},
		"a call runs":                func(b *expiration.InProgress) { b.Calls = oneAtA },
		"such a command is out":      func(b *expiration.InProgress) { b.Retrying = true },
		"the target answers":         func(b *expiration.InProgress) { b.Targets[atA] = &expiration.Target{} },
		"nothing is known of it":     func(b *expiration.InProgress) { b.Targets = nil },
		"the mount is known no more": func(b *expiration.InProgress) { b.Targets = targets{{MountID: "x"}: {Open: true}} },
	} {
		b := expiration.InProgress{Targets: targets{atA: {Open: true}}, Claiming: true}
		change(&b)
		if p.plan(&b).Retry != nil {
			t.Errorf("%s: one is made due", what)
		}
	}
	p.do(&command.FreezeMount{Id: "a"})
	if r := p.plan(&busy).Retry; r != nil {
		t.Errorf("frozen: %+v is made due", r)
	}
}

func rest(prefix string, from, to int) (ids []string) {
	for i := from; i < to; i++ {
		ids = append(ids, id(prefix, i))
	}
	return ids
}

// TestPlanReports: every change of a target's health is recorded in the state once.
func TestPlanReports(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{}))
	p.revoking("a/creds", 1)

	for _, c := range []struct {
		name   string
		down   string
		target *expiration.Target
		busy   bool
		want   string
	}{
		{"open and not known", "", &expiration.Target{Open: true}, false, "down"},
		{"a report is out", "", &expiration.Target{Open: true}, true, ""},
		{"open and known", "refused", &expiration.Target{Open: true}, false, ""},
		{"answers, but not all that waits is due", "refused", &expiration.Target{Recovering: true}, false, ""},
		{"answers", "refused", &expiration.Target{}, false, "up"},
		{"answers and known", "", &expiration.Target{}, false, ""},
	} {
		p.do(&command.SetMountHealth{Epoch: 1, Id: "a", Error: c.down})
		got := ""
		if r := p.plan(&expiration.InProgress{Targets: targets{atA: c.target}, Reporting: c.busy}).Report; r != nil {
			got = "up"
			if c.down == "" {
				got = "down"
			}
			if r.Id != "a" {
				t.Errorf("%s: a report of %s", c.name, r.Id)
			}
		}

		if got != c.want {
			t.Errorf("%s: reported %q, want %q", c.name, got, c.want)
		}
	}
}
