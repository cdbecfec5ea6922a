package approle_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// lines is a log that keeps its lines.
type lines []string

func (l *lines) Warn(m *lease.Mount, message string, args ...any) {
	*l = append(*l, fmt.Sprintln(m.ID, message, args))
}

// loginWarnings logs in with a log, and returns the warnings.
func (r *rig) loginWarnings(log *lines, roleID, secretID string) string {
	r.Helper()
	req := r.request(write, "login", params{"role_id": roleID, "secret_id": secretID})
	req.Log = log

	plan, err := r.method.Login(r.Context(), req)
	if err != nil {
		r.Fatal(err)
	}
	return strings.Join(plan.Warnings, "\n")
}

func TestALoginWarnsInTheLastQuarterOfAReusableSecretID(t *testing.T) {
	for name, c := range map[string]struct {
		role  params
		age   time.Duration
		warns bool
	}{
		"before it":      {params{"secret_id_ttl": "100h"}, 74 * time.Hour, false},
		"in it":          {params{"secret_id_ttl": "100h"}, 76 * time.Hour, true},
		"with uses left": {params{"secret_id_ttl": "100h", "secret_id_num_uses": 2}, 76 * time.Hour, true},
		"for one use":    {params{"secret_id_ttl": "100h", "secret_id_num_uses": 1}, 76 * time.Hour, false},
		"without an end": {params{"token_ttl": "1h"}, 10_000 * time.Hour, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			roleID := r.role("shop", c.role)
			secretID, _ := r.secret("shop", nil)
			r.advance(c.age)

			var log lines
			got := r.loginWarnings(&log, roleID, secretID)
			if strings.Contains(got, "expires at 2027-01-19T13:00:00Z") != c.warns {
				t.Errorf("warnings = %q; want the expiry in them: %v", got, c.warns)
			}
			if (len(log) > 0) != c.warns {
				t.Errorf("log = %q; want the expiry in it: %v", log, c.warns)
			}
		})
	}
}

func TestTheLogHasALineAnHourForEachRoleWithAnEndingSecretID(t *testing.T) {
	r := newRig(t)
	shop, blog := r.role("shop", params{"secret_id_ttl": "100h"}), r.role("blog", params{"secret_id_ttl": "100h"})
	ofShop, accessor := r.secret("shop", nil)
	ofBlog, _ := r.secret("blog", nil)
	r.advance(80 * time.Hour)

	var log lines
	for range 90 {
		r.loginWarnings(&log, shop, ofShop)
		r.loginWarnings(&log, blog, ofBlog)
		r.advance(time.Minute)
	}

	all := strings.Join(log, "")
	if len(log) != 4 {
		t.Errorf("after 90 minutes the log has %d lines, want two for each role:\n%s", len(log), all)
	}
	if strings.Count(all, accessor) != 2 {
		t.Errorf("the log has the accessor %s %d times, want twice:\n%s", accessor, strings.Count(all, accessor), all)
	}
	if strings.Contains(all, ofShop) {
		t.Errorf("the log has the secret ID:\n%s", all)
	}
}
