package lessor_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestRevokeQueued(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID

	job, err := w.RevokeLease(context.Background(), "", id, false)
	if job != 0 || err != nil {
		t.Errorf("got job %d, %v; want none", job, err)
	}

	f, err := w.Lessor.Lookup("", id, w.Clock.Now())
	switch {
	case err != nil:
		t.Errorf("look-up: %v", err)
	case f.EffectiveStatus != lease.Revoking:
		t.Errorf("status = %s, want revoking at once", f.EffectiveStatus)
	case f.Renewable:
		t.Error("the revoked lease is renewable")
	case f.TTL > 0:
		t.Errorf("TTL = %s, want no time left", f.TTL)
	case f.Lease.Ending.Cause != lease.CauseRevoked:
		t.Errorf("cause = %v, want %v", f.Lease.Ending.Cause, lease.CauseRevoked)
	}

	_, _, err = w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, 0)
	lessortest.WantError(t, err, lease.Invalid, "lease expired")

	w.Settle()
	if w.Lease(id) != nil {
		t.Errorf("the lease is still there: %+v", w.Lease(id))
	}
	if len(w.Fake.Living()) != 0 {
		t.Errorf("living: %v, want none", w.Fake.Living())
	}
}

func TestRevokeUnknown(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("locks", "lease", lease.MountConfig{})
	id := w.Issue(m, "x", w.Root(), nil).Lease.ID

	for _, unknown := range []string{"locks/x/nothing", "", "../x", "a//b", strings.Repeat("x", 1000)} {
		for _, sync := range []bool{false, true} {
			if job, err := w.RevokeLease(context.Background(), "", unknown, sync); job != 0 || err != nil {
				t.Errorf("%q: got %d, %v; want nothing", unknown, job, err)
			}
		}
	}

	if _, err := w.RevokeLease(context.Background(), "elsewhere", id, true); err != nil {
		t.Errorf("from another namespace: %v", err)
	}
	if w.Lease(id) == nil {
		t.Error("the lease was revoked from another namespace")
	}
}

func TestS15_RevokeSyncRespondsWhenGone(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	locks := w.Enable("locks", "lease", lease.MountConfig{})

	plain := w.Issue(locks, "x", w.Root(), nil).Lease.ID
	if _, err := w.RevokeLease(lessortest.Patient(t), "", plain, true); err != nil {
		t.Errorf("a plain lease: %v", err)
	}
	if w.Lease(plain) != nil {
		t.Errorf("answered while the plain lease is there: %+v", w.Lease(plain))
	}

	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Lead()
	if _, err := w.RevokeLease(lessortest.Patient(t), "", id, true); err != nil {
		t.Error(err)
	}
	if w.Lease(id) != nil {
		t.Errorf("answered while the lease is there: %+v", w.Lease(id))
	}
	if len(w.Fake.Living()) != 0 {
		t.Errorf("answered while %v lives at the target", w.Fake.Living())
	}
}

func TestRevokeSyncFailure(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Lead()

	for i := range 3 { // each call makes an attempt
		w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1, Err: fmt.Errorf("down %d", i)})
		_, err := w.RevokeLease(lessortest.Patient(t), "", id, true)
		lessortest.WantError(t, err, lease.Invalid, fmt.Sprintf("failed to revoke entry: resp: (*logical.Response)(nil) err: down %d", i))
		switch le := w.Lease(id); {
		case le == nil:
			t.Fatalf("the lease is gone after %d failed attempts", i+1)
		case le.Status != lease.Revoking:
			t.Fatalf("status after %d attempts = %s, want revoking", i+1, le.Status)
		case le.Ending.Attempts != i+1:
			t.Fatalf("attempts = %d, want %d", le.Ending.Attempts, i+1)
		}
	}

	if _, err := w.RevokeLease(lessortest.Patient(t), "", id, true); err != nil {
		t.Errorf("after the target recovered: %v", err)
	}
	if w.Lease(id) != nil {
		t.Errorf("after the target recovered the lease is %+v, want it gone", w.Lease(id))
	}
}

func TestRevokeSyncTriesAnIrrevocableLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	makeIrrevocable(t, w, id)
	w.Lead()

	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
	_, err := w.RevokeLease(lessortest.Patient(t), "", id, true)
	lessortest.WantError(t, err, lease.Invalid, "err: fake: target is down")
	if le := w.Lease(id); le.Status != lease.Irrevocable {
		t.Errorf("got %s, want irrevocable still", le.Status)
	}

	if _, err := w.RevokeLease(lessortest.Patient(t), "", id, true); err != nil {
		t.Errorf("the second revocation: %v", err)
	}
	if w.Lease(id) != nil {
		t.Errorf("the lease is %+v, want it gone", w.Lease(id))
	}
}

func TestRevokeSyncTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})
		id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := w.RevokeLease(ctx, "", id, true)
		lessortest.WantError(t, err, lease.Uncertain, "continues")
		w.Settle()
		if w.Lease(id) != nil {
			t.Error("the revocation did not go on")
		}
	})
}

func TestRevokeOfATokensLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	parent := w.NewToken(w.Root(), tokens.Request{Policies: []string{"a"}})
	child := w.NewToken(parent.Token, tokens.Request{})
	held := w.Issue(m, "creds/ci", child.Token, nil).Lease.ID

	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
	w.Lead()
	job, err := w.RevokeLease(lessortest.Patient(t), "", parent.Lease.ID, true)
	lessortest.WantError(t, err, lease.Invalid, fmt.Sprintf("failed to revoke %q (", held))
	if job == 0 {
		t.Error("got no job")
	}
	if w.Token(parent.Bearer) != nil {
		t.Error("the parent token is still there")
	}
	if w.Token(child.Bearer) != nil {
		t.Error("the child token is still there")
	}

	if _, err := w.RevokeLease(lessortest.Patient(t), "", held, true); err != nil {
		t.Error(err)
	}
	if j, err := w.Lessor.Job("", job); err != nil || j.State != lease.JobFinished {
		t.Errorf("got job %+v, %v; want it finished", j, err)
	}

	alone := w.NewToken(w.Root(), tokens.Request{})
	if job, err := w.RevokeLease(lessortest.Patient(t), "", alone.Lease.ID, true); job != 0 || err != nil {
		t.Errorf("a token on which nothing hangs: got job %d, %v; want no job", job, err)
	}
	if w.Token(alone.Bearer) != nil {
		t.Error("a token on which nothing hangs is still there")
	}
}

// TestRevokeOfARevokedTokensLease checks that a second call for a token that is being revoked waits for the existing job.
func TestRevokeOfARevokedTokensLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("locks", "lease", lease.MountConfig{})
	token := w.NewToken(w.Root(), tokens.Request{})
	w.Issue(m, "x", token.Token, nil)

	first, err := w.RevokeLease(context.Background(), "", token.Lease.ID, false)
	if err != nil || first == 0 {
		t.Fatalf("got job %d, %v; want a job", first, err)
	}

	w.Lead()
	if second, err := w.RevokeLease(lessortest.Patient(t), "", token.Lease.ID, true); err != nil {
		t.Errorf("the second revocation: %v", err)
	} else if second != first && second != 0 {
		t.Errorf("the second revocation: got job %d, want %d or none", second, first)
	}
	if w.Token(token.Bearer) != nil {
		t.Error("the token is still there")
	}
}

