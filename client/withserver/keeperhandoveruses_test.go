package withserver_test

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/client"
)

func TestAHandoverSpendsNoUseOfATokenOnLookUps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, time.Hour, 24*time.Hour)
		token := c.appToken(map[string]any{"ttl": "24h", "num_uses": 10})
		p := &pool{overlap: 10 * time.Minute}
		k := c.keep(token, client.KeeperConfig{Handover: p.handOver, OnError: c.quiet})
		defer k.Stop()

		c.serve(p, 15*time.Minute)

		// One use went to the credential, and one to learning that the uses are limited.
		if left := c.must("auth/token/lookup", map[string]any{"token": token}).Data["num_uses"]; left != json.Number("8") {
			t.Errorf("the token has %v uses left, want 8", left)
		}
	})
}
