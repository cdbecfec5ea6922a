package expiration_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/audit"
)

// journal keeps events in order.
type journal struct {
	mu     sync.Mutex // guards events
	events []audit.Event
}

func (j *journal) Record(events ...audit.Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.events = append(j.events, events...)
}

// of returns the kinds and causes of a lease's events.
func (j *journal) of(id string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	var words []string
	for _, e := range j.events {
		if e.LeaseID == id {
			words = append(words, e.Kind+"/"+e.Cause)
		}
	}
	return strings.Join(words, " ")
}

func (j *journal) last(id string) audit.Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range slices.Backward(j.events) {
		if e.LeaseID == id {
			return e
		}
	}
	return audit.Event{}
}

// TestS16_TheClocksDoingIsRecorded: expiry, destruction, failures and retries, the end of quick retries, leases that are dropped
// by force, and each lease of a job are recorded with their causes, so that automatic revocations can be distinguished from
// manual ones.
func TestS16_TheClocksDoingIsRecorded(t *testing.T) {
	bubble(t, func(r *rig) {
		j := new(journal)
		stop := r.lead(1, func(c *expiration.Config) { c.Audit = j })
		r.issue("locks/plain/1", time.Second)
		r.target("a/creds/short/1", time.Second)
		r.target("a/creds/hand/1", time.Hour)
		time.Sleep(2 * time.Second)
		r.must(&command.Revoke{Ids: []string{"a/creds/hand/1"}, Cause: "revoked"})
		time.Sleep(time.Second)
		r.waitIdle()
		for id, want := range map[string]string{
			"locks/plain/1": "revoked/expired", "a/creds/short/1": "revoking/expired revoked/expired", "a/creds/hand/1": "revoked/revoked",
		} {
			if got := j.of(id); got != want {
				t.Errorf("%s: recorded %q, want %q", id, got, want)
			}
		}

		short := j.last("a/creds/short/1")
		if short.Mount.Path != "a/" {
			t.Errorf("expired lease: recorded the mount %q, want a/", short.Mount.Path)
		}
		if short.Mount.Type != "fake" {
			t.Errorf("expired lease: recorded the mount type %q, want fake", short.Mount.Type)
		}
		if short.ExternalName != "x:a/creds/short/1" {
			t.Errorf("expired lease: recorded the external name %q, want x:a/creds/short/1", short.ExternalName)
		}
		if short.Attempt != 1 {
			t.Errorf("expired lease: recorded attempt %d, want 1", short.Attempt)
		}

		// The target fails: each attempt is recorded with its error and the time of the next one, then the end of the quick
		// attempts.
		heal := r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("no\u2028such grant"))})
		r.target("a/creds/never/1", time.Second)
		time.Sleep(3 * time.Second)
		r.waitIdle()
		if got := j.of("a/creds/never/1"); got != "revoking/expired irrevocable/expired" {
			t.Errorf("recorded %q", got)
		}
		e := j.last("a/creds/never/1")
		if e.Error != "no such grant" {
			t.Errorf("irrevocable lease: recorded the error %q, want \"no such grant\"", e.Error)
		}
		if wait := time.Until(e.Next); wait < 55*time.Minute || wait > time.Hour {
			t.Errorf("irrevocable lease: recorded the next attempt in %v, want 55 to 60 minutes", wait)
		}

		heal()
		heal = r.backend.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
		r.target("b/creds/again/1", time.Second)
		time.Sleep(time.Minute)
		r.waitIdle()
		if got := j.of("b/creds/again/1"); got != "revoking/expired revoke_failed/expired revoked/expired" {
			t.Errorf("recorded %q", got)
		}
		heal()

		// By force: the credential that is left behind is named.
		heal = r.backend.Inject(fake.Fault{Action: fake.Destroy, Err: errors.New("down")})
		r.target("b/creds/forced/1", time.Hour)
		r.issue("locks/forced/1", time.Hour)
		job := r.must(&command.OpenJob{Selector: &command.Selector{Kind: 1, Value: "b/creds/forced"}, Cause: "revoke-force", Force: true},
			&command.OpenJob{Selector: &command.Selector{Kind: 1, Value: "locks/forced"}, Cause: "revoke-prefix"})
		time.Sleep(time.Second)
		r.waitIdle()
		if got := j.of("b/creds/forced/1"); got != "revoking/revoke-force forgotten/revoke-force" {
			t.Errorf("recorded %q", got)
		}

		forced := j.last("b/creds/forced/1")
		if forced.ExternalName != "x:b/creds/forced/1" {
			t.Errorf("forced lease: recorded the external name %q, want x:b/creds/forced/1", forced.ExternalName)
		}
		if forced.Job != job[0].Job.ID {
			t.Errorf("forced lease: recorded job %v, want %v", forced.Job, job[0].Job.ID)
		}
		if forced.Error != "down" {
			t.Errorf("forced lease: recorded the error %q, want down", forced.Error)
		}

		swept := j.last("locks/forced/1")
		if swept.Kind != audit.Revoked {
			t.Errorf("lease under the prefix: recorded the kind %v, want %v", swept.Kind, audit.Revoked)
		}
		if swept.Cause != "revoke-prefix" {
			t.Errorf("lease under the prefix: recorded the cause %q, want revoke-prefix", swept.Cause)
		}
		if swept.Job != job[1].Job.ID {
			t.Errorf("lease under the prefix: recorded job %v, want %v", swept.Job, job[1].Job.ID)
		}

		heal()
		stop()
		j.wantDocumentedKinds(t)
	})
}

