package httpapi_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// TestEmptyAndConflictingCriteriaRevokeNothing: ignoring one of them would revoke more than was meant.
func TestEmptyAndConflictingCriteriaRevokeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)

		for _, path := range []string{"sys/leases/revoke-search", "sys/leases/preview"} {
			for _, name := range []string{"prefix", "role", "accessor", "display_name", "auth", "address", "label"} {
				for _, empty := range []string{`""`, `null`, `" "`, `"/"`} {
					says(t, name+"="+empty, r.root("POST", path, `{"mount":"locks","`+name+`":`+empty+`}`), 400, name+" has no value")
				}
				says(t, name, r.root("POST", path+"?"+name+"=", `{"mount":"locks"}`), 400, name+" has no value")
			}
			says(t, "a conflict", r.root("POST", path+"?prefix=locks", `{"prefix":"other"}`), 400, "another in the body")
			want(t, "twice", r.root("POST", path+"?prefix=other&prefix=locks", ""), 400)
		}

		says(t, "no limit", r.root("POST", "sys/leases/revoke-search", `{"mount":"locks","at_most":""}`), 400, "at_most has no value")
		says(t, "a retry", r.root("POST", "sys/leases/retry", `{"mount":"locks","error":""}`), 400, "error has no value")
		want(t, "preview twice", r.root("PUT", "sys/leases/revoke-prefix/locks?preview=false&preview=true", ""), 400)
		want(t, "preview and none", r.root("PUT", "sys/leases/revoke-prefix/locks?preview=false", `{"preview":true}`), 400)

		for _, body := range []string{`{"preview":true,"items":[{%s}]}`, `{"at_most":1,"items":[{%s}]}`, `{"items":[{"at_most":1,%s}]}`} {
			got := r.root("POST", "sys/leases/batch", strings.Replace(body, "%s", `"operation":"revoke","lease_id":"`+ids["bot"]+`"`, 1))
			if !strings.Contains(got.text, "at_most") {
				t.Errorf("%s: got %d %s, want a refusal", body, got.status, got.text)
			}
		}

		if left := names(t, r.root("GET", "sys/leases/search?status=active&mount=locks", ""), ids); left != "bot ci ci2" {
			t.Errorf("%q are left, want all", left)
		}

		want(t, "the same in both",
			r.root("POST", "sys/leases/revoke-search?prefix=locks/&at_most=3", `{"prefix":"locks","at_most":3}`), 202)
	})
}

// TestTheAuditLogHasTheCriteriaThatWereUsed, from the query and the body.
func TestTheAuditLogHasTheCriteriaThatWereUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newSearchRig(t)
		file := r.auditFile()
		want(t, "a preview", r.root("PUT", "sys/leases/revoke-prefix/locks?preview=true", `{"sync":true}`), 200)
		want(t, "a search", r.root("POST", "sys/leases/revoke-search?prefix=locks", `{"label":"team:core"}`), 202)
		used := map[string][]string{"sys/leases/revoke-prefix/locks": {"preview", "sync"}, "sys/leases/revoke-search": {"label", "prefix"}}
		lines, _ := auditLines(t, file)
		recorded := make(map[string][]string)
		for _, l := range lines {
			if l.Type == "request" {
				recorded[l.Request.Path] = slices.Sorted(maps.Keys(l.Request.Data))
			}
		}
		for path, names := range used {
			if !slices.Equal(recorded[path], names) {
				t.Errorf("%s: %q are recorded, want %q", path, recorded[path], names)
			}
		}
	})
}

// TestNoChangeIgnoresASafeguard: with preview or at_most, no route of the table writes to the log, also one that revokes only indirectly.
func TestNoChangeIgnoresASafeguard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newSearchRig(t)

		for _, row := range httpapi.Rows() {
			if !row.Leader || row.Method == "GET" || row.Method == "LIST" {
				continue
			}

			path := strings.Replace(row.Path, "*", "locks", 1)
			for _, safeguard := range []string{"preview=true", "at_most=1"} {
				before := len(r.Proposer.Commands())
				got := r.root(row.Method, path+"?"+safeguard, "")
				previewed := got.status == 200 && got.data()["looked_at"] != nil
				if len(r.Proposer.Commands()) != before {
					t.Errorf("%s %s?%s: got %d %s and a new command, want no change", row.Method, path, safeguard, got.status, got.text)
				}
				if !previewed && got.status != 400 && got.status != 415 {
					t.Errorf("%s %s?%s: got %d %s, want a preview or a refusal", row.Method, path, safeguard, got.status, got.text)
				}
			}
		}

		says(t, "a remount", r.root("POST", "sys/remount", `{"from":"locks","to":"other","preview":true}`), 400, "no preview")
		says(t, "a release", r.root("DELETE", "sys/storage/raft/hold", `{"preview":true}`), 400, "no preview")
		want(t, "no preview is wanted", r.root("POST", "sys/leases/tidy", `{"preview":false}`), 202)
		want(t, "data of the client", r.root("POST", "sys/wrapping/wrap", `{"preview":true}`, header("X-Vault-Wrap-TTL", "60")), 200)
	})
}

