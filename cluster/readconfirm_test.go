package cluster

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
)

// TestS6_OnlyAMajorityConfirmsARead: n1 leads in term 7, and another node asks it for a read index.
func TestS6_OnlyAMajorityConfirmsARead(t *testing.T) {
	request := func(term uint64, addr string) []byte {
		return append(binary.BigEndian.AppendUint64(nil, term), addr...)
	}

	for _, tt := range []struct {
		name    string
		voters  int
		caller  string
		request []byte
		want    bool
	}{
		{"one of three voters", 3, "n2", request(7, "a2"), true},
		{"a voter in a later term", 3, "n2", request(8, "a2"), false},
		{"one of four voters", 4, "n2", request(7, "a2"), false},
		{"one of five voters", 5, "n2", request(7, "a2"), false},
		{"a non-voter", 3, "n4", request(7, "a4"), false},
		{"a copy of a voter at another address", 3, "n2", request(7, "a9"), false},
		{"a copy of the leader", 3, "n1", request(7, "a1"), false},
		{"an unknown caller", 3, "", request(7, "a2"), false},
		{"a node that may not vote", 3, "n2", nil, false},
	} {
		servers := make([]raft.Server, 5)
		for i := range servers {
			servers[i] = raft.Server{ID: raft.ServerID(fmt.Sprint("n", i+1)), Address: raft.ServerAddress(fmt.Sprint("a", i+1))}
			if i >= tt.voters {
				servers[i].Suffrage = raft.Nonvoter
			}
		}

		if got := confirmedByCaller(servers, "n1", 7, tt.caller, tt.request); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
