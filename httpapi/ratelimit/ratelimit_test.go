package ratelimit_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/ratelimit"
	"github.com/leasehold/leasehold/internal/fair"
)

// TestWhichRulesCount: the most specific rule decides alone, and additive ones hold besides.
func TestWhichRulesCount(t *testing.T) {
	rule := func(name, ns, mount, path, role string) *fsm.Quota {
		return &fsm.Quota{
			Kind: fsm.RateLimit, Name: name, Namespace: ns, MountID: mount, Path: path, Role: role, Rate: 1, Interval: time.Second,
		}
	}

	all, team, extra := rule("all", "", "", "", ""), rule("team", "t", "", "", ""), rule("extra", "", "kv", "", "")
	all.Inheritable, team.Inheritable, extra.Additive = true, true, true
	x := ratelimit.NewIndex(fsm.QuotaConfig{ExemptPaths: []string{"sys/health"}, AbsoluteExemptPaths: []string{"t/free/*"}},
		[]*fsm.Quota{all, team, extra,
			rule("mount", "", "kv", "", ""), rule("exact", "", "kv", "app/x", ""),
			rule("glob", "", "kv", "app/*", ""), rule("long", "", "kv", "app/x*", ""),
			rule("role", "", "jwt", "", "ci"), rule("jwt", "", "jwt", "", ""), rule("sub", "s", "", "", "")})

	for _, c := range []struct {
		r    ratelimit.Request
		want string
	}{
		{ratelimit.Request{MountID: "kv", Path: "app/x", FullPath: "kv/app/x"}, "exact extra"},
		{ratelimit.Request{MountID: "kv", Path: "app/xy", FullPath: "kv/app/xy"}, "long extra"},
		{ratelimit.Request{MountID: "kv", Path: "app/y", FullPath: "kv/app/y"}, "glob extra"},
		{ratelimit.Request{MountID: "kv", Path: "b", FullPath: "kv/b"}, "extra mount"},
		{ratelimit.Request{MountID: "jwt", Path: "login", FullPath: "auth/jwt/login", Role: "ci"}, "role"},
		{ratelimit.Request{MountID: "jwt", Path: "login", FullPath: "auth/jwt/login", Role: "x"}, "jwt"},
		{ratelimit.Request{MountID: "other", Path: "a", FullPath: "o/a"}, "all"},
		{ratelimit.Request{Path: "sys/health", FullPath: "sys/health"}, ""},
		{ratelimit.Request{Path: "sys/quotas/rate-limit/all", FullPath: "sys/quotas/rate-limit/all"}, ""},
		{ratelimit.Request{Path: "sys/leases/lookup", FullPath: "sys/leases/lookup"}, "all"},
		{ratelimit.Request{Namespace: "t/", NamespaceID: "t", Above: []string{""}, MountID: "m", Path: "a", FullPath: "kv/a"}, "team"},
		{ratelimit.Request{Namespace: "t/", NamespaceID: "t", Above: []string{""}, MountID: "m", Path: "a", FullPath: "free/a"}, ""},
		{ratelimit.Request{Namespace: "t/s/", NamespaceID: "s", Above: []string{"t", ""}, MountID: "m", Path: "a", FullPath: "kv/a"},
			"sub"},
		{ratelimit.Request{Namespace: "t/u/", NamespaceID: "u", Above: []string{"t", ""}, MountID: "m", Path: "a", FullPath: "kv/a"},
			"team"},
	} {
		var names []string
		for _, q := range x.Find(c.r) {
			names = append(names, q.Name)
		}
		if got := strings.Join(names, " "); got != c.want && (c.want != "extra mount" || got != "mount extra") {
			t.Errorf("%+v: got %q, want %q", c.r, got, c.want)
		}
	}
}

