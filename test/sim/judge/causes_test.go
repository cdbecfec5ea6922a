package judge_test

import (
	"testing"

	"github.com/leasehold/leasehold/test/sim/judge"
	"github.com/leasehold/leasehold/test/sim/target"
)

// warn gives a warning to the responses between two times.
func (r run) warn(from, until float64) {
	for i, s := range r.Showings {
		r.Showings[i].Warned = at(from) <= s.Sent && s.Sent < at(until)
	}
}

func (r run) fault(mount, host string, from, ended float64) {
	r.Troubles = append(r.Troubles,
		judge.Trouble{Mount: mount, Host: host, From: at(from), Ended: at(ended), Until: at(ended + 40), Retried: true})
}

func either[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// Both histories of a case have a fault or a restore, but only in one is it the cause.
func TestAnExemptionNeedsItsCause(t *testing.T) {
	for name, play := range map[string]func(r run, cause bool){
		"a fault of the cluster must hinder the leader": func(r run, cause bool) {
			r.lease(1, "u")
			r.fault("", "", 15, 40)
			for s := range 100 {
				now := at(float64(s))
				r.Clock = append(r.Clock, judge.Reading{At: now, LogTime: now, Steady: !cause || s < 15 || s > 40})
			}
			r.change(41, "u")
		},
		"a destruction waits for one pause": func(r run, cause bool) {
			r.lease(1, "u")
			r.fault("db", "", 15, either(cause, 40.0, 30))
			r.change(48, "u")
		},
		"a Redis node does not wait for another": func(r run, cause bool) {
			r.Mounts[0].Repairs = true
			r.lease(1, "u")
			r.fault("db", either(cause, "node", "another"), 15, 40)
			r.change(41, "u")
		},
		"only a long fault explains a long pause": func(r run, cause bool) {
			r.fault("db", "", either(cause, 2.0, 29), 32)
			r.rotate(55)
		},
		"a restore must lose the revocation": func(r run, cause bool) {
			r.lease(1, "u")
			r.revoke(4)
			r.Endings[0].Confirmed = false
			r.restore(either(cause, 3.0, 5), 6, 7)
			r.change(21, "u")
		},
		"a restore must lose the password that Redis loses": func(r run, cause bool) {
			r.Mounts[0].Repairs = true
			r.change(5, "a", "a")
			r.show(6, 10, "a")
			r.restore(either(cause, 3.0, 7), 10, 11)
			r.change(10.5, "a", "first").By = target.Call{} // a restart
		},
		"a warning in a fault needs a rotation": func(r run, cause bool) {
			r.Mounts[0].Statics[0].Accounts = []string{"a"}
			r.set(0.5, judge.OverlapKey("db", "shop"), "0")
			r.change(0.7, "a", "a")
			r.show(1, 100, "a")
			r.fault("db", "", 20, 30)
			r.event(25.5, judge.Rotate, either(cause, judge.Unknown, judge.Refused))
			r.warn(26, 30)
		},
		"a new role gives its first account an overlap": func(r run, cause bool) {
			user := either(cause, "b", "a")
			r.change(0, user, user)
			r.show(1, 10, user)
			r.event(10, judge.Delete, judge.OK)
			r.event(11, judge.Create, judge.OK)
			r.change(11.05, user, "new")
		},
		"a new role ends the passwords of a deleted one": func(r run, cause bool) {
			r.Mounts[0].Statics[0].FirstHash = "original"
			r.event(19.5, judge.Delete, judge.OK)
			r.event(20, judge.Create, judge.OK)
			r.rotate(either(cause, 30.2, 90))
		},
		"a deletion must have taken effect": func(r run, cause bool) {
			r.Mounts[0].Repairs = true
			r.change(0, "a", "a")
			r.show(1, either(cause, 10.0, 100), "a")
			r.change(9.5, "a", "first").By = target.Call{} // a restart
			r.event(9.5, judge.Delete, judge.Unknown)
		},
		"a new mount ends the logins of a deleted one, but only in its own namespace": func(r run, cause bool) {
			r.lease(1, "u")
			r.revoke(4)
			r.change(4.05, "u")
			r.Events = append(r.Events, judge.Event{Call: call(5), Action: either(cause, judge.DeleteNamespace, judge.Delete), Mount: "db"})
			r.lease(10, "new")
			r.change(30, "new")
			r.change(20, "u", "u").By = target.Call{} // a failover
			r.Events = append(r.Events, judge.Event{Call: call(40), Action: judge.Reconcile, Mount: "db"})
		},
		"a restore must lose the creation": func(r run, cause bool) {
			r.Mounts[0].Repairs = true
			r.change(0, "a", "a")
			r.event(3, either(cause, judge.Create, judge.Delete), judge.Unknown)
			r.show(4, 10, "a")
			r.restore(2, 10, 11)
			r.change(12, "a", "new")
		},
		"the warning of a restore does not return": func(r run, cause bool) {
			r.change(0, "a", "a")
			r.show(1, 100, "a")
			r.restore(5, 10, 20)
			r.fault("db", "", 20, 40)
			r.warn(either(cause, 10.0, 30), 40)
		},
	} {

		for _, cause := range []bool{true, false} {
			r := newRun()
			play(r, cause)
			if got := judge.Check(r.History).Violations; (len(got) == 0) != cause {
				t.Errorf("%s: with the cause %v: got the violations %v", name, cause, got)
			}
		}
	}
}
