package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

const badWrapping = "wrapping token is not valid or does not exist"

func wrapFor(ttl string) func(*http.Request) { return header("X-Vault-Wrap-TTL", ttl) }

// inNamespace sends a request to a namespace with the header.
func inNamespace(path string) func(*http.Request) { return header("X-Vault-Namespace", path) }

func (a reply) object(name string) map[string]any {
	o, _ := a.body[name].(map[string]any)
	return o
}

// wrapped makes a request with a wrapped response and returns the wrapping token.
func (r *rig) wrapped(method, path, token, body string, edit ...func(*http.Request)) string {
	r.t.Helper()
	got := r.call(method, path, token, body, append(edit, wrapFor("1m"))...)
	bearer, _ := got.object("wrap_info")["token"].(string)
	if got.status != http.StatusOK {
		r.t.Fatalf("%s %s wrapped: got %d %s, want 200", method, path, got.status, got.text)
	}
	if bearer == "" {
		r.t.Fatalf("%s %s wrapped: got %s, want a wrapping token", method, path, got.text)
	}
	return bearer
}

// unwrap unwraps a wrapping token as root in a namespace.
func (r *rig) unwrap(bearer string, edit ...func(*http.Request)) reply {
	r.t.Helper()
	return r.root("POST", "sys/wrapping/unwrap", `{"token":"`+bearer+`"}`, edit...)
}

func (r *rig) tokenCount() int {
	n := 0
	r.State.Read(func(v *fsm.View) { n = v.TokenCount() })
	return n
}

// TestWrappingEveryKindOfAnswer checks that the caller gets only a wrapping token, and that unwrapping returns exactly the
// bytes of the original response.
func TestWrappingEveryKindOfAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		r.Enable("db/", "fake", lease.MountConfig{})
		want(t, "config", r.root("POST", "db/config", `{"value":"canary"}`), 204)
		id := r.issue("locks/old", "root", "")

		for _, c := range []struct {
			what, method, path, body string
			inside                   string // a part of the wrapped response
		}{
			{"an issue", "POST", "locks/a/b", `{"data":{"host":"canary"}}`, `"host":"canary"`},
			{"an issue by a read", "GET", "db/creds/ci", "", `"password":"secret-1-of-`},
			{"a token", "POST", "auth/token/create", `{"policies":["default"],"ttl":"1h"}`, `"client_token":"lhs.`},
			{"a read", "GET", "db/config", "", `"value":"canary"`},
			{"a read of the system", "GET", "sys/mounts", "", `"locks/":`},
			{"a list", "LIST", "sys/policies/acl", "", `"keys":["default","root"]`},
			{"a list by a query", "GET", "sys/policies/acl?list=true", "", `"keys":["default","root"]`},
			{"a list without keys", "LIST", "sys/leases/lookup/none", "", `"data":null`},
			{"a renewal", "PUT", "sys/leases/renew", `{"lease_id":"` + id + `","increment":77}`, `"lease_duration":77`},
			{"a lookup", "POST", "sys/leases/lookup", `{"lease_id":"` + id + `"}`, `"id":"locks/old/`},
			{"a warning", "POST", "locks/a", `{"ttl":"87600h"}`, `"warnings":["`},
		} {
			got := r.root(c.method, c.path, c.body, wrapFor("90s"))
			want(t, c.what, got, 200)
			info := got.object("wrap_info")

			if strings.Contains(got.text, "canary") {
				t.Errorf("%s: got %s, want nothing of the secret", c.what, got.text)
			}
			if got.body["data"] != nil {
				t.Errorf("%s: got %s, want no data", c.what, got.text)
			}
			if got.body["auth"] != nil {
				t.Errorf("%s: got %s, want no auth", c.what, got.text)
			}
			if got.str("lease_id") != "" {
				t.Errorf("%s: got %s, want no lease_id", c.what, got.text)
			}
			if got.str("request_id") != "" {
				t.Errorf("%s: got %s, want no request_id", c.what, got.text)
			}

			path, _, _ := strings.Cut(c.path, "?")
			if fmt.Sprint(info["ttl"]) != "90" {
				t.Errorf("%s: wrap_info's ttl = %v, want 90", c.what, info["ttl"])
			}
			if info["creation_path"] != path {
				t.Errorf("%s: wrap_info's creation_path = %v, want %s", c.what, info["creation_path"], path)
			}
			if accessor, _ := info["accessor"].(string); accessor == "" {
				t.Errorf("%s: wrap_info's accessor is empty", c.what)
			}
			if info["creation_time"] != "2030-01-02T03:04:05Z" {
				t.Errorf("%s: wrap_info's creation_time = %v, want 2030-01-02T03:04:05Z", c.what, info["creation_time"])
			}

			bearer, _ := info["token"].(string)
			opened := r.unwrap(bearer)
			want(t, c.what+", opened", opened, 200)
			if !strings.Contains(opened.text, c.inside) {
				t.Errorf("%s, opened: got %s, want the answer with %s", c.what, opened.text, c.inside)
			}
			if opened.body["wrap_info"] != nil {
				t.Errorf("%s, opened: got %s, want no wrap_info", c.what, opened.text)
			}
			if opened.str("request_id") == "" {
				t.Errorf("%s, opened: got %s, want a request_id", c.what, opened.text)
			}

			want(t, c.what+", again", r.unwrap(bearer), 400, badWrapping)
			r.Settle()
			if tok := r.Token(bearer); tok != nil {
				t.Errorf("%s: the used wrapping token is still there: %+v", c.what, tok)
			}
		}
	})
}

