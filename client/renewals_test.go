package client_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

// Long leases may wait for each other for longer than a short lease lasts.
func TestAShortLeaseDoesNotWaitForLongOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(batchServer).client(t)
		keep := func(id string, seconds int64) *client.Renewer {
			secret := &client.Secret{LeaseID: id, Renewable: true, LeaseDuration: seconds}
			r, err := c.KeepRenewed(t.Context(), secret, client.RenewerConfig{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(r.Stop)
			return r
		}

		for i := range 500 {
			keep(fmt.Sprint("names/long/", i), 600)
		}
		time.Sleep(275 * time.Second) // from now on they become due

		for i := range 5 {
			short := keep(fmt.Sprint("names/short/", i), 6)
			select {
			case <-short.Done():
				t.Errorf("a lease of 6 s was given up: %v", short.Err())
			case <-time.After(6 * time.Second):
			}
			short.Stop()
		}
	})
}
