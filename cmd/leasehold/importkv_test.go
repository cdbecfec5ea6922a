package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// versions returns a script that writes the versions 1 to n of a secret.
func versions(path string, n int) (script string) {
	for i := 1; i <= n; i++ {
		script += fmt.Sprintf("%s {\"data\":{\"n\":%d}}\n", path, i)
	}
	return script
}

func TestImportKeepsVersionsBeyondTheLimit(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/a {"type":"kv-v2"}
		` + versions("a/data/own", 3) + versions("a/data/engine", 4) + versions("a/data/fits", 2) +
		`a/metadata/own {"max_versions":1,"custom_metadata":{"k":"v"}}
		a/config {"max_versions":2}`)
	runImport(old, here, 0).says("a/ | the next write drops the oldest, unless you raise it: engine, own]")

	// Each run is interrupted after one write, also while a limit is raised.
	for runs, code := 0, -1; code != 0; runs++ {
		var writes atomic.Int32
		var got *imported
		ctx, interrupt := context.WithCancel(t.Context())
		got, code = tryImport(ctx, old, here.behind(func(w http.ResponseWriter, r *http.Request) bool {
			if reads(r) || writes.Add(1) == 1 {
				return false
			}
			interrupt()
			return refuse(w, r, "", http.StatusBadRequest)
		}), "-apply")
		interrupt()
		if runs > 100 {
			t.Fatalf("the import does not come to an end:\n%s%s", got.stdout, got.stderr)
		}
	}
	runImport(old, here.readOnly(), 0).settled()
	here.has("a/data/own?version=1", `"n":1`)
	here.has("a/data/engine?version=1", `"n":1`)
	here.has("a/metadata/own", `"max_versions":1`, `"custom_metadata":{"k":"v"}`)
	here.has("a/metadata/engine", `"max_versions":0`, `"custom_metadata":null`)

	here.write(`a/destroy/own {"versions":[1]}`)
	runImport(old, here.readOnly(), 0, "-apply", "-overwrite").
		says("a/ | kv tree: differs (kept) | different: own | missing or differ here")
}

func TestImportReadsValuesBack(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/a {"type":"kv-v2"}
		` + versions("a/data/key", 2) + `sys/mounts/b {"type":"kv"}
		b/key {"n":1}`)
	var writes atomic.Int32
	lossy := here.behind(func(w http.ResponseWriter, r *http.Request) bool {
		if !reads(r) && r.URL.Path == "/v1/a/data/key" && writes.Add(1) == 2 {
			here.write(`a/destroy/key {"versions":[1]}`)
		}
		return !reads(r) && r.URL.Path == "/v1/b/key" // an empty 200
	})
	runImport(old, lossy, 2, "-apply").says(`a/ | (failed) | a/key (it was written, but differs
		b/ | (failed) | b/key (it was written, but differs`)
}

func TestPlanNamesValuesThatDoNotFit(t *testing.T) {
	old, here := startOpenBao(t), startSide(t)
	large := `{"key":"` + strings.Repeat("s3cret", 50_000) + `"}`
	old.set(`GET secret/data/billing/api?version=1 {"data":` + large + `}
		LIST secret/metadata {"keys":["billing/","many","guarded"]}
		GET secret/metadata/many {"max_versions":5000}
		GET secret/metadata/guarded {"metadata_cas_required":true}
		LIST kv1 {"keys":["app","large","long"]}
		GET kv1/long {"list":[` + strings.Repeat(`"s3cret",`, 1000) + `""]}
		GET auth/cert/certs/web {"allowed_common_names":[` + strings.Repeat(`"web",`, 1000) + `""]}
		GET kv1/large ` + large)
	plan := runImport(old.side, here.readOnly(), 2)
	plan.says(`kv1/ | kv tree: failed | kv1/large (value: 300010 bytes | kv1/long (more than 1000 strings
		auth/cert/certs/web | unsupported | more than 1000 strings
		secret/ | billing/api (version 1: value: 300010 bytes | many (it keeps 5000 versions | metadata_cas_required
		auth/approle/role/billing | partly not available here: secret/data/billing/api`)
	plan.hides("s3cret")
	runImport(old.side, here, 2, "-apply")
	here.has("kv1/app", "blue")
	here.has("secret/metadata/billing/api", "null")

	old.set(`GET secret/config {"max_versions":5000}`)
	runImport(old.side, here.readOnly(), 2).says("secret/config | unsupported | at most 1000")
}