// TestWrappedTokensAreNamedByAccessor checks that the response names the accessor of a wrapped token, so that someone who
// never sees the token can revoke it.
func TestWrappedTokensAreNamedByAccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		got := r.root("POST", "auth/token/create", `{"policies":["default"],"ttl":"1h"}`, wrapFor("60"))
		accessor, _ := got.object("wrap_info")["wrapped_accessor"].(string)
		bearer, _ := got.object("wrap_info")["token"].(string)
		opened := r.unwrap(bearer)
		if made, _ := opened.object("auth")["accessor"].(string); made == "" {
			t.Errorf("got %s, want a token with an accessor", opened.text)
		} else if made != accessor {
			t.Errorf("got wrapped_accessor %q, want the new token's, %q", accessor, made)
		}
		other := r.root("GET", "sys/mounts", "", wrapFor("60")).object("wrap_info")
		if other["wrapped_accessor"] != nil && other["wrapped_accessor"] != "" {
			t.Errorf("got wrap_info %v of an answer without a token, want no wrapped_accessor", other)
		}
	})
}

// TestWrappedSecretIDsAreNamedByAccessor checks the same for a wrapped secret_id, which is how machines usually get theirs.
func TestWrappedSecretIDsAreNamedByAccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
		want(t, "enable", r.root("POST", "sys/auth/approle", `{"type":"approle"}`), 204)
		want(t, "a role", r.root("POST", "auth/approle/role/ci", `{}`), 204)
		info := r.root("POST", "auth/approle/role/ci/secret-id", "", wrapFor("60")).object("wrap_info")
		accessor, _ := info["wrapped_accessor"].(string)
		if made := r.unwrap(info["token"].(string)).data()["secret_id_accessor"]; accessor == "" {
			t.Errorf("got wrap_info %v, want a wrapped_accessor", info)
		} else if made != accessor {
			t.Errorf("got wrapped_accessor %q, want the secret_id's, %q", accessor, made)
		}
		if info := r.root("GET", "auth/approle/role/ci/role-id", "", wrapFor("60")).object("wrap_info"); info["wrapped_accessor"] != nil &&
			info["wrapped_accessor"] != "" {
			t.Errorf("got wrap_info %v of a role_id, want no wrapped_accessor", info)
		}
	})
}

