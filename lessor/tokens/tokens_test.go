package tokens_test

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestCreateTokenShape(t *testing.T) {
	w := lessortest.New(t)
	got := w.NewToken(w.Root(), tokens.Request{
		Policies: []string{" Dev", "dev", ""}, TTL: time.Hour, DisplayName: "ci job/7.",
		Meta: map[string]string{"team": "core"}, NumUses: 3,
	})

	if !regexp.MustCompile(`^lhs\.[0-9A-Za-z]{43}$`).MatchString(got.Bearer) {
		t.Errorf("got bearer %q", got.Bearer)
	}
	tok := got.Token
	if !regexp.MustCompile(`^[0-9A-Za-z]{24}$`).MatchString(tok.Accessor) {
		t.Errorf("accessor = %q, want 24 base62 characters", tok.Accessor)
	}
	if !regexp.MustCompile(`^[0-9a-f]{64}$`).MatchString(tok.Hash) {
		t.Errorf("hash = %q, want 64 hex digits", tok.Hash)
	}

	want := "auth/token/create/h" + tok.Hash
	if tok.LeaseID != want {
		t.Errorf("the token's lease ID = %s, want %s", tok.LeaseID, want)
	}
	if got.Lease.ID != want {
		t.Errorf("the lease's ID = %s, want %s", got.Lease.ID, want)
	}
	if got.Lease.Kind != lease.OfToken {
		t.Errorf("the lease's kind = %v, want %v", got.Lease.Kind, lease.OfToken)
	}

	if !slices.Equal(tok.Policies, []string{"default", "dev"}) {
		t.Errorf("policies = %q, want default and dev", tok.Policies)
	}
	if tok.DisplayName != "token-ci-job-7" {
		t.Errorf("display name = %q, want token-ci-job-7", tok.DisplayName)
	}
	if tok.Meta["team"] != "core" {
		t.Errorf("meta = %v, want team core", tok.Meta)
	}
	if tok.NumUses != 3 {
		t.Errorf("uses = %d, want 3", tok.NumUses)
	}
	if !tok.Renewable {
		t.Error("the token is not renewable")
	}
	if tok.TTL != time.Hour {
		t.Errorf("TTL = %v, want 1h", tok.TTL)
	}
	if tok.Parent != w.Root().Hash {
		t.Errorf("parent = %q, want the root token, %q", tok.Parent, w.Root().Hash)
	}

	if want := []string{`Policy "dev" does not exist`}; !slices.Equal(got.Warnings, want) {
		t.Errorf("got warnings %q, want %q", got.Warnings, want)
	}
	if found := w.Token(got.Bearer); found != tok {
		t.Errorf("by its bearer secret: got %+v", found)
	}
	for _, cmd := range w.Proposer.Commands() {
		if c, ok := cmd.(*command.CreateToken); ok && strings.Contains(c.String(), got.Bearer[len("lhs."):]) {
			t.Error("T1: the bearer secret is in the log")
		}
	}
}

func TestCreateTokenPolicies(t *testing.T) {
	tests := []struct {
		name      string
		parent    []string // policies of the caller; nil for root
		sudo      bool
		asked     []string
		noDefault bool
		want      []string // nil if the request is refused with text
		text      string
	}{
		{"root inherits root", nil, false, nil, false, []string{"root"}, ""},
		{"root gives anything, with default", nil, false, []string{"a"}, false, []string{"a", "default"}, ""},
		{"without default", nil, false, []string{"a", "default"}, true, []string{"a"}, ""},
		{"root makes all others pointless", nil, false, []string{"a", "ROOT"}, false, []string{"root"}, ""},
		{"inherit from the parent", []string{"a", "default"}, false, nil, false, []string{"a", "default"}, ""},
		{"inherit without default", []string{"a", "default"}, false, nil, true, []string{"a"}, ""},
		{"subset", []string{"a", "b", "default"}, false, []string{"b"}, false, []string{"b", "default"}, ""},
		{"default is not given by who lacks it", []string{"a"}, false, []string{"a"}, false, []string{"a"}, ""},
		{"no subset", []string{"a"}, false, []string{"a", "b"}, false, nil, "child policies must be subset of parent"},
		{"no subset, default asked", []string{"a"}, false, []string{"default"}, false, nil, "child policies must be subset of parent"},
		{"sudo gives what it lacks", []string{"a"}, true, []string{"b"}, false, []string{"b", "default"}, ""},
		{"sudo is not root", []string{"a"}, true, []string{"root"}, false, nil,
			"root tokens may not be created without parent token being root"},
		{"nor without sudo", []string{"a"}, false, []string{"root"}, false, nil, "child policies must be subset of parent"},
		{"a name that cannot be printed", nil, false, []string{"a\x00b"}, false, nil, "cannot be printed"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := lessortest.New(t)
			caller := w.Root()
			if tt.parent != nil {
				caller = w.NewToken(caller, tokens.Request{Policies: tt.parent, NoDefaultPolicy: !slices.Contains(tt.parent, "default")}).
					Token
			}

			got, err := w.Tokens.Create(context.Background(), caller, tokens.Request{
				Path: "auth/token/create", Sudo: tt.sudo, Policies: tt.asked, NoDefaultPolicy: tt.noDefault,
			})
			if tt.want == nil {
				lessortest.WantError(t, err, lease.Invalid, tt.text)
				return
			}
			if err != nil || !slices.Equal(got.Token.Policies, tt.want) {
				t.Errorf("got %+v, %v; want %v", got, err, tt.want)
			}
		})
	}
}