func TestVersionsOnlyHereAreNotSame(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/a {"type":"kv-v2"}
		` + versions("a/data/key", 1))
	runImport(old, here, 0, "-apply")
	here.write(`a/data/key {"data":{"n":2}}
		a/data/key {"data":{"n":1}}`)
	runImport(old, here.readOnly(), 0, "-apply", "-overwrite").says("a/ | kv tree: differs (kept) | versions that only the new server has")
}

func TestPlanNamesWhatWasRemovedAtTheOldServer(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/a {"type":"kv-v2"}
		` + versions("a/data/destroyed", 1) + versions("a/data/moved", 1) + versions("a/data/dir/gone", 1) + `sys/mounts/b {"type":"kv"}
		b/gone {"n":1}
		b/dir/kept {"n":1}`)
	runImport(old, here, 0, "-apply")
	here.write(`a/data/moved {"data":{"only":"here"}}`)
	old.write(`a/destroy/destroyed {"versions":[1]}`)
	for _, path := range []string{"a/data/moved", "a/metadata/dir/gone", "b/gone"} {
		if _, err := old.client().Delete(t.Context(), path, nil); err != nil {
			t.Fatal(err)
		}
	}
	const gone = `a/ | does not remove them: dir/gone
		b/ | does not remove them: gone]`
	const destroyed = "a/ | kv tree: differs | does not destroy them: destroyed (version 1)"
	const deleted = "a/ | -overwrite deletes | restores it: destroyed (version 1), moved (version 2)"
	runImport(old, here.readOnly(), 0).says(gone + "\n" + destroyed + "\n" + deleted)
	runImport(old, here, 0, "-apply", "-overwrite").says(deleted)
	here.has("a/data/moved", "null")
	runImport(old, here.readOnly(), 0).says(gone + "\n" + destroyed + " | different: destroyed")

	here.write(`a/undelete/moved {"versions":[2]}
		a/destroy/destroyed {"versions":[1]}`)
	here.has("a/data/moved", `"only":"here"`)
	closed := old.behind(func(w http.ResponseWriter, r *http.Request) bool { return refuse(w, r, "b/dir", http.StatusForbidden) })
	plan := runImport(closed, here.readOnly(), 2)
	plan.says(gone)
	plan.hides("does not destroy")
}

func TestImportNamesSecretsThatLoseTheirEnd(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/kv {"type":"kv-v2"}
		kv/metadata/app {"delete_version_after":"1h"}
		kv/data/app {"data":{"a":"b"}}
		kv/metadata/app {"delete_version_after":"0s"}
		kv/data/deleted {"data":{"a":"b"}}
		kv/delete/deleted {"versions":[1]}
		kv/metadata/limited {"delete_version_after":"1h"}
		kv/data/limited {"data":{"a":"b"}}`)
	runImport(old, here, 0, "-apply").says("kv/ | stay until you delete them: app]")
	here.has("kv/metadata/app", `"deletion_time":""`)
}

func TestImportNamesSecretsThatGetAnEndFromTheEngineHere(t *testing.T) {
	old, here := startSide(t), startSide(t)
	old.write(`sys/mounts/differs {"type":"kv-v2"}
		differs/config {"max_versions":5}
		differs/data/app {"data":{"a":"b"}}
		sys/mounts/unset {"type":"kv-v2"}
		unset/data/app {"data":{"a":"b"}}`)
	here.write(`sys/mounts/differs {"type":"kv-v2"}
		differs/config {"delete_version_after":"1h"}
		sys/mounts/unset {"type":"kv-v2"}
		unset/config {"delete_version_after":"1h"}`)
	runImport(old, here, 0, "-apply").says(`differs/ | deletes them only here | copied: app]
		unset/ | deletes them only here | copied: app]`)
}
