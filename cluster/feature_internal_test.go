package cluster

import (
	"testing"

	"github.com/leasehold/leasehold/fsm"
)

// TestT30_ARollbackIsNoticedDespiteAnEqualVersion: the record of a node that was just rolled back still has the newer level.
func TestT30_ARollbackIsNoticedDespiteAnEqualVersion(t *testing.T) {
	rolledBack := memberReport{Version: "0.1.0-dev"}
	record := fsm.Node{Version: rolledBack.Version, FeatureLevel: fsm.FeatureLevel}
	if supports(rolledBack, record, fsm.FeatureLevel) {
		t.Errorf("a build that reports no level is taken to support level %d", fsm.FeatureLevel)
	}
	if record.FeatureLevel = 9; !supports(rolledBack, record, 9) {
		t.Error("a build that reports no level is not believed about the level in its record")
	}
}
