package cluster

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/cluster/gossip"
)

func TestBootstrapServers(t *testing.T) {
	node := func(id string, expect int, state bool) gossip.Node {
		return gossip.Node{ID: id, PeerAddr: id + ":1", Expect: expect, HasState: state}
	}
	tests := []struct {
		name string
		seen []gossip.Node
		want string
	}{
		{"all there", []gossip.Node{node("a", 3, false), node("b", 3, false), node("c", 3, false)}, "a b c"},
		{"one is missing", []gossip.Node{node("a", 3, false), node("b", 3, false)}, ""},
		{"one has a cluster", []gossip.Node{node("a", 3, false), node("b", 3, false), node("c", 3, true)}, ""},
		{"a fourth has a cluster", []gossip.Node{node("a", 3, false), node("b", 3, false), node("c", 3, false), node("d", 0, true)}, ""},
		{"one expects another number", []gossip.Node{node("a", 3, false), node("b", 3, false), node("c", 2, false)}, ""},
		{"one too many", []gossip.Node{node("a", 3, false), node("b", 3, false), node("c", 3, false), node("d", 3, false)}, ""},
		{"a fourth that only joins",
			[]gossip.Node{node("a", 3, false), node("b", 3, false), node("c", 3, false), node("d", 0, false)}, "a b c"},
		{"nobody", nil, ""},
	}

	for _, tt := range tests {
		servers, ok, _ := bootstrapServers(tt.seen, 3)
		var ids []string
		for _, s := range servers {
			ids = append(ids, s.ID)
		}

		if ok != (tt.want != "") {
			t.Errorf("%s: ok = %v with the servers %q, want %v", tt.name, ok, ids, tt.want != "")
		}
		if got := strings.Join(ids, " "); ok && got != tt.want {
			t.Errorf("%s: servers = %q, want %q", tt.name, got, tt.want)
		}
	}
}
