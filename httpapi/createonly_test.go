package httpapi_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/rabbitmq"
	"github.com/leasehold/leasehold/internal/dial/dialtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestCreateAloneChangesNothing(t *testing.T) {
	r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{rabbitmq.New(rabbitmq.Options{Dialer: dialtest.InMemory()})}})
	r.Enable("mq/", "rabbitmq", lease.MountConfig{})
	creator := r.policyToken("creator", `path "mq/*" { capabilities = ["create"] }`)
	updater := r.policyToken("updater", `path "mq/*" { capabilities = ["update"] }`)
	for path, body := range map[string]string{"mq/roles/a": `{"tags":"management"}`, "mq/config/lease": `{"ttl":60}`} {
		var denied atomic.Int32
		var calls sync.WaitGroup
		for range 8 {
			calls.Go(func() {
				if r.call("POST", path, creator, body).status == 403 {
					denied.Add(1)
				}
			})
		}
		calls.Wait()
		if denied.Load() != 7 {
			t.Errorf("%s: %d of 8 creations were denied, want all but one", path, denied.Load())
		}
		want(t, "update changes", r.call("POST", path, updater, body), 204)
	}
	want(t, "update creates", r.call("POST", "mq/roles/b", updater, `{"tags":"management"}`), 204)
}
