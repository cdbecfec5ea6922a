package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

func newQuotaWorld(t testing.TB, quotas ...*fsm.Quota) *world {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 5}, mountCommand(loginMount, "", "auth/up/", "login"))
	for _, q := range quotas {
		q.Kind = fsm.LeaseCount
		w.must(fsm.QuotaRecord(q))
	}
	return w
}

// limit checks how many more commands of a kind are accepted. command returns the n-th one.
func (w *world) limit(what string, want int, command func(n int) fsm.Command) {
	w.t.Helper()
	for n := range want + 1 {
		r := w.one(command(n))
		switch refused := r.Err != nil && r.Err.Code == lease.Limited; {
		case refused != (n == want):
			w.t.Fatalf("%s: number %d of %d: got %v, want the quota to refuse it: %v", what, n+1, want, r.Err, n == want)
		case !refused && r.Err != nil:
			w.t.Fatalf("%s: number %d of %d is refused for another reason: %v", what, n+1, want, r.Err)
		}
	}
	w.check()
}

func reserveNth(path string) func(int) fsm.Command {
	return func(n int) fsm.Command { return reserve(fmt.Sprint(path, "/", n), rootHash, time.Hour) }
}

// TestQuotaCountsWhatLives: open intents and active leases count. Those that were revoked do not, also right after the entry that
// revoked them, and while their target is down. A repeated request is no new lease.
func TestQuotaCountsWhatLives(t *testing.T) {
	w := newWorld(t)
	w.must(&command.SetFeatureLevel{Level: 5})
	w.target("db/creds/ro/old", rootHash, time.Hour) // leased before there was a quota
	w.must(fsm.QuotaRecord(&fsm.Quota{Kind: fsm.LeaseCount, Name: "ro", MountID: targetMnt, Path: "creds/ro", MaxLeases: 4}))
	w.limit("with one that exists", 3, reserveNth("db/creds/ro"))
	w.limit("activated", 0, func(int) fsm.Command {
		w.must(&command.Activate{Id: "db/creds/ro/0"}, &command.Renew{Id: "db/creds/ro/0", Increment: int64(2 * time.Hour)})
		return reserve("db/creds/ro/x", rootHash, time.Hour)
	})

	w.must(&command.FreezeMount{Id: targetMnt}, &command.Revoke{Ids: []string{"db/creds/ro/0"}, Cause: "revoked"})
	w.limit("one was revoked at a frozen mount", 1, reserveNth("db/creds/ro/again"))

	w.must(openPrefix("db/creds/ro"))
	keyed := reserve("db/creds/ro/keyed", rootHash, time.Hour)
	keyed.Grant.Idempotency = &command.Idempotency{Key: []byte("k")}
	w.must(keyed)
	w.limit("all were revoked and none was marked", 3, reserveNth("db/creds/ro/new"))

	repeated := reserve("db/creds/ro/other", rootHash, time.Hour)
	repeated.Grant.Idempotency = &command.Idempotency{Key: []byte("k")}
	if r := w.one(repeated); !r.Repeated {
		t.Errorf("a repeated request at a full quota: %+v, want the first lease", r)
	}

	w.advance(2 * time.Minute) // the intents have passed their deadlines
	w.limit("all are past their end", 4, reserveNth("db/creds/ro/late"))

	exempt := reserve("db/creds/ro/exempt", rootHash, time.Hour)
	exempt.Grant.QuotaExempt = true
	w.must(exempt)
	w.issue("locks/elsewhere/1", rootHash, time.Hour)
}

// TestQuotaOfARole: a rule for a role counts its logins, or also what these lease, together with the rule for the path.
func TestQuotaOfARole(t *testing.T) {
	login := func(hash string) *command.CreateToken {
		cmd := loginToken(hash, "", loginMount, "auth/up/login/"+hash, time.Hour)
		cmd.Token.Role = "ci"
		return cmd
	}
	logins := func(n int) fsm.Command { return login(fmt.Sprint("l", n)) }
	role := &fsm.Quota{Name: "ci", MountID: loginMount, Role: "ci", MaxLeases: 3}
	w := newQuotaWorld(t, role, &fsm.Quota{Name: "up", MountID: loginMount, MaxLeases: 1})
	w.limit("logins", 3, logins)
	w.issue("locks/a/1", "l0", time.Hour)

	role.IncludeSecrets, role.MaxLeases = true, 8
	w = newQuotaWorld(t, role, &fsm.Quota{Name: "locks", MountID: plainMount, MaxLeases: 3})
	w.limit("a login", 0, func(int) fsm.Command {
		w.must(login("a"), createToken("child", "a", time.Hour), wrapToken("w", "", time.Hour, "x"))
		for i := range 3 {
			w.issue(fmt.Sprint("locks/x/", i), "child", time.Hour)
		}
		return &command.Issue{Grant: grant("locks/x/3", "a", time.Hour)} // the quota of the mount
	})
	w.limit("what is leased elsewhere", 3, func(n int) fsm.Command {
		return &command.Issue{Grant: grant(fmt.Sprint("slots/x/", n), []string{"a", "child"}[n%2], time.Hour)}
	})
	w.limit("logins too", 0, logins)
	w.issue("slots/root/1", rootHash, time.Hour)
	w.sweep(w.must(&command.RevokeToken{Hash: "child", Cause: "token-revoked"})[0].Job.ID, 100)
	w.limit("after a revocation", 5, logins)
}

