package ui_test

import (
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/httpapi/ui"
)

// TestReturn checks that the parameters of an identity provider are put after the "#" of the page's own address, and
// nowhere else.
func TestReturn(t *testing.T) {
	h := http.HandlerFunc(ui.Serve)

	for path, want := range map[string]string{
		"/ui/vault/auth/oidc/oidc/callback?state=a%2Bb&code=c":             "/ui/#/signed-in?code=c&state=a%2Bb",
		"/ui/vault/auth/acme/sso/oidc/callback?error=no%23%0d%0aX:+y&code": "/ui/#/signed-in?code=&error=no%23%0D%0AX%3A+y",
		"/ui/vault/auth/oidc/oidc/callback":                                "/ui/#/signed-in?",
	} {
		w := fetch(h, "GET", path)
		got := w.Header().Get("Location")
		if w.Code != http.StatusSeeOther {
			t.Errorf("%s: status = %d, want 303", path, w.Code)
		}
		if got != want {
			t.Errorf("%s: location = %q, want %q", path, got, want)
		}
		if w.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%s: got the headers %v, want Cache-Control no-store", path, w.Header())
		}
		if w.Header().Get("Referrer-Policy") != "no-referrer" {
			t.Errorf("%s: got the headers %v, want Referrer-Policy no-referrer", path, w.Header())
		}
	}

	if w := fetch(h, "POST", "/ui/vault/auth/oidc/oidc/callback"); w.Code != http.StatusMethodNotAllowed {
		t.Errorf("a POST gets %d", w.Code)
	}
	if w := fetch(h, "GET", "/ui/vault/secrets"); w.Code != http.StatusNotFound {
		t.Errorf("another address of Vault's page gets %d", w.Code)
	}
}