func TestCreateTokenRefusals(t *testing.T) {
	w := lessortest.New(t)
	plain := w.NewToken(w.Root(), tokens.Request{Policies: []string{"a"}}).Token
	limited := w.NewToken(w.Root(), tokens.Request{NumUses: 2}).Token
	mortal := w.NewToken(w.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour}).Token
	long := strings.Repeat("x", 600)

	tests := []struct {
		name   string
		caller *lease.Token
		req    tokens.Request
		text   string
	}{
		{"a limited-use parent", limited, tokens.Request{}, "restricted use token cannot generate child tokens"},
		{"batch", w.Root(), tokens.Request{Type: "batch"}, "batch tokens are not supported"},
		{"another type", w.Root(), tokens.Request{Type: "x"}, "invalid 'type' value"},
		{"entity alias", w.Root(), tokens.Request{EntityAlias: "x"}, "'entity_alias' is only allowed in combination with token role"},
		{"negative uses", w.Root(), tokens.Request{NumUses: -1}, "number of uses cannot be negative"},
		{"more uses than can be counted", w.Root(), tokens.Request{NumUses: 1 << 40}, "number of uses is too large"},
		{"negative ttl", w.Root(), tokens.Request{TTL: -1}, "ttl must be positive"},
		{"negative period", w.Root(), tokens.Request{Period: -1}, "period must be positive"},
		{"negative explicit max", w.Root(), tokens.Request{ExplicitMaxTTL: -1}, "explicit_max_ttl must be positive"},
		{"period without sudo", plain, tokens.Request{Period: time.Hour}, "root or sudo privileges required to create periodic token"},
		{"no parent without sudo", plain, tokens.Request{NoParent: true}, "root or sudo privileges required to create orphan token"},
		{"own ID without sudo", plain, tokens.Request{ID: "mine"}, "root or sudo privileges required to specify token id"},
		{"own ID with our prefix", w.Root(), tokens.Request{ID: "lhs.mine"}, `custom token ID cannot have the "lhs." prefix`},
		{"own ID with a line break", w.Root(), tokens.Request{ID: "a\nb"}, "printable ASCII"},
		{"own ID in a namespace", w.Root(), tokens.Request{ID: "mine", Namespace: "n1"},
			"only be manually specified in the root namespace"},
		{"own ID twice", w.Root(), tokens.Request{ID: lessortest.RootToken}, "cannot create a token with a duplicate ID"},
		{"immortal child of a mortal root", mortal, tokens.Request{}, "expiring root tokens cannot create non-expiring root tokens"},
		{"meta too long", w.Root(), tokens.Request{Meta: map[string]string{"a": long}}, "at most 512"},
		{"display name too long", w.Root(), tokens.Request{DisplayName: long}, "display_name is 600 bytes long"},
	}

	for _, tt := range tests {
		tt.req.Path = "auth/token/create"
		before := len(w.Proposer.Commands())
		_, err := w.Tokens.Create(context.Background(), tt.caller, tt.req)
		t.Run(tt.name, func(t *testing.T) { lessortest.WantError(t, err, lease.Invalid, tt.text) })
		if proposed := len(w.Proposer.Commands()) - before; proposed > 0 && !strings.Contains(tt.text, "duplicate") {
			t.Errorf("%s: %d commands reached the log", tt.name, proposed)
		}
	}

	_, err := w.Tokens.Create(context.Background(), nil, tokens.Request{Path: "auth/token/create"})
	lessortest.WantError(t, err, lease.Denied, "permission denied")
}

