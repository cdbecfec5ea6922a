package httpapi

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
)

// These are the mount types in responses from paths below sys and auth/token.
const (
	systemType = "system"
	tokenType  = "token"
)

// timeOrNil returns t for a response; nil if t is zero.
func timeOrNil(t lease.Time) *time.Time {
	if t == 0 {
		return nil
	}
	at := t.Std()
	return &at
}

// tokenTTLOf returns the token_ttl of a lease that was issued or renewed at now: how long its token can still live. It returns nil if the
// token can live as long as the lease.
func tokenTTLOf(state *fsm.State, l *lease.Lease, now lease.Time, warnings []string) *int64 {
	// A token that ends first causes a warning, so a response without warnings needs no look at the state.
	if len(warnings) == 0 {
		return nil
	}

	var end lease.Time
	state.Read(func(v *fsm.View) { end = v.TokenEnd(l) })
	if ttl, endsFirst := l.TokenTTL(now, end); endsFirst {
		return new(seconds(ttl))
	}
	return nil
}

// describeLease returns the response to the lookup of a lease.
func describeLease(f *lessor.LookupResult, now lease.Time) *client.LeaseLookup {
	l := f.Lease
	look := &client.LeaseLookup{
		ID: l.ID, IssueTime: l.IssueTime.Std(), ExpireTime: timeOrNil(l.ExpireTime), LastRenewal: timeOrNil(l.LastRenewal),
		TTL: int64(f.TTL / time.Second), Renewable: f.Renewable, Path: l.Path(), Status: f.EffectiveStatus.String(),
		NamespacePath: f.NamespacePath, Role: l.Role, Labels: l.Labels(), Requester: describeRequester(f.From),
		MaxExpireTime: timeOrNil(f.Bound.End), LimitedBy: string(f.Bound.Limit),
	}
	look.LastRenewalTime = look.LastRenewal

	if f.TokenEnd != 0 {
		look.TokenExpireTime, look.TokenTTL = timeOrNil(f.TokenEnd), int64(f.TokenEnd.Sub(now)/time.Second)
	}

	// A token that could be renewed has no TokenEnd, but takes the lease with it all the same unless somebody does renew it.
	if f.End != 0 && f.End != l.ExpireTime && f.End != f.TokenEnd {
		look.EndTime = timeOrNil(f.End)
	}

	// A lease that has ended also shows how its revocation is going, and what holds it up.
	if e := l.Ending; e != nil {
		look.Cause, look.Attempts, look.RevokeError = string(e.Cause), e.Attempts, e.Error
		look.NextAttempt = timeOrNil(e.NextAttempt)
		look.Throttled = f.Throttled
		if f.Mount != nil {
			look.Frozen, look.TargetDown = describeFrozen(f.Mount, now), describeDown(f.Mount.DownAt(l.Connection))
		}
	}
	return look
}

// describeRequester returns who has requested a lease, for a response. It returns nil if nothing is known.
func describeRequester(f lease.Origin) *client.Requester {
	if f == (lease.Origin{}) {
		return nil
	}
	r := &client.Requester{Accessor: f.Accessor, DisplayName: f.DisplayName, Auth: f.Auth, AuthRole: f.Role, AuthNamespace: f.LoginNamespace}
	if f.Address.IsValid() {
		r.Address = f.Address.String()
	}
	return r
}

// describeFrozen returns the freeze of a mount for a response; nil if the mount is not frozen.
func describeFrozen(m *lease.Mount, now lease.Time) *client.Frozen {
	if !m.IsFrozen(now) {
		return nil
	}
	return &client.Frozen{Reason: m.Frozen.Reason, Since: m.Frozen.Since.Std(), Until: timeOrNil(m.Frozen.Until)}
}

// describeDown returns the outage of a target for a response; nil if there is none.
func describeDown(d *lease.TargetDown) *client.TargetDown {
	if d == nil {
		return nil
	}
	return &client.TargetDown{Since: d.Since.Std(), Error: d.Error}
}

func describeJob(j *lease.Job) client.Job {
	return client.Job{
		ID: strconv.FormatUint(j.ID, 10), Selector: j.Selector.Kind.String() + ":" + j.Selector.Display, Cause: string(j.Cause),
		State: j.State.String(), Total: j.Total, Done: j.Done, Failed: j.Failed, Left: j.Left(),
		Paused: j.Paused, Rate: j.Rate,
		Started: j.Started.Std(), Finished: timeOrNil(j.Finished),
	}
}