// TestQuotaPrecedence: the most specific rule decides. Rules of namespaces hold below them if they are inheritable, and go with
// their mounts and namespaces.
func TestQuotaPrecedence(t *testing.T) {
	w := newQuotaWorld(t)
	w.must(createNamespace("n1", "team/"), createNamespace("n2", "team/sub/"), mountCommand("m-n2", "n2", "db/", "lease"))
	inside := func(n int) fsm.Command {
		return &command.Issue{
			Grant: &command.Grant{Id: fmt.Sprint("db/x/", n, ".n2"), Namespace: "n2", MountId: "m-n2", Path: "db/x", Owner: rootHash},
		}
	}
	put := func(name string, limit int, q fsm.Quota) {
		q.Kind, q.Name, q.MaxLeases = fsm.LeaseCount, name, limit
		w.must(fsm.QuotaRecord(&q))
	}

	put("all", 3, fsm.Quota{Inheritable: true})
	w.limit("the cluster, which has a root token", 2, inside)
	put("team", 4, fsm.Quota{Namespace: "n1", Inheritable: true})
	w.limit("an inheritable namespace", 2, func(n int) fsm.Command { return inside(n + 2) })
	put("sub", 5, fsm.Quota{Namespace: "n2"})
	w.limit("the namespace itself", 1, func(n int) fsm.Command { return inside(n + 4) })
	put("mount", 7, fsm.Quota{Namespace: "n2", MountID: "m-n2"})
	w.limit("the mount", 2, func(n int) fsm.Command { return inside(n + 5) })

	r := w.one(fsm.QuotaRecord(&fsm.Quota{Kind: fsm.LeaseCount, Name: "other", Namespace: "n2", MountID: "m-n2", MaxLeases: 1}))
	if r.Err == nil ||
		!strings.Contains(r.Err.Message, `exists under the name "mount"`) {
		t.Errorf("a second rule for the mount: got %v, want a refusal that names the first", r.Err)
	}

	w.sweep(w.must(&command.CloseNamespace{Id: "n2", Parent: "n1"})[0].Job.ID, 100)
	w.s.Read(func(v *fsm.View) {
		if v.Quota(fsm.LeaseCount, "sub") != nil {
			t.Error("the namespace is gone, and its quota is not")
		}
		if v.Quota(fsm.LeaseCount, "mount") != nil {
			t.Error("the namespace is gone, and the quota of its mount is not")
		}
		if v.Quota(fsm.LeaseCount, "team") == nil {
			t.Error("the quota of the parent is gone with the namespace")
		}
	})
	w.check()
}

// TestQuotaIsNotedOnce: the journal of events says once that a quota is nearly full, and once that it is full. Leases that come and
// go at the edge add nothing.
func TestQuotaIsNotedOnce(t *testing.T) {
	w := newQuotaWorld(t, &fsm.Quota{Name: "locks", MountID: plainMount, MaxLeases: 20})
	for i := range 20 {
		r := w.must(&command.Issue{Grant: grant(fmt.Sprint("locks/x/", i), rootHash, time.Hour)})[0]
		if warned := len(r.Quotas) == 1 && r.Quotas[0].Used == i+1; warned != (i >= 15) {
			t.Errorf("lease %d: %+v, want a warning from the 16th on", i+1, r.Quotas)
		}
	}

	for range 3 {
		w.must(&command.Revoke{Ids: []string{"locks/x/0", "locks/x/1", "locks/x/2", "locks/x/3", "locks/x/4"}, Cause: "revoked"})
		for i := range 5 {
			w.issue(fmt.Sprint("locks/x/", i), rootHash, time.Hour)
		}
	}

	var got []string
	w.s.Read(func(v *fsm.View) {
		parts, _ := v.Journal(fsm.Events, 0)
		for _, p := range parts {
			_ = p.Each(func(r journal.Record) bool {
				if r.Kind == journal.Quota {
					got = append(got, r.ID+": "+r.Error)
				}
				return true
			})
		}
	})
	if want := "locks: 16 of 20 leases, locks: 20 of 20 leases"; strings.Join(got, ", ") != want {
		t.Errorf("noted %q, want %q", got, want)
	}
	w.check()
}