// TestWrappingForLessThanASecond checks that a wrapping TTL below one second still wraps the response.
func TestWrappingForLessThanASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, ttl := range []string{"500ms", "0.5s", "1ns"} {
			got := r.root("GET", "sys/mounts", "", wrapFor(ttl))
			if got.body["data"] != nil {
				t.Errorf("%s: got %s, want no data", ttl, got.text)
			}
			if fmt.Sprint(got.object("wrap_info")["ttl"]) != "1" {
				t.Errorf("%s: got %s, want it wrapped for a second", ttl, got.text)
			}
		}
	})
}

// TestWrappingLeavesErrorsAndEmptyAnswersAlone checks that responses without a body, and especially errors, are not
// wrapped: the caller must see them.
func TestWrappingLeavesErrorsAndEmptyAnswersAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		before := r.tokenCount()

		for _, c := range []struct {
			what, method, path, token, body, ttl string
			status                               int
			text                                 string
		}{
			{"done", "DELETE", "sys/policies/acl/none", "root", "", "60", 204, ""},
			{"accepted", "POST", "sys/leases/revoke-prefix/locks/none", "root", "", "60", 202, ""},
			{"no token", "GET", "sys/mounts", "", "", "60", 403, "permission denied"},
			{"an unknown path", "GET", "sys/nothing", "root", "", "60", 404, multi("unsupported path")},
			{"nothing to read", "GET", "sys/policies/acl/none", "root", "", "60", 404, ""},
			{"a refusal", "POST", "sys/leases/renew", "root", `{"lease_id":"locks/none"}`, "60", 400, "lease not found"},
			{"a refusal by its engine", "POST", "locks/a", "root", `{"ttl":"abc"}`, "60", 400, ""},
			{"a stream", "GET", "sys/storage/raft/snapshot", "root", "", "60", 400, ""},
			{"no time at all", "GET", "sys/mounts", "root", "", "zz", 400,
				`error parsing X-Vault-Wrap-TTL header: time: invalid duration "zz"`},
			{"a negative time", "GET", "sys/mounts", "root", "", "-5", 400, ""},
			{"a fraction", "GET", "sys/mounts", "root", "", "1.5", 400, ""},
			{"a bad time is told before the token is looked at", "GET", "sys/mounts", "", "", "zz", 400, ""},
			{"zero is no wrapping", "GET", "sys/mounts", "root", "", "0", 200, ""},
			{"zero seconds", "GET", "sys/mounts", "root", "", "0s", 200, ""},
		} {
			got := r.call(c.method, c.path, c.token, c.body, wrapFor(c.ttl))
			want(t, c.what, got, c.status)
			if c.text != "" {
				want(t, c.what, got, c.status, c.text)
			}
			if got.body["wrap_info"] != nil {
				t.Errorf("%s: got %s, want it not wrapped", c.what, got.text)
			}
		}

		if n := r.tokenCount(); n != before {
			t.Errorf("%d tokens were made for answers that are not wrapped", n-before)
		}
		if l := r.root("LIST", "sys/leases/lookup/locks", ""); l.status != 404 {
			t.Errorf("a lease was made for an answer that could not be wrapped: %s", l.text)
		}
	})
}

// TestWrappingEnds checks that a wrapping TTL has the same precision and limits as a lease: whole seconds, and no more than
// the mount allows.
func TestWrappingEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		bearer := r.wrapped("GET", "sys/mounts", "root", "")
		tok := r.Token(bearer)
		switch {
		case tok == nil:
			t.Fatal("the wrapping token does not exist")
		case !tok.Wrapping():
			t.Fatalf("got the token %+v, want a wrapping token", tok)
		case tok.NumUses != 1:
			t.Fatalf("the token has %d uses, want 1", tok.NumUses)
		case tok.Renewable:
			t.Fatalf("got the token %+v, want it not renewable", tok)
		case !tok.Orphan():
			t.Fatalf("got the token %+v, want an orphan", tok)
		}

		r.Clock.Advance(time.Minute - time.Second)
		want(t, "lookup before its end", r.call("POST", "sys/wrapping/lookup", "", `{"token":"`+bearer+`"}`), 200)

		r.Clock.Advance(2 * time.Second)
		want(t, "lookup past its end", r.call("POST", "sys/wrapping/lookup", "", `{"token":"`+bearer+`"}`), 400, badWrapping)
		want(t, "unwrap past its end", r.unwrap(bearer), 400, badWrapping)

		r.Settle()
		if r.Token(bearer) != nil {
			t.Error("the token outlives its end")
		}
		if r.Lease(tok.LeaseID) != nil {
			t.Error("the payload outlives its end")
		}
	})
}

