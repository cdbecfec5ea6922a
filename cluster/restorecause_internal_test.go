package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestARestoreThatWasNotDoneNamesTheCause(t *testing.T) {
	for cause, want := range map[error]string{
		proposalError(raft.ErrLeadershipLost): "a majority of the voters is running",
		errNotLeader:                          "a majority of the voters is running",
		context.DeadlineExceeded:              "ran out of time",
		errQueueFull:                          errQueueFull.Message,
	} {
		err := notRestored(cause)
		got := lease.ErrorText(err)
		if lease.CodeOf(err) != lease.Unavailable {
			t.Errorf("%v: code = %v, want %v", cause, lease.CodeOf(err), lease.Unavailable)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q in it", cause, got, want)
		}
		if strings.Contains(got, "may have") {
			t.Errorf("%v: got %q, want it to say that nothing was done", cause, got)
		}
	}
}
