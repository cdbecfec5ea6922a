package httpapi_test

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// TestChildrenAreOrphansAtOnce checks that the children of a revoked token appear as orphans immediately, although a job
// changes them one by one later.
func TestChildrenAreOrphansAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		parent := r.NewToken(r.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour})
		child := r.NewToken(parent.Token, tokens.Request{Policies: []string{"default"}, TTL: time.Hour})
		orphan := func() any { return r.call("GET", "auth/token/lookup-self", child.Bearer, "").data()["orphan"] }

		if got := orphan(); got != false {
			t.Errorf("before: orphan is %v, want false", got)
		}

		want(t, "revoke-orphan", r.root("POST", "auth/token/revoke-orphan", `{"token":"`+parent.Bearer+`"}`), 204)
		if r.Token(child.Bearer).Orphan() {
			t.Fatal("the job has come to the child already: this test shows nothing")
		}
		if got := orphan(); got != true {
			t.Errorf("right after: orphan is %v, want true", got)
		}

		renewed := r.call("POST", "auth/token/renew-self", child.Bearer, "")
		if auth, _ := renewed.body["auth"].(map[string]any); auth["orphan"] != true {
			t.Errorf("renewed: got %s, want an orphan", renewed.text)
		}
	})
}

// TestATokenInThePath checks that a token at the end of the path, as early clients send it, works and does not appear where
// paths are shown.
func TestATokenInThePath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		made := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour})

		for _, c := range []struct {
			method, path string
			status       int
		}{{"GET", "lookup", 200}, {"POST", "lookup", 200}, {"PUT", "renew", 200}, {"POST", "revoke", 204}, {"POST", "renew", 400}} {
			got := r.root(c.method, "auth/token/"+c.path+"/"+made.Bearer, "")
			want(t, c.method+" "+c.path, got, c.status)
			if id := got.data()["id"]; c.path == "lookup" && id != made.Bearer {
				t.Errorf("%s lookup: got the token %v", c.method, id)
			}
		}

		may := r.policyToken("may", `path "auth/token/renew" { capabilities = ["update"] }`)
		got := r.call("DELETE", "auth/token/renew/"+made.Bearer, may, "")
		want(t, "the wrong verb", got, 403)
		if strings.Contains(got.text, made.Bearer) {
			t.Errorf("the refusal tells the token: %s", got.text)
		}

		want(t, "the calling token", r.root("GET", "auth/token/lookup", ""), 200)
	})
}

// TestTheRootNamespaceByName checks the name "root", which scripts for Vault Enterprise use.
func TestTheRootNamespaceByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("abc12", "team/")
		for name, mounts := range map[string]string{"root": "", "root/": "", "/root/": "", "root/team": "team/", "root/team/": "team/"} {
			got := r.root("GET", "sys/mounts", "", inNamespace(name))
			want(t, name, got, 200)
			if got.header.Get("X-Vault-Namespace") != mounts {
				t.Errorf("%q: the answer is of namespace %q, want %q", name, got.header.Get("X-Vault-Namespace"), mounts)
			}
		}
		want(t, "a name that begins like it", r.root("GET", "sys/mounts", "", inNamespace("rooted")), 404)
	})
}

// TestATokenFromBelowAboutItself covers an agent that was given a token or a lease but does not know its namespace.
func TestATokenFromBelowAboutItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("abc12", "team/")
		r.namespace("def34", "other/")
		team := inNamespace("team")
		want(t, "mount", r.root("POST", "sys/mounts/locks", `{"type":"lease"}`, team), 204)
		token := r.NewToken(r.Root(), tokens.Request{Namespace: "abc12", Policies: []string{"root"}, TTL: time.Hour}).Bearer

		issued := r.call("POST", "team/locks/a", token, "")
		want(t, "issue by the path alone", issued, 200)
		id := `{"lease_id":"` + issued.str("lease_id") + `"}`

		for _, c := range []struct {
			method, path, body string
			status             int
		}{
			{"GET", "auth/token/lookup-self", "", 200}, {"POST", "auth/token/renew-self", "", 200},
			{"PUT", "sys/leases/lookup", id, 200}, {"PUT", "sys/leases/renew", id, 200}, {"PUT", "sys/leases/revoke", id, 202},
			{"GET", "sys/mounts", "", 403}, {"POST", "auth/token/create", "", 403}, {"PUT", "sys/leases/revoke-prefix/locks", "", 403},
		} {
			want(t, c.path+" from a sibling", r.call(c.method, c.path, token, c.body, inNamespace("other")), 403)
			want(t, c.path, r.call(c.method, c.path, token, c.body), c.status)
		}

		want(t, "revoke-self", r.call("POST", "auth/token/revoke-self", token, ""), 204)
	})
}

