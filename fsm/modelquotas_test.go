package fsm_test

import (
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// quotaCommand changes a quota of leases, at a place where other commands lease.
func (g *generator) quotaCommand() fsm.Command {
	name := fmt.Sprint("q", g.IntN(6))
	switch g.IntN(8) {
	case 0:
		return &command.DeleteQuota{Kind: uint32(fsm.LeaseCount), Name: name}
	case 1:
		warnAt := uint32(g.IntN(110))
		return &command.SetQuotaConfig{WarnAt: &warnAt}
	}

	q := &fsm.Quota{Kind: fsm.LeaseCount, Name: name, MaxLeases: 1 + g.IntN(8), Inheritable: g.IntN(2) == 0}
	switch g.IntN(6) {
	case 0:
		q.MaxLeases += 5
	case 1:
		q.Namespace = "n1"
	case 2:
		q.MountID, q.Role, q.IncludeSecrets = loginMount, g.pick([]string{"ci", "ops"}), g.IntN(2) == 0
		q.MaxLeases, g.quotaRole = 1+g.IntN(2), q.Role
	default:
		q.MountID = g.pick([]string{plainMount, targetMnt, childMount, tokenMount})
		q.Path = g.pick([]string{"", "creds", "creds/ro", "a", "a/b"})
		if q.MountID == childMount {
			q.Namespace = "n1"
		}
	}
	return fsm.QuotaRecord(q)
}

// quotaFull reports whether a quota must refuse a command.
func (w *world) quotaFull(cmd fsm.Command) (full bool) {
	w.s.Read(func(v *fsm.View) { full = v.NaiveQuotaFull(cmd, max(w.now, v.Now())) })
	return full
}

// followQuota checks that a command was refused by a quota if and only if one was full. Other reasons come first.
func followQuota(full bool, r fsm.Result) (refused bool, err error) {
	refused = r.Err != nil && strings.HasSuffix(r.Err.Message, "lease count quota exceeded")
	switch {
	case refused && !full:
		return true, fmt.Errorf("refused, and no quota is full: %v", r.Err.Details)
	case full && r.Err == nil && !r.Repeated:
		return false, fmt.Errorf("accepted beyond a quota")
	}
	return refused, nil
}
