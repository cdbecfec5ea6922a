package core_test

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

type params = map[string]any

// roleWorld has a webhook engine whose role r calls nothing before the end of a lease, and an approle method with the role r.
type roleWorld struct {
	*lessortest.World
	t            *testing.T
	hooks, login *lease.Mount
}

func newRoleWorld(t *testing.T) *roleWorld {
	w := &roleWorld{t: t, World: lessortest.NewWith(t, lessortest.Options{
		Backends: []backend.Backend{webhook.New(webhook.Options{Dialer: dialtest.New(t)}), approle.New()}})}
	w.hooks = w.Enable("hooks/", "webhook", lease.MountConfig{DefaultTTL: 7 * time.Hour, MaxTTL: 48 * time.Hour})
	var err error
	w.login, err = w.Mounts.Enable(t.Context(), mounts.Request{Path: "approle", Auth: true, Type: "approle", Config: w.hooks.Config})
	if err != nil {
		t.Fatal(err)
	}
	w.write(w.hooks, "config", params{"allowed_hosts": "service.example"})
	w.write(w.hooks, "roles/r", params{"revoke_url": "https://service.example/revoke", "secret": strings.Repeat("s", 32)})
	w.write(w.login, "role/r", params{"role_id": "r", "bind_secret_id": false, "secret_id_bound_cidrs": "192.0.2.0/24"})
	return w
}

func (w *roleWorld) write(m *lease.Mount, path string, p params) {
	w.t.Helper()
	if _, err := w.Router.Handle(w.t.Context(), engines.Request{Mount: m, Operation: backend.Write, Path: path, Params: p}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *roleWorld) logIn() *lease.Token {
	w.t.Helper()
	made, err := w.Tokens.Login(w.t.Context(), engines.Request{Mount: w.login, Operation: backend.Write, Path: "login",
		Params: params{"role_id": "r"}, ClientAddr: backend.ClientAddr{Addr: netip.MustParseAddr("192.0.2.7")}})
	if err != nil {
		w.t.Fatal(err)
	}
	return made.Token
}

// change is a role that is changed a minute after an issue, and the TTL that a renewal then grants; 0: it is past the limit.
type change struct {
	name          string
	before, after params
	increment     time.Duration
	want          time.Duration
}

func (c *change) check(w *roleWorld, le *lease.Lease, err error) {
	w.t.Helper()
	switch {
	case c.want == 0 && errors.Is(err, lease.ErrPastMaxTTL):
	case err != nil:
		w.t.Errorf("got %v, want %v", err, c.want)
	case le.Remaining(w.Clock.Now()) != c.want:
		w.t.Errorf("got %v, want %v", le.Remaining(w.Clock.Now()), c.want)
	}
}

const h, m = time.Hour, time.Minute

func TestALeaseFollowsItsChangedRole(t *testing.T) {
	for _, c := range []change{
		{"a lowered limit", params{"default_ttl": "2m", "max_ttl": "24h"}, params{"max_ttl": "5m"}, 10 * h, 4 * m},
		{"a limit that shortens it", params{"default_ttl": "1h"}, params{"default_ttl": "5m", "max_ttl": "5m"}, 10 * h, 4 * m},
		{"a limit that has passed", params{"default_ttl": "1h"}, params{"default_ttl": "1s", "max_ttl": "30s"}, h, 0},
		{"a raised limit", params{"default_ttl": "2m", "max_ttl": "5m"}, params{"max_ttl": "24h"}, 10 * h, 10 * h},
		{"no limit but the mount's", params{"default_ttl": "2m", "max_ttl": "5m"}, params{"max_ttl": "0"}, 99 * h, 48*h - m},
		{"a lowered default", params{"default_ttl": "1h"}, params{"default_ttl": "10m"}, 0, 10 * m},
		{"a raised default", params{"default_ttl": "1h"}, params{"default_ttl": "2h"}, 0, 2 * h},
		{"the mount's default", params{"default_ttl": "1h"}, params{"default_ttl": "0"}, 0, 7 * h},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newRoleWorld(t)
			w.write(w.hooks, "roles/r", c.before)
			id := w.Issue(w.hooks, "creds/r", w.Root(), nil).Lease.ID

			w.Clock.Advance(m)
			w.write(w.hooks, "roles/r", c.after)

			le, _, err := w.Lessor.Renew(w.t.Context(), replica.Progress{}, "", id, c.increment)
			c.check(w, le, err)
		})
	}
}

