package redis_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/feature"
)

func TestAHostWithAPortIsExplained(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"localhost:6379", "localhost://127.0.0.1"} {
		_, err := emptyMount(t, 0).try("config/main", connection(params{"host": host}))
		wantText(t, err, "the port in port")
	}
}

func TestAScheduleWaitsForItsFeatureLevel(t *testing.T) {
	_, err := emptyMount(t, feature.Rotation-1).try("config/main", params{"plugin_name": "redis-database-plugin", "host": "localhost",
		"username": "a", "password": "a", "verify_connection": false, "rotation_period": "1h"})
	wantText(t, err, "feature level 9")
}