// tokenDetails is a token with information from its lease.
type tokenDetails struct {
	token  *lease.Token
	lease  *lease.Lease
	orphan bool        // the token has no parent
	bound  lease.Bound // the latest end of the token, and what limits it; only a lookup shows it
}

func describeToken(v *fsm.View, t *lease.Token, l *lease.Lease) tokenDetails {
	return tokenDetails{token: t, lease: l, orphan: v.Parent(t) == nil}
}

// describeNewToken describes a token that was just created or renewed.
func describeNewToken(state *fsm.State, t *lease.Token, l *lease.Lease) (d tokenDetails) {
	state.Read(func(v *fsm.View) { d = describeToken(v, t, l) })
	return d
}

// auth returns the auth part of the response that creates or renews a token. bearer is the token's secret. The duration counts from the
// latest renewal, or from the creation.
func (d tokenDetails) auth(bearer string) *client.Auth {
	t := d.token
	return &client.Auth{
		ClientToken: bearer, Accessor: t.Accessor, Policies: t.Policies, TokenPolicies: t.Policies, Metadata: t.Meta,
		LeaseDuration: seconds(d.lease.Remaining(max(d.lease.LastRenewal, d.lease.IssueTime))),
		Renewable:     t.Renewable && d.lease.ExpireTime != 0, TokenType: "service", Orphan: d.orphan, NumUses: max(t.NumUses, 0),
	}
}

// lookup returns the response to the lookup of a token. bearer is shown as its ID. A token whose last use has been taken has a negative
// NumUses, which is shown as 0.
func (d tokenDetails) lookup(bearer, namespacePath string, now lease.Time) client.TokenLookup {
	t, l := d.token, d.lease
	look := client.TokenLookup{
		Accessor: t.Accessor, CreationTime: t.Created.Second(), CreationTTL: int64(t.TTL / time.Second), DisplayName: t.DisplayName,
		ExpireTime: timeOrNil(l.ExpireTime), ExplicitMaxTTL: int64(t.ExplicitMaxTTL / time.Second), ID: bearer,
		IssueTime: l.IssueTime.Std(), LastRenewal: timeOrNil(l.LastRenewal), Meta: t.Meta, NamespacePath: namespacePath,
		NumUses: max(t.NumUses, 0), Orphan: d.orphan, Path: t.Path, Period: int64(t.Period / time.Second), Policies: t.Policies,
		Renewable: t.Renewable && l.ExpireTime != 0, Role: t.Role, TTL: max(int64(l.Remaining(now)/time.Second), 0), Type: "service",
		BoundCIDRs: t.BoundCIDRs, MaxExpireTime: timeOrNil(d.bound.End), LimitedBy: string(d.bound.Limit),
	}
	if l.LastRenewal != 0 {
		look.LastRenewalTime = l.LastRenewal.Second()
	}
	return look
}

func describeMount(m *lease.Mount, now lease.Time) client.Mount {
	return client.Mount{
		Accessor: m.Accessor, Config: describeConfig(m, m.Config), DeprecationStatus: "supported", Description: m.Description,
		Options: optionsOf(m), Type: m.Type, Local: settingOf(m, "local") != "", SealWrap: settingOf(m, "seal_wrap") != "",
		ExternalEntropyAccess: settingOf(m, "external_entropy_access") != "",
		UUID:                  m.ID, Frozen: describeFrozen(m, now), TargetDown: describeDown(m.Down), MovingTo: m.MovingTo,
	}
}

// describeConfig returns the settings of a mount for a response, under the names with which they are written, and with durations in
// seconds.
func describeConfig(m *lease.Mount, c lease.MountConfig) (shown client.MountConfig) {
	values := make(map[string]int64)
	for _, s := range lease.MountDurations {
		values[s.Name] = int64(*s.Of(&c) / time.Second)
	}
	for _, s := range lease.MountNumbers {
		values[s.Name] = int64(*s.Of(&c))
	}

	// The values go through JSON, whose names match them with the fields. Neither step can fail with numbers.
	text, _ := json.Marshal(values)
	_ = json.Unmarshal(text, &shown)
	describeKept(m, &shown)
	return shown
}

// authPrefix begins the paths of auth methods.
const authPrefix = "auth/"

// isAuth reports whether a mount is an auth method. These are listed separately.
func isAuth(m *lease.Mount) bool { return strings.HasPrefix(m.Path, authPrefix) }

// seconds returns a duration in whole seconds for a response. It rounds down, so as not to promise more time than there is. But a positive
// duration below one second becomes 1, because 0 means "forever".
func seconds(d time.Duration) int64 {
	if d > 0 && d < time.Second {
		return 1
	}
	return int64(d / time.Second)
}