func TestRevokePrefix(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	var in, out []string
	for range 3 {
		in = append(in, w.Issue(m, "creds/r", w.Root(), nil).Lease.ID, w.Issue(m, "creds/r/sub", w.Root(), nil).Lease.ID)
		out = append(out, w.Issue(m, "creds/r2", w.Root(), nil).Lease.ID)
	}

	revoked, err := w.Lessor.RevokePrefix(context.Background(), "", "db/creds/r/", lessor.PrefixOptions{})
	if err != nil || revoked.Job == 0 {
		t.Fatalf("got job %d, %v; want a job", revoked.Job, err)
	}
	for _, id := range in {
		if f, err := w.Lessor.Lookup("", id, w.Clock.Now()); err != nil || f.EffectiveStatus != lease.Revoking {
			t.Errorf("%s: got %+v, %v; want it revoking at once", id, f, err)
		}
	}

	w.Settle()
	for _, id := range out {
		if w.Lease(id) == nil || w.Lease(id).Status != lease.Active {
			t.Errorf("%s is %+v, want it active", id, w.Lease(id))
		}
	}

	j, err := w.Lessor.Job("", revoked.Job)
	switch {
	case err != nil:
		t.Errorf("job %d: %v", revoked.Job, err)
	case j.State != lease.JobFinished:
		t.Errorf("the job's state = %v, want %v", j.State, lease.JobFinished)
	case j.Done != len(in):
		t.Errorf("the job has revoked %d, want %d", j.Done, len(in))
	case j.Selector.Display != "db/creds/r":
		t.Errorf("the job's selector = %q, want db/creds/r", j.Selector.Display)
	case j.Cause != lease.CausePrefix:
		t.Errorf("the job's cause = %v, want %v", j.Cause, lease.CausePrefix)
	}

	_, err = w.Lessor.Job("elsewhere", revoked.Job)
	lessortest.WantError(t, err, lease.NotFound, "no revocation job")
}

func TestRevokePrefixSync(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	locks := w.Enable("locks", "lease", lease.MountConfig{})
	w.Lead()
	ctx := lessortest.Patient(t)

	for range 5 {
		w.Issue(locks, "a", w.Root(), nil)
	}
	sync := lessor.PrefixOptions{Sync: true}
	for _, prefix := range []string{"locks", "locks", "nothing/here"} {
		if _, err := w.Lessor.RevokePrefix(ctx, "", prefix, sync); err != nil {
			t.Errorf("%s: %v", prefix, err)
		}
	}

	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
	revoked, err := w.Lessor.RevokePrefix(ctx, "", id, sync)
	lessortest.WantError(t, err, lease.Invalid,
		fmt.Sprintf("failed to revoke %q (1 / 1): failed to revoke entry: resp: (*logical.Response)(nil) err: fake: target is down", id))
	if revoked.Job == 0 {
		t.Error("got no job beside the failure")
	}

	if _, err := w.Lessor.RevokePrefix(ctx, "", id, sync); err != nil {
		t.Errorf("again: %v", err)
	}
	if w.Lease(id) != nil {
		t.Errorf("again: the lease is %+v, want it gone", w.Lease(id))
	}
}

// TestS15_ARepeatedPrefixIsTriedAtOnce checks that revoking a prefix again makes a new attempt at the remaining leases and
// waits for it, instead of returning the known failure. There is still only one job, and a caller that has waited since the
// first call is notified when all leases are gone.
func TestS15_ARepeatedPrefixIsTriedAtOnce(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	stubborn := w.Issue(m, "creds/ci", w.Root(), nil).Lease
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Name: stubborn.ExternalName(), Times: 2})
	w.Lead()
	sync := lessor.PrefixOptions{Sync: true}

	first, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db", sync)
	lessortest.WantError(t, err, lease.Invalid, "(1 / 1)")

	w.Issue(m, "creds/ci", w.Root(), nil)
	again, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db", sync)
	lessortest.WantError(t, err, lease.Invalid, "failed to revoke \""+stubborn.ID)
	if again.Job != first.Job {
		t.Errorf("the repeat is job %d, want %d", again.Job, first.Job)
	}
	if j, err := w.Lessor.Job("", first.Job); err != nil || j.State == lease.JobFinished {
		t.Errorf("job %d is %+v, %v; want one that goes on", first.Job, j, err)
	}

	if last, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db", sync); last.Job != first.Job || err != nil {
		t.Errorf("when the target works: got job %d, %v; want %d", last.Job, err, first.Job)
	}
	switch j, err := w.Lessor.Job("", first.Job); {
	case err != nil:
		t.Errorf("job %d: %v", first.Job, err)
	case j.State != lease.JobFinished:
		t.Errorf("the job's state = %v, want %v", j.State, lease.JobFinished)
	case j.Done != 2:
		t.Errorf("the job has revoked %d, want both leases", j.Done)
	}
}

