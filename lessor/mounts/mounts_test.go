package mounts_test

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

func TestEnableMount(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("team/locks", "lease", lease.MountConfig{MaxTTL: time.Hour})
	if m.Path != "team/locks/" {
		t.Errorf("path = %q, want team/locks/", m.Path)
	}
	if !regexp.MustCompile(`^lease_[0-9a-f]{8}$`).MatchString(m.Accessor) {
		t.Errorf("accessor = %q, want lease_ and 8 hex digits", m.Accessor)
	}
	if !regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`).MatchString(m.ID) {
		t.Errorf("ID = %q, want a random UUID", m.ID)
	}

	tests := []struct {
		path, mountType, text string
	}{
		{"team/locks", "lease", "path is already in use at team/locks/"},
		{"team", "lease", "path is already in use at team/locks/"},
		{"team/locks/below", "lease", "path is already in use at team/locks/"},
		{"x", "aws", "plugin not found in the catalog: aws"},
		{"x", "token", "plugin not found in the catalog: token"},
		{"x", "", "backend type must be specified as a string"},
		{"", "lease", "missing path"},
		{"/", "lease", "missing path"},
		{"a/../b", "lease", "relative paths not supported"},
		{"a b", "lease", "only letters"},
		{"a//b", "lease", "empty segment"},
		{strings.Repeat("x", 129), "lease", "at most 128"},
		{"sys", "lease", `cannot mount at "sys/": "sys/" is reserved`},
		{"sys/x/", "lease", `"sys/" is reserved`},
		{"auth/x", "lease", `"auth/" is reserved`},
		{"cubbyhole/", "lease", `"cubbyhole/" is reserved`},
		{"identity", "lease", `"identity/" is reserved`},
	}

	for _, tt := range tests {
		_, err := w.Mounts.Enable(context.Background(), mounts.Request{Path: tt.path, Type: tt.mountType})
		t.Run(tt.path+" "+tt.mountType, func(t *testing.T) { lessortest.WantError(t, err, lease.Invalid, tt.text) })
	}

	w.Enable("system", "lease", lease.MountConfig{}) // only starts with the letters of a reserved path

	_, err := w.Mounts.Enable(context.Background(), mounts.Request{Path: "y", Type: "lease",
		Config: lease.MountConfig{DefaultTTL: 10 * time.Hour, MaxTTL: time.Hour}})
	lessortest.WantError(t, err, lease.Invalid, "backend max lease TTL of 3600 would be less than backend default lease TTL of 36000")
	_, err = w.Mounts.Enable(context.Background(), mounts.Request{Path: "y", Type: "lease", Description: strings.Repeat("x", 1025)})
	lessortest.WantError(t, err, lease.Invalid, "1025 bytes long, at most 1024")
	_, err = w.Mounts.Enable(context.Background(), mounts.Request{Path: "y", Type: "lease",
		Config: lease.MountConfig{RevokeAttempts: -1 << 40}})
	lessortest.WantError(t, err, lease.Invalid, "cannot be negative")
}

func TestTuneMountChangesWhatIsGiven(t *testing.T) {
	w := lessortest.New(t)
	ctx := context.Background()
	m, err := w.Mounts.Enable(ctx, mounts.Request{
		Path: "db", Type: "fake", Description: "ours", Options: map[string]string{"a": "b"},
		Config: lease.MountConfig{DefaultTTL: time.Hour, RevokeAttempts: 3},
	})
	if err != nil {
		t.Fatal(err)
	}

	text := "theirs"
	tune := func(req mounts.TuneRequest) *lease.Mount {
		t.Helper()
		if err := w.Mounts.Tune(ctx, "", "db", req); err != nil {
			t.Fatal(err)
		}
		var now *lease.Mount
		w.State.Read(func(v *fsm.View) { now = v.Mount(m.ID) })
		return now
	}

	got := tune(mounts.TuneRequest{Config: func(c *lease.MountConfig) { c.MaxTTL, c.RevokeConcurrency = 2*time.Hour, 7 }})
	want := lease.MountConfig{DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour, RevokeAttempts: 3, RevokeConcurrency: 7}
	if got.Config != want {
		t.Errorf("first tuning: config = %+v, want %+v", got.Config, want)
	}
	if got.Description != "ours" {
		t.Errorf("first tuning: description = %q, want ours as before", got.Description)
	}
	if got.Options["a"] != "b" {
		t.Errorf("first tuning: options = %v, want a=b as before", got.Options)
	}
	if got.Accessor != m.Accessor {
		t.Errorf("first tuning: accessor = %s, want %s as before", got.Accessor, m.Accessor)
	}

	got = tune(mounts.TuneRequest{
		Config: func(c *lease.MountConfig) { c.DefaultTTL = 0 }, Description: &text, Options: map[string]string{},
	})
	want.DefaultTTL = 0
	if got.Config != want {
		t.Errorf("second tuning: config = %+v, want %+v", got.Config, want)
	}
	if got.Description != "theirs" {
		t.Errorf("second tuning: description = %q, want theirs", got.Description)
	}
	if len(got.Options) != 0 {
		t.Errorf("second tuning: options = %v, want none", got.Options)
	}

	err = w.Mounts.Tune(ctx, "", "db/", mounts.TuneRequest{Config: func(c *lease.MountConfig) { c.DefaultTTL = 10 * time.Hour }})
	lessortest.WantError(t, err, lease.Invalid, "backend max lease TTL of 7200 would be less than backend default lease TTL of 36000")
	err = w.Mounts.Tune(ctx, "", "a", mounts.TuneRequest{})
	lessortest.WantError(t, err, lease.Invalid, `tune of path "a/" failed: no mount entry found`)
	err = w.Mounts.Tune(ctx, "", "db/creds", mounts.TuneRequest{})
	lessortest.WantError(t, err, lease.Invalid, `tune of path "db/creds/" failed: no mount entry found`)
}

// TestDisableMount checks that disabling a mount with a failing target fails and taints the mount, and succeeds when it is
// repeated.
func TestDisableMount(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Lead()
	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Times: 1})
	job, err := w.Mounts.Disable(lessortest.Patient(t), "", "db")
	lessortest.WantError(t, err, lease.Invalid,
		fmt.Sprintf("failed to revoke %q (1 / 1): failed to revoke entry: resp: (*logical.Response)(nil) err: fake: target is down", id))
	if job == 0 {
		t.Error("got no job")
	}
	var tainted *lease.Mount
	w.State.Read(func(v *fsm.View) { tainted = v.Mount(m.ID) })
	_, err = w.Lessor.Issue(context.Background(), w.Request(tainted, backend.Read, "creds/ci"))
	lessortest.WantError(t, err, lease.NotFound, "tainted")
	_, err = w.Lessor.Issue(context.Background(), w.Request(m, backend.Read, "creds/ci")) // m is as it was before it was disabled
	lessortest.WantError(t, err, lease.NotFound, "tainted")

	if _, err := w.Mounts.Disable(lessortest.Patient(t), "", "db/"); err != nil {
		t.Error(err)
	}
	w.State.Read(func(v *fsm.View) {
		if left := v.Mount(m.ID); left != nil {
			t.Errorf("still there: %+v", left)
		}
	})
	w.WantNoneLiving(t)
	for _, path := range []string{"db", "nothing", ""} {
		if job, err := w.Mounts.Disable(lessortest.Patient(t), "", path); job != 0 || err != nil {
			t.Errorf("unknown mount %q: got %d, %v; want nothing", path, job, err)
		}
	}
	_, err = w.Mounts.Disable(lessortest.Patient(t), "", "auth/token")
	lessortest.WantError(t, err, lease.Invalid, "cannot be disabled")
}

func TestDisableMountWaitsNoLongerThanAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})
		w.Issue(m, "creds/ci", w.Root(), nil)
		start := time.Now()
		job, err := w.Mounts.Disable(t.Context(), "", "db")
		lessortest.WantError(t, err, lease.Uncertain, "continues")
		if took := time.Since(start); took != time.Minute {
			t.Errorf("the call took %s, want a minute", took)
		}
		if job == 0 {
			t.Error("got no job, want the one that continues")
		}
	})
}
