package database

import "testing"

// Redis gets the new password beside the old one. After a leak it loses the old one before the rotation is stored, so a read must wait for
// the new one, or warn.
func TestARotationAfterALeakEndsTheCurrentPassword(t *testing.T) {
	for _, test := range []struct {
		pending pending
		want    bool
	}{
		{pending{}, true},
		{pending{KeepsCurrent: true}, false},
		{pending{KeepsCurrent: true, SkipOverlap: true}, true},
	} {
		if got := (&staticRole{Pending: &test.pending}).pendingReplacesCurrent(); got != test.want {
			t.Errorf("%+v: got %t, want %t", test.pending, got, test.want)
		}
	}
}
