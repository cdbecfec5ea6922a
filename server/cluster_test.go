package server

import (
	"testing"

	"github.com/leasehold/leasehold/internal/config"
)

// TestATimeoutThatIsSetIsFixed: what counts is that an operator has chosen the value, also if it is the default.
func TestATimeoutThatIsSetIsFixed(t *testing.T) {
	for key, want := range map[string]bool{"heartbeat": true, "election": true, "leader_lease": true, "commit": false} {
		l, err := config.Load(config.Default(), "", nil,
			map[string]string{"bootstrap_expect": "1", "seal.key_file": "/k", "storage." + key + "_timeout": "500ms"})
		if err != nil {
			t.Fatal(err)
		}
		if conf, err := clusterConfig(l.Config); err != nil || conf.FixedTimeouts != want {
			t.Errorf("%s_timeout is set: got fixed time-outs %v (%v), want %v", key, conf.FixedTimeouts, err, want)
		}
	}
}
