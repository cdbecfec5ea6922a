package expiration_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// planner holds a state for tests of Plan. The test sets the time.
type planner struct {
	*rig
	now lease.Time
}

var t0 = lease.At(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))

func newPlanner(t *testing.T, mounts ...*command.EnableMount) *planner {
	p := &planner{rig: &rig{t: t, state: fsm.New(), backend: fake.New()}, now: t0}
	p.do(&command.Init{ClusterId: "c", TokenMount: mount("token", "auth/token/", "token"), Root: fsm.TokenRecord(
		&lease.Token{Hash: root, Accessor: "acc", LeaseID: "auth/token/root/h", Path: "auth/token/root", Policies: []string{"root"}})},
		&command.Epoch{Term: 1}, &command.SetFeatureLevel{Level: feature.Floor})
	for _, m := range mounts {
		p.do(m)
	}
	return p
}

// do applies each command at the planner's time.
func (p *planner) do(cmds ...fsm.Command) []fsm.Result {
	p.t.Helper()
	framed := make([][]byte, len(cmds))
	for i, c := range cmds {
		framed[i], _ = fsm.EncodeCommand(c)
	}
	p.index++
	res, err := p.state.Apply(p.index, fsm.EncodeEntry(p.now, framed))
	if err != nil {
		p.t.Fatal(err)
	}
	for i, r := range res {
		if r.Err != nil {
			p.t.Fatalf("%T: %v", cmds[i], r.Err)
		}
	}
	return res
}

func (p *planner) add(prefix string, n int, ttl time.Duration) {
	for i := range n {
		if strings.HasPrefix(prefix, "locks") {
			p.do(&command.Issue{Grant: grant(id(prefix, i), ttl)})
		} else {
			p.do(reserve(id(prefix, i), ttl), &command.Activate{Id: id(prefix, i)})
		}
	}
}

// revoking adds n leases that are due for an attempt.
func (p *planner) revoking(prefix string, n int) {
	p.add(prefix, n, time.Hour)
	cmd := &command.Revoke{Cause: "revoked"}
	for i := range n {
		cmd.Ids = append(cmd.Ids, id(prefix, i))
	}
	p.do(cmd)
}

// advance moves the time and updates the due index, as ticks do.
func (p *planner) advance(d time.Duration) {
	p.now = p.now.Add(d)
	for range 100 {
		p.do(&command.Tick{})
	}
}

func (p *planner) plan(busy *expiration.InProgress) (todo expiration.Todo) {
	if busy.Workers == 0 {
		busy.Workers = expiration.DefaultWorkers
	}
	busy.CallLimit = fair.New(fair.Config{Size: int64(busy.Workers + expiration.MaxSlow)})
	busy.BatchLimit = fair.New(fair.Config{Size: expiration.MaxBatches})
	busy.DestroyLimit = fair.New(fair.Config{Size: expiration.MaxDestroyingBatches})

	p.state.Read(func(v *fsm.View) {
		busy.Jobs = map[string][]uint64{}
		for _, j := range v.SweepingJobs(expiration.MaxSweeps) {
			busy.Jobs[""] = append(busy.Jobs[""], j.ID)
		}
		todo = expiration.Plan(p.now, v, busy)
	})
	return todo
}

// servedLast says that a mount of the root namespace was served last.
func servedLast(mount string) expiration.LastServed {
	return expiration.LastServed{Mounts: map[string]string{"": mount}}
}

func claimIDs(todo expiration.Todo) string {
	var ids []string
	for _, c := range todo.Claim {
		ids = append(ids, strings.TrimLeft(strings.ReplaceAll(c.ID, "/creds/00000", ""), "0"))
	}
	return strings.Join(ids, " ")
}

func fakeMount(id string, conf lease.MountConfig) *command.EnableMount {
	m := mount(id, id+"/", "fake")
	m.Config = fsm.ConfigRecord(conf)
	return m
}

