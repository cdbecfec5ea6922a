package lease_test

import (
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestANameMatchesItsLeaseAlone(t *testing.T) {
	const (
		id    = "db/creds/readonly/sRYMvfr0JtIvnZUSLHZbbyYU.n5Ab1"
		other = "db/creds/readonly/sRYXvfr0JtIvnZUSLHZbbyYU.n5Ab1"
	)
	for name, isCut := range map[string]bool{
		"v-oidc-car-readonly-lh-0a1b2c3d-sRYMvfr0JtIvnZUSLHZbbyYU":     false,
		"v-oid-rea-lh-0a1b2c3d-sRYMvfr0Jt":                             false,
		"v_oidc_car_readonly_lh_0a1b2c3d_srymvfr0jtivnzuslhzbbyyu":     false,
		"v-oidc-car-readonly-lh-0a1b2c3d-x7k-sRYMvfr0JtIvnZUSLHZbbyYU": false,
		"appsRYMvfr0JtIvnZUSLHZbbyYU_lh-0a1b2c3d":                      false,
		"sRYMvfr0JtIv": false,
		"'v-oid-rea-lh-0a1b2c3d-sRYMvfr0Jt'@'10.0.0.7'": false,
		"v-oidc-car-readonly-lh-0a1b2c3d-sRYM":          true,
		` "v-oidc-car-readonly-lh-0a1b2c3d-sRYMv…" `:    true,
		"v_oidc_car_readonly_lh_0a1b2c3d_srymvf@app":    true,
		"lh-0a1b2c3d-longrolename-sRYMvfr":              true,
	} {
		p, err := lease.ParseName(name)
		switch {
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case !p.Matches(id):
			t.Errorf("%s: the pattern %+v does not match its lease", name, p)
		case p.Matches(other):
			t.Errorf("%s: the pattern %+v matches another lease", name, p)
		case p.IsAmbiguous() != isCut:
			t.Errorf("%s: the pattern %+v is ambiguous: %v, want %v", name, p, p.IsAmbiguous(), isCut)
		}
	}
}

func TestANameWithoutARandomPartIsRefused(t *testing.T) {
	for _, name := range []string{"", "postgres", "v-oidc-car-readonly", "v-oidc-car-readonly-lh-0a1b2c3d", "v-a-b-lh-0a1b2c3d-sRY"} {
		if p, err := lease.ParseName(name); lease.CodeOf(err) != lease.Invalid {
			t.Errorf("%q: got %+v, %v, want a refusal", name, p, err)
		}
	}
}
