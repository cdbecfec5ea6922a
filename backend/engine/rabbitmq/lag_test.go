//go:build integration

package rabbitmq_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
	"github.com/leasehold/leasehold/internal/lease"
)

// lag gives the first three calls with a text in their path the response of a node that lags.
func (m *mount) lag(inPath string, status int, reason string) {
	var calls atomic.Int32
	matches := func(r *http.Request) bool { return strings.Contains(r.URL.Path, inPath) && calls.Add(1) <= 3 }
	m.proxy.Plant(rabbittest.When(matches, func(w http.ResponseWriter, _ *http.Request, _ func(http.ResponseWriter)) {
		http.Error(w, `{"reason":"`+reason+`"}`, status)
	}))
}

func TestANodeThatLagsFailsNothingAndKeepsNoUser(t *testing.T) {
	m := connected(t)
	for _, call := range []string{"/permissions/", "/topic-permissions/"} {
		m.lag(call, http.StatusBadRequest, "vhost_or_user_not_found")
		l := m.issue("app")
		l.wantLogin(true)
		m.lag("/users/"+l.intent.ExternalName, http.StatusNotFound, "Not Found")
		must(t, l.destroy())
		l.wantLogin(false)
	}
	m.lag("/whoami", http.StatusUnauthorized, "Login failed")
	m.write("config/rotate-root", nil)
	m.lag("/users/", http.StatusUnauthorized, "Login failed")
	m.works()
}

func TestConnectionsAreClosedWhileUsersCannotBeChanged(t *testing.T) {
	m := connected(t)
	l := m.issue("app")
	conn, err := m.srv.Login(l.intent.ExternalName, l.password, "/")
	must(t, err)
	defer conn.Close()
	eventually(t, "a closed connection", func() bool { // the broker lists it a moment after the login
		m.lag("/users/", http.StatusServiceUnavailable, "timeout")
		wantError(t, l.destroy(), lease.Upstream, "503")
		return conn.IsClosed()
	})
}

func TestTheCheckNamesAMissingExchangeIfTheBrokerNeedsIt(t *testing.T) {
	m := connected(t)
	m.write("roles/app", params{"vhost_topics": `{"/": {"undeclared": {"write": "a", "read": "a"}}}`})
	warnings, err := m.write("config/check", nil), m.intend("app").create()
	if strings.Contains(warnings, "undeclared") != (err != nil) {
		t.Errorf("the check says %q, and an issuance gets %v", warnings, err)
	}
	if err != nil {
		wantError(t, err, lease.Upstream, "declare it")
	}
}
