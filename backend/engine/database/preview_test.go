//go:build integration

package database_test

import "testing"

func TestThePreviewOfAReleaseSaysThatRedisUsersWithoutALeaseAreDeleted(t *testing.T) {
	for kind, want := range map[string]bool{"redis": true, "postgres": false} {
		found, err := newStatics(t, kind).Lessor.PreviewRelease(t.Context())
		must(t, err)
		if got := len(found) == 1 && found[0].Reconciles; got != want {
			t.Errorf("%s: got %v, want %v", kind, got, want)
		}
	}
}
