package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// TestListDetails checks that a list with details has the same information about a lease as a lookup, and no more.
func TestListDetails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})

		var ids []string
		for i, body := range []string{`{"ttl":"10m","labels":{"a":"b"}}`, `{"ttl":"1h","renewable":false}`, `{"ttl":"2h"}`} {
			a := r.root("POST", "locks/x", body)
			if a.status != 200 {
				t.Fatalf("issue %d: %d %s", i, a.status, a.text)
			}
			ids = append(ids, a.str("lease_id"))
		}
		if a := r.root("POST", "locks/x/deeper", `{"ttl":"1h"}`); a.status != 200 {
			t.Fatalf("issue: %d %s", a.status, a.text)
		}
		r.Clock.Advance(30 * time.Minute) // the first lease has expired but is not removed yet

		a := r.root("LIST", "sys/leases/lookup/locks/x/?details=true&limit=10", "")
		keys, _ := a.data()["keys"].([]any)
		info, _ := a.data()["key_info"].(map[string]any)
		if a.status != 200 {
			t.Fatalf("list: got %d %s, want 200", a.status, a.text)
		}
		if len(keys) != 4 {
			t.Fatalf("got %d keys, want 4: %s", len(keys), a.text)
		}
		if len(info) != 3 {
			t.Fatalf("got details of %d keys, want 3: %s", len(info), a.text)
		}

		for _, id := range ids {
			look := r.root("PUT", "sys/leases/lookup", fmt.Sprintf(`{"lease_id":%q}`, id)).data()
			got, _ := info[strings.TrimPrefix(id, "locks/x/")].(map[string]any)
			if len(got) != 6 {
				t.Errorf("%s: told %v, want six fields", id, got)
			}
			for name, value := range got {
				if fmt.Sprint(value) != fmt.Sprint(look[name]) {
					t.Errorf("%s: %s is %v, and %v by its look-up", id, name, value, look[name])
				}
			}
		}

		if a := r.root("LIST", "sys/leases/lookup?details=true&limit=10", ""); a.status != 200 {
			t.Errorf("directories alone: got %d %s, want 200", a.status, a.text)
		} else if a.data()["key_info"] != nil {
			t.Errorf("directories alone: got %s, want no key_info", a.text)
		}
		if a := r.root("LIST", "sys/leases/lookup/locks/x?limit=10", ""); a.data()["key_info"] != nil {
			t.Errorf("without details: %s", a.text)
		}
	})
}