func TestAChosenTTLStaysWhileTheDefaultDoes(t *testing.T) {
	w := newRoleWorld(t)
	w.write(w.hooks, "roles/r", params{"default_ttl": "1h"})
	id := w.Issue(w.hooks, "creds/r", w.Root(), params{"ttl": "3h"}).Lease.ID
	w.Clock.Advance(m)
	w.write(w.hooks, "roles/r", params{"default_ttl": "1h", "max_ttl": "24h"})
	le, _, err := w.Lessor.Renew(t.Context(), replica.Progress{}, "", id, 0)
	(&change{want: 3 * h}).check(w, le, err)
}

func TestALoginFollowsItsChangedRole(t *testing.T) {
	for _, c := range []change{
		{"a lowered limit", params{"token_ttl": "2m", "token_max_ttl": "24h"}, params{"token_max_ttl": "5m"}, 10 * h, 4 * m},
		{"a limit that has passed", params{"token_ttl": "1h"}, params{"token_ttl": "1s", "token_max_ttl": "30s"}, h, 0},
		{"a raised limit", params{"token_ttl": "2m", "token_max_ttl": "5m"}, params{"token_max_ttl": "24h"}, 10 * h, 10 * h},
		{"a raised TTL", params{"token_ttl": "1h"}, params{"token_ttl": "2h"}, 0, 2 * h},
		{"the mount's TTL", params{"token_ttl": "1h"}, params{"token_ttl": "0"}, 0, 7 * h},
		{"a lowered period", params{"token_period": "1h"}, params{"token_period": "5m"}, 10 * h, 5 * m},
		{"a raised period", params{"token_period": "1h"}, params{"token_period": "2h"}, 0, 2 * h},
		{"a new period", params{"token_ttl": "2m", "token_max_ttl": "5m"}, params{"token_period": "1h"}, 0, h},
		{"no period any more", params{"token_period": "1h"}, params{"token_period": "0", "token_max_ttl": "5m"}, 10 * h, 4 * m},
		{"the explicit maximum is not raised", params{"token_explicit_max_ttl": "5m", "token_max_ttl": "3m"},
			params{"token_explicit_max_ttl": "24h", "token_max_ttl": "24h"}, 10 * h, 4 * m},
		{"nor lowered", params{"token_explicit_max_ttl": "24h"}, params{"token_explicit_max_ttl": "5m"}, 10 * h, 10 * h},
		{"nor lifted by a period", params{"token_explicit_max_ttl": "5m"}, params{"token_period": "1h"}, 0, 4 * m},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newRoleWorld(t)
			w.write(w.login, "role/r", c.before)
			token := w.logIn()

			w.Clock.Advance(m)
			w.write(w.login, "role/r", c.after)

			_, le, _, err := w.Tokens.Renew(w.t.Context(), replica.Progress{}, token, c.increment)
			c.check(w, le, err)
		})
	}
}

func TestATokenFollowsThePeriodOfItsRole(t *testing.T) {
	for _, c := range []struct {
		name                       string
		asked, before, after, want time.Duration
	}{
		{"lowered", 0, h, 5 * m, 5 * m}, {"raised", 0, h, 2 * h, 2 * h}, {"new", 0, 0, h, h}, {"removed", 0, h, 0, 0},
		{"a shorter one of its own stays", 10 * m, h, h, 10 * m}, {"so does one that the role lacks", 10 * m, 0, 0, 10 * m},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newRoleWorld(t)
			put := func(period time.Duration) {
				if err := w.Roles.Put(w.t.Context(), "", "r", func(r *tokens.Role) error { r.Period = period; return nil }); err != nil {
					w.t.Fatal(err)
				}
			}

			put(c.before)
			made := w.NewToken(w.Root(), tokens.Request{Path: "auth/token/create/r", Role: "r", Period: c.asked, TTL: 3 * h})
			w.Clock.Advance(m)
			put(c.after)

			token, le, _, err := w.Tokens.Renew(w.t.Context(), replica.Progress{}, made.Token, 0)
			(&change{want: cmp.Or(c.want, 3*h)}).check(w, le, err)
			if err == nil && (token.Period != c.want || w.Token(made.Bearer).Period != c.want) {
				w.t.Errorf("the token shows the period %v, want %v", token.Period, c.want)
			}
		})
	}
}

// withoutReminder leaves out the warning that a token must be renewed soon, which is not about its final end.
func withoutReminder(warnings []string) []string {
	return slices.DeleteFunc(slices.Clone(warnings), func(text string) bool { return strings.HasSuffix(text, "that token is renewed") })
}

