package judge_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

func TestEveryExemptionCitesTheManual(t *testing.T) {
	for _, e := range judge.Exemptions {
		page, err := os.ReadFile("../../../docs/" + e.Page)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), e.Sentence) {
			t.Errorf("%s: %s does not say %q", e.Name, e.Page, e.Sentence)
		}
	}
}

// run is a written history of one mount with one node. Times are in seconds.
type run struct{ *judge.History }

func at(seconds float64) judge.Time { return time.Duration(seconds * float64(time.Second)) }

func call(seconds float64) judge.Call {
	return judge.Call{Sent: at(seconds), Got: at(seconds + 0.1), Settled: at(seconds + 0.1)}
}

func newRun() run {
	r := run{&judge.History{Start: time.Unix(1e9, 0), End: at(100)}}
	r.Mounts = []judge.Mount{{
		Name: "db", Nodes: []string{"node"}, IsOwn: func(string) bool { return false },
		Statics: []judge.Static{{Name: "shop", Accounts: []string{"a", "b"}}},
	}}
	r.set(0, judge.RightsKey("db", "app"), "read")
	r.set(0, judge.OverlapKey("db", "shop"), "10")
	return r
}

func (r run) set(t float64, key, value string) {
	r.Settings = append(r.Settings, judge.Setting{Call: call(t), Key: key, Value: value})
}

// change lets Leasehold give an account passwords, or none.
func (r run) change(t float64, name string, passwords ...string) *target.Change {
	c := target.Change{At: r.Start.Add(at(t)), Node: "node", Account: target.Account{Name: name, Rights: "read"}}
	for _, password := range passwords {
		c.Secrets = append(c.Secrets, target.Hash(password))
	}
	c.By = target.Call{From: "10.0.0.1", At: c.At}
	r.Changes = append(r.Changes, c)
	return &r.Changes[len(r.Changes)-1]
}

// lease issues a credential for 20 s.
func (r run) lease(t float64, name string) *target.Change {
	r.Credentials = append(r.Credentials, &judge.Credential{
		Mount: "db", Role: "app", LeaseID: name, User: name, Hash: target.Hash(name),
		Issue: call(t), Terms: []judge.Term{{Call: call(t), TTL: 20 * time.Second}},
	})
	return r.change(t+0.05, name, name)
}

func (r run) revoke(t float64) {
	r.Endings = append(r.Endings, judge.Ending{Call: call(t), Covers: func(*judge.Credential) bool { return true }, Confirmed: true})
}

// rotate shows the account a until 20 s and b from then on, and closes a at a time.
func (r run) rotate(closed float64) {
	r.change(0, "a", "a")
	r.change(20, "b", "b")
	r.change(closed, "a", "unknown")
	for t := 1.0; t < 100; t++ {
		user := map[bool]string{true: "a", false: "b"}[t <= 20]
		r.Showings = append(r.Showings, judge.Showing{Call: call(t), Mount: "db", Role: "shop", User: user, Hash: target.Hash(user)})
	}
}

func (r run) hold(from, until float64, token uint64) {
	r.Holdings = append(r.Holdings, judge.Holding{Lock: "job", Limit: 1, Acquire: call(from), Until: at(until), FencingToken: token})
}

func (r run) access(t float64) {
	r.set(0, judge.TokenKey("t"), "policy")
	r.set(0, "policy", "allows")
	r.set(10, "policy", "")
	allows := func(policy string) bool { return policy == "allows" }
	r.Accesses = append(r.Accesses, judge.Access{Call: call(t), Token: "t", Allowed: allows})
}

