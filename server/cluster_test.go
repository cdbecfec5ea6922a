package server

import (
	"testing"

	"github.com/leasehold/leasehold/server/config"
)

// TestOnlyATimeoutThatDiffersIsFixed: a file that spells out the defaults must not make a failover slower.
func TestOnlyATimeoutThatDiffersIsFixed(t *testing.T) {
	for _, tt := range []struct {
		key, value string
		want       bool
	}{
		{"heartbeat", "500ms", false},
		{"election", "500ms", false},
		{"leader_lease", "500ms", false},
		{"election", "501ms", true},
		{"leader_lease", "400ms", true},
		{"commit", "500ms", false},
	} {
		l, err := config.Load(config.Default(), "", nil,
			map[string]string{"bootstrap_expect": "1", "seal.key_file": "/k", "storage." + tt.key + "_timeout": tt.value})
		if err != nil {
			t.Fatal(err)
		}
		conf, err := clusterConfig(l.Config)
		if err != nil {
			t.Fatal(err)
		}

		if got := conf.FixedTimeouts(); got != tt.want {
			t.Errorf("%s_timeout = %s: got fixed time-outs %v, want %v", tt.key, tt.value, got, tt.want)
		}
	}
}
