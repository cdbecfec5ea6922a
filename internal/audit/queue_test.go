package audit_test

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/fair"
)

// inGroup returns a request of a tenant whose records are only queued.
func inGroup(tenant, id string) *audit.Request {
	return &audit.Request{ID: id, InGroup: true, Owner: fair.Owner{Account: fair.Account{Kind: fair.Calls, Tenant: tenant}}}
}

func TestTenantsTakeTurnsAtADevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Minute, "a/")
		release := sinks[0].block()

		var calls sync.WaitGroup
		record := func(tenant, id string) {
			calls.Go(func() {
				if err := r.Request(inGroup(tenant, id), ""); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		for i := range 20 {
			record("loud/", strconv.Itoa(i)+strings.Repeat("x", 200<<10))
		}
		record("quiet/", "quiet")

		release()
		calls.Wait()
		synctest.Wait()

		// The writer had one record already, and the loud tenant has had the next turn.
		lines := sinks[0].lines()
		isQuiet := func(line []byte) bool { return bytes.Contains(line, []byte(`"id":"quiet"`)) }
		if at := slices.IndexFunc(lines, isQuiet); at != 2 {
			t.Errorf("the quiet tenant's record is line %d, want 2", at)
		}
		for i, line := range slices.DeleteFunc(lines, isQuiet) {
			if !bytes.Contains(line, []byte(`"id":"`+strconv.Itoa(i)+"x")) {
				t.Errorf("the loud tenant's record %d is out of order: %.100s", i, line)
			}
		}
	})
}

func TestAGroupLearnsThatItsRecordsWereNotWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Minute, "a/")
		sinks[0].set(errors.New("no space"))

		req := inGroup("team/", "1")
		if err := errors.Join(r.Request(req, ""), r.Response(req, &audit.Response{})); err != nil {
			t.Fatalf("the records were not queued: %v", err)
		}

		if err := r.AwaitRequest(req); !errors.Is(err, audit.ErrNotRecorded) {
			t.Errorf("the request: %v", err)
		}
		if err := r.AwaitResponse(req); !errors.Is(err, audit.ErrNotRecorded) {
			t.Errorf("the response: %v", err)
		}
		s := r.Stats()
		if s.RequestFailures != 1 {
			t.Errorf("failed requests = %d, want 1", s.RequestFailures)
		}
		if s.ResponseFailures != 1 {
			t.Errorf("failed responses = %d, want 1", s.ResponseFailures)
		}
	})
}

func TestAGroupWaitsOnlyOnceForADeviceThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Second, "hangs/", "works/")
		release := sinks[0].block()
		defer release()

		group := []*audit.Request{inGroup("", "1"), inGroup("", "2"), inGroup("", "3")}
		var errs []error
		for _, req := range group {
			errs = append(errs, r.Request(req, ""))
		}

		begin := time.Now()
		for _, req := range group {
			errs = append(errs, r.AwaitRequest(req))
		}

		if err := errors.Join(errs...); err != nil {
			t.Error(err)
		}
		if took := time.Since(begin); took != time.Second {
			t.Errorf("the group has waited for %v, want one timeout", took)
		}
	})
}

func TestGroupsDoNotFillTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, sinks := valves(t, time.Minute, "a/")
		time.AfterFunc(time.Second, sinks[0].block())

		for i := range 2 * audit.MaxQueued {
			if err := r.Request(inGroup("team/", "1"), ""); err != nil {
				t.Fatalf("record %d: %v", i, err)
			}
		}
	})
}