func TestRevokePrefixIsChecked(t *testing.T) {
	w := lessortest.New(t)
	for prefix, text := range map[string]string{
		"": "prefix must be specified", "/": "prefix must be specified", "a/../b": "relative paths not supported",
		"a//b": "empty segment", "a//": "empty segment", "a b": "only letters", "a/\x00": "only letters",
	} {
		for _, o := range []lessor.PrefixOptions{{}, {Sync: true}, {Force: true}} {
			_, err := w.Lessor.RevokePrefix(context.Background(), "", prefix, o)
			lessortest.WantError(t, err, lease.Invalid, text)
		}
	}
	for _, cmd := range w.Proposer.Commands() {
		if _, ok := cmd.(*command.OpenJob); ok {
			t.Errorf("a job was opened: %v", cmd)
		}
	}
}

func TestRevokeForce(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	old := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	makeIrrevocable(t, w, old)
	for range 3 {
		w.Issue(m, "creds/ci", w.Root(), nil)
	}
	before := len(w.Fake.Calls(fake.Destroy))
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("no"))})
	w.Lead()

	revoked, err := w.Lessor.RevokePrefix(lessortest.Patient(t), "", "db", lessor.PrefixOptions{Force: true})
	if err != nil {
		t.Fatal(err)
	}

	switch j, err := w.Lessor.Job("", revoked.Job); {
	case err != nil:
		t.Errorf("job %d: %v", revoked.Job, err)
	case j.State != lease.JobFinished:
		t.Errorf("the job's state = %v, want %v", j.State, lease.JobFinished)
	case j.Cause != lease.CauseForce:
		t.Errorf("the job's cause = %v, want %v", j.Cause, lease.CauseForce)
	}
	if keys, _, _ := w.Lessor.List("", "db", "", 0); keys != nil {
		t.Errorf("leases are left: %v", keys)
	}
	if got := len(w.Fake.Calls(fake.Destroy)) - before; got != 4 {
		t.Errorf("got %d attempts, want one for each of 4", got)
	}
}

func TestRevokePrefixTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})
		w.Issue(m, "creds/ci", w.Root(), nil)
		for _, o := range []lessor.PrefixOptions{{Sync: true}, {Force: true}} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			revoked, err := w.Lessor.RevokePrefix(ctx, "", "db", o)
			cancel()
			lessortest.WantError(t, err, lease.Uncertain, "the revocation of db was accepted and continues")
			if revoked.Job == 0 {
				t.Error("got no job")
			}
		}
	})
}

func TestJobsNewestFirst(t *testing.T) {
	w := lessortest.New(t)
	var want []uint64
	for _, prefix := range []string{"a", "b", "c"} {
		revoked, err := w.Lessor.RevokePrefix(context.Background(), "", prefix, lessor.PrefixOptions{})
		if err != nil {
			t.Fatal(err)
		}
		want = append([]uint64{revoked.Job}, want...)
	}
	if _, err := w.Lessor.RevokePrefix(context.Background(), "elsewhere", "d", lessor.PrefixOptions{}); err != nil {
		t.Fatal(err)
	}

	for limit, n := range map[int]int{0: 3, 2: 2, 9: 3} {
		jobs := w.Lessor.Jobs("", limit)
		if len(jobs) != n {
			t.Errorf("limit %d: got %d jobs, want %d", limit, len(jobs), n)
			continue
		}
		for i, j := range jobs {
			if j.ID != want[i] {
				t.Errorf("limit %d: got job %d at %d, want %d", limit, j.ID, i, want[i])
			}
		}
	}
}
