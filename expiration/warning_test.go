package expiration_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestTheWarningOfADestructionIsRecorded(t *testing.T) {
	bubble(t, func(r *rig) {
		j := new(journal)
		defer r.lead(1, func(c *expiration.Config) { c.Audit = j })()
		r.backend.Warn(lease.Warning{Text: "a session\nis left", Minor: true})

		r.target("a/creds/1", time.Second)
		r.waitGone("a/creds/1", time.Minute)
		r.waitIdle()

		switch _, cmds := proposed[*command.Finish](r); {
		case len(cmds) != 1:
			t.Errorf("got the commands %v, want one", cmds)
		case cmds[0].Warning != "a session is left":
			t.Errorf("the command's warning = %q, want \"a session is left\"", cmds[0].Warning)
		case !cmds[0].Minor:
			t.Errorf("got the command %v, want its warning to be minor", cmds[0])
		}

		e := j.last("a/creds/1")
		if e.Kind != audit.Revoked {
			t.Errorf("the audit log has the kind %v, want %v", e.Kind, audit.Revoked)
		}
		if e.Error != "a session is left" {
			t.Errorf("the audit log has the error %q, want the warning", e.Error)
		}
		if want := `warning="a session is left"`; !strings.Contains(r.logs(), want) {
			t.Errorf("the log says %q, want %s in it", r.logs(), want)
		}
	})
}
