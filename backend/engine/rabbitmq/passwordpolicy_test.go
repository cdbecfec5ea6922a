//go:build integration

package rabbitmq_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestPasswordsOfAPolicyLogIn(t *testing.T) {
	t.Parallel()
	const chars = ` :@/%"'\{}äﬁ😀`
	m := connected(t)
	m.passwords = passwordPolicies{"odd": "length = 20\n"}
	for _, c := range chars {
		m.passwords["odd"] += fmt.Sprintf("rule \"charset\" { charset = %q, min-chars = 1 }\n", string(c))
	}
	m.write("config/connection", params{"password_policy": "odd"})
	m.write("config/rotate-root", nil)
	if m.hasFirstPassword() {
		t.Error("the old password still works")
	}
	if stored, _, _ := m.store.Get("config/connection"); !strings.Contains(string(stored), "😀") {
		t.Error("the account's password is not of the policy")
	}
	l := m.issue("app")
	l.wantLogin(true)
	if strings.Trim(chars, l.password) != "" {
		t.Errorf("the password %q lacks some of %q", l.password, chars)
	}

	clear(m.passwords)
	_, asked := m.engine.Prepare(t.Context(), m.request(backend.Read, "creds/app", nil))
	_, rotated := m.try("config/rotate-root", nil)
	for _, err := range []error{asked, rotated} {
		wantError(t, err, lease.Invalid, `password policy "odd" does not exist`)
	}
	must(t, l.destroy())
}
