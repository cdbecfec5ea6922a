//go:build integration

package rabbitmq_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/rabbitmq/rabbittest"
)

// The broker and its proxies may log URLs and bodies, depending on their versions and settings. They cannot log what they never get.
func TestNoURLOrBodyHasAPassword(t *testing.T) {
	t.Parallel()
	m := connected(t)

	var mu sync.Mutex // guards sent and passwords
	var sent strings.Builder
	passwords := make(map[string]bool)
	m.proxy.Plant(rabbittest.When(func(r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		_, password, _ := r.BasicAuth()

		mu.Lock()
		defer mu.Unlock()
		sent.WriteString(r.URL.String() + " " + string(body) + "\n")
		passwords[password] = true
		return true
	}, rabbittest.Pass))

	l := m.issue("app")
	issued := l.password
	m.write("config/rotate-root", nil)
	l.intent.Living = true
	must(t, l.create())
	l.wantLogin(true)
	must(t, l.destroy())

	mu.Lock()
	defer mu.Unlock()
	passwords[issued], passwords[l.password] = true, true
	if len(passwords) != 4 {
		t.Fatalf("got %d passwords, want two of the account and two of the user", len(passwords))
	}
	if n := strings.Count(sent.String(), `"password_hash"`); n < 3 {
		t.Errorf("%d hashes were sent, want one for each new password", n)
	}
	for password := range passwords {
		if strings.Contains(sent.String(), password) {
			t.Errorf("the password %q was sent:\n%s", password, &sent)
		}
	}
}
