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

func TestTheMembersOfAGroupAreCountedFromItsConfiguration(t *testing.T) {
	for seeds, want := range map[string]int{
		"":                            2,
		"db1:33061,db2:33061":         2,
		"db2:33061, db3:33061":        3,
		"DB1:33061,db2:33061,db3:330": 3,
	} {
		values := map[string]string{"group_replication_group_seeds": seeds, "group_replication_local_address": "db1:33061"}
		if got := countConfiguredMembers(values); got != want {
			t.Errorf("seeds %q: got %d members, want %d", seeds, got, want)
		}
	}
}