// TestRevocationsThatMeetAPausedJob: the response names the job, nobody waits for it, and later leases are destroyed.
func TestRevocationsThatMeetAPausedJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("db/", "fake", lease.MountConfig{})
		old := r.issue("db/creds/app", lessortest.RootToken, "")
		job := r.root("PUT", "sys/leases/revoke-prefix/db/creds/app", "").header.Get(client.JobHeader)
		want(t, "pause", r.root("POST", "sys/leases/jobs/"+job, `{"paused":true}`), 200)
		r.Settle()
		r.issue("db/creds/app", lessortest.RootToken, "")

		paused := "job " + job + " is paused"
		for _, c := range []struct{ path, params string }{
			{"sys/leases/revoke-prefix/db/creds/app", ""}, {"sys/leases/revoke-prefix/db", ""},
			{"sys/leases/revoke", `"lease_id":"` + old + `",`}, {"sys/leases/revoke-search", `"mount":"db",`},
		} {
			got := r.root("PUT", c.path, "{"+c.params+`"sync":false}`)
			if got.status != 202 {
				t.Errorf("%s: got %d %s, want 202", c.path, got.status, got.text)
			} else if !strings.Contains(got.header.Get(client.WarningHeader), paused) {
				t.Errorf("%s: got %v, want the warning %q", c.path, got.header, paused)
			}
			says(t, c.path, r.root("PUT", c.path, "{"+c.params+`"sync":true}`), 409, paused)

			r.Settle()
			if len(r.Fake.Living()) != 1 {
				t.Fatalf("%s: %v are left, want the paused one", c.path, r.Fake.Living())
			}
			if r.Lease(old) == nil {
				t.Fatalf("%s: the lease of the paused job is gone", c.path)
			}
		}

		says(t, "a batch", r.root("POST", "sys/leases/batch", `{"items":[{"operation":"revoke","lease_id":"`+old+`"}]}`), 200, paused)

		stop := r.Lead()
		r.issue("db/creds/other", lessortest.RootToken, "")
		want(t, "beside the pause", r.root("PUT", "sys/leases/revoke-prefix/db/creds/other", `{"sync":true}`), 204)
		stop()

		says(t, "by force", r.root("PUT", "sys/leases/revoke-force/db", ""), 409, paused)
		says(t, "the mount", r.root("DELETE", "sys/mounts/db", ""), 409, paused)

		want(t, "resume", r.root("POST", "sys/leases/jobs/"+job, `{"paused":false}`), 200)
		r.Settle()
		r.WantNoneLiving(t)
	})
}

// TestAPrefixIgnoresNoCriterion: whoever names a role beside the prefix does not mean the leases of all roles.
func TestAPrefixIgnoresNoCriterion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)
		for _, path := range []string{"sys/leases/revoke-prefix/locks", "sys/revoke-prefix/locks", "sys/leases/revoke-force/locks"} {
			for _, name := range []string{
				"prefix", "mount", "role", "accessor", "display_name", "auth", "address", "label", "issued_before",
			} {
				says(t, name, r.root("PUT", path, `{"preview":true,"`+name+`":"locks/a"}`), 400, "does not narrow", name)
				says(t, name, r.root("PUT", path+"?preview=true&"+name+"=locks/a", ""), 400, "does not narrow", name)
			}
		}
		says(t, "a role", r.root("PUT", "sys/leases/revoke-prefix/locks", `{"role":"a"}`), 400, "revoke-search")
		says(t, "an empty role", r.root("PUT", "sys/leases/revoke-prefix/locks", `{"role":""}`), 400, "revoke-search")
		if left := names(t, r.root("GET", "sys/leases/search?status=active&mount=locks", ""), ids); left != "bot ci ci2" {
			t.Errorf("%q are left, want all", left)
		}
		want(t, "hvac repeats the prefix", r.root("PUT", "sys/leases/revoke-prefix/locks/", `{"prefix":"locks/"}`), 202)
	})
}