// TestNamespacesArePatched checks patches as "bao namespace patch" and Terraform send them.
func TestNamespacesArePatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		merge := contentType("application/merge-patch+json")
		want(t, "make", r.root("POST", "sys/namespaces/team", `{"custom_metadata":{"a":"b","gone":"x"}}`), 200)
		got := r.root("PATCH", "sys/namespaces/team", `{"custom_metadata":{"c":1,"gone":null}}`, merge)
		want(t, "patch", got, 200)
		if fmt.Sprint(got.data()["custom_metadata"]) != "map[a:b c:1]" {
			t.Errorf("patched: got %s, want a and c", got.text)
		}
		if got := r.root("GET", "sys/namespaces/team", ""); fmt.Sprint(got.data()["custom_metadata"]) != "map[a:b c:1]" {
			t.Errorf("read: got %s, want a and c", got.text)
		}
		want(t, "one that is not there", r.root("PATCH", "sys/namespaces/none", `{"custom_metadata":{"c":"d"}}`, merge), 404)
		want(t, "not a patch", r.root("PATCH", "sys/namespaces/team", `{}`), 415)
		want(t, "a list", r.root("PATCH", "sys/namespaces/team", `{"custom_metadata":{"c":[]}}`, merge), 400)
		update := r.policyToken("update", `path "sys/namespaces/*" { capabilities = ["update"] }`)
		want(t, "by who may not patch", r.call("PATCH", "sys/namespaces/team", update, `{}`, merge), 403)
	})
}

// TestScan checks that a recursive list shows what its caller could list step by step, in pages.
func TestScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
		r.Enable("secret/", "kv", lease.MountConfig{})
		all := []string{"a", "a-b", "a/b", "a/c/d", "e/f", "g"}
		for _, path := range all {
			want(t, path, r.root("POST", "secret/"+path, `{"x":1}`), 204)
		}

		keys := func(got reply) []string {
			list, _ := got.data()["keys"].([]any)
			names := make([]string, len(list))
			for i, name := range list {
				names[i] = name.(string)
			}
			return names
		}

		check := func(what string, got reply, names ...string) {
			t.Helper()
			want(t, what, got, 200)
			if !slices.Equal(keys(got), names) {
				t.Errorf("%s: got %q, want %q", what, keys(got), names)
			}
		}

		check("all", r.root("GET", "secret?scan=true", ""), all...)
		check("by verb", r.root("SCAN", "secret/", ""), all...)
		check("below a path", r.root("GET", "secret/a?scan=true", ""), "b", "c/d")
		want(t, "nothing there", r.root("GET", "secret/none?scan=true", ""), 404)

		var paged []string
		for after := ""; ; {
			got := r.root("GET", "secret?scan=true&limit=2&after="+after, "")
			want(t, "a page", got, 200)
			paged = append(paged, keys(got)...)
			if after, _ = got.data()["next"].(string); after == "" {
				break
			}
		}
		if !slices.Equal(paged, all) {
			t.Errorf("by pages: got %q, want %q", paged, all)
		}

		closed := r.policyToken("closed", `path "secret/*" { capabilities = ["list"] } path "secret/a/*" { capabilities = ["deny"] }`)
		check("with a folder that is closed", r.call("GET", "secret?scan=true", closed, ""), "a", "a-b", "a/", "e/f", "g")
		want(t, "who may not list", r.call("GET", "secret/a?scan=true", closed, ""), 403)

		own := r.policyToken("own", `path "secret/*" { capabilities = ["list"] }
			path "secret/a/*" { capabilities = ["list"], lease_scope = "own" }`)
		want(t, "a list of a folder for own leases", r.call("LIST", "secret/a", own, ""), 403)
		check("a scan above that folder", r.call("GET", "secret?scan=true", own, ""), "a", "a-b", "a/", "e/f", "g")

		r.namespace("n1", "one/")
		r.namespace("n2", "one/two/")
		check("namespaces", r.root("GET", "sys/namespaces?scan=true", ""), "one/", "one/two/")
		want(t, "leases", r.root("GET", "sys/leases/lookup?scan=true", ""), 405)
	})
}

// TestHelpOfWhatLeadsOn checks that path-help of "sys" and "auth/token" lists the paths below.
func TestHelpOfWhatLeadsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("abc12", "team/")
		for path, has := range map[string]string{"sys": "sys/leases/renew", "sys/": "sys/seal-status",
			"auth/token": "auth/token/renew-self", "sys/storage": "sys/storage/raft/join",
			"sys/leases/renew": "          increment  The requested TTL, counted from now.\n"} {
			got := r.root("GET", path+"?help=1", "")
			want(t, path, got, 200)
			if !strings.Contains(got.str("help"), has) {
				t.Errorf("%s: got %s, want %s in it", path, got.text, has)
			}
		}
		if got := r.root("GET", "sys?help=1", "", inNamespace("team")); strings.Contains(got.str("help"), "sys/seal-status") {
			t.Errorf("in a child namespace: got %s, want nothing of the cluster", got.text)
		}
		want(t, "nothing is below", r.root("GET", "sys/nope?help=1", ""), 404)
	})
}