func TestPlanClaims(t *testing.T) {
	small := lease.MountConfig{RevokeConcurrency: 2}
	for _, c := range []struct {
		name string
		busy expiration.InProgress
		want string
	}{
		{"one of each mount in turn, two slots each", expiration.InProgress{}, "a0 b0 c0 a1 b1 c1"},
		{"after the mount served last", expiration.InProgress{LastClaim: servedLast("a")}, "b0 c0 a0 b1 c1 a1"},
		{"after a mount that has nothing to do any more", expiration.InProgress{LastClaim: servedLast("bb")}, "c0 a0 b0 c1 a1 b1"},
		{"slots in use count", expiration.InProgress{Mounts: map[string]int{"a": 1, "b": 2},
			Leases: map[string]bool{"x": true, "y": true, "z": true}}, "a0 c0 c1"},
		{"more in use than the tuned setting allows", expiration.InProgress{Mounts: map[string]int{"a": 5}}, "b0 c0 b1 c1"},
		{"what is under way is not asked for again", expiration.InProgress{Leases: map[string]bool{"a/creds/000000": true},
			Mounts: map[string]int{"a": 1}}, "a1 b0 c0 b1 c1"},
		{"workers bound all mounts together", expiration.InProgress{Workers: 4}, "a0 b0 c0 a1"},
		{"no worker is free", expiration.InProgress{Workers: 1, Leases: map[string]bool{"x": true}}, ""},
		{"a claim is outstanding", expiration.InProgress{Claiming: true}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPlanner(t, fakeMount("a", small), fakeMount("b", small), fakeMount("c", small))
			for _, m := range []string{"a", "b", "c"} {
				p.revoking(m+"/creds", 3)
			}

			if got := claimIDs(p.plan(&c.busy)); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// TestPlanClaimsTimeOutAfterTheSlowestCall: the claims of one entry share a time-out, which must be longer than the slowest call.
func TestPlanClaimsTimeOutAfterTheSlowestCall(t *testing.T) {
	p := newPlanner(t, fakeMount("a", lease.MountConfig{RevokeTimeout: time.Second}),
		fakeMount("b", lease.MountConfig{RevokeTimeout: 5 * time.Minute}))
	p.revoking("a/creds", 1)
	p.revoking("b/creds", 1)
	if got, want := p.plan(&expiration.InProgress{}).ClaimTimeout, 5*time.Minute+10*time.Second; got != want {
		t.Errorf("timeout %s, want %s", got, want)
	}
}

func TestPlanExpire(t *testing.T) {
	p := newPlanner(t, mount("locks", "locks/", "lease"), fakeMount("a", lease.MountConfig{}))
	p.add("locks/x", 2, 10*time.Second)
	p.add("locks/later", 1, 20*time.Second)
	p.add("a/creds", 1, 10*time.Second)
	p.do(reserve("a/creds/intent", time.Hour))
	p.do(&command.Renew{Id: "locks/x/000001", Increment: int64(10 * time.Second)})

	early := p.plan(&expiration.InProgress{})
	if len(early.Expire) != 0 {
		t.Errorf("before the end: expires %v, want nothing", early.Expire)
	}
	if early.Wake <= p.now {
		t.Errorf("before the end: wakes at %s, want after %s", early.Wake, p.now)
	}

	p.advance(10 * time.Second)
	want := "a/creds/000000@0 locks/x/000000@0 locks/x/000001@1"
	if got := expireIDs(p.plan(&expiration.InProgress{})); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := p.plan(&expiration.InProgress{Expiring: true}); len(got.Expire) != 0 {
		t.Errorf("while a batch is outstanding: %v, want none", got.Expire)
	}
	p.advance(110 * time.Second) // the intent's deadline
	if got := expireIDs(p.plan(&expiration.InProgress{})); !strings.Contains(got, "a/creds/intent@0") {
		t.Errorf("got %s, want the intent among them", got)
	}
}

func expireIDs(todo expiration.Todo) string {
	var ids []string
	for _, ref := range todo.Expire {
		ids = append(ids, fmt.Sprintf("%s@%d", ref.Id, ref.Generation))
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

// TestPlanExpireSharesTheBatch: a batch is limited and shared. All leases of a small mount fit in beside a huge mount, which gets
// the rest. The oldest leases come first.
func TestPlanExpireSharesTheBatch(t *testing.T) {
	p := newPlanner(t, mount("locks", "locks/", "lease"), mount("locks2", "locks2/", "lease"), mount("locks3", "locks3/", "lease"))
	p.add("locks/x", 700, 10*time.Second)
	p.add("locks2/x", 3, 11*time.Second)
	p.add("locks3/x", 300, 12*time.Second)
	p.advance(time.Minute)

	todo := p.plan(&expiration.InProgress{})
	counts := map[string]int{}
	for _, ref := range todo.Expire {
		m, _, _ := strings.Cut(ref.Id, "/")
		if want := id(m+"/x", counts[m]); ref.Id != want {
			t.Fatalf("got %s, want %s: the oldest first", ref.Id, want)
		}
		counts[m]++
	}

	if len(todo.Expire) != expiration.MaxExpire {
		t.Errorf("got %d leases (by mount: %v), want %d", len(todo.Expire), counts, expiration.MaxExpire)
	}
	if counts["locks2"] != 3 {
		t.Errorf("got %d leases of locks2, want all 3", counts["locks2"])
	}
	if counts["locks"] < 170 {
		t.Errorf("got %d leases of locks, want a share of at least 170", counts["locks"])
	}
	if counts["locks3"] < 170 {
		t.Errorf("got %d leases of locks3, want a share of at least 170", counts["locks3"])
	}
}

// TestPlanExpireBoundsTheBytes: long lease IDs must not make an entry too large.
func TestPlanExpireBoundsTheBytes(t *testing.T) {
	p := newPlanner(t, mount("locks", "locks/", "lease"))
	p.add("locks/"+strings.Repeat("x", 480), 300, 10*time.Second)
	p.advance(time.Minute)
	size := 0
	for _, ref := range p.plan(&expiration.InProgress{}).Expire {
		size += len(ref.Id)
	}
	if size < 40<<10 || size > 50<<10 {
		t.Errorf("a batch of %d bytes of IDs, want about 48 KiB", size)
	}
}

// TestPlanExpireServesEveryMount: if many mounts have a backlog, every one is served within a few batches.
func TestPlanExpireServesEveryMount(t *testing.T) {
	var mounts []*command.EnableMount
	for i := range 600 {
		mounts = append(mounts, mount(fmt.Sprintf("m%03d", i), fmt.Sprintf("m%03d/", i), "lease"))
	}
	p := newPlanner(t, mounts...)
	for i := range 600 {
		for k := range 3 {
			g := grant(fmt.Sprintf("m%03d/x/%d", i, k), 10*time.Second)
			p.do(&command.Issue{Grant: g})
		}
	}
	p.advance(time.Minute)

	served, turn := map[string]bool{}, expiration.LastServed{}
	for range 2 {
		todo := p.plan(&expiration.InProgress{LastExpire: turn})
		for _, ref := range todo.Expire {
			served[ref.Id[:4]] = true
		}
		turn = todo.LastExpire
	}

	if len(served) != 600 {
		t.Errorf("two batches served %d of 600 mounts", len(served))
	}
}

func TestPlanSweeps(t *testing.T) {
	p := newPlanner(t, mount("locks", "locks/", "lease"))

	// Each job has its own prefix, because a repeated revocation would continue the open job.
	opened := 0
	open := func() {
		opened++
		p.do(&command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: id("locks", opened)}})
	}

	open()
	todo := p.plan(&expiration.InProgress{})
	switch {
	case len(todo.Sweeps) != 2:
		t.Fatalf("one job: steps = %v, want two", todo.Sweeps)
	case todo.Sweeps[0].Limit != fsm.MaxSweep:
		t.Fatalf("one job: limit of the first step = %d, want the whole budget, %d", todo.Sweeps[0].Limit, fsm.MaxSweep)
	case todo.Sweeps[1].Limit != fsm.MaxSweep:
		t.Fatalf("one job: limit of the second step = %d, want the whole budget, %d", todo.Sweeps[1].Limit, fsm.MaxSweep)
	}

	first := todo.Sweeps[0].Job
	for outstanding, want := range []int{2, 1, 0} {
		if got := p.plan(&expiration.InProgress{Sweeps: map[uint64]int{first: outstanding}}).Sweeps; len(got) != want {
			t.Errorf("with %d steps outstanding: %v, want %d", outstanding, got, want)
		}
	}

	for range 99 {
		open()
	}
	got := p.plan(&expiration.InProgress{Sweeps: map[uint64]int{first: 1}}).Sweeps
	sum := 0
	for i, s := range got {
		sum += int(s.Limit)
		if i > 0 && s.Job <= got[i-1].Job {
			t.Errorf("step %d is for job %d after job %d, want the oldest first and each once", i, s.Job, got[i-1].Job)
		}
		if s.Job == first {
			t.Errorf("step %d is for job %d, which has a step outstanding", i, s.Job)
		}
	}
	if len(got) != expiration.MaxSweeps-1 {
		t.Errorf("%d steps, want %d", len(got), expiration.MaxSweeps-1)
	}
	if sum > fsm.MaxSweep {
		t.Errorf("the limits of the steps add up to %d, want at most %d", sum, fsm.MaxSweep)
	}

	full := map[uint64]int{}
	for i := range uint64(expiration.MaxSweeps) {
		full[i+1_000_000] = 1
	}
	if got := p.plan(&expiration.InProgress{Sweeps: full}).Sweeps; len(got) != 0 {
		t.Errorf("with all steps outstanding: %d more, want none", len(got))
	}
}

// TestPlanTicks: the plan contains a tick when a bucket of the due index is due and no other command would advance log time.
func TestPlanTicks(t *testing.T) {
	p := newPlanner(t, mount("locks", "locks/", "lease"))
	p.add("locks/x", 1, 10*time.Second)
	for _, c := range []struct {
		after time.Duration
		busy  expiration.InProgress
		want  bool
	}{
		{0, expiration.InProgress{}, false},
		{8 * time.Second, expiration.InProgress{}, false},
		{9 * time.Second, expiration.InProgress{}, true},
		{time.Hour, expiration.InProgress{}, true},
		{time.Hour, expiration.InProgress{Ticking: true}, false},
	} {
		p.now = t0.Add(c.after)
		if got := p.plan(&c.busy).Tick; got != c.want {
			t.Errorf("after %s with %+v: tick %v, want %v", c.after, c.busy, got, c.want)
		}
	}
}

// TestPlanClaimsTargetsOnly: leases of tokens and plain leases have no target, so they never reach a worker.
func TestPlanClaimsTargetsOnly(t *testing.T) {
	p := newPlanner(t, mount("locks", "locks/", "lease"))
	p.add("locks/x", 3, 10*time.Second)
	p.do(&command.CreateToken{
		Ttl: int64(10 * time.Second), Token: &command.Token{Hash: "t", Accessor: "a", LeaseId: "auth/token/create/ht"},
	})
	g := grant("locks/t/1", time.Hour)
	g.Owner = "t"
	p.do(&command.Issue{Grant: g})
	p.do(&command.RevokeToken{Hash: "t"})
	p.advance(time.Minute)

	todo := p.plan(&expiration.InProgress{})
	if len(todo.Claim) != 0 {
		t.Errorf("claims %v, want none", todo.Claim)
	}
	if len(todo.Expire) != 3 {
		t.Errorf("expires %d leases, want 3", len(todo.Expire))
	}
}