func TestCreateTokenTimes(t *testing.T) {
	no := false
	tests := []struct {
		name      string
		req       tokens.Request
		want      time.Duration // 0 if it does not expire
		renewable bool
		warning   string
	}{
		{"root without a TTL lives for ever", tokens.Request{Policies: []string{"root"}}, 0, false, ""},
		{"root with a TTL", tokens.Request{Policies: []string{"root"}, TTL: time.Hour}, time.Hour, true, ""},
		{"root with a limit", tokens.Request{Policies: []string{"root"}, ExplicitMaxTTL: time.Hour}, time.Hour, true,
			`TTL of "768h" exceeded`},
		{"the mount's default", tokens.Request{Policies: []string{"default"}}, 768 * time.Hour, true, ""},
		{"cut by explicit_max_ttl", tokens.Request{Policies: []string{"default"}, TTL: 3 * time.Hour, ExplicitMaxTTL: 2 * time.Hour},
			2 * time.Hour, true, `TTL of "3h" exceeded the effective max_ttl of "2h"; TTL value is capped accordingly`},
		{"cut by the mount", tokens.Request{Policies: []string{"default"}, TTL: 1000 * time.Hour}, 768 * time.Hour, true,
			`TTL of "1000h" exceeded`},
		{"periodic", tokens.Request{Policies: []string{"default"}, Period: time.Minute, TTL: time.Hour}, time.Minute, true, ""},
		{"period above the mount's limit", tokens.Request{Policies: []string{"default"}, Period: 800 * time.Hour}, 768 * time.Hour, true,
			`period of "800h" exceeded the effective max_ttl of "768h"; period value is capped accordingly`},
		{"not renewable", tokens.Request{Policies: []string{"default"}, Renewable: &no}, 768 * time.Hour, false, ""},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := lessortest.New(t)
			got := w.NewToken(w.Root(), tt.req)

			if left := got.Lease.Remaining(w.Clock.Now()); left != tt.want {
				t.Errorf("time left = %s, want %s", left, tt.want)
			}
			if got.Lease.Renewable != tt.renewable {
				t.Errorf("renewable = %v, want %v", got.Lease.Renewable, tt.renewable)
			}
			if tt.warning == "" && len(got.Warnings) > 0 {
				t.Errorf("got warnings %q, want none", got.Warnings)
			}
			if !contains(append(got.Warnings, ""), tt.warning) {
				t.Errorf("got warnings %q, want %q", got.Warnings, tt.warning)
			}
		})
	}
}

func TestRenewToken(t *testing.T) {
	w := lessortest.New(t)
	ctx := context.Background()
	got := w.NewToken(w.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour, ExplicitMaxTTL: 2 * time.Hour})

	w.Clock.Advance(30 * time.Minute)
	tok, le, warnings, err := w.Tokens.Renew(ctx, replica.Progress{}, got.Token, 3*time.Hour)
	switch {
	case err != nil:
		t.Errorf("renewal: %v", err)
	case tok.Hash != got.Token.Hash:
		t.Errorf("renewed token = %s, want %s", tok.Hash, got.Token.Hash)
	case le.Remaining(w.Clock.Now()) != 90*time.Minute:
		t.Errorf("time left = %s, want 90m", le.Remaining(w.Clock.Now()))
	case len(warnings) != 1:
		t.Errorf("got warnings %q, want one", warnings)
	}

	_, _, _, err = w.Tokens.Renew(ctx, replica.Progress{}, w.Root(), time.Hour)
	lessortest.WantError(t, err, lease.Invalid, "lease is not renewable")
	_, _, _, err = w.Tokens.Renew(ctx, replica.Progress{}, &lease.Token{Hash: "nothing"}, 0)
	lessortest.WantError(t, err, lease.Invalid, "token not found")

	// A periodic token can outlive the mount's max TTL.
	week := 7 * 24 * time.Hour
	periodic := w.NewToken(w.Root(), tokens.Request{Policies: []string{"default"}, Period: week})
	for range 8 {
		w.Clock.Advance(6 * 24 * time.Hour)
		_, le, _, err = w.Tokens.Renew(ctx, replica.Progress{}, periodic.Token, time.Minute)
		if err != nil || le.Remaining(w.Clock.Now()) != week {
			t.Fatalf("got %+v, %v; want a week", le, err)
		}
	}
}

