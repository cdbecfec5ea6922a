package webhook_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

const rotatedKey = "the-key-after-its-rotation"

// keyOf returns the key with which a call was signed.
func keyOf(t *testing.T, r *http.Request) string {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Error(err)
	}
	stamp, sum, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("X-Leasehold-Signature"), "t="), ",v1=")
	for _, key := range []string{signingKey, rotatedKey} {
		mac := hmac.New(sha256.New, []byte(key))
		fmt.Fprintf(mac, "%s.%s", stamp, body)
		if hex.EncodeToString(mac.Sum(nil)) == sum {
			return key
		}
	}
	return "none"
}

// After a service has moved and changed its key, it must still be called for leases of a deleted role, whose own data is older
// than both changes.
func TestChangedAndDeletedRoles(t *testing.T) {
	var called []string
	srv := startPlain(t, dialtest.New(t), http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		called = append(called, r.URL.Path+" "+keyOf(t, r))
	}))
	defer srv.Close()
	m := forService(t, srv)
	internal := m.prepare("ci", nil).Internal

	step := func(want ...string) {
		t.Helper()
		called = nil
		if err := m.engine.Destroy(t.Context(), m.destruction(internal)); err != nil {
			t.Errorf("destroy: %v, after the calls %q", err, called)
		} else if !reflect.DeepEqual(called, want) {
			t.Errorf("called %q, want %q", called, want)
		}
	}

	remove := func() {
		t.Helper()
		if _, err := m.handle(backend.Delete, "roles/ci", nil); err != nil {
			t.Fatal(err)
		}
	}

	step("/revoke " + signingKey)

	m.write("roles/ci", map[string]any{"revoke_url": srv.URL + "/moved", "secret": rotatedKey})
	step("/moved " + rotatedKey)

	for range 2 {
		remove()
		step("/moved " + rotatedKey)
	}
	if resp, err := m.handle(backend.Read, "roles/ci", nil); resp != nil || err != nil {
		t.Errorf("a deleted role shows %v, %v; want nothing", resp, err)
	}

	// The role may be created again, so its leases stay renewable.
	_, err := m.engine.Renew(t.Context(), m.renewal(internal))
	switch {
	case err == nil:
		t.Error("renew: got no error")
	case errors.Is(err, backend.ErrRefused):
		t.Errorf("renew: got the refusal %v, want the lease to stay renewable", err)
	case !strings.Contains(err.Error(), `role "ci" was deleted`):
		t.Errorf("renew: got %v, want that the role was deleted", err)
	case len(called) != 1:
		t.Errorf("renew: %d calls, want none", len(called)-1)
	}

	// The settings of the new role apply, and are recorded when it is deleted.
	m.write("roles/ci", map[string]any{"revoke_url": srv.URL + "/again", "secret": signingKey})
	step("/again " + signingKey)
	remove()
	step("/again " + signingKey)

	// After the record of the deleted role has expired, the lease's own data is used.
	if err := m.store.Delete(t.Context(), "deleted/ci"); err != nil {
		t.Fatal(err)
	}
	step("/revoke " + signingKey)
}

// A deleted role is recorded as long as its longest lease may live, and not much longer.
func TestDeletedRolesAreForgottenInTheEnd(t *testing.T) {
	const day = 24 * time.Hour
	for maxTTL, want := range map[string]time.Duration{"": 62 * day, "1h": 62 * day, "2400h": 130 * day} {
		m := newMount(t, webhook.Options{})
		m.write("config", map[string]any{"allowed_hosts": "a.test"})
		m.write("roles/ci", map[string]any{"revoke_url": "https://a.test/r", "secret": signingKey, "max_ttl": maxTTL})
		if _, err := m.handle(backend.Delete, "roles/ci", nil); err != nil {
			t.Fatal(err)
		}
		if got := m.store.TTL("deleted/ci"); got != want {
			t.Errorf("max_ttl %q: remembered for %v, want %v", maxTTL, got, want)
		}
	}
	if lease.DefaultMax != 32*day {
		t.Errorf("leases live %v at most, the figures above say 32 days", lease.DefaultMax)
	}
}

// A change of revoke_url while leases exist causes a warning with their number; so does the new creation of a deleted role.
func TestAChangedRevokeURLIsWarnedOfWhileLeasesLive(t *testing.T) {
	m := forService(t, startPlain(t, dialtest.New(t), http.NotFoundHandler()))
	live := 0
	write := func(url string) *backend.Response {
		t.Helper()
		req := m.request(backend.Write, "roles/ci", map[string]any{"revoke_url": "http://127.0.0.1:1" + url, "secret": signingKey})
		req.Live = func(role string) int { return map[string]int{"ci": live}[role] }
		resp, err := m.engine.Handle(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}

	if resp := write("/a"); resp != nil {
		t.Errorf("without leases: got %+v", resp)
	}

	live = 3
	if resp := write("/a"); resp != nil {
		t.Errorf("the same URL: got %+v", resp)
	}

	if resp := write("/b"); resp == nil {
		t.Error("another URL: got no response, want a warning")
	} else if len(resp.Warnings) != 1 || !strings.Contains(resp.Warnings[0], ": 3.") {
		t.Errorf("another URL: warnings = %q, want one with the number 3", resp.Warnings)
	}

	if _, err := m.handle(backend.Delete, "roles/ci", nil); err != nil {
		t.Fatal(err)
	}
	if resp := write("/c"); resp == nil {
		t.Error("a deleted role made anew with another URL: no warning")
	}
}

// A repeat goes to the service that has the object, signed with the key that this service has now.
func TestARepeatAfterAChangeOfTheRole(t *testing.T) {
	var called string
	srv := startPlain(t, dialtest.New(t), http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		called = r.URL.Path + " " + keyOf(t, r)
	}))
	defer srv.Close()
	for want, change := range map[string]map[string]any{
		"/issue " + rotatedKey: {"secret": rotatedKey},
		"/issue " + signingKey: {"secret": rotatedKey, "issue_url": srv.URL + "/other"},
	} {
		m := forService(t, srv)
		in := m.intent(m.prepare("ci", nil))
		m.write("roles/ci", change)
		in.Living = true
		if _, err := m.engine.Create(t.Context(), in); err != nil {
			t.Errorf("after the change %v: %v", change, err)
		} else if called != want {
			t.Errorf("after the change %v: called %q, want %q", change, called, want)
		}
	}
}