// TestSettingsOfMountsAreReadBack checks that settings that exist in Vault but have no effect here are stored. Otherwise
// Terraform would try to change them on every run.
func TestSettingsOfMountsAreReadBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
		const settings = `"listing_visibility":"unauth","audit_non_hmac_request_keys":["user"],"audit_non_hmac_response_keys":["a","b"],` +
			`"passthrough_request_headers":["X-A"],"allowed_response_headers":["X-B"],"force_no_cache":true`
		check := func(what, want string) {
			t.Helper()
			config := r.root("GET", "sys/mounts/secret", "").data()["config"].(map[string]any)
			got := ""
			for _, name := range []string{"listing_visibility", "audit_non_hmac_request_keys",
				"audit_non_hmac_response_keys", "passthrough_request_headers",
				"allowed_response_headers", "force_no_cache", "default_lease_ttl"} {
				got += fmt.Sprint(config[name], " ")
			}
			if got != want+" " {
				t.Errorf("%s: got %s, want %s", what, got, want)
			}
		}

		got := r.root("POST", "sys/mounts/secret", `{"type":"kv-v1","seal_wrap":true,"config":{`+settings+`}}`)
		want(t, "enable", got, 200)
		if !strings.Contains(got.text, "without effect here: audit_non_hmac_request_keys") {
			t.Errorf("enable: got %s, want a warning of what has no effect", got.text)
		}
		check("enabled", "unauth [user] [a b] [X-A] [X-B] true 0")

		mount := r.root("GET", "sys/mounts/secret", "").data()
		if mount["type"] != "kv" {
			t.Errorf("type = %v, want kv", mount["type"])
		}
		if fmt.Sprint(mount["options"]) != "map[version:1]" {
			t.Errorf("options = %v, want version 1", mount["options"])
		}
		if mount["seal_wrap"] != true {
			t.Errorf("seal_wrap = %v, want true", mount["seal_wrap"])
		}
		if mount["local"] != false {
			t.Errorf("local = %v, want false", mount["local"])
		}

		want(t, "tune something else",
			r.root("POST", "sys/mounts/secret/tune", `{"default_lease_ttl":"1h","options":{"version":"1"}}`), 204)
		check("the rest stays", "unauth [user] [a b] [X-A] [X-B] true 3600")

		want(t, "tune", r.root("POST", "sys/mounts/secret/tune",
			`{"listing_visibility":"hidden","audit_non_hmac_request_keys":[],"audit_non_hmac_response_keys":null,"force_no_cache":false}`),
			204)
		check("tuned", "hidden <nil> <nil> [X-A] [X-B] false 3600")

		want(t, "no such visibility", r.root("POST", "sys/mounts/secret/tune", `{"listing_visibility":"seen"}`), 400)

		want(t, "version 2", r.root("POST", "sys/mounts/two", `{"type":"kv-v2"}`), 204)
		two := r.root("GET", "sys/mounts/two", "").data()
		if two["type"] != "kv" {
			t.Errorf("version 2: type = %v, want kv", two["type"])
		}
		if fmt.Sprint(two["options"]) != "map[version:2]" {
			t.Errorf("version 2: options = %v, want version 2", two["options"])
		}

		want(t, "version 3", r.root("POST", "sys/mounts/three", `{"type":"kv","options":{"version":"3"}}`), 400)
		want(t, "the oldest name", r.root("POST", "sys/mounts/old", `{"type":"generic"}`), 204)
	})
}

// TestNamesOfPolicies checks that names may contain any printable character, as in Vault.
func TestNamesOfPolicies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, name := range []string{"my policy", "[x]", "a/b c", "Größe", "a,b", "100%"} {
			path := "sys/policies/acl/" + url.PathEscape(name)
			want(t, "write "+name, r.root("PUT", path, policyBody(`path "sys/mounts" { capabilities = ["read"] }`)), 204)
			if got := r.root("GET", path, ""); got.data()["name"] != strings.ToLower(name) {
				t.Errorf("%q: got %s", name, got.text)
			}
			token := r.NewToken(r.Root(), tokens.Request{Policies: []string{name}, TTL: time.Hour}).Bearer
			want(t, "a token with "+name, r.call("GET", "sys/mounts", token, ""), 200)
			want(t, "delete "+name, r.root("DELETE", path, ""), 204)
			want(t, "delete it again", r.root("DELETE", path, ""), 204)
		}
	})
}

