package httpapi_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
	"github.com/leasehold/leasehold/lessor/barrier"
)

const holdPath = "sys/storage/raft/hold"

// restoringNode is a leader whose restores replace the state.
type restoringNode struct{ *node }

func (n restoringNode) Restore(ctx context.Context, state *fsm.State, plan snapshot.Restore) error {
	var packed bytes.Buffer
	if err := state.Snapshot().Pack(&packed); err != nil {
		return err
	}

	id, log := rand.Text(), n.world.Proposer
	if _, err := log.Propose(ctx, &command.StageRestore{Restore: id, Epoch: log.Term(), Data: packed.Bytes()}); err != nil {
		return err
	}
	_, err := log.Propose(ctx, &command.CommitRestore{Restore: id, Epoch: log.Term(), Parts: 1, KeepLeases: plan.KeepLeases})
	return err
}

// restorable is a restoringNode with a follower, and the tenants "loud" and "quiet".
type restorable struct{ *teams }

func withRestores(t *testing.T, play func(t *testing.T, r restorable)) {
	synctest.Test(t, func(t *testing.T) {
		leader := newRig(t)
		leader.server = newServer(leader.node, func(cfg *httpapi.Config) {
			cfg.Operator, cfg.Audit, cfg.Dialer = restoringNode{leader.node}, leader.audits["n1"], leader.dialer
		})

		w := &teams{pair: newPairOf(t, leader)}
		w.loud, w.quiet = w.addTeam("loud"), w.addTeam("quiet")
		play(t, restorable{w})
	})
}

// must makes a request through the follower that has to succeed.
func (r restorable) must(method, path, token, body string) reply {
	r.t.Helper()
	got := r.via(method, path, token, body)
	if got.status/100 != 2 {
		r.t.Fatalf("%s %s: got %d %s", method, path, got.status, got.text)
	}
	return got
}

// savedBeforeARevocation returns a snapshot, and a token in it that has been revoked since.
func (r restorable) savedBeforeARevocation() (backup, revoked string) {
	revoked = r.tokenIn(r.must("POST", "auth/token/create", "root", `{"ttl":"1h","policies":["default"]}`))
	backup = r.saved()
	r.must("POST", "auth/token/revoke-self", revoked, "")
	return backup, revoked
}

// outcome says what the restores so far have done, given the token of savedBeforeARevocation.
func (r restorable) outcome(revoked string) string {
	switch {
	case r.must("GET", holdPath, "root", "").data()["held"] != true:
		return "refused"
	case r.via("GET", "auth/token/lookup-self", revoked, "").status == 200:
		return "rewound"
	}
	return "kept"
}

// login issues a credential at the target of a tenant, and returns the body of a request about its lease.
func (r restorable) login(team, token string) (id, body string) {
	r.t.Helper()
	id = r.must("GET", team+"/db/creds/r", token, "").str("lease_id")
	return id, `{"lease_id":"` + id + `"}`
}

