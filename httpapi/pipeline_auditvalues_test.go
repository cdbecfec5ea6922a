package httpapi_test

import (
	"fmt"
	"maps"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestTheAuditLogHashesTheNumbersInValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWithMounts(t, "mounts/kv", "mounts/kv-v2")
		file := r.auditFile()
		const value = `{"code":471147114711,"more":[{"version":471147114711}],"version":471147114711}`

		want(t, "write", r.root("POST", "kv/a", value), 204)
		want(t, "read", r.root("GET", "kv/a", ""), 200)
		want(t, "write a version", r.root("POST", "kv-v2/data/a", `{"options":{"cas":0},"data":`+value+`}`), 200)
		want(t, "read a version", r.root("GET", "kv-v2/data/a", ""), 200)
		want(t, "a misspelt mount", r.root("POST", "vk/a", value), 404)
		want(t, "wrap", r.root("POST", "sys/wrapping/wrap", value, wrappedForAMinute), 200)
		wrapped := r.root("GET", "kv/a", "", wrappedForAMinute).wrapInfo("token")
		want(t, "unwrap", r.call("POST", "sys/wrapping/unwrap", wrapped, ""), 200)

		// The rig does not send this one, because its 404 has Vault's form, and not that of the OpenAPI document.
		withoutData := httptest.NewRequest("POST", "/v1/kv-v2/a", strings.NewReader(`{"code":471147114711}`))
		withoutData.Header.Set("X-Vault-Token", lessortest.RootToken)
		r.server.Handler().ServeHTTP(httptest.NewRecorder(), withoutData)

		_, text := auditLines(t, file)
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "471147114711") {
				t.Errorf("the number is readable in %s", line)
			}
		}

		hash, _ := r.root("POST", "sys/audit-hash/file", `{"input":"471147114711"}`).data()["hash"].(string)
		for _, part := range []string{`"code":"` + hash + `"`, `"cas":0`, `"version":1`} {
			if !strings.Contains(string(text), part) {
				t.Errorf("want %s in the log, got:\n%s", part, text)
			}
		}
	})
}

func TestTwoAuditDevicesDoNotShareAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		file := r.auditFile()
		enable := func(path, option, file string) reply {
			return r.root("PUT", "sys/audit/"+path, fmt.Sprintf(`{"type":"file","options":{%q:%q}}`, option, file))
		}

		says(t, "the same name", enable("b", "file_path", file), 400, "file/ writes to this file already")
		want(t, "another spelling", enable("b", "path", filepath.Dir(file)+"/./"+filepath.Base(file)), 400)
		want(t, "another file", enable("b", "file_path", file+".b"), 204)
		want(t, "no file", enable("c", "file_path", "discard"), 204)
		want(t, "no file again", enable("d", "file_path", "discard"), 204)

		// An earlier release has stored such a device.
		old := &command.PutAudit{Id: "old", Path: "old/", Type: "file", Key: []byte("key"), Options: map[string]string{"file_path": file}}
		if _, err := r.Proposer.Propose(t.Context(), old); err != nil {
			t.Fatal(err)
		}
		if got := maps.Collect(r.Core.AuditDevices.SharedFiles()); !maps.Equal(got, map[string]string{"old/": "file/"}) {
			t.Errorf("got the shared files %v, want that of old/ and file/", got)
		}
	})
}