func TestALeaseThatOutlastsItsTokenIsWarnedOf(t *testing.T) {
	no := false
	for name, c := range map[string]struct {
		line []tokens.Request // each token creates the next
		left time.Duration    // 0: long enough
	}{
		"an explicit maximum":          {[]tokens.Request{{TTL: 2 * m, ExplicitMaxTTL: 3 * m}}, 3 * m},
		"not renewable":                {[]tokens.Request{{TTL: 3 * m, Renewable: &no}}, 3 * m},
		"a parent that ends":           {[]tokens.Request{{ExplicitMaxTTL: 3 * m}, {TTL: 2 * h}, {Period: h}}, 3 * m},
		"short, but renewable":         {[]tokens.Request{{TTL: 3 * m}}, 0},
		"periodic":                     {[]tokens.Request{{Period: 3 * m}}, 0},
		"the orphan of one that ends":  {[]tokens.Request{{ExplicitMaxTTL: 3 * m}, {TTL: 2 * h, NoParent: true}}, 0},
		"a limit as long as the lease": {[]tokens.Request{{ExplicitMaxTTL: h + m}}, 0},
	} {
		for _, engine := range []string{"lease", "fake"} {
			t.Run(name+"/"+engine, func(t *testing.T) {
				w := lessortest.New(t)
				owner := w.Root()
				for _, req := range c.line {
					owner = w.NewToken(owner, req).Token
				}

				want := func(what string, got []string, left string) {
					var want []string
					if c.left != 0 {
						want = []string{`TTL of "1h" is not reached: it ends with its token, which cannot live longer than "` + left + `"`}
					}
					if !slices.Equal(got, want) {
						t.Errorf("%s: got %q, want %q", what, got, want)
					}
				}

				issued := w.Issue(w.Enable("m", engine, lease.MountConfig{}), "creds/ci", owner, params{"ttl": "1h"})
				want("issue", withoutReminder(issued.Warnings), "3m")

				w.Clock.Advance(m)
				le, warnings, err := w.Lessor.Renew(t.Context(), replica.Progress{}, "", issued.Lease.ID, 0)
				if err != nil {
					t.Fatalf("renewal: %v", err)
				}
				if issued.Duration != h {
					t.Fatalf("duration at the issue = %v, want 1h", issued.Duration)
				}
				if le.Remaining(w.Clock.Now()) != h {
					t.Fatalf("time left after the renewal = %v, want 1h", le.Remaining(w.Clock.Now()))
				}
				want("renewal", warnings, "2m")

				found, err := w.Lessor.Lookup("", le.ID, w.Clock.Now())
				switch {
				case err != nil:
					t.Errorf("look-up: %v", err)
				case (c.left == 0) != (found.TokenEnd == 0):
					t.Errorf("look-up: the token's end = %v; want one: %v", found.TokenEnd, c.left != 0)
				case c.left != 0 && found.TokenEnd != le.IssueTime.Add(c.left):
					t.Errorf("look-up: the token's end = %v, want %v after the issue at %v", found.TokenEnd, c.left, le.IssueTime)
				}
			})
		}
	}
}

func TestTheWarningFollowsTheRoleOfALogin(t *testing.T) {
	w := newRoleWorld(t)
	w.write(w.login, "role/r", params{"token_ttl": "2m", "token_max_ttl": "3m"})
	token := w.logIn()
	issued := w.Issue(w.hooks, "creds/r", token, params{"ttl": "1h"})
	child := w.NewToken(token, tokens.Request{TTL: h})
	if len(withoutReminder(issued.Warnings)) != 1 {
		t.Errorf("warnings for a lease = %q, want one", issued.Warnings)
	}
	if len(child.Warnings) != 1 || !strings.Contains(child.Warnings[0], "parent token") {
		t.Errorf("warnings for a child = %q, want one about the parent token", child.Warnings)
	}

	w.write(w.login, "role/r", params{"token_max_ttl": "24h"})
	if _, _, _, err := w.Tokens.Renew(t.Context(), replica.Progress{}, token, 0); err != nil {
		t.Fatal(err)
	}
	if _, warnings, err := w.Lessor.Renew(t.Context(), replica.Progress{}, "", issued.Lease.ID, 0); err != nil || warnings != nil {
		t.Errorf("after the limit was raised: got %q, %v; want no warning", warnings, err)
	}
}