// TestBodiesAsTheyAreSaved covers PowerShell and Windows editors, which put a byte-order mark before a file or write
// UTF-16. The mark before a body is never stored, and that before a string only if the string is a secret's data.
func TestBodiesAsTheyAreSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
		r.Enable("secret/", "kv", lease.MountConfig{})
		wide := func(text string) string {
			b := []byte{0xff, 0xfe}
			for _, unit := range utf16.Encode([]rune(text)) {
				b = binary.LittleEndian.AppendUint16(b, unit)
			}
			return string(b)
		}
		const plain = `{"a":"ü"}`
		for _, marked := range []string{"\ufeffü", `\ufeffü`} {
			want(t, "a mark in a setting", r.root("POST", "sys/mounts/secret/tune", `{"description":"`+marked+`"}`), 204)
			if got := r.root("GET", "sys/mounts/secret/tune", "").data()["description"]; got != "ü" {
				t.Errorf("%s in a setting: got %q, want ü", marked, got)
			}
		}

		for what, body := range map[string]string{"a mark": "\ufeff" + plain, "UTF-16": wide(plain)} {
			want(t, what, r.root("POST", "secret/x", body), 204)
			if got := r.root("GET", "secret/x", "").data()["a"]; got != "ü" {
				t.Errorf("%s: got %q, want ü", what, got)
			}
		}
		got := r.root("POST", "secret/x", "{\"a\":\"\xfc\"}")
		want(t, "Latin-1", got, 400, "failed to decode JSON input: the body is not in UTF-8: "+
			"line 1 has an invalid character: save it as UTF-8")

		form := contentType("application/x-www-form-urlencoded") // as curl's -d announces for all data
		for _, body := range []string{"// what ci gets\n" + plain, "```json\n" + plain + "\n```"} {
			got := r.root("POST", "auth/token/create", body, form)
			if got.status != 400 {
				t.Errorf("%q: got %d %s, want 400", body, got.status, got.text)
			} else if !strings.Contains(got.text, "neither a form nor a JSON object") {
				t.Errorf("%q: got %s, want it refused as neither a form nor a JSON object", body, got.text)
			}
		}

		// Old Macs end lines with a carriage return, which would make the whole policy a comment.
		const rules = "# what ci may do\rpath \"sys/mounts\" {\r  capabilities = [\"read\"]\r}\r"
		for what, text := range map[string]string{
			"old line ends": rules, "and a mark": "\ufeff" + rules,
			"in base64 and UTF-16": base64.StdEncoding.EncodeToString([]byte(wide(rules))),
		} {
			want(t, what, r.root("PUT", "sys/policies/acl/ci", policyBody(text)), 204)
			token := r.NewToken(r.Root(), tokens.Request{Policies: []string{"ci"}, TTL: time.Hour}).Bearer
			want(t, "a token with "+what, r.call("GET", "sys/mounts", token, ""), 200)
			if got := r.root("GET", "sys/policies/acl/ci", "").data()["policy"]; got != strings.ReplaceAll(rules, "\r", "\n") {
				t.Errorf("%s: got the text %q", what, got)
			}
		}
	})
}

// TestMetadataIsAnyText checks that metadata may contain any text that JSON can represent.
func TestMetadataIsAnyText(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		const text = "two\nlines,\u00a0👩\u200d💻\u202e\x1b"
		encoded, _ := json.Marshal(text)
		noted := func(name string) string { return fmt.Sprintf(`{%q:{"note":%s}}`, name, encoded) }

		made := r.root("POST", "auth/token/create", noted("meta"))
		want(t, "a token", made, 200)
		token := made.body["auth"].(map[string]any)["client_token"].(string)
		id := r.issue("locks/a", "root", noted("labels"))
		want(t, "a namespace", r.root("POST", "sys/namespaces/team", noted("custom_metadata")), 200)
		want(t, "a mount", r.root("POST", "sys/mounts/more", fmt.Sprintf(`{"type":"lease","description":%s}`, encoded)), 204)

		for what, got := range map[string]any{
			"meta":            r.call("GET", "auth/token/lookup-self", token, "").data()["meta"].(map[string]any)["note"],
			"labels":          r.root("PUT", "sys/leases/lookup", `{"lease_id":"`+id+`"}`).data()["labels"].(map[string]any)["note"],
			"custom_metadata": r.root("GET", "sys/namespaces/team", "").data()["custom_metadata"].(map[string]any)["note"],
			"description":     r.root("GET", "sys/mounts/more", "").data()["description"],
		} {
			if got != text {
				t.Errorf("%s: got %q, want %q", what, got, text)
			}
		}
	})
}
