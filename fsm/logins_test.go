package fsm_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

func loginOfCI(hash, namespace, mountID string) *command.CreateToken {
	cmd := loginToken(hash, namespace, mountID, "auth/up/login/ci", time.Hour)
	cmd.Token.Role = "ci"
	return cmd
}

func (w *world) wantUse(quota string, want int) {
	w.t.Helper()
	w.s.Read(func(v *fsm.View) {
		q := v.Quota(fsm.LeaseCount, quota)
		users, _ := v.QuotaUsers(q, v.Now(), 1)
		switch got := v.QuotaUse(q, v.Now()); {
		case got != want:
			w.t.Errorf("the quota %q counts %d, want %d", quota, got, want)
		case want > 0 && (len(users) == 0 || users[0].Leases != want):
			w.t.Errorf("the quota %q is used by %v, want a first user with %d leases", quota, users, want)
		}
	})
}

// TestAQuotaFollowsItsLoginsIntoNamespaces: what a login and its descendants lease below counts for its own quota, and not for that of a
// login with the same names there. A search for the latter does not find it either.
func TestAQuotaFollowsItsLoginsIntoNamespaces(t *testing.T) {
	w := newQuotaWorld(t, &fsm.Quota{Name: "above", MountID: loginMount, Role: "ci", IncludeSecrets: true, MaxLeases: 6})
	w.must(createNamespace("n1", "team/"), createNamespace("n2", "team/sub/"), mountCommand("m-n2", "n2", "db/", "lease"),
		mountCommand("up-n2", "n2", "auth/up/", "login"), loginOfCI("a", "", loginMount), loginOfCI("b", "n2", "up-n2"),
		fsm.QuotaRecord(&fsm.Quota{Kind: fsm.LeaseCount, Name: "below", Namespace: "n2", MountID: "up-n2", Role: "ci",
			IncludeSecrets: true, MaxLeases: 3}))
	inside := func(owner string) func(int) fsm.Command {
		return func(n int) fsm.Command {
			return &command.Issue{Grant: &command.Grant{Id: fmt.Sprint("db/", owner, "/", n), Namespace: "n2", MountId: "m-n2",
				Path: "db/" + owner, Owner: owner, Ttl: int64(time.Hour)}}
		}
	}
	w.must(inside("a")(100))
	w.wantUse("above", 1)
	w.wantUse("below", 2)

	w.must(&command.SetFeatureLevel{Level: 7})
	child, grandchild := createToken("child", "a", time.Hour), createToken("grandchild", "child", time.Hour)
	child.Token.Namespace, grandchild.Token.Namespace = "n1", "n2"
	w.must(child, grandchild)
	w.limit("the login above", 2, inside("grandchild"))
	w.limit("its own token", 0, inside("a"))
	w.limit("the login below", 2, inside("b"))
	w.sweep(w.must(&command.RevokeToken{Hash: "child", Cause: "token-revoked", OrphanChildren: true})[0].Job.ID, 100)
	for range 2 {
		w.wantUse("above", 5)
		w.wantUse("below", 3)
		if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
			t.Fatal(err)
		}
	}
	search := &command.RevokeFound{
		Namespace: "n2", Criteria: &command.Criteria{Auth: "auth/up/", AuthRole: "ci"}, Cause: "revoked", AtMost: 3,
	}
	w.sweep(w.must(search)[0].Job.ID, 100)
	w.wantStatus("active", "db/a/100", "db/grandchild/0")
	w.wantUse("below", 0)
	w.sweep(w.must(&command.CloseNamespace{Id: "n2", Parent: "n1"})[0].Job.ID, 100)
	w.wantUse("above", 1)
	w.check()
}

// TestQuotasThatWereStoredWithCapitals hold from level 7 on, the strictest of several spellings. Secrets engines tell them apart.
func TestQuotasThatWereStoredWithCapitals(t *testing.T) {
	for what, q := range map[string]fsm.Quota{
		"a role":      {Role: "CI"},
		"its secrets": {Role: "Ci ", IncludeSecrets: true},
		"a path":      {Path: "login/CI"},
	} {
		t.Run(what, func(t *testing.T) {
			q.Name, q.MountID, q.MaxLeases = "strict", loginMount, 3
			lax := q
			lax.Name, lax.MaxLeases, lax.Role, lax.Path = "lax", 100, lease.FoldName(q.Role), lease.FoldName(q.Path)
			w := newQuotaWorld(t, &q, &lax, &fsm.Quota{Name: "locks", MountID: plainMount, Path: "A", MaxLeases: 1})
			logins := func(n int) fsm.Command { return loginOfCI(fmt.Sprint("l", n), "", loginMount) }

			w.must(logins(100))
			w.wantUse("strict", 0)

			w.must(&command.SetFeatureLevel{Level: 7})
			if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
				t.Fatal(err)
			}
			w.limit("logins", 2, logins)
			w.wantUse("strict", 3)

			w.issue("locks/A/1", rootHash, time.Hour)
			w.issue("locks/a/1", rootHash, time.Hour)
			w.must(&command.DeleteQuota{Kind: uint32(fsm.LeaseCount), Name: "strict"}, logins(200))
		})
	}
}
