package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func from(addr string) func(*http.Request) { return func(r *http.Request) { r.RemoteAddr = addr } }

// A client with an outdated token must still be told so, however many others at its address have one too.
func TestT2_ManyFailuresGetTheSameRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for i := range 2100 {
			if got := r.call("GET", "sys/mounts", "lhs.outdated", "", from("192.0.2.7:1")); got.status != 403 {
				t.Fatalf("failure %d: got %d %s, want 403", i, got.status, got.text)
			}
		}
	})
}

// TestT29_LoginsFailAlike checks that the response to a failed login does not reveal whether the role or the secret exists.
func TestT29_LoginsFailAlike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
		n := r.tenant("")
		good := r.approle(n)
		var proof struct {
			RoleID   string `json:"role_id"`
			SecretID string `json:"secret_id"`
		}
		if err := json.Unmarshal([]byte(good), &proof); err != nil {
			t.Fatal(err)
		}

		base := "auth/" + n.auth + "/role/ci"
		want(t, "a secret to be destroyed", r.root("POST", base+"/custom-secret-id", `{"secret_id":"it-once-was-good"}`), 200)
		want(t, "destroy it", r.root("POST", base+"/secret-id/destroy", `{"secret_id":"it-once-was-good"}`), 204)
		want(t, "a secret for one use", r.root("POST", base+"/custom-secret-id", `{"secret_id":"it-is-spent-by-now","num_uses":1}`), 200)
		body := func(role, secret string) string { return fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, role, secret) }
		want(t, "spend it", r.call("PUT", "auth/"+n.auth+"/login", "", body(proof.RoleID, "it-is-spent-by-now")), 200)

		seen := map[string]string{}
		for what, text := range map[string]string{
			"no such role":   body("unknown", proof.SecretID),
			"a wrong secret": body(proof.RoleID, "unknown"), "both wrong": body("unknown", "unknown"),
			"a destroyed secret": body(proof.RoleID, "it-once-was-good"), "a spent secret": body(proof.RoleID, "it-is-spent-by-now"),
			"a role's name for its ID": body("ci", proof.SecretID),
		} {
			got := r.call("PUT", "auth/"+n.auth+"/login", "", text)
			if got.status/100 != 4 {
				t.Errorf("%s: got %d %s, want a refusal", what, got.status, got.text)
			}
			got.header.Del("X-Leasehold-Request-Id") // random
			seen[fmt.Sprint(got.status, got.text, got.header)] = what
		}

		if len(seen) != 1 {
			t.Errorf("got %d different answers, want one: %v", len(seen), seen)
		}
	})
}

// TestT29_UnknownUsersFailAlike checks that logins with an unknown user name get the same responses as those with an
// existing one, at each attempt and including the lockout, which also applies to the right password.
func TestT29_UnknownUsersFailAlike(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New()}})
		want(t, "enable", r.root("POST", "sys/auth/people", `{"type":"userpass"}`), 204)
		want(t, "a user", r.root("POST", "auth/people/users/bob", `{"password":"right"}`), 204)
		login := func(name, password string) reply {
			got := r.call("PUT", "auth/people/login/"+name, "", `{"password":"`+password+`"}`)
			got.header.Del("X-Vault-Index")          // each failure adds an entry to the log
			got.header.Del("X-Leasehold-Request-Id") // random
			return got
		}

		want(t, "the right password", login("bob", "right"), 200)
		want(t, "the name in another case", login("BOB", "right"), 200)

		locked := false
		for i, password := range []string{"wrong", "", "wrong", "wrong", "Right", "wrong", "right"} {
			known, unknown := login("bob", password), login("eve", password)
			if known.status/100 != 4 {
				t.Errorf("attempt %d: got %d %s for a user, want a refusal", i, known.status, known.text)
			}
			if known.seen("bob") != unknown.seen("eve") {
				t.Errorf("attempt %d: got %d %s for a user and %d %s for none", i, known.status, known.text, unknown.status, unknown.text)
			}
			if fmt.Sprint(known.header) != fmt.Sprint(unknown.header) {
				t.Errorf("attempt %d: got the headers %v for a user and %v for none", i, known.header, unknown.header)
			}
			locked = known.status == http.StatusForbidden
		}
		if !locked {
			t.Error("the name was not locked in the end: the test does not reach the lock-out")
		}
	})
}