// wantDocumentedKinds checks that there was an event of every kind in docs/operate/audit.md, but those that the audit log writes
// itself, and those of rotations, which lessor/periodic records and tests.
func (j *journal) wantDocumentedKinds(t *testing.T) {
	page, err := os.ReadFile("../docs/operate/audit.md")
	_, table, found := strings.Cut(string(page), "| `event.kind` | meaning |\n|---|---|\n")
	if !found {
		t.Errorf("docs/operate/audit.md has no table of kinds: %v", err)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	j.mu.Lock()
	defer j.mu.Unlock()
	for row := range strings.Lines(table) {
		kind := strings.Split(row, "`")[1]
		elsewhere := kind == audit.Lost || kind == audit.Test || kind == audit.Rotated || kind == audit.RotateFailed
		if !elsewhere && !slices.ContainsFunc(j.events, func(e audit.Event) bool { return e.Kind == kind }) {
			t.Errorf("docs/operate/audit.md has the kind %s, and no such event was recorded", kind)
		}
	}
}

// TestS26_ExpiryGoesOnUnrecorded: expiry does not wait for an audit log whose only device fails.
func TestS26_ExpiryGoesOnUnrecorded(t *testing.T) {
	log := audit.New(audit.Config{Node: "n1", Now: time.Now})
	defer log.Close()
	log.Configure(1, []audit.Device{{ID: "u", Path: "file/", Type: "file", Options: map[string]string{"file_path": "/none/audit.log"}}})
	if log.Request(new(audit.Request), "") == nil {
		t.Fatal("the device works")
	}

	bubble(t, func(r *rig) {
		stop := r.lead(1, func(c *expiration.Config) { c.Audit = log })
		for i := range 100 {
			r.issue(id("locks/x", i), time.Second)
			r.target(id("a/creds", i), time.Second)
		}

		time.Sleep(10 * time.Second)
		r.waitIdle()
		if n := r.leases(); n != 0 {
			t.Errorf("%d leases live on", n)
		}
		stop()
	})

	if s := log.Stats(); s.EventsPending != 300 {
		t.Errorf("%+v, want three events for two leases, a hundred times", s)
	}
}

// slowEnds delays the responses to the commands that end leases, after they were applied.
type slowEnds struct{ expiration.Proposer }

func (p slowEnds) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	res, err := p.Proposer.Propose(ctx, cmd)
	switch cmd.(type) {
	case *command.Expire, *command.Sweep:
		time.Sleep(time.Second)
	}
	return res, err
}

// The state shows that a lease has ended before the proposal returns, so its credential can be destroyed in the meantime.
func TestS16_AnEndIsRecordedBeforeTheDestruction(t *testing.T) {
	bubble(t, func(r *rig) {
		j := new(journal)
		r.lead(1, func(c *expiration.Config) { c.Audit, c.Proposer = j, slowEnds{c.Proposer} })
		r.target("a/creds/expires/1", time.Second)
		r.target("a/creds/swept/1", time.Hour)
		time.Sleep(5 * time.Second)
		r.must(&command.OpenJob{Selector: &command.Selector{Kind: 1, Value: "a/creds/swept"}, Cause: "revoke-prefix"})
		time.Sleep(5 * time.Second)
		for id, want := range map[string]string{
			"a/creds/expires/1": "revoking/expired revoked/expired", "a/creds/swept/1": "revoking/revoke-prefix revoked/revoke-prefix",
		} {
			if got := j.of(id); got != want {
				t.Errorf("%s: recorded %q, want %q", id, got, want)
			}
		}
	})
}
