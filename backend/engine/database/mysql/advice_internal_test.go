package mysql

import (
	"strings"
	"testing"
)

// The test is internal because the project's servers have no Galera library.
func TestGaleraNodesThatTheConnectionDoesNotNameAreWarnedOf(t *testing.T) {
	for _, c := range []struct {
		nodes    string
		replicas int
		want     bool
	}{
		{nodes: ""},  // MySQL
		{nodes: "0"}, // MariaDB without Galera
		{nodes: "1"},
		{nodes: "2", want: true},
		{nodes: "3", replicas: 1, want: true},
		{nodes: "3", replicas: 2},
		{nodes: "3", replicas: 3},
	} {
		advice := strings.Join(adviceFor(map[string]string{"wsrep_cluster_size": c.nodes}, c.replicas), "\n")
		if got := strings.Contains(advice, "list every node in replicas"); got != c.want {
			t.Errorf("%q nodes and %d replicas: got %q, want a warning: %v", c.nodes, c.replicas, advice, c.want)
		}
	}
}
