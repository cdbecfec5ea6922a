package httpapi_test

import (
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
)

// withUser runs a test at a follower, with a lease of ann in the namespace team among others, and its name at the target.
func withUser(t *testing.T, test func(t *testing.T, f *failover, id, name string)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n2")
		f.must("POST", "sys/namespaces/team", "")
		f.must("POST", "team/sys/mounts/db", `{"type":"fake"}`)
		f.issue("db/creds/app", "root", "")
		f.issue("team/db/creds/app", "root", "")

		id := f.issue("team/db/creds/app", f.newToken(`"policies":["root"],"display_name":"ann"`), "")
		var name string
		f.State.Read(func(v *fsm.View) { name = v.Lease(id).ExternalName() })
		test(t, f, id, name)
	})
}

func TestALeaseIsFoundByTheNameOfItsUser(t *testing.T) {
	withUser(t, func(t *testing.T, f *failover, id, name string) {
		find := func(path string, found bool) {
			t.Helper()
			for _, typed := range []string{name, name[:len(name)-19] + "…", strings.ToLower(strings.ReplaceAll(name, "-", "_"))} {
				got := f.must("GET", path+"?username="+url.QueryEscape(typed), "")
				leases := got.data()["leases"].([]any)
				right := len(leases) == 1 && strings.Contains(got.text, id) && strings.Contains(got.text, "token-ann")
				if right != found {
					t.Errorf("%s with %s: got %s, want it found: %v", path, typed, got.text, found)
				}
				if len(leases) > 1 {
					t.Errorf("%s with %s: got %d leases, want one at most", path, typed, len(leases))
				}
				if got.data()["username"] != typed {
					t.Errorf("%s with %s: username = %v, want it as typed", path, typed, got.data()["username"])
				}
				if !found && got.header.Get(client.NotCoveredHeader) == "" {
					t.Errorf("%s with %s does not say what it has not covered", path, typed)
				}
			}
		}
		find("team/sys/leases/search", true)
		find("sys/leases/search", false)
		find("team/sys/leases/history", false)

		f.must("POST", "team/sys/leases/revoke/"+id, "")
		f.Settle()
		find("team/sys/leases/search", false)
		find("team/sys/leases/history", true)
		find("sys/leases/history", false)

		// The name gives a token nothing that it could not see without.
		other := f.newToken(`"policies":["default"]`)
		want(t, "a search", f.ask("GET", "team/sys/leases/search?username="+name, other, ""), 403)
		if got := f.ask("GET", "team/sys/leases/history?username="+name, other, ""); strings.Contains(got.text, id) {
			t.Errorf("another token gets %s", got.text)
		}
	})
}

func TestANameThatIsTooShortIsRefused(t *testing.T) {
	withUser(t, func(t *testing.T, f *failover, _, name string) {
		for _, typed := range []string{"", "v-oidc-car-readonly", name[:len(name)-21]} {
			for _, path := range []string{"team/sys/leases/search", "team/sys/leases/history"} {
				if got := f.ask("GET", path+"?username="+typed, "root", ""); got.status != 400 {
					t.Errorf("%s with %q: got %d %s, want 400", path, typed, got.status, got.text)
				} else if !strings.Contains(got.text, "too short") {
					t.Errorf("%s with %q: got %s, want to be told that it is too short", path, typed, got.text)
				}
			}
		}
	})
}

func TestANameSelectsNothingToRevoke(t *testing.T) {
	withUser(t, func(t *testing.T, f *failover, _, name string) {
		for _, body := range []string{`{"username":"` + name + `"}`, `{"mount":"db","username":"` + name + `"}`} {
			want(t, body, f.ask("POST", "team/sys/leases/revoke-search", "root", body), 400)
		}
		if got := f.must("GET", "team/sys/leases/search?mount=db&status=active", ""); len(got.data()["leases"].([]any)) != 2 {
			t.Errorf("left are %s, want both leases", got.text)
		}
	})
}

func TestALookupNamesTheUser(t *testing.T) {
	withUser(t, func(t *testing.T, f *failover, id, name string) {
		if got := f.must("POST", "team/sys/leases/lookup", `{"lease_id":"`+id+`"}`); got.data()["username"] != name {
			t.Errorf("got %s, want the username %s", got.text, name)
		}
	})
}