// BenchmarkIssueWithQuotas measures the processor time that 10,000 quotas add to a lease. Two states issue leases in turns, one of them
// without quotas, so that other work on the machine concerns both.
func BenchmarkIssueWithQuotas(b *testing.B) {
	worlds := [2]*world{newQuotaWorld(b), newQuotaWorld(b)}
	for i := range 5000 {
		worlds[1].must(fsm.QuotaRecord(&fsm.Quota{
			Kind: fsm.LeaseCount, Name: fmt.Sprint("p", i), MountID: plainMount, Path: fmt.Sprint("p", i), MaxLeases: 1 << 30,
		}),
			fsm.QuotaRecord(&fsm.Quota{Kind: fsm.LeaseCount, Name: fmt.Sprint("r", i), MountID: loginMount, Role: fmt.Sprint("r", i),
				MaxLeases: 1 << 30, IncludeSecrets: true}))
	}
	for _, w := range worlds {
		login := loginToken("t", "", loginMount, "auth/up/login/t", 0)
		login.Token.Role = "r1"
		w.must(login)
	}

	const pack = 100 // as the proposer packs them under load
	var used [2]time.Duration
	for i := 0; i < b.N; i += pack {
		var cmds []fsm.Command
		for k := i; k < i+pack; k++ {
			cmds = append(cmds, &command.Issue{Grant: grant(fmt.Sprintf("locks/p%d/%d", k%5000, k), "t", time.Hour)})
		}
		for turn := range worlds {
			which := (i/pack + turn) % 2
			w := worlds[which]
			e := entry(b, w.now, cmds...)
			w.index++
			begin := processorTime()
			res, err := w.s.Apply(w.index, e)
			used[which] += processorTime() - begin
			if err != nil {
				b.Fatalf("entry %d: %v", w.index, err)
			}
			if res[0].Err != nil {
				b.Fatalf("the first command of entry %d: %v", w.index, res[0].Err)
			}
		}
	}

	leases := float64((b.N + pack - 1) / pack * pack)
	b.ReportMetric(float64(used[0])/leases, "cpu-ns/lease")
	b.ReportMetric(float64(used[1]-used[0])/leases, "cpu-ns-by-quotas/lease")
}

// TestQuotaUses: every quota is visited once, however many there are, and the users of a large one are estimated.
func TestQuotaUses(t *testing.T) {
	w := newQuotaWorld(t, &fsm.Quota{Name: "all", MaxLeases: 10_000, Inheritable: true})
	for i := range 450 {
		w.must(fsm.QuotaRecord(&fsm.Quota{
			Kind: fsm.LeaseCount, Name: fmt.Sprintf("q%03d", i), MountID: plainMount, Path: fmt.Sprint("p", i), MaxLeases: 1000,
		}))
	}
	busy := createToken("busy", "", 0)
	busy.Token.DisplayName = "busy"
	w.must(busy)
	for i := range 3000 {
		w.issue(fmt.Sprint("locks/p", i%3, "/", i), []string{"busy", "busy", rootHash}[i%3], time.Hour)
	}

	seen := map[string]int{}
	w.s.QuotaUses(w.now, func(_ *fsm.View, q *fsm.Quota, used int) { seen[q.Name] = used })
	if len(seen) != 451 {
		t.Errorf("%d quotas were visited, want 451", len(seen))
	}
	if seen["q000"] != 1000 {
		t.Errorf("q000 counts %d leases, want 1000", seen["q000"])
	}
	if seen["q449"] != 0 {
		t.Errorf("q449 counts %d leases, want 0", seen["q449"])
	}
	if seen["all"] != 3002 {
		t.Errorf("all counts %d leases, want 3002", seen["all"])
	}

	w.s.Read(func(v *fsm.View) {
		users, estimated := v.QuotaUsers(v.Quota(fsm.LeaseCount, "all"), w.now, 5)
		switch {
		case !estimated:
			t.Errorf("the users of all are not estimated: %+v", users)
		case len(users) != 2:
			t.Errorf("the users of all are %+v, want two", users)
		case users[0].Leases < 1500:
			t.Errorf("the first user of all has %d leases, want at least 1500", users[0].Leases)
		case users[0].Leases+users[1].Leases > 3002:
			t.Errorf("the users of all are %+v, want at most 3002 leases together", users)
		}

		users, estimated = v.QuotaUsers(v.Quota(fsm.LeaseCount, "q000"), w.now, 5)
		if estimated {
			t.Errorf("the users of one path are estimated: %+v", users)
		}
		if len(users) != 1 || users[0].Leases != 1000 {
			t.Errorf("the users of one path are %+v, want one with 1000 leases", users)
		}
	})
}