// TestUnwrapByTheTokenItself checks that anyone with a wrapping token can unwrap it, either with the token itself or with
// another token that has the permission.
func TestUnwrapByTheTokenItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		plain := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour}).Bearer
		none := r.policyToken("none", `path "x" { capabilities = ["read"] }`)
		bodyOf := func(bearer string) string { return `{"token":"` + bearer + `"}` }

		for what, c := range map[string]struct {
			token, body func(w string) string
			status      int
		}{
			"as the caller's own":              {func(w string) string { return w }, func(string) string { return "" }, 200},
			"as the caller's own, named again": {func(w string) string { return w }, bodyOf, 200},
			"by the default policy":            {func(string) string { return plain }, bodyOf, 200},
			"by no policy":                     {func(string) string { return none }, bodyOf, 403},
			"by nobody":                        {func(string) string { return "" }, bodyOf, 403},
			"without naming it":                {func(string) string { return plain }, func(string) string { return "" }, 400},
			"of another kind": {func(string) string { return "root" },
				func(string) string { return bodyOf(plain) }, 400},
			"by another wrapping token": {func(string) string {
				return r.wrapped("GET", "sys/mounts", "root", "")
			}, bodyOf, 403},
			"of nothing known": {func(string) string { return "root" },
				func(string) string { return bodyOf("lhs.unknown") }, 400},
			"by its accessor, which is no secret": {func(string) string { return "root" },
				func(w string) string { return bodyOf(r.Token(w).Accessor) }, 400},
			"by the hash that the state keeps": {func(string) string { return "root" },
				func(w string) string { return bodyOf(r.Token(w).Hash) }, 400},
			"in upper case, which is another text": {func(string) string { return "root" },
				func(w string) string { return bodyOf(strings.ToUpper(w)) }, 400},
		} {
			w := r.wrapped("GET", "sys/mounts", "root", "")
			got := r.call("PUT", "sys/wrapping/unwrap", c.token(w), c.body(w))
			want(t, what, got, c.status)
			if c.status == 200 {
				if got.data()["locks/"] == nil {
					t.Errorf("%s: got %s, want the mounts", what, got.text)
				}
				want(t, what+", a second time", r.unwrap(w), 400, badWrapping)
				continue
			}

			if c.status == 400 {
				if text := strings.Join(got.errors(), ""); text != badWrapping && !strings.Contains(text, `missing "token"`) {
					t.Errorf("%s: got %q", what, text)
				}
			}
			want(t, what+": it was not spent", r.unwrap(w), 200)
		}
	})
}

