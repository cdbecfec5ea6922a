package main

import (
	"net/http"
	"strings"
	"sync"
	"testing"
)

func (s *side) remove(path string) {
	s.t.Helper()
	if _, err := s.client().Delete(s.t.Context(), path, nil); err != nil {
		s.t.Fatalf("delete %s: %v", path, err)
	}
}

func TestImportSaysWhatItWroteInATree(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		` + versions("kv/data/a", 1) + versions("kv/data/b", 1) + versions("kv/data/h", 2))
	runImport(old, here, 0, "-apply").says("kv/ | kv tree: new (created) values: created 3 ")
	old.write(`kv/destroy/h {"versions":[1]}`)
	old.remove("kv/data/b")
	here.write(`kv/data/a {"data":{"n":"rotated-here"}}`)
	runImport(old, here.readOnly(), 0, "-apply").says("kv/ | kv tree: differs (kept) | does not remove them: a")

	got := runImport(old, here, 0, "-apply", "-overwrite")
	got.says("kv/ | kv tree: differs (overwritten) values: overwritten 2; 2 still different: a, h ")
	if !strings.HasSuffix(got.Summary, "Applied: overwritten 1.") {
		t.Errorf("got the summary %q", got.Summary)
	}
	here.has("kv/data/a", `"n":1`)
	here.has("kv/data/b", "null")
	runImport(old, here.readOnly(), 0, "-apply", "-overwrite").says("kv/ | kv tree: differs (kept) | different: a, h ")

	old.write(versions("kv/data/new", 1) + versions("kv/data/refused", 1))
	here.write(`kv/data/a {"data":{"n":"rotated-again"}}`)
	refusing := here.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return !reads(r) && refuse(w, r, "kv/data/refused", http.StatusForbidden)
	})
	runImport(old, refusing, 2, "-apply", "-overwrite").
		says("kv/ | (failed) values: created 1, overwritten 1; 2 still different: a, h; failed: kv/refused")
}

func TestImportDoesNotClaimTheWritesOfOthers(t *testing.T) {
	for value, want := range map[string]string{
		"1": "kv tree: same () no value", "2": "(kept) no value was copied; 1 still different: key",
	} {
		old, here := startSide(t), startSide(t)
		here.write(`sys/mounts/kv {"type":"kv"}`)
		old.write(`sys/mounts/kv {"type":"kv"}
			kv/key {"n":1}
			sys/mounts/first {"type":"kv"}`)
		var once sync.Once
		busy := here.behind(func(_ http.ResponseWriter, r *http.Request) bool {
			if !reads(r) { // mounts are written before values
				once.Do(func() { here.write(`kv/key {"n":` + value + `}`) })
			}
			return false
		})
		runImport(old, busy, 0, "-apply").says("kv/ | " + want)
	}
}

func TestPlanNamesSecretsThatAnOverwriteLeavesDifferent(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		` + versions("kv/data/undeleted", 1) + versions("kv/data/recreated", 1) + versions("kv/data/earlier", 2) +
		versions("kv/data/plain", 1) + `kv/delete/undeleted {"versions":[1]}
		kv/delete/earlier {"versions":[1]}
		sys/policies/acl/app {"policy":"path \"kv/data/recreated\" { capabilities = [\"read\"] }"}
		sys/auth/machines {"type":"approle"}
		auth/machines/role/app {"policies":"app"}`)
	runImport(old, here, 0, "-apply")
	old.remove("kv/metadata/recreated")
	old.write(`kv/undelete/undeleted {"versions":[1]}
		kv/undelete/earlier {"versions":[1]}
		kv/data/earlier {"data":{"n":3}}
		kv/data/plain {"data":{"n":2}}
		kv/data/recreated {"data":{"n":"again"}}`)
	const named = `kv/ | "kv metadata delete": earlier, recreated, undeleted]`
	runImport(old, here.readOnly(), 0).says(named)
	runImport(old, here, 0, "-apply", "-overwrite").says(named + ` | overwritten 4; 3 still different
		auth/machines/role/app | partly | kv/data/recreated (differs)`)
}

func TestMountSettingsThatALeaseholdOmitsAreUnset(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv"}`)
	runImport(old, here, 0, "-apply")
	here.write(
		`sys/mounts/kv/tune {"revoke_rate":20,"reconcile_interval":"6h","listing_visibility":"unauth","allowed_response_headers":["A"]}`)
	plan := runImport(old, here.readOnly(), 0)
	plan.says("kv/ | engine: differs () in allowed_response_headers, listing_visibility, reconcile_interval, revoke_rate")
	plan.hides("only the new server shows")
	runImport(old, here, 0, "-apply", "-overwrite").says("kv/ | engine: differs (overwritten)")
	here.has("sys/mounts/kv/tune", old.read("sys/mounts/kv/tune"))
	runImport(old, here.readOnly(), 0).settled()
}

func TestImportSaysThatAFailedMountWasWritten(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv"}`)
	blind := here.behind(func(w http.ResponseWriter, r *http.Request) bool {
		return reads(r) && refuse(w, r, "sys/mounts/kv", http.StatusForbidden)
	})
	runImport(old, blind, 2, "-apply").says("kv/ | (failed) it was written, but could not be read back")
	here.has("sys/mounts/kv", `"type":"kv"`)
}
