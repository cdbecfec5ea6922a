package withserver_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestABadTokenIsReportedWithOneMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, time.Hour)
		made, err := c.client(lessortest.RootToken).CreateToken(t.Context(), client.TokenCreateRequest{NumUses: 1})
		if err != nil {
			t.Fatal(err)
		}
		once := c.client(made.Auth.ClientToken)
		results, err := once.Batch(t.Context(), client.BatchOfRenewals(0, "db/a", "db/b"))
		if err != nil {
			t.Fatal(err)
		}
		_, err = once.LookupLease(t.Context(), "db/a")
		for what, err := range map[string]error{"an item": results[1].Err(), "a call": err} {
			if refused, ok := errors.AsType[*client.Error](err); !ok || refused.Reason() != "permission denied" {
				t.Errorf("%s after the last use: got %v, want only permission denied", what, err)
			}
		}
	})
}
