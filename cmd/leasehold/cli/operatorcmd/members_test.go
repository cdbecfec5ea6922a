package operatorcmd

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
)

func TestOnlyVotesAreEnoughForAnElection(t *testing.T) {
	for _, c := range []struct {
		health *client.NodeHealth
		want   string
	}{
		{nil, "which is enough"},
		{&client.NodeHealth{Votes: true}, "which is enough"},
		{&client.NodeHealth{}, "n2 cannot vote"},
		{&client.NodeHealth{Votes: true, Problems: []client.Problem{{Kind: "disk_full"}}}, "n2 cannot vote"},
	} {
		nodes := []client.HANode{{NodeID: "n1", Answered: true}, {NodeID: "n2", Answered: true, Health: c.health}, {NodeID: "n3"}}
		if got := electionOutlook(nodes); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q, want %q", c.health, got, c.want)
		}
	}
}
