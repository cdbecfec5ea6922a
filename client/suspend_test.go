package client_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// The test is not parallel, because the suspension is that of the whole process.
func TestSuspensionCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 15 * time.Second
		const grant = `{"lease_id":"locks/a/1","lease_duration":15,"renewable":true,"data":{"fencing_token":1,"limit":1,"ttl_ms":15000}}`
		c := newClient(t, client.Config{Transport: wire(responding(200, grant))})
		hold := func(name string) *client.HeldLock {
			held, err := c.Lock(name, client.LockConfig{}).Acquire(t.Context())
			if err != nil {
				t.Fatalf("acquire %s: %v", name, err)
			}
			if held.Err() != nil {
				t.Fatalf("Err of %s = %v, want a lock that is held", name, held.Err())
			}
			t.Cleanup(func() { _ = held.Release() }) // it is lost by then
			return held
		}

		asked, waiting := hold("locks/a"), hold("locks/b")
		derived, cancel := context.WithCancel(waiting.Context())
		defer cancel()
		synctest.Wait()

		client.Suspend(ttl)
		if asked.Context().Err() == nil {
			t.Error("the context is valid right after the machine has slept for a TTL")
		}

		begin := time.Now()
		<-derived.Done()
		if took := time.Since(begin); took > time.Second/4 {
			t.Errorf("a context that nobody asks ends %v after the machine woke up, want at most 250ms", took)
		}
	})
}
