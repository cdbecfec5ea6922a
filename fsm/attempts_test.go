package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestAttemptsAreListedInOrder: leases that wait for an attempt are listed by the time of their next attempt, from any position,
// in pages and in reverse order. Leases that are revoked by force, and active ones that end, are listed separately.
func TestAttemptsAreListedInOrder(t *testing.T) {
	w := newWorld(t)
	names := ids("db/creds", 6)
	for _, id := range names {
		w.target(id, rootHash, time.Hour)
	}
	w.target("db/creds/lives", rootHash, time.Minute)

	w.must(&command.Revoke{Ids: names})
	c := w.must(&command.Claim{Epoch: 1, Ids: names[:5], Timeout: int64(time.Hour)})[0].Seq
	for i, id := range names[:4] { // 0 and 1 after 20 s, 2 and 3 after 10 s; 4 times out after an hour; 5 is due
		w.must(&command.Fail{Id: id, Claim: c, RetryAfter: int64(20*time.Second) - int64(i/2)*int64(10*time.Second)})
	}
	w.must(&command.Revoke{Ids: names[3:4], Force: true})

	list := func(from lease.Time, after string) string {
		var got []string
		w.s.Read(func(v *fsm.View) {
			v.Attempts(lease.Endpoint{MountID: targetMnt}, from, after, func(l *lease.Lease) bool {
				got = append(got, l.ID[len("db/creds/00"):]+"@"+since(l.Ending.NextAttempt))
				return true
			})
		})
		return strings.Join(got, " ")
	}

	for _, q := range []struct {
		from  lease.Time
		after string
		want  string
	}{
		{0, "", "5@0s 2@10s 0@20s 1@20s 4@1h0m0s"},
		{start, "", "5@0s 2@10s 0@20s 1@20s 4@1h0m0s"},
		{start.Add(20 * time.Second), names[0], "1@20s 4@1h0m0s"},
		{start.Add(20 * time.Second), "db/creds/000x", "1@20s 4@1h0m0s"},
		{start.Add(2 * time.Hour), "", ""},
	} {
		if got := list(q.from, q.after); got != q.want {
			t.Errorf("behind %s at %s: got %q, want %q", q.after, since(q.from), got, q.want)
		}
	}

	w.advance(time.Minute)
	w.must(&command.Tick{})

	var latest, forced, ended []string
	w.s.Read(func(v *fsm.View) {
		into := func(list *[]string) func(*lease.Lease) bool {
			return func(l *lease.Lease) bool {
				*list = append(*list, l.ID)
				return len(*list) < 3
			}
		}
		v.LatestAttempts(fsm.Retries, lease.Endpoint{MountID: targetMnt}, w.now, into(&latest))
		v.Forced(lease.Endpoint{MountID: targetMnt}, w.now, into(&forced))
		v.Ended(targetMnt, w.now, into(&ended))
		if got := append(v.AttemptMounts(w.now), v.EndedMounts(w.now)...); !slices.Equal(got, []string{targetMnt, targetMnt}) {
			t.Errorf("mounts %q", got)
		}
	})

	if want := []string{names[1], names[0], names[2]}; !slices.Equal(latest, want) {
		t.Errorf("the latest: got %q, want %q", latest, want)
	}
	if !slices.Equal(forced, names[3:4]) {
		t.Errorf("by force: got %q, want %q", forced, names[3:4])
	}
	if !slices.Equal(ended, []string{"db/creds/lives"}) {
		t.Errorf("ended: got %q, want only db/creds/lives", ended)
	}

	w.check()
}

// TestWhatIsAskedForIsBounded: the number of requested retries is limited while targets are down. On a follower, nobody takes
// them out of the list.
func TestWhatIsAskedForIsBounded(t *testing.T) {
	w := newWorld(t)
	for i := range 20 {
		mount := fmt.Sprintf("m%d", i)
		w.must(mountCommand(mount, "", mount+"/", "fake"), &command.SetMountHealth{Epoch: 1, Id: mount, Error: "refused"})
		for k := range 80 {
			g := grant(fmt.Sprintf("%s/creds/%d", mount, k), rootHash, time.Hour)
			g.MountId = mount
			w.must(&command.Reserve{Grant: g, ExternalName: "x", Deadline: int64(time.Hour)}, &command.Revoke{Ids: []string{g.Id}})
		}
	}

	all := 0
	for e, asked := range w.s.TakeRequestedRetries() {
		if len(asked) > 64 {
			t.Errorf("%s: %d asked for, want at most 64", e.MountID, len(asked))
		}
		if asked[0] != e.MountID+"/creds/0" {
			t.Errorf("%s: the first asked for is %s, want the oldest", e.MountID, asked[0])
		}
		all += len(asked)
	}
	if all != 1024 {
		t.Errorf("%d asked for in all, want 1024", all)
	}

	if again := w.s.TakeRequestedRetries(); len(again) != 0 {
		t.Errorf("taken twice: %v", again)
	}

	if many := w.one(&command.RetryRevocations{Ids: make([]string, fsm.MaxRetry+1)}); many.Err == nil || many.Err.Code != lease.Invalid {
		t.Errorf("more than %d named: got %v, want it refused as invalid", fsm.MaxRetry, many.Err)
	}
}

// TestAFrozenMountCausesNoWakeUp: the leader is woken for attempts that are due at once, but not for those of a frozen
// mount. The thaw wakes it.
func TestAFrozenMountCausesNoWakeUp(t *testing.T) {
	w := newWorld(t)
	roused := func() bool {
		select {
		case <-w.s.WakeUps():
			return true
		default:
			return false
		}
	}

	w.target("db/creds/1", rootHash, time.Hour)
	w.target("db/creds/2", rootHash, time.Hour)
	w.must(&command.Revoke{Ids: []string{"db/creds/1"}})
	if !roused() {
		t.Error("a revoked lease causes no wake-up")
	}

	w.must(&command.FreezeMount{Id: targetMnt})
	w.must(&command.Revoke{Ids: []string{"db/creds/2"}})
	if roused() {
		t.Error("a revoked lease of a frozen mount causes a wake-up")
	}

	w.must(&command.ThawMount{Id: targetMnt})
	if !roused() {
		t.Error("the thaw causes no wake-up")
	}

	w.must(&command.ThawMount{Id: targetMnt})
	if roused() {
		t.Error("a thaw of what is not frozen causes a wake-up")
	}
}
