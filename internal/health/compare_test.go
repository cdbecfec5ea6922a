package health_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/health"
)

func TestSharedNames(t *testing.T) {
	for _, c := range []struct {
		name  string
		extra [3]string // the names that each member serves besides its own, and after a minus those that it has dropped
		want  string
	}{
		{"all serve the balancer's name", [3]string{"lb.test", "LB.test", "lb.test"}, ""},
		{"one has dropped it", [3]string{"", "lb.test", "lb.test"}, "n1 lacks the name lb.test"},
		{"two have dropped it", [3]string{"-lb.test", "", "lb.test"}, "n1, n2 lacks the name lb.test"},
		{"all have dropped it", [3]string{"-lb.test", "-lb.test", "-lb.test"}, "n1, n2, n3 lacks the name lb.test"},
		{"one has dropped its address", [3]string{"10.0.0.9", "", "10.0.0.9"}, "n2 lacks the name 10.0.0.9"},
		{"a wildcard covers it", [3]string{"*.a.test", "*.a.test lb.a.test", "*.a.test lb.a.test"}, ""},
		{"a machine has an alias", [3]string{"rack7.test", "", ""}, ""},
		{"one has more names of its own", [3]string{"n1.internal host1 10.0.0.1 localhost", "", ""}, ""},
		{"two share a certificate", [3]string{"host2.test", "host1.test", ""}, ""},
	} {
		setups := map[string]health.Setup{"earlier": {}}
		for i, extra := range c.extra {
			id, host := fmt.Sprint("n", i+1), fmt.Sprintf("host%d.test", i+1)
			extra, dropped, _ := strings.Cut(extra, "-")
			names := append(strings.Fields(extra), host, id+".c.leasehold")
			setups[id] = health.Setup{Hosts: []string{host}, Certificates: health.Certificates{APINames: names, Dropped: strings.Fields(dropped)}}
		}

		got := health.Compare(setups)
		if len(got) != min(len(c.want), 1) {
			t.Errorf("%s: got %v, want %d findings", c.name, got, min(len(c.want), 1))
		}
		if !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}
