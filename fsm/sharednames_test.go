package fsm_test

import (
	"testing"
	"time"
	"unsafe"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
)

// TestLoginsShareNames: what the tokens of one account have in common is in memory once, also after a restart. Pods log in so often
// that it would be a large part of the state.
func TestLoginsShareNames(t *testing.T) {
	w := newWorld(t)
	w.must(mountCommand(loginMount, "", "auth/up/", "login"), &command.SetFeatureLevel{Level: feature.Current})
	for _, hash := range []string{"one", "two"} {
		cmd := loginToken(hash, "", loginMount, "auth/up/login", time.Hour)
		cmd.Token.DisplayName, cmd.Token.Role = "up-ann", "builders"
		w.must(cmd)
	}

	for name, s := range map[string]*fsm.State{"applied": w.s, "restored": restoredCopy(t, w.s)} {
		s.Read(func(v *fsm.View) {
			one, two := v.Token("one"), v.Token("two")
			first, second := v.Lease(one.LeaseID), v.Lease(two.LeaseID)
			if one.DisplayName != "up-ann" {
				t.Fatalf("%s: the token's display name = %q, want up-ann", name, one.DisplayName)
			}
			if one.Role != "builders" {
				t.Fatalf("%s: the token's role = %q, want builders", name, one.Role)
			}
			if one.Path != "auth/up/login" {
				t.Fatalf("%s: the token's path = %q, want auth/up/login", name, one.Path)
			}
			if second.Role != "builders" {
				t.Fatalf("%s: the second lease's role = %q, want builders", name, second.Role)
			}

			for what, pair := range map[string][2]string{
				"the display name": {one.DisplayName, two.DisplayName}, "the role": {one.Role, two.Role},
				"the lease's role": {one.Role, second.Role}, "the ID": {one.LeaseID, first.ID},
				"the token's path": {one.LeaseID, one.Path}, "the lease's path": {first.ID, first.Path()},
			} {
				if unsafe.StringData(pair[0]) != unsafe.StringData(pair[1]) {
					t.Errorf("%s: %s is in memory twice", name, what)
				}
			}
		})
	}
}
