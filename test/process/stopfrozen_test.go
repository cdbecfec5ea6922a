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
	if log := c.log(leader); !strings.Contains(log, "msg=stopped ") || strings.Contains(log, "were cut off") {
		t.Errorf("want an orderly stop that does not use up its time:\n%s", log)
	}
}
