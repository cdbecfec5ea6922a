package expiration_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
)

func TestTheWarningOfADestructionIsRecorded(t *testing.T) {
	bubble(t, func(r *rig) {
		defer r.lead(1, nil)()
		r.backend.Warn(lease.Warning{Text: "a session\nis left", Minor: true})
		r.target("a/creds/1", time.Second)
		r.waitGone("a/creds/1", time.Minute)
		synctest.Wait()
		if _, cmds := proposed[*command.Finish](r); len(cmds) != 1 || cmds[0].Warning != "a session is left" || !cmds[0].Minor {
			t.Errorf("got the commands %v, want one with the warning", cmds)
		}
		if want := `warning="a session is left"`; !strings.Contains(r.logs(), want) {
			t.Errorf("the log says %q, want %s in it", r.logs(), want)
		}
	})
}