// TestWrappingLookup checks that a lookup requires only the wrapping token and does not use it up.
func TestWrappingLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.wrapped("GET", "sys/mounts", "root", "")
		other := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour}).Bearer

		for what, got := range map[string]reply{
			"without a token":     r.call("POST", "sys/wrapping/lookup", "", `{"token":"`+w+`"}`),
			"with PUT":            r.call("PUT", "sys/wrapping/lookup", "", `{"token":"`+w+`"}`),
			"with itself":         r.call("POST", "sys/wrapping/lookup", w, ""),
			"with GET":            r.call("GET", "sys/wrapping/lookup", w, ""),
			"with a broken token": r.call("POST", "sys/wrapping/lookup", "wrong", `{"token":"`+w+`"}`),
		} {
			want(t, what, got, 200)
			d := got.data()
			if d["creation_path"] != "sys/mounts" {
				t.Errorf("%s: creation_path = %v, want sys/mounts", what, d["creation_path"])
			}
			if fmt.Sprint(d["creation_ttl"]) != "60" {
				t.Errorf("%s: creation_ttl = %v, want 60", what, d["creation_ttl"])
			}
			if d["creation_time"] != "2030-01-02T03:04:05Z" {
				t.Errorf("%s: creation_time = %v, want 2030-01-02T03:04:05Z", what, d["creation_time"])
			}
			if strings.Contains(got.text, w) {
				t.Errorf("%s: got %s, which tells the token", what, got.text)
			}
			if strings.Contains(got.text, `"data":{"auth`) {
				t.Errorf("%s: got %s, which tells what is wrapped", what, got.text)
			}
		}

		for what, got := range map[string]reply{
			"unknown":         r.call("POST", "sys/wrapping/lookup", "", `{"token":"lhs.unknown"}`),
			"another kind":    r.call("POST", "sys/wrapping/lookup", "", `{"token":"`+other+`"}`),
			"the root token":  r.call("POST", "sys/wrapping/lookup", "", `{"token":"root"}`),
			"as bearer alone": r.call("POST", "sys/wrapping/lookup", other, ""),
		} {
			want(t, what, got, 400, badWrapping)
		}

		want(t, "nothing given", r.call("POST", "sys/wrapping/lookup", "", ""),
			400, `missing "token" value in input: give the wrapping token`)
		want(t, "after all that", r.unwrap(w), 200)
	})
}

// TestRewrap checks that the old token no longer works after a rewrap, and that the new one has the same content.
func TestRewrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.wrapped("GET", "sys/mounts", "root", "")
		r.Clock.Advance(30 * time.Second)

		got := r.root("POST", "sys/wrapping/rewrap", `{"token":"`+w+`"}`)
		want(t, "rewrap", got, 200)
		info := got.object("wrap_info")
		next, _ := info["token"].(string)
		switch {
		case next == "":
			t.Fatalf("rewrap: got %s, want a token", got.text)
		case next == w:
			t.Fatal("rewrap: got the old token, want a new one")
		case info["creation_path"] != "sys/mounts":
			t.Fatalf("rewrap: creation_path = %v, want the old one, sys/mounts", info["creation_path"])
		case fmt.Sprint(info["ttl"]) != "60":
			t.Fatalf("rewrap: ttl = %v, want the full 60", info["ttl"])
		}

		want(t, "the old one", r.unwrap(w), 400, badWrapping)
		want(t, "rewrapping the old one", r.root("POST", "sys/wrapping/rewrap", `{"token":"`+w+`"}`), 400, badWrapping)

		r.Clock.Advance(45 * time.Second) // after the expiry of the old one
		opened := r.unwrap(next)
		want(t, "the new one", opened, 200)
		if opened.body["data"] == nil {
			t.Errorf("got %s, want the mounts", opened.text)
		}
		want(t, "the new one again", r.unwrap(next), 400, badWrapping)

		ended := r.wrapped("GET", "sys/mounts", "root", "")
		r.Clock.Advance(2 * time.Minute)
		want(t, "rewrapping what has ended", r.root("POST", "sys/wrapping/rewrap", `{"token":"`+ended+`"}`), 400, badWrapping)
		r.Settle()
		if n := r.tokenCount(); n != 1 {
			t.Errorf("%d tokens are left, want root's alone", n)
		}
	})
}