func TestRevokeToken(t *testing.T) {
	for _, spare := range []bool{false, true} {
		w := lessortest.New(t)
		m := w.Enable("locks", "lease", lease.MountConfig{})
		parent := w.NewToken(w.Root(), tokens.Request{Policies: []string{"a"}})
		child := w.NewToken(parent.Token, tokens.Request{})
		orphan := w.NewToken(parent.Token, tokens.Request{Orphan: true})
		own, below := w.Issue(m, "x", parent.Token, nil).Lease.ID, w.Issue(m, "x", child.Token, nil).Lease.ID

		job, err := w.Tokens.Revoke(context.Background(), replica.Progress{}, parent.Token.Hash, spare)
		if err != nil || job == 0 {
			t.Fatalf("got job %d, %v; want a job", job, err)
		}
		if f, err := w.Lessor.Lookup("", own, w.Clock.Now()); err != nil || f.EffectiveStatus != lease.Revoking {
			t.Errorf("its lease: got %+v, %v; want it revoking at once", f, err)
		}

		w.Settle()
		if w.Token(parent.Bearer) != nil {
			t.Errorf("spare children %v: the token is still there", spare)
		}
		if w.Lease(own) != nil {
			t.Errorf("spare children %v: the token's lease is still there", spare)
		}
		if lives := w.Token(child.Bearer) != nil; lives != spare {
			t.Errorf("spare children %v: the child lives: %v", spare, lives)
		}
		if lives := w.Lease(below) != nil; lives != spare {
			t.Errorf("spare children %v: the child's lease lives: %v", spare, lives)
		}
		if w.Token(orphan.Bearer) == nil {
			t.Error("an orphan died with who made it")
		}
	}

	w := lessortest.New(t)
	if job, err := w.Tokens.Revoke(context.Background(), replica.Progress{}, "nothing", false); job != 0 || err != nil {
		t.Errorf("unknown: got %d, %v; want nothing", job, err)
	}
}

// TestT20_UseToken checks that a token with 50 uses can be used exactly 50 times by concurrent requests.
func TestT20_UseToken(t *testing.T) {
	w := lessortest.New(t)
	ctx := context.Background()
	unlimited := w.NewToken(w.Root(), tokens.Request{}).Token
	before := len(w.Proposer.Commands())
	if got, err := w.Tokens.Use(ctx, unlimited); got != unlimited || err != nil {
		t.Errorf("unlimited: got %+v, %v; want it as it is", got, err)
	}
	if len(w.Proposer.Commands()) != before {
		t.Errorf("unlimited: %d commands reached the log, want none", len(w.Proposer.Commands())-before)
	}

	limited := w.NewToken(w.Root(), tokens.Request{NumUses: 50})
	var wait sync.WaitGroup
	var mu sync.Mutex
	used, last := 0, 0
	for range 100 {
		wait.Go(func() {
			got, err := w.Tokens.Use(ctx, limited.Token)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				lessortest.WantError(t, err, lease.Denied, "permission denied")
				return
			}
			used++
			if got.NumUses == lease.SpentUses {
				last++
			}
		})
	}
	wait.Wait()

	if used != 50 {
		t.Errorf("got %d uses, want 50", used)
	}
	if last != 1 {
		t.Errorf("%d uses were the last, want 1", last)
	}

	if err := w.Tokens.RevokeSpent(ctx, limited.Token.Hash); err != nil {
		t.Errorf("revoking the spent token: %v", err)
	}
	if w.Token(limited.Bearer) != nil {
		t.Errorf("the spent token is %+v, want it gone", w.Token(limited.Bearer))
	}
	cmds := w.Proposer.Commands()
	if r, ok := cmds[len(cmds)-1].(*command.RevokeToken); !ok || r.Cause != string(lease.CauseTokenSpent) {
		t.Errorf("got %v, want cause token-spent", cmds[len(cmds)-1])
	}
}

// TestS17_ALineOfTokensHasAnEnd checks the limit on ancestors. Each use of a token checks all of them, so without a limit
// anyone who may create tokens could slow down the whole cluster.
func TestS17_ALineOfTokensHasAnEnd(t *testing.T) {
	w := lessortest.New(t)
	caller := w.Root()
	for range 1000 {
		caller = w.NewToken(caller, tokens.Request{}).Token
	}
	_, err := w.Tokens.Create(context.Background(), caller, tokens.Request{Path: "auth/token/create"})
	lessortest.WantError(t, err, lease.Invalid, "more than 1000 ancestors")
	if _, err := w.Tokens.Create(context.Background(), caller, tokens.Request{Path: "auth/token/create-orphan", Orphan: true}); err != nil {
		t.Errorf("an orphan: %v", err)
	}
}

func contains(list []string, part string) bool {
	for _, s := range list {
		if strings.Contains(s, part) {
			return true
		}
	}
	return false
}
