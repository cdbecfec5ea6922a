package sqldb_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// A lock-out gives a replica a second to catch up. A bulk drop that has waited there in vain must not shorten that time.
func TestAFailedConfirmationLeavesASweepItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replicas := sqldb.Replicas{{Addr: "standby"}}
		never := func(context.Context, *sqldb.Replica) (bool, error) { return false, nil }
		if err := replicas.Confirm(t.Context(), never); err == nil {
			t.Fatal("a replica that never confirms has caused no error")
		}

		caughtUp := time.Now().Add(500 * time.Millisecond)
		lags := func(context.Context, *sqldb.Replica) (bool, error) { return time.Now().After(caughtUp), nil }
		if err := replicas.Sweep(t.Context(), lags); err != nil {
			t.Errorf("the sweep has given up on a replica that lags by half a second: %v", err)
		}
	})
}