// TestAnHourLastsAnHour: whoever asks all the time gets exactly the rate in each interval, however long it is, and others do not
// disturb that.
func TestAnHourLastsAnHour(t *testing.T) {
	q := &fsm.Quota{Name: "q", Rate: 2.9, Interval: time.Hour}
	blocking := &fsm.Quota{Name: "b", Rate: 1, Interval: time.Second, BlockInterval: time.Minute}
	var c ratelimit.Counts

	now, allowed := time.Unix(1000, 0), 0
	for i := range 5 * 360 {
		c.Take([]ratelimit.Count{{Rule: q, Group: fmt.Sprint(i)}}, now)
		if a := c.Take([]ratelimit.Count{{Rule: q, Group: "busy"}}, now); a.Allowed {
			allowed++
		} else if a.Reset <= 0 || a.Reset > time.Hour {
			t.Fatalf("refused for %s, want more than 0 and an hour at most", a.Reset)
		}
		now = now.Add(10 * time.Second)
	}
	if allowed != 10 {
		t.Errorf("%d requests in five hours, want 10", allowed)
	}

	take := func() ratelimit.Decision { return c.Take([]ratelimit.Count{{Rule: blocking}}, now) }
	if !take().Allowed {
		t.Error("the first request in a second is refused")
	} else if take().Allowed {
		t.Error("the second request in a second is allowed")
	}

	now = now.Add(59 * time.Second)
	if a := take(); a.Allowed {
		t.Errorf("after 59 s of 60: got %+v, want it refused", a)
	} else if !a.Blocked {
		t.Errorf("after 59 s of 60: got %+v, want it blocked", a)
	}

	now = now.Add(time.Second)
	if !take().Allowed {
		t.Error("the block lasts too long")
	}
}

// TestARateOfTheCluster: nodes that exchange their counts allow the rate together, and a new leader learns them all.
func TestARateOfTheCluster(t *testing.T) {
	q := &fsm.Quota{Name: "q", Rate: 100, Interval: time.Minute, Cluster: true}
	nodes := [3]ratelimit.Counts{}
	now, allowed := time.Unix(1000, 0), 0

	for round := range 200 {
		leader := round / 100
		for i := range nodes {
			if nodes[i].Take([]ratelimit.Count{{Rule: q, Group: "a"}}, now).Allowed {
				allowed++
			}
		}
		for i := range nodes {
			if i != leader {
				report := nodes[i].Report(now)
				nodes[i].Learn(nodes[leader].Merge(fmt.Sprint(i), report, now), report, now)
			}
		}
		now = now.Add(250 * time.Millisecond)
	}

	if allowed < 100 || allowed > 105 {
		t.Errorf("three nodes allowed %d requests, want 100 and at most what came between two exchanges", allowed)
	}
}

// BenchmarkFind: what finding the rules of a request costs if there are 10,000.
func BenchmarkFind(b *testing.B) {
	for _, rules := range []int{1, 10_000} {
		b.Run(fmt.Sprint(rules), func(b *testing.B) {
			list := []*fsm.Quota{{Rate: 1, Inheritable: true}}
			for i := len(list); i < rules; i++ {
				list = append(list, &fsm.Quota{Rate: 1, MountID: fmt.Sprint("m", i%100), Path: fmt.Sprint("app/", i)})
			}
			x := ratelimit.NewIndex(fsm.QuotaConfig{ExemptPaths: []string{"sys/health"}}, list)
			for b.Loop() {
				if len(x.Find(ratelimit.Request{MountID: "m7", Path: "app/7007", FullPath: "kv/app/7007"})) != 1 {
					b.Fatal("not one rule was found")
				}
			}
		})
	}
}

// TestAFloodOfLoginsLeavesTokensTheirRate: when there is no room for more groups, those of other kinds do not share the count.
func TestAFloodOfLoginsLeavesTokensTheirRate(t *testing.T) {
	var counts ratelimit.Counts
	rule, now := &fsm.Quota{Name: "q", Rate: 1, Interval: time.Hour}, time.Unix(1, 0)
	take := func(group string) bool {
		return counts.Take([]ratelimit.Count{{Rule: rule, Group: group}}, now).Allowed
	}
	for n := 0; take(fmt.Sprint("login auth/up/ ", n)); n++ {
		if n > 200_000 {
			t.Fatal("the groups are not limited")
		}
	}
	if !take("role auth/up/ ci") {
		t.Error("the first request of a role's token was refused")
	}
}

func TestATenantWithTheMostGroupsLeavesOthersTheirOwnCounts(t *testing.T) {
	var counts ratelimit.Counts
	rule := &fsm.Quota{Name: "all", Rate: 1, Interval: time.Hour}
	allowed := func(tenant string, token int) bool {
		n := ratelimit.Count{Rule: rule, Group: fmt.Sprint("token ", tenant, token), Account: fair.Account{Kind: fair.Calls, Tenant: tenant}}
		return counts.Take([]ratelimit.Count{n}, time.Time{}).Allowed
	}

	// The groups beyond the limit share one count, which the first of them uses up.
	tokens := 0
	for allowed("loud/", tokens) {
		tokens++
	}
	if tokens != 100_001 {
		t.Errorf("%d tokens were served, want 100,000 with a count of their own, and one more", tokens)
	}

	for token := range 100 {
		if !allowed("quiet/", token) {
			t.Fatalf("the first request of token %d of another tenant was refused", token)
		}
	}
}
