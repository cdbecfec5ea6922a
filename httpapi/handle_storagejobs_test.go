package httpapi_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// snapshotSize returns how many bytes the leader's state takes in a snapshot.
func (r *teamsRig) snapshotSize() int {
	r.t.Helper()
	var snapshot bytes.Buffer
	if err := r.State.Snapshot().Write(&snapshot); err != nil {
		r.t.Fatal(err)
	}
	return snapshot.Len()
}

// A job keeps its criteria after it has finished, and neither a storage quota nor low memory refuses a revocation.
func TestRevocationJobsAreNoWayRoundAStorageQuota(t *testing.T) {
	for _, criterion := range []string{"role", "display_name", "label"} {
		t.Run(criterion, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newStorageRig(t)
				r.limitStorage("shop", 1)
				before := r.snapshotSize()

				for i := range 5 {
					body := fmt.Sprintf(`{%q:"k:%d%s"}`, criterion, i, strings.Repeat("x", 300<<10))
					r.asAdmin("shop", "POST", "sys/leases/revoke-search", body)
					r.Settle()
				}

				if grown := r.snapshotSize() - before; grown > storageReserve {
					t.Errorf("the state has grown by %d bytes, and the tenant is said to store %d", grown, r.storage()["shop"].Bytes)
				}
			})
		})
	}
}