// TestWrap checks that a caller can wrap its own values, which requires the header.
func TestWrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "without the header", r.root("POST", "sys/wrapping/wrap", `{"a":1}`), 400)

		plain := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour}).Bearer
		body := `{"password":"s3cret","n":1.50,"list":[1,"2"],"data":{"a":null},"lease_id":"mine"}`
		w := r.wrapped("POST", "sys/wrapping/wrap", plain, body)
		opened := r.unwrap(w)
		want(t, "unwrap", opened, 200)
		got, _ := json.Marshal(opened.data())
		if !sameJSON(t, string(got), body) {
			t.Errorf("got %s, want %s under data", opened.text, body)
		}
		if opened.str("lease_id") != "" {
			t.Errorf("got %s, want no lease_id outside the data", opened.text)
		}

		empty := r.unwrap(r.wrapped("POST", "sys/wrapping/wrap", plain, ""))
		want(t, "nothing wrapped", empty, 200)
		want(t, "more than one command holds",
			r.root("POST", "sys/wrapping/wrap", `{"a":"`+strings.Repeat("x", tokens.MaxWrapped)+`"}`, wrapFor("60")), 413)

		none := r.policyToken("none", `path "x" { capabilities = ["read"] }`)
		want(t, "without a policy", r.call("POST", "sys/wrapping/wrap", none, `{"a":1}`, wrapFor("60")), 403)
	})
}

func sameJSON(t *testing.T, a, b string) bool {
	t.Helper()
	var va, vb any
	for text, v := range map[string]*any{a: &va, b: &vb} {
		if err := json.Unmarshal([]byte(text), v); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	return reflect.DeepEqual(va, vb)
}

// TestWrappingThatFailsTakesBack checks that a new lease or token is revoked if its response cannot be wrapped, because
// nobody receives it.
func TestWrappingThatFailsTakesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ what, method, path, body string }{
			{"a lease", "POST", "locks/a", ""},
			{"a lease with a target", "GET", "db/creds/ci", ""},
			{"a token", "POST", "auth/token/create", `{"policies":["default"],"ttl":"1h"}`},
			{"an orphan", "POST", "auth/token/create-orphan", `{"policies":["default"],"ttl":"1h"}`},
		} {
			for _, fate := range []lessortest.Outcome{lessortest.Refuse, lessortest.LoseBefore} {
				r := newRig(t)
				r.Enable("locks/", "lease", lease.MountConfig{})
				r.Enable("db/", "fake", lease.MountConfig{})
				r.Proposer.Fault(func(cmd fsm.Command) lessortest.Outcome {
					if made, ok := cmd.(*command.CreateToken); ok && made.Token.Path == lease.WrappingPath {
						return fate
					}
					return lessortest.Commit
				})

				got := r.root(c.method, c.path, c.body, wrapFor("60"))
				if got.status < 500 {
					t.Errorf("%s: got %d %s, want a failure", c.what, got.status, got.text)
				}
				if strings.Contains(got.text, "lhs.") {
					t.Errorf("%s: got %s, want no token in it", c.what, got.text)
				}

				r.Proposer.Fault(nil)
				root := r.Root().LeaseID
				r.State.Read(func(v *fsm.View) {
					v.Ascend("", "", func(l *lease.Lease) bool {
						if l.ID != root && v.EffectiveStatus(l, r.Clock.Now()) == lease.Active {
							t.Errorf("%s: the lease %s lives on", c.what, l.ID)
						}
						return true
					})
				})

				r.Settle()
				if n := r.tokenCount(); n != 1 {
					t.Errorf("%s: %d tokens are left, want root's alone", c.what, n)
				}
			}
		}
	})
}

// TestAWrappedAnswerNamesItsJob checks that the header with the job is also on a wrapped response, because the job is not
// secret.
func TestAWrappedAnswerNamesItsJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		got := r.root("POST", "sys/leases/tidy", "", wrapFor("60"))
		want(t, "tidy", got, 200)
		if got.header.Get(client.JobHeader) == "" {
			t.Errorf("got the headers %v, want a job", got.header)
		}
		if bearer, _ := got.object("wrap_info")["token"].(string); bearer == "" {
			t.Errorf("got %s, want a wrapping token", got.text)
		}
		if got.body["warnings"] != nil {
			t.Errorf("got %s, want no warnings", got.text)
		}
	})
}