// Either mistake does harm: a rewind revives tokens, and the release of kept leases destroys credentials.
func TestS33_RewindIsHonouredOrRefused(t *testing.T) {
	for _, tt := range []struct {
		path   string
		status int
		want   string
	}{
		{restorePath, 204, "kept"},
		{restorePath + "?rewind=false", 204, "kept"},
		{restorePath + "?rewind=true", 204, "rewound"},
		{forcePath, 204, "kept"},
		{forcePath + "?rewind=true", 204, "rewound"},
		{restorePath + "?rewnid=true", 400, "refused"},
		{restorePath + "?Rewind=true", 400, "refused"},
		{restorePath + "?rewind=perhaps", 400, "refused"},
		{restorePath + "?rewind=true&rewind=false", 400, "refused"},
		{restorePath + "?rewind=", 400, "refused"},
		{restorePath + "?rewind", 400, "refused"},
	} {
		t.Run(tt.path, func(t *testing.T) {
			withRestores(t, func(t *testing.T, r restorable) {
				backup, revoked := r.savedBeforeARevocation()

				want(t, "the restore through a follower", r.via("POST", tt.path, "root", backup), tt.status)

				if got := r.outcome(revoked); got != tt.want {
					t.Errorf("the outcome is %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func TestS33_APolicyCanAllowRestoresWithoutRewinds(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		operator := r.policyToken("operator", `path "sys/storage/raft/snapshot*" {
			capabilities = ["update", "sudo"]
			denied_parameters = { "rewind" = [] }
		}`)
		backup, revoked := r.savedBeforeARevocation()

		for _, path := range []string{restorePath, forcePath} {
			want(t, "a rewind at "+path, r.via("POST", path+"?rewind=true", operator, backup), 403)
		}
		want(t, "a restore", r.via("POST", restorePath, operator, backup), 204)

		if got := r.outcome(revoked); got != "kept" {
			t.Errorf("the outcome is %q, want kept leases", got)
		}
	})
}

func TestS33_TheAuditLogTellsARewindFromARestore(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		file := r.auditFile()
		backup := r.saved()

		r.must("POST", restorePath, "root", backup)
		r.must("POST", restorePath+"?rewind=true", "root", backup)

		var got []string
		lines, _ := auditLines(t, file)
		for _, l := range lines {
			if l.Request.Path == restorePath && l.Request.Operation == "update" {
				got = append(got, fmt.Sprint(l.Type, " ", l.Request.Data["rewind"]))
			}
		}

		// A value from the query is a string, and so is hashed.
		hash := r.root("POST", "sys/audit-hash/file", `{"input":"true"}`).data()["hash"].(string)
		if want := []string{"request <nil>", "response <nil>", "request " + hash, "response " + hash}; !slices.Equal(got, want) {
			t.Errorf("the records and their parameter rewind are %q, want %q", got, want)
		}
	})
}

// Both tenants have the same names, and only one of them issues and revokes after the snapshot.
func TestS33_ARestoreKeepsTheLeasesOfEachNamespace(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		oldID, old := r.login("loud", r.loud)
		_, revoked := r.login("loud", r.loud)
		neighboursID, neighbours := r.login("quiet", r.quiet)
		backup := r.saved()
		r.must("POST", "loud/sys/leases/revoke", r.loud, revoked)
		newerID, newer := r.login("loud", r.loud)

		r.must("POST", restorePath, "root", backup)

		r.must("POST", "loud/sys/leases/renew", r.loud, old)
		want(t, "the renewal of the revoked lease", r.via("POST", "loud/sys/leases/renew", r.loud, revoked), 400)
		want(t, "the renewal of the newer lease", r.via("POST", "loud/sys/leases/renew", r.loud, newer), 400)

		const ending = "[map[destroys:true destroys_orphans:false leases:2 leases_if_extended:2 namespace:loud/ path:db/]]"
		if got := fmt.Sprint(r.must("GET", holdPath+"/preview", "root", "").data()["mounts"]); got != ending {
			t.Errorf("the preview has the mounts %s, want %s", got, ending)
		}

		r.must("DELETE", holdPath, "root", "")
		r.Settle()

		r.must("POST", "quiet/sys/leases/renew", r.quiet, neighbours)
		lasting := []string{r.Lease(oldID).ExternalName(), r.Lease(neighboursID).ExternalName()}
		if got := r.Fake.Living(); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(lasting))) {
			t.Errorf("the target has %q after the release, want %q", got, lasting)
		}

		// The history tells the holder why the lease has ended, and tells no other tenant.
		if got := r.must("GET", "loud/sys/leases/history?lease_id="+newerID, r.loud, "").text; !strings.Contains(got, `"restored"`) {
			t.Errorf("the history of the newer lease is %s, want the cause restored", got)
		}
		if got := r.must("GET", "quiet/sys/leases/history", r.quiet, "").text; strings.Contains(got, `"restored"`) {
			t.Errorf("the history of the other tenant is %s, want nothing of the restore", got)
		}
	})
}

func TestS33_ARefusedRestoreNamesTheNamespaceOfAMissingMount(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		backup := r.saved()
		r.login("later", r.addTeam("later"))

		got := r.via("POST", restorePath, "root", backup)

		want(t, "the restore", got, 409)
		if !strings.Contains(got.text, "lacks the mount later/db/ (leases: 1)") {
			t.Errorf("got %s, want the mount with its namespace", got.text)
		}
	})
}

func TestS33_ARestoreGivesBackNothingThatWasUsedUp(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		twoUses := r.tokenIn(r.must("POST", "auth/token/create", "root", `{"ttl":"1h","policies":["default"],"num_uses":2}`))
		wrapped := r.root("GET", "sys/mounts", "", header("X-Vault-Wrap-TTL", "1h")).object("wrap_info")["token"].(string)
		backup := r.saved()
		r.must("GET", "auth/token/lookup-self", twoUses, "")
		r.must("POST", "sys/wrapping/unwrap", wrapped, "")

		r.must("POST", restorePath, "root", backup)

		want(t, "the second use", r.via("GET", "auth/token/lookup-self", twoUses, ""), 200)
		want(t, "a third use", r.via("GET", "auth/token/lookup-self", twoUses, ""), 403)
		want(t, "a second unwrapping", r.via("POST", "sys/wrapping/unwrap", wrapped, ""), 400)
	})
}

func TestS33_AQuotaCountsTheKeptLeases(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		r.must("POST", "sys/quotas/lease-count/two", "root", `{"path":"loud/locks/","max_leases":2}`)
		r.issue("loud/locks/lasting", r.loud, "")
		revoked := r.issue("loud/locks/revoked", r.loud, "")
		backup := r.saved()
		r.must("POST", "loud/sys/leases/revoke", r.loud, `{"lease_id":"`+revoked+`"}`)
		r.issue("loud/locks/newer", r.loud, "")

		r.must("POST", restorePath, "root", backup)

		want(t, "a second lease", r.via("POST", "loud/locks/second", r.loud, ""), 200)
		want(t, "a third lease", r.via("POST", "loud/locks/third", r.loud, ""), 429)
	})
}

func TestS33_TheNextLeaderDestroysANewerCredentialWhenItsTargetIsBack(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		backup := r.saved()
		id, _ := r.login("loud", r.loud)
		r.must("POST", restorePath, "root", backup)

		r.Fake.Inject(fake.Fault{Action: fake.Destroy, Err: lease.Errorf(lease.Upstream, "down")})
		r.must("DELETE", holdPath, "root", "")
		r.Settle()
		if r.Lease(id) == nil {
			t.Fatal("the lease is gone although its target is down")
		}

		if err := r.Proposer.Reload(); err != nil {
			t.Fatal(err)
		}
		r.Proposer.Elect()
		r.Fake.Heal()
		r.Clock.Advance(10 * time.Minute)
		r.Settle()

		r.WantNoneLiving(t)
	})
}

func TestS33_ARestoreDoesNotBringBackAReplacedSealKey(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		_, old := r.login("loud", r.loud)
		backup := r.saved()

		next, err := seal.NewStaticKey(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		both := seal.StaticKeys{r.SealKey, next}
		if err := r.Barrier.SetSealKeys(both); err != nil {
			t.Fatal(err)
		}
		r.node.change(func(n *node) { n.sealKeys = []barrier.SealKeyMember{{ID: "n1", Answered: true, Keys: both.IDs()}} })
		want(t, "the change of the key", r.root("POST", "sys/seal-key/use", `{"key":"`+next.ID()+`"}`), 200)

		want(t, "the restore", r.root("POST", restorePath, backup), 204)

		want(t, "a renewal", r.root("POST", "loud/sys/leases/renew", old), 200)
		var keyring []byte
		r.State.Read(func(v *fsm.View) { keyring = v.Cluster().Keyring })
		if _, err := seal.Unwrap(next, keyring); err != nil {
			t.Errorf("the new key does not open the keyring: %v", err)
		}
		if _, err := seal.Unwrap(r.SealKey, keyring); err == nil {
			t.Error("the replaced key opens the keyring")
		}
	})
}

// The restored state is built beside the running one, with all of its leases.
func TestS33_ARestoreAsksForTheMemoryOfTheLeasesThatItKeeps(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		var asked uint64
		server := r.configured(func(cfg *httpapi.Config) {
			cfg.CheckMemory = func(bytes uint64) error { asked = bytes; return nil }
		})
		backup := r.saved()
		const leases, leastBytes = 100, 400
		r.must("POST", "sys/leases/batch", "root", batchOf(leases, `{"operation":"issue","path":"locks/a"}`))

		want(t, "a rewind", ask(t, server, "POST", restorePath+"?rewind=true", "root", backup), 204)
		forRewind := asked
		want(t, "a restore", ask(t, server, "POST", restorePath, "root", backup), 204)

		if least := forRewind + leases*leastBytes; asked < least {
			t.Errorf("the restore has asked for %d bytes, want at least %d", asked, least)
		}
	})
}

// slowlyRestoringNode is a restoringNode that takes some time before it proposes a restore.
type slowlyRestoringNode struct{ restoringNode }

func (n slowlyRestoringNode) Restore(ctx context.Context, state *fsm.State, plan snapshot.Restore) error {
	time.Sleep(time.Second)
	return n.restoringNode.Restore(ctx, state, plan)
}

// The later snapshot fits the state at which it arrives. But by its turn, the other restore has ended a lease that it would not bring back.
func TestS33_OfTwoRestoresAtOnceTheSecondGoesByTheResultOfTheFirst(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		node := newServer(r.node, func(cfg *httpapi.Config) { cfg.Operator = slowlyRestoringNode{restoringNode{r.node}} })
		earlier, revoked := r.savedBeforeARevocation()
		r.login("loud", r.loud)
		later := r.saved()

		first := r.start(node, "POST", restorePath, "root", earlier)
		second := r.start(node, "POST", restorePath, "root", later)

		want(t, "the first restore", <-first, 204)
		want(t, "the second restore", <-second, 409)
		if got := r.outcome(revoked); got != "kept" {
			t.Errorf("the outcome is %q, want kept leases", got)
		}
	})
}

func TestS33_EventsTellOfARestoreAndOfTheLeasesThatItEnds(t *testing.T) {
	withRestores(t, func(t *testing.T, r restorable) {
		backup := r.saved()
		id, _ := r.login("loud", r.loud)
		at, inTeam := r.serve(r.server.Handler()), header("X-Vault-Namespace", "loud")
		open := follow(t, at, r.loud, "?types=revoking", "", inTeam)
		defer open.cancel()

		r.must("POST", restorePath, "root", backup)

		open.wants("gap")
		later := follow(t, at, r.loud, "?types=revoking&since=1h", "", inTeam)
		defer later.cancel()
		if e := later.next(); e == nil || e.LeaseID != id || e.Cause != "restored" {
			t.Errorf("got the event %+v, want the end of %s with the cause restored", e, id)
		}
	})
}
