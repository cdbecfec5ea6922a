//go:build system

package credentials

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// TestNoOrphanAfterLeaderKills kills the leader again and again, up to 200 ms after the start of an issue, while clients on all
// nodes issue and revoke logins. After the open intents were resolved, the server has exactly the logins that have a lease. Every
// acknowledged login works while its lease is active, and no other login works. (S1, S2, S12, S13, L6)
func TestNoOrphanAfterLeaderKills(t *testing.T) {
	killLeaders(t, startWith(t, shortIntents).engine("database", dbtest.StartPostgres(t), nil))
}
