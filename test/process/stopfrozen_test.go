//go:build integration

package process

import (
	"strconv"
	"strings"
	"testing"
)

func TestALeaderStopsInOrderWhileAMemberIsFrozen(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.mount("jobs")
	leader := c.leader()
	frozen := c.others(leader)[0]
	c.issue(frozen, "jobs/a", `{"ttl":"1h"}`) // opens its connection to the leader

	c.script("pause", strconv.Itoa(frozen))
	defer c.script("resume", strconv.Itoa(frozen))
	c.script("stop", strconv.Itoa(leader))
	log := c.log(leader)
	if !strings.Contains(log, "msg=stopped ") {
		t.Errorf("the leader's log lacks msg=stopped, want an orderly stop:\n%s", log)
	}
	if strings.Contains(log, "were cut off") {
		t.Errorf("the leader's log says that something was cut off, want a stop that does not use up its time:\n%s", log)
	}
}
