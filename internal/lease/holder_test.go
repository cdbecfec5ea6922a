package lease_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestANameIsMatchedAsItsMethodMatchesIt(t *testing.T) {
	user := lease.Holder{Name: "Corp-eu-jo-ann", Login: lease.Login{Auth: "auth/Corp/eu/", Role: "jo-ann"}}
	subject := lease.Holder{Name: "jwt-ann", Login: lease.Login{Auth: "auth/jwt/", Role: "staff"}}
	subjectLikeItsRole := lease.Holder{Name: "jwt-ci", Login: lease.Login{Auth: "auth/jwt/", Role: "ci"}, ExactName: true}
	child := lease.Holder{Name: "token-ci", Login: lease.Login{Auth: "auth/token/", Role: "ci"}}

	for _, tt := range []struct {
		holder lease.Holder
		name   string
		want   bool
	}{
		{user, "Corp-eu-jo-ann", true},
		{user, "Corp-eu-Jo-ANN", true},
		{user, "Corp-eu-jo-ann ", true},
		{user, "corp-eu-jo-ann", false},
		{user, "Corp-EU-jo-ann", false},
		{subject, "jwt-ann", true},
		{subject, "jwt-Ann", false},
		{subjectLikeItsRole, "jwt-CI", false},
		{child, "token-CI", false},
	} {
		if got := tt.holder.IsCalled(tt.name); got != tt.want {
			t.Errorf("%+v is called %q: got %t, want %t", tt.holder, tt.name, got, tt.want)
		}

		// An index is searched by these, so they must have the holder's name, and only once.
		spellings := slices.Sorted(lease.Spellings(tt.name))
		if tt.want && (!slices.Contains(spellings, tt.holder.Name) || len(slices.Compact(slices.Clone(spellings))) != len(spellings)) {
			t.Errorf("the spellings of %q are %q, want %q once", tt.name, spellings, tt.holder.Name)
		}
	}
}
