package fsm

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
)

// Conversions between stored values and the records of a snapshot. Maps become sorted pairs, so that equal states give equal
// bytes.

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func toPairs(m map[string]string) []*command.Pair {
	if len(m) == 0 {
		return nil
	}
	var pairs []*command.Pair
	for _, k := range sortedKeys(m) {
		pairs = append(pairs, &command.Pair{Key: k, Value: m[k]})
	}
	return pairs
}

func fromPairs(pairs []*command.Pair) map[string]string {
	if len(pairs) == 0 {
		return nil
	}
	m := make(map[string]string, len(pairs))
	for _, p := range pairs {
		m[p.Key] = p.Value
	}
	return m
}

// leaseRecord overwrites rec with l, and returns it.
func leaseRecord(rec *command.Lease, l *lease.Lease) *command.Lease {
	address, data := rec.Address[:0], append(rec.Data[:0], l.Data...)
	*rec = command.Lease{
		Id: l.ID, Namespace: l.Namespace, Path: l.Path(), MountId: l.MountID, Role: l.Role, Owner: l.Owner,
		Kind: uint32(l.Kind), Status: uint32(l.Status), Renewable: l.Renewable,
		IssueTime: int64(l.IssueTime), ExpireTime: int64(l.ExpireTime), LastRenewal: int64(l.LastRenewal),
		Ttl: int64(l.TTL), MaxTtl: int64(l.MaxTTL), Period: int64(l.Period),
		Generation: uint64(l.Generation), Seq: l.Seq, Fence: l.Fence,
		ExternalName: l.ExternalName(), Internal: l.Internal(), Data: data, Labels: toPairs(l.Labels()),
	}
	if l.Address != nil {
		rec.Address, _ = l.Address.AppendBinary(address) // never fails
	}
	if e := l.Ending; e != nil {
		rec.Ending = &command.Ending{Cause: string(e.Cause), Since: int64(e.Since), Force: e.Force, Job: e.Job,
			Attempts: int32(e.Attempts), NextAttempt: int64(e.NextAttempt), Claim: e.Claim, Error: e.Error,
			OtherJobs: e.OtherJobs, Paced: e.Paced, Waits: e.Waits}
		if who := e.Requester; who != nil {
			rec.Ending.Requester = &command.Requester{Accessor: who.Accessor, DisplayName: who.DisplayName, Auth: who.Auth, AuthRole: who.Role}
		}
	}
	return rec
}

func leaseFromRecord(rec *command.Lease, shared *leaseParts) *lease.Lease {
	l := &lease.Lease{
		ID: rec.Id, Status: lease.Status(rec.Status), Renewable: rec.Renewable,
		Request: shared.requests.of(lease.Request{Owner: rec.Owner, TTL: time.Duration(rec.Ttl)}),
		Source: shared.sources.of(lease.Source{Namespace: rec.Namespace, MountID: rec.MountId, Role: rec.Role, Kind: lease.Kind(rec.Kind),
			MaxTTL: time.Duration(rec.MaxTtl), Period: time.Duration(rec.Period)}),
		IssueTime: lease.Time(rec.IssueTime), ExpireTime: lease.Time(rec.ExpireTime), LastRenewal: lease.Time(rec.LastRenewal),
		Generation: uint32(rec.Generation), Seq: rec.Seq, Fence: rec.Fence,
	}
	l.SetData(rec.Data)
	l.With(lease.Details{Path: rec.Path, ExternalName: rec.ExternalName, Internal: rec.Internal, Labels: fromPairs(rec.Labels)})
	if e := rec.Ending; e != nil {
		l.Ending = &lease.Ending{Cause: lease.Cause(e.Cause), Since: lease.Time(e.Since), Force: e.Force, Job: e.Job,
			Attempts: int(e.Attempts), NextAttempt: lease.Time(e.NextAttempt), Claim: e.Claim, Error: e.Error,
			OtherJobs: e.OtherJobs, Paced: e.Paced, Waits: e.Waits}
		if who := e.Requester; who != nil {
			l.Ending.Requester = &lease.Requester{Accessor: who.Accessor, DisplayName: who.DisplayName,
				Login: lease.Login{Auth: who.Auth, Role: who.AuthRole}}
		}
	}
	return l
}

