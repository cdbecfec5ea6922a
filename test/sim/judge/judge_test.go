package judge_test

import (
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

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

func (r run) sortChanges() {
	slices.SortStableFunc(r.Changes, func(a, b target.Change) int { return a.At.Compare(b.At) })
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

// restoreAndRelease restores a snapshot, and releases the hold a second later.
func (r run) restoreAndRelease(saved, restored float64, keepsLeases bool) {
	r.Restores = append(r.Restores, judge.Restore{Call: call(restored), Snapshot: call(saved), KeepsLeases: keepsLeases})
	r.set(restored+1, judge.HoldKey, "")
}

// clock lets log time run at another speed between two times.
func (r run) clock(from, until, speed float64) {
	for t := 0.0; t <= 100; t++ {
		slow := min(max(t, from), until) - from
		r.Clock = append(r.Clock, judge.Reading{At: at(t), LogTime: at(t - slow*(1-speed))})
	}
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
		{"a restore brings a revoked token back", func(r run, wrong bool) {
			r.access(9)
			r.set(6, judge.TokenKey("t"), "")
			r.Restores = []judge.Restore{{Call: call(7), Snapshot: call(5), KeepsLeases: wrong}}
		}, judge.Permitted},
		{"a restore loses a renewal", func(r run, wrong bool) {
			r.lease(1, "u")
			r.Credentials[0].Terms = append(r.Credentials[0].Terms, judge.Term{Call: call(10), TTL: 20 * time.Second})
			r.restoreAndRelease(5, 12, wrong)
			r.change(21.5, "u")
		}, judge.Works},
		{"a restore leaves a newer credential", func(r run, wrong bool) {
			r.lease(6, "u")
			r.restoreAndRelease(5, 12, true)
			r.change(choose(wrong, 26.5, 14), "u")
		}, judge.Dead},
		{"a snapshot from before a rewind is rewound too", func(r run, wrong bool) {
			r.restoreAndRelease(2, 3, false)
			r.lease(6, "u")
			r.restoreAndRelease(choose(wrong, 5, 2), 12, true)
		}, judge.Dead},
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
		{"log time is slow without a fault", func(r run, wrong bool) { r.clock(0, 100, choose(wrong, 0.9, 0.991)) }, judge.Dead},
		{"log time stands still in a fault of a target, not of the cluster", func(r run, wrong bool) {
			r.clock(10, 20, 0)
			r.Troubles = []judge.Trouble{{Mount: map[bool]string{true: "db"}[wrong], From: at(10), Ended: at(20), Until: at(21)}}
		}, judge.Dead},
		{"log time that was lost before a lease delays its end", func(r run, wrong bool) {
			r.clock(10, 20, 0)
			r.Troubles = []judge.Trouble{{From: at(10), Ended: at(20), Until: at(21)}}
			issued := choose(wrong, 30, 5)
			r.lease(issued, "u")
			r.change(issued+30, "u")
		}, judge.Dead},
		{"an acknowledged rotation changes nothing", func(r run, wrong bool) {
			r.rotate(30.2)
			r.event(choose(wrong, 50, 20), judge.Rotate, judge.OK)
		}, judge.Dead},
		{"a rotation is undone without a restore", func(r run, wrong bool) {
			r.change(0, "a", "a")
			r.show(1, 10, "a")
			r.event(10, judge.Rotate, judge.OK)
			if !wrong {
				r.restore(5, 12, 13)
			}
			r.show(14, 100, "a")
		}, judge.Dead},
		{"a ttl is longer than the period", func(r run, wrong bool) {
			r.set(0, judge.PeriodKey("db", "shop"), "15")
			r.change(0, "a", "a")
			r.show(1, 2, "a")
			r.Showings[0].TTL = at(choose(wrong, 20, 15))
		}, judge.Dead},
		{"a ttl does not count down", func(r run, wrong bool) {
			r.set(0, judge.PeriodKey("db", "shop"), "60")
			r.change(0, "a", "a")
			r.show(1, 20, "a")
			r.Showings[18].TTL = at(choose(wrong, 60, 42))
		}, judge.Dead},
		{"a password that the database has lost is shown without a warning", func(r run, wrong bool) {
			r.change(0, "a", "a")
			r.show(1, 100, "a")
			r.change(40, "a", "older").By = target.Call{}
			r.change(choose(wrong, 70, 50), "a", "a")
		}, judge.Works},
		{"a login that the database has brought back outlives an operator's comparison", func(r run, wrong bool) {
			r.lease(1, "u")
			r.revoke(4)
			r.change(4.05, "u")
			r.change(20, "u", "u").By = target.Call{}
			r.Events = append(r.Events, judge.Event{Call: call(choose(wrong, 40, 70)), Action: judge.Reconcile, Mount: "db"})
			r.change(70, "u")
		}, judge.Dead},
		{"static-creds warns in a calm time", func(r run, wrong bool) {
			r.change(0, "a", "a")
			r.show(1, 100, "a")
			r.restore(5, 20, 30)
			r.warn(20, choose(wrong, 50, 25))
		}, judge.Works},
		{"static-creds warns in a fault, although the role has an overlap", func(r run, wrong bool) {
			r.set(0.5, judge.OverlapKey("db", "shop"), map[bool]string{true: "10", false: "0"}[wrong])
			r.change(0.7, "a", "a")
			r.show(1, 100, "a")
			r.Troubles = []judge.Trouble{{From: at(20), Until: at(60)}}
			r.Mounts[0].Statics[0].Accounts = []string{"a"}
			r.event(25.5, judge.Rotate, judge.Unknown)
			r.warn(26, 27)
		}, judge.Works},
		{"a deleted role issues", func(r run, wrong bool) {
			r.set(choose(wrong, 80, 95), judge.DeletedKey("db", "app"), judge.On)
			r.lease(90, "u")
		}, judge.Permitted},
		{"a deleted static role shows its password", func(r run, wrong bool) {
			r.change(0, "a", "a")
			r.show(1, 20, "a")
			r.set(choose(wrong, 10, 20), judge.DeletedKey("db", "shop"), judge.On)
		}, judge.Permitted},
		{"somebody else's account is changed", func(r run, wrong bool) {
			r.Mounts[0].Bystanders = []string{"alice"}
			r.change(0, "alice", "hers").By = target.Call{}
			if c := r.change(10, "alice"); !wrong {
				c.By = target.Call{}
			}
		}, judge.Permitted},
		{"a rotation changes rights", func(r run, wrong bool) {
			r.change(0, "a", "first")
			r.change(10, "a", "second").Rights = map[bool]string{true: "", false: "read"}[wrong]
		}, judge.Permitted},
		{"the sessions of a credential are ended early", func(r run, wrong bool) {
			r.lease(1, "u").Sessions = 1
			r.change(choose(wrong, 15, 21.4), "u", "u")
			r.change(21.5, "u")
		}, judge.Works},
		{"the sessions of a static password are ended in its overlap", func(r run, wrong bool) {
			r.rotate(30.2)
			r.change(2, "a", "a").Sessions = 1
			r.change(choose(wrong, 21, 30.1), "a", "a")
			r.sortChanges()
		}, judge.Works},
		{"an account keeps its original password", func(r run, wrong bool) {
			r.Mounts[0].Statics[0].FirstHash = target.Hash("first")
			r.change(0, "a", "first").By = target.Call{}
			r.event(0.5, judge.Create, judge.OK)
			r.change(0.55, "b", "b")
			r.show(1, 100, "b")
			r.change(choose(wrong, 50, 11), "a", "unknown")
		}, judge.Dead},
		{"a fault that begins with a freeze delays nothing", func(r run, wrong bool) {
			r.lease(1, "u")
			r.set(15, judge.FrozenKey("db"), judge.On)
			r.set(30, judge.FrozenKey("db"), "")
			r.Troubles = []judge.Trouble{{From: call(choose(wrong, 15, 14)).Got, Ended: at(22), Until: at(60)}}
			r.change(22, "u")
		}, judge.Untouched},
		{"a new cluster destroys a lease in its hold", func(r run, wrong bool) {
			r.lease(1, "u")
			r.Troubles = []judge.Trouble{{From: at(15), Ended: at(40), Until: at(80)}}
			r.restore(5, 20, 40)
			r.Restores[0].Foreign = wrong
			r.change(28, "u")
		}, judge.Untouched},
		{"a restore forgets a renewal that its snapshot has", func(r run, wrong bool) {
			r.lease(1, "u")
			r.Credentials[0].Terms = append(r.Credentials[0].Terms, judge.Term{Call: call(15), TTL: time.Minute})
			r.restore(choose(wrong, 25, 10), 30, 32)
			r.change(33, "u")
		}, judge.Works},
		{"the snapshot lacks that renewal because of an earlier restore", func(r run, wrong bool) {
			r.lease(1, "u")
			c := r.Credentials[0]
			c.Terms = append(c.Terms, judge.Term{Call: call(10), TTL: time.Minute}, judge.Term{Call: call(18), TTL: time.Minute})
			if !wrong {
				r.restore(5, 12, 13)
			}
			r.restore(15, 30, 32)
			r.change(33, "u")
		}, judge.Works},
		{"an old orphan outlives reconcile -fix", func(r run, wrong bool) {
			r.IntentDeadline = 20 * time.Second
			r.lease(10, "u")
			r.restore(5, 15, 16)
			for _, t := range []float64{40, choose(wrong, 65, 55)} {
				r.Events = append(r.Events, judge.Event{Call: call(t), Action: judge.Reconcile, Mount: "db"})
			}
		}, judge.Dead},
		{"an overlap is cut short in a pause long after a restore", func(r run, wrong bool) {
			r.rotate(25)
			r.set(choose(wrong, 22, 1), judge.PausedKey("db", "shop"), judge.On)
			r.restore(2, 5, 6)
		}, judge.Works},
		{"it is for a password from after the restore of a paused role", func(r run, wrong bool) {
			r.set(1, judge.PausedKey("db", "shop"), judge.On)
			r.restore(2, 5, 6)
			r.change(choose(wrong, 10, 4), "a", "a")
			r.show(11, 20, "a")
			r.change(22, "a", "unknown")
		}, judge.Works},
		{"an expired token is used", func(r run, wrong bool) {
			r.TokenUses = []judge.TokenUse{{Call: call(choose(wrong, 12, 5)), Token: "t", Created: call(1), TTL: 6 * time.Second}}
		}, judge.Permitted},
		{"it is after a restore that has not extended it", func(r run, wrong bool) {
			r.TokenUses = []judge.TokenUse{{Call: call(14), Token: "t", Created: call(1), TTL: 6 * time.Second}}
			r.restore(2, 10, 12)
			if !wrong {
				r.event(11, judge.Extend, judge.OK)
			}
		}, judge.Permitted},
		{"it has got a new term, as only a lost majority gives", func(r run, wrong bool) {
			r.TokenUses = []judge.TokenUse{{Call: call(60), Token: "t", Created: call(1), TTL: 30 * time.Second}}
			r.restore(30, 32, 34)
			r.event(33, judge.Extend, judge.OK)
			r.Restores[0].LostMajority = !wrong
		}, judge.Permitted},
		{"it outlives that term", func(r run, wrong bool) {
			r.TokenUses = []judge.TokenUse{{Call: call(choose(wrong, 75, 60)), Token: "t", Created: call(1), TTL: 30 * time.Second}}
			r.restore(30, 32, 34)
			r.event(33, judge.Extend, judge.OK)
			r.Restores[0].LostMajority = true
		}, judge.Permitted},
		{"a token gets the lease of another", func(r run, wrong bool) {
			r.lease(90, "u")
			repeat := *r.Credentials[0]
			if wrong {
				repeat.Token = "other"
			}
			r.Credentials = append(r.Credentials, &repeat)
		}, judge.Permitted},
		{"static-creds warns long after a restored role was resumed", func(r run, wrong bool) {
			r.change(0, "a", "a")
			r.show(1, 100, "a")
			r.set(1, judge.PausedKey("db", "shop"), judge.On)
			r.restore(5, 20, 30)
			r.set(40, judge.PausedKey("db", "shop"), "")
			r.warn(20, choose(wrong, 47, 43))
		}, judge.Works},
		{"static-creds does not warn of a password that Redis has lost in a pause", func(r run, wrong bool) {
			r.Mounts[0].Repairs = true
			r.change(0, "a", "a")
			r.set(1, judge.PausedKey("db", "shop"), judge.On)
			r.change(10, "a", "from its file").By = target.Call{}
			r.show(20, 21, "a")
			r.Showings[0].Warned = !wrong
		}, judge.Works},
		{"it warns in a pause although the password works", func(r run, wrong bool) {
			r.change(0, "a", "a")
			r.set(1, judge.PausedKey("db", "shop"), judge.On)
			r.show(20, 21, "a")
			r.Showings[0].Warned = wrong
		}, judge.Works},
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
