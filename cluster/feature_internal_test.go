package cluster

import (
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
)

// TestT30_ARollbackIsNoticedDespiteAnEqualVersion: the record of a node that was just rolled back still has the newer level.
func TestT30_ARollbackIsNoticedDespiteAnEqualVersion(t *testing.T) {
	rolledBack := memberReport{Version: "0.1.0-dev"}
	record := fsm.Node{Version: rolledBack.Version, FeatureLevel: feature.Current}
	if supports(rolledBack, record, feature.Current) {
		t.Errorf("a build that reports no level is taken to support level %d", feature.Current)
	}
	record.FeatureLevel = 9
	if !supports(rolledBack, record, 9) {
		t.Error("a build that reports no level is not believed about the level in its record")
	}
}