// TokenRecord converts a token for CreateToken and Init.
func TokenRecord(t *lease.Token) *command.Token {
	rec := &command.Token{
		Hash: t.Hash, Accessor: t.Accessor, Namespace: t.Namespace, Parent: t.Parent, LeaseId: t.LeaseID,
		Path: t.Path, DisplayName: t.DisplayName, Role: t.Role, Policies: t.Policies, Meta: toPairs(t.Meta),
		Created: int64(t.Created), Ttl: int64(t.TTL), ExplicitMaxTtl: int64(t.ExplicitMaxTTL), Period: int64(t.Period),
		Renewable: t.Renewable, NumUses: int32(t.NumUses), RevokedBy: t.RevokedBy, OrphansChildren: t.OrphansChildren,
		BoundCidrs: t.BoundCIDRs,
	}
	if t.Login != nil {
		rec.Auth, rec.AuthRole, rec.AuthAbove = t.Login.Auth, t.Login.Role, uint32(t.LoginAbove)
	}
	return rec
}

func tokenFromRecord(rec *command.Token) *lease.Token {
	t := &lease.Token{
		Hash: rec.GetHash(), Accessor: rec.GetAccessor(), Namespace: rec.GetNamespace(), Parent: rec.GetParent(),
		LeaseID: rec.GetLeaseId(), Path: rec.GetPath(), DisplayName: rec.GetDisplayName(), Role: rec.GetRole(),
		Policies: rec.GetPolicies(), Meta: fromPairs(rec.GetMeta()), Created: lease.Time(rec.GetCreated()),
		TTL: time.Duration(rec.GetTtl()), ExplicitMaxTTL: time.Duration(rec.GetExplicitMaxTtl()),
		Period: time.Duration(rec.GetPeriod()), Renewable: rec.GetRenewable(), NumUses: int(rec.GetNumUses()),
		RevokedBy: rec.GetRevokedBy(), OrphansChildren: rec.GetOrphansChildren(), BoundCIDRs: rec.GetBoundCidrs(),
	}
	if strings.HasPrefix(t.LeaseID, t.Path) {
		t.Path = t.LeaseID[:len(t.Path)] // so that it shares the ID's memory
	}
	if rec.GetAuth() != "" {
		t.Login, t.LoginAbove = &lease.Login{Auth: rec.Auth, Role: rec.AuthRole}, uint8(rec.AuthAbove)
	}
	return t
}

// eachSetting calls duration or number with pointers to each setting of a mount.
func eachSetting(c *lease.MountConfig, m *command.MountConfig, duration func(*time.Duration, *int64), number func(*int, *int32)) {
	duration(&c.DefaultTTL, &m.DefaultTtl)
	duration(&c.MaxTTL, &m.MaxTtl)
	number(&c.RevokeAttempts, &m.RevokeAttempts)
	duration(&c.RevokeBackoff, &m.RevokeBackoff)
	duration(&c.RevokeBackoffMax, &m.RevokeBackoffMax)
	duration(&c.RevokeTimeout, &m.RevokeTimeout)
	number(&c.RevokeConcurrency, &m.RevokeConcurrency)
	number(&c.RevokeRate, &m.RevokeRate)
	duration(&c.ReconcileInterval, &m.ReconcileInterval)
}

// ConfigRecord converts a mount's configuration for EnableMount and TuneMount. A number that is too large stays too large instead
// of overflowing into a valid one.
func ConfigRecord(c lease.MountConfig) *command.MountConfig {
	m := new(command.MountConfig)
	eachSetting(&c, m, func(from *time.Duration, to *int64) { *to = int64(*from) },
		func(from *int, to *int32) { *to = int32(max(-1, min(*from, math.MaxInt32))) })
	return m
}

func configFromRecord(m *command.MountConfig) (c lease.MountConfig) {
	if m != nil {
		eachSetting(&c, m, func(to *time.Duration, from *int64) { *to = time.Duration(*from) },
			func(to *int, from *int32) { *to = int(*from) })
	}
	return c
}