// Each rule has a history that breaks it, and one that differs only in what makes it acceptable.
func TestRules(t *testing.T) {
	tests := []struct {
		name string
		play func(r run, wrong bool)
		rule judge.Rule
	}{
		{"a credential dies early", func(r run, wrong bool) {
			r.lease(1, "u")
			r.change(choose(wrong, 15, 21.5), "u")
		}, judge.Works},
		{"the target's own expiry is early", func(r run, wrong bool) {
			r.lease(1, "u").Until = r.Start.Add(at(choose(wrong, 15, 22)))
		}, judge.Works},
		{"a credential outlives its lease", func(r run, wrong bool) {
			r.lease(1, "u")
			r.change(choose(wrong, 40, 22), "u")
		}, judge.Dead},
		{"it does so after the faults are over", func(r run, wrong bool) {
			r.lease(1, "u")
			r.Troubles = []judge.Trouble{{From: at(15), Until: at(choose(wrong, 30, 45))}}
			r.change(40, "u")
		}, judge.Dead},
		{"a session outlives a confirmed revocation", func(r run, wrong bool) {
			r.lease(1, "u")
			r.revoke(5)
			r.change(5.05, "u").Sessions = int(choose(wrong, 1, 0))
		}, judge.Dead},
		{"an overlap is cut short", func(r run, wrong bool) { r.rotate(choose(wrong, 25, 30.2)) }, judge.Works},
		{"an overlap does not end", func(r run, wrong bool) { r.rotate(choose(wrong, 50, 30.2)) }, judge.Dead},
		{"a deleted policy allows", func(r run, wrong bool) { r.access(choose(wrong, 11, 9)) }, judge.Permitted},
		{"a restore brings a policy back", func(r run, wrong bool) {
			r.access(30)
			r.Restores = []judge.Restore{{Call: call(20), Snapshot: call(choose(wrong, 15, 5))}}
		}, judge.Permitted},
		{"a credential has other rights", func(r run, wrong bool) {
			r.lease(90, "u").Rights = map[bool]string{true: "write", false: "read"}[wrong]
		}, judge.Permitted},
		{"two credentials work with max_holders=1", func(r run, wrong bool) {
			r.set(0, judge.HoldersKey("db", "app"), "1")
			r.lease(70, "u")
			r.change(90.5, "u")
			r.lease(choose(wrong, 90, 91), "v")
		}, judge.Limited},
		{"a lock has two holders", func(r run, wrong bool) {
			r.hold(1, 5, 1)
			r.hold(choose(wrong, 4, 5), 9, 2)
		}, judge.Limited},
		{"a fencing token goes back", func(r run, wrong bool) {
			r.hold(1, 5, 2)
			r.hold(6, 9, uint64(choose(wrong, 1, 3)))
		}, judge.Limited},
		{"a credential is destroyed in a freeze", func(r run, wrong bool) {
			r.lease(1, "u")
			r.set(10, judge.FrozenKey("db"), judge.On)
			r.set(30, judge.FrozenKey("db"), "")
			r.change(choose(wrong, 22, 31), "u")
		}, judge.Untouched},
		{"another cluster destroys an orphan", func(r run, wrong bool) {
			r.lease(10, "u")
			r.Restores = []judge.Restore{{Call: call(20), Snapshot: call(5), Foreign: wrong}}
			r.set(21, judge.HoldKey, "")
			r.change(60, "u")
		}, judge.Untouched},
		{"a drill calls a target", func(r run, wrong bool) {
			r.Drills = []string{"10.0.0.9"}
			r.Calls = []target.Call{{From: map[bool]string{true: "10.0.0.9", false: "10.0.0.1"}[wrong], At: r.Start}}
		}, judge.Untouched},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			good, bad := newRun(), newRun()
			test.play(good, false)
			test.play(bad, true)
			if got := judge.Check(good.History).Violations; len(got) > 0 {
				t.Errorf("the acceptable history: got %v, want nothing", got)
			}
			if got := judge.Check(bad.History).Violations; len(got) != 1 || got[0].Rule != test.rule {
				t.Errorf("the wrong history: got %v, want one violation of %s", got, test.rule)
			}
		})
	}
}

func choose(wrong bool, bad, good float64) float64 {
	if wrong {
		return bad
	}
	return good
}
