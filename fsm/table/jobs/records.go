package jobs

import (
	"net/netip"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

func jobRecord(_ uint64, j *lease.Job) *command.Job {
	rec := &command.Job{
		Id: j.ID, Cause: string(j.Cause), Force: j.Force, State: uint32(j.State),
		Selector: &command.Selector{Kind: uint32(j.Selector.Kind), Namespace: j.Selector.Namespace,
			Value: j.Selector.Value, Display: j.Selector.Display, Criteria: CriteriaRecord(j.Selector.Criteria)},
		Started: int64(j.Started), Finished: int64(j.Finished),
		Total: int64(j.Total), Done: int64(j.Done), Failed: int64(j.Failed),
		FailedLease: j.FailedLease, Error: j.Error, FailedAt: int64(j.FailedAt), StillValid: j.StillValid,
		Cursor: j.Cursor, Place: uint32(j.Place), TokenRoot: j.TokenRoot, TokenCursor: j.TokenCursor, Successors: j.Successors,
		RepeatedBy: j.RepeatedBy, Round: j.Round, Unmatched: j.Unmatched,
		Paused: j.Paused, Rate: uint32(j.Rate), NextSlot: int64(j.NextSlot), RateUsed: int64(j.RateUsed),
	}

	if orphans := j.Selector.Orphans; orphans != nil {
		rec.Selector.Orphans = &command.OrphanSearch{Namespaces: orphans.Namespaces, Criteria: CriteriaRecord(&orphans.Criteria)}
	}
	return rec
}

func jobFromRecord(rec *command.Job) *lease.Job {
	s := rec.GetSelector()
	j := &lease.Job{
		ID: rec.Id, Cause: lease.Cause(rec.Cause), Force: rec.Force, State: lease.JobState(rec.State),
		Selector: lease.Selector{Kind: lease.SelectorKind(s.GetKind()), Namespace: s.GetNamespace(),
			Value: s.GetValue(), Display: s.GetDisplay()},
		Started: lease.Time(rec.Started), Finished: lease.Time(rec.Finished),
		Total: int(rec.Total), Done: int(rec.Done), Failed: int(rec.Failed),
		FailedLease: rec.FailedLease, Error: rec.Error, FailedAt: int(rec.FailedAt), StillValid: rec.StillValid,
		Cursor: rec.Cursor, Place: int(rec.Place), TokenRoot: rec.TokenRoot, TokenCursor: rec.TokenCursor, Successors: rec.Successors,
		RepeatedBy: rec.RepeatedBy, Round: rec.Round, Unmatched: rec.Unmatched,
		Paused: rec.Paused, Rate: int(rec.Rate), NextSlot: lease.Time(rec.NextSlot), RateUsed: lease.Time(rec.RateUsed),
	}

	if s.GetCriteria() != nil {
		criteria := CriteriaFromRecord(s.Criteria)
		// The prefix was trimmed when the job was opened. Trimming it again might make it match more.
		criteria.Prefix = s.Criteria.Prefix
		j.Selector.Criteria = &criteria
	}
	if orphans := s.GetOrphans(); orphans != nil {
		j.Selector.Orphans = &lease.OrphanSearch{Namespaces: orphans.Namespaces, Criteria: CriteriaFromRecord(orphans.Criteria)}
	}
	return j
}

// CriteriaFromRecord converts the criteria of a command or a snapshot. It removes a slash from the end of the prefix.
func CriteriaFromRecord(m *command.Criteria) lease.Criteria {
	// An address that is empty or malformed gives an invalid network, which is no criterion.
	network, _ := netip.ParsePrefix(m.GetAddress())
	return lease.Criteria{Prefix: strings.TrimSuffix(m.GetPrefix(), "/"), MountID: m.GetMountId(), Role: m.GetRole(),
		Owner: m.GetOwner(), DisplayName: m.GetDisplayName(), Login: lease.Login{Auth: m.GetAuth(), Role: m.GetAuthRole()},
		LoginNamespace: m.GetAuthNamespace(), Reach: lease.Reach(m.GetReach()),
		Address: network, Label: m.GetLabel(), Value: m.GetLabelValue()}
}

// CriteriaRecord converts criteria for RevokeFound and for snapshots. It returns nil for nil.
func CriteriaRecord(k *lease.Criteria) *command.Criteria {
	if k == nil {
		return nil
	}
	m := &command.Criteria{Prefix: k.Prefix, MountId: k.MountID, Role: k.Role, Owner: k.Owner, DisplayName: k.DisplayName,
		Auth: k.Login.Auth, AuthRole: k.Login.Role, AuthNamespace: k.LoginNamespace, Reach: uint32(k.Reach),
		Label: k.Label, LabelValue: k.Value}
	if k.Address.IsValid() {
		m.Address = k.Address.String()
	}
	return m
}