func mountRecord(m *lease.Mount) *command.Mount {
	rec := &command.Mount{
		Spec: &command.EnableMount{Id: m.ID, Accessor: m.Accessor, Namespace: m.Namespace, Path: m.Path, Type: m.Type,
			Description: m.Description, Config: ConfigRecord(m.Config)},
		Options: toPairs(m.Options), Seq: m.Seq, Tainted: m.Tainted, MovingTo: m.MovingTo,
	}
	if f := m.Frozen; f != nil {
		rec.Frozen = &command.Frozen{Reason: f.Reason, Since: int64(f.Since), Until: int64(f.Until)}
	}
	if d := m.Down; d != nil {
		rec.DownSince, rec.DownError = int64(d.Since), d.Error
	}
	return rec
}

func mountFromRecord(rec *command.Mount) *lease.Mount {
	s := rec.GetSpec()
	m := &lease.Mount{ID: s.GetId(), Accessor: s.GetAccessor(), Namespace: s.GetNamespace(), Path: s.GetPath(),
		Type: s.GetType(), Description: s.GetDescription(), Options: fromPairs(rec.Options),
		Config: configFromRecord(s.GetConfig()), Seq: rec.Seq, Tainted: rec.Tainted, MovingTo: rec.MovingTo}
	if f := rec.Frozen; f != nil {
		m.Frozen = &lease.Frozen{Reason: f.Reason, Since: lease.Time(f.Since), Until: lease.Time(f.Until)}
	}
	if rec.DownSince != 0 {
		m.Down = &lease.TargetDown{Since: lease.Time(rec.DownSince), Error: rec.DownError}
	}
	return m
}

func jobRecord(j *lease.Job) *command.Job {
	return &command.Job{
		Id: j.ID, Cause: string(j.Cause), Force: j.Force, State: uint32(j.State),
		Selector: &command.Selector{Kind: uint32(j.Selector.Kind), Namespace: j.Selector.Namespace,
			Value: j.Selector.Value, Display: j.Selector.Display, Criteria: CriteriaRecord(j.Selector.Criteria)},
		Started: int64(j.Started), Finished: int64(j.Finished),
		Total: int64(j.Total), Done: int64(j.Done), Failed: int64(j.Failed),
		FailedLease: j.FailedLease, Error: j.Error, FailedAt: int64(j.FailedAt),
		Cursor: j.Cursor, TokenRoot: j.TokenRoot, TokenCursor: j.TokenCursor, Successors: j.Successors, RepeatedBy: j.RepeatedBy, Round: j.Round, Unmatched: j.Unmatched,
		Paused: j.Paused, Rate: uint32(j.Rate), NextSlot: int64(j.NextSlot),
	}
}

func jobFromRecord(rec *command.Job) *lease.Job {
	s := rec.GetSelector()
	j := &lease.Job{
		ID: rec.Id, Cause: lease.Cause(rec.Cause), Force: rec.Force, State: lease.JobState(rec.State),
		Selector: lease.Selector{Kind: lease.SelectorKind(s.GetKind()), Namespace: s.GetNamespace(),
			Value: s.GetValue(), Display: s.GetDisplay()},
		Started: lease.Time(rec.Started), Finished: lease.Time(rec.Finished),
		Total: int(rec.Total), Done: int(rec.Done), Failed: int(rec.Failed),
		FailedLease: rec.FailedLease, Error: rec.Error, FailedAt: int(rec.FailedAt),
		Cursor: rec.Cursor, TokenRoot: rec.TokenRoot, TokenCursor: rec.TokenCursor, Successors: rec.Successors, RepeatedBy: rec.RepeatedBy, Round: rec.Round, Unmatched: rec.Unmatched,
		Paused: rec.Paused, Rate: int(rec.Rate), NextSlot: lease.Time(rec.NextSlot),
	}
	if s.GetCriteria() != nil {
		criteria := criteriaFromRecord(s.Criteria)
		criteria.Prefix = s.Criteria.Prefix // it was trimmed when the job was opened, and once more might match more
		j.Selector.Criteria = &criteria
	}
	return j
}
